"""Acknowledged records that are in memory and in the journal, but not in their segment yet."""

import random
from pathlib import Path

import pytest

from Support.broker import eventually, needletail
from Support.clients.clients import ALL, create_topic
from Support.clients.librdkafka import Producer
from Support.formats.segments import segment_files


def write(broker, topic, count, acks="all"):
    chance = random.Random(count)
    values = [chance.randbytes(chance.randrange(1, 40_000)) for _ in range(count)]
    producer = Producer({"bootstrap.servers": broker.bootstrap, "acks": acks, "linger.ms": 0})
    for value in values:
        producer.produce(topic, value, partition=0)
        assert producer.flush(30) == 0
    return values


def is_in_segment(broker, topic, value):
    return value in segment_files(broker.partition_directory(topic))[-1].read_bytes()


def read(broker, topic, client="confluent-kafka"):
    return [record.value for record in ALL[client].consume(broker.bootstrap, topic, 0)]


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_records_in_the_tail_are_read_and_survive_a_restart(make_broker, topic, end):
    broker = make_broker(**{"log.tail.write.interval.ms": 3_600_000})
    create_topic(broker.bootstrap, topic)
    values, unwritten = [], 0
    # The tail is written at every 512 KiB, so it is read at several sizes.
    for count in range(5, 12):
        values += write(broker, topic, count)
        assert read(broker, topic) == values
        unwritten += not is_in_segment(broker, topic, values[-1])
    assert unwritten >= 3 and read(broker, topic, "kcat") == values
    getattr(broker, end)()
    dump = needletail("log", "dump", str(broker.partition_directory(topic)))
    assert ("only in the journal" in dump.stderr) == (end == "kill")
    assert read(broker.start(), topic) == values


def test_the_segment_has_a_record_at_once_with_acks_1_and_otherwise_soon(make_broker, topic):
    broker = make_broker()
    create_topic(broker.bootstrap, topic)
    values = write(broker, topic, 2) + write(broker, topic, 1, acks="1")
    assert all(is_in_segment(broker, topic, value) for value in values)
    last = write(broker, topic, 3)[-1]
    eventually(lambda: is_in_segment(broker, topic, last), what="the write of the tail")


def test_an_idle_log_releases_its_descriptors_and_blocks(make_broker, topic):
    intervals = ["log.flush.offset.checkpoint.interval.ms", "replica.high.watermark.checkpoint.interval.ms"]
    broker = make_broker(**dict.fromkeys(intervals, 100))
    create_topic(broker.bootstrap, topic)
    directory, values = broker.partition_directory(topic), []

    def is_closed():
        try:
            return not any(link.readlink().parent == directory for link in Path(f"/proc/{broker.pid}/fd").iterdir())
        except FileNotFoundError:
            return False

    for count in (10, 11, 12):
        values += write(broker, topic, count)
        if count == 12:
            broker.kill()
            broker.start()
        eventually(is_closed, 30, what="a closed log")
        facts = segment_files(directory)[-1].stat()
        assert facts.st_blocks * 512 < facts.st_size + 16384
        assert read(broker, topic) == values
