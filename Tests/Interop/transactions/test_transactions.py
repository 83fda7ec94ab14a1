"""Transactions with clients that people have: read, process, write, all of it or nothing, whoever dies."""

import asyncio
import json
import random
import subprocess
import threading
import time
from collections import Counter
from pathlib import Path

import aiokafka
import kafka
import pytest
from confluent_kafka import KafkaException, TopicPartition
from confluent_kafka.admin import NewTopic

from examples import totals
from Support.broker import eventually, needletail
from Support.clients.aiokafka_consumer import AIOKafkaConsumer
from Support.clients.librdkafka import FREQUENT_REFRESH, AdminClient, Consumer, Producer
from Support.ensemble import is_reference
from Support.clients.kafka_python_copier import copy_with_kafka_python
from Support.formats.wire import PRODUCE, Connection, batch, frame, produce_body

pytestmark = pytest.mark.skipif(is_reference(), reason="ZooKeeper has no transactions")
PROPERTIES = {"group.initial.rebalance.delay.ms": 300}


@pytest.fixture
def trio(make_ensemble):
    return make_ensemble(3, properties={
        **PROPERTIES, "default.replication.factor": 3, "min.insync.replicas": 2, "broker.session.timeout.ms": 2000, "broker.heartbeat.interval.ms": 400})


def make_topics(bootstrap: str, **partitions: int) -> None:
    admin = AdminClient({"bootstrap.servers": bootstrap})
    for future in admin.create_topics([NewTopic(name, count, -1) for name, count in partitions.items()]).values():
        future.result(15)


def read(bootstrap: str, topic: str, partition: int = 0, isolation: str = "read_committed") -> list[bytes]:
    reader = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused", "isolation.level": isolation, "enable.partition.eof": True})
    reader.assign([TopicPartition(topic, partition, 0)])
    found = []
    while (message := reader.poll(15)) and not message.error():
        found.append(message.value())
    reader.close()
    return found


def test_totals_are_right_while_workers_and_brokers_die(trio):
    """The getting-started example, and with each worker a broker dies: of three times one coordinates the group or the transactions."""

    def disturb():
        victim = random.choice(trio.servers)
        victim.kill()
        time.sleep(0.5)
        victim.start()

    wanted, found = totals.run(",".join(server.bootstrap for server in trio.servers), orders=15_000, workers=3, kills=3, disturb=disturb)
    assert found == wanted
    trio.check_alive()


# --- each client: copies a topic exactly once. After any trouble it begins anew, from what was committed ---

def copy_with_confluent(bootstrap: str, is_over) -> None:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "copiers", "auto.offset.reset": "earliest", "enable.auto.commit": False,
                         "isolation.level": "read_committed", "session.timeout.ms": 6000,
                         **FREQUENT_REFRESH})
    # The last two settings of the producer, and `next_offsets`, work around librdkafka bugs as in totals.py.
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "copier", "transaction.timeout.ms": 10_000, "linger.ms": 0,
                         "metadata.recovery.strategy": "none", "connections.max.idle.ms": 3000})
    next_offsets: Counter = Counter()
    try:
        producer.init_transactions(30)
        for committed in consumer.committed([TopicPartition("source", partition) for partition in range(2)], 30):
            next_offsets[committed.partition] = max(committed.offset, 0)
        consumer.subscribe(["source"])
        while not is_over():
            messages = [message for message in consumer.consume(50, timeout=0.2) if not message.error()]
            if not messages:
                continue
            producer.begin_transaction()
            for message in messages:
                if message.offset() >= next_offsets[message.partition()]:
                    next_offsets[message.partition()] = message.offset() + 1
                    producer.produce("target", message.value(), partition=message.partition())
            offsets = [TopicPartition("source", partition, offset) for partition, offset in next_offsets.items()]
            producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 20)
            producer.commit_transaction(20)
    finally:
        consumer.close()


def copy_with_aiokafka(bootstrap: str, is_over) -> None:
    async def run():
        consumer = AIOKafkaConsumer("source", bootstrap_servers=bootstrap, group_id="copiers", auto_offset_reset="earliest",
                                             enable_auto_commit=False, isolation_level="read_committed", session_timeout_ms=6000)
        producer = aiokafka.AIOKafkaProducer(bootstrap_servers=bootstrap, transactional_id="copier", transaction_timeout_ms=10_000)
        try:
            await producer.start()
            await consumer.start()
            while not is_over():
                found = await consumer.getmany(timeout_ms=200, max_records=50)
                if not found:
                    continue
                async with producer.transaction():
                    for messages in found.values():
                        for message in messages:
                            await producer.send("target", message.value, partition=message.partition)
                    await producer.send_offsets_to_transaction({place: messages[-1].offset + 1 for place, messages in found.items()}, "copiers")
        finally:
            await consumer.stop()
            await producer.stop()
    asyncio.run(asyncio.wait_for(run(), 60))


@pytest.mark.parametrize("copy", [copy_with_confluent, copy_with_kafka_python, copy_with_aiokafka])
def test_a_topic_is_copied_once_though_the_broker_dies(make_broker, copy):
    broker = make_broker(**PROPERTIES)
    make_topics(broker.bootstrap, source=2, target=2)
    over, troubles = threading.Event(), []

    def work():
        while not over.is_set():
            try:
                copy(broker.bootstrap, over.is_set)
            except (KafkaException, kafka.errors.KafkaError, aiokafka.errors.KafkaError, asyncio.TimeoutError, RuntimeError) as error:
                troubles.append(error)

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    sent = {0: [], 1: []}
    try:
        for _ in range(3):
            producer = Producer({"bootstrap.servers": broker.bootstrap, "enable.idempotence": True})
            for _ in range(1000):
                partition = random.randrange(2)
                sent[partition].append(b"%d" % len(sent[partition]))
                producer.produce("source", sent[partition][-1], partition=partition)
            assert producer.flush(30) == 0
            time.sleep(random.uniform(0.2, 1))
            broker.restart()
        eventually(lambda: all(len(read(broker.bootstrap, "target", partition)) >= len(sent[partition]) for partition in sent), 60, what="all copied")
    except AssertionError as error:
        raise AssertionError(f"{error}; the copier's troubles: {troubles[-5:]}") from error
    finally:
        over.set()
        thread.join(70)
    for partition, values in sent.items():
        found = read(broker.bootstrap, "target", partition)
        doubled = [value for value, count in Counter(found).items() if count > 1]
        assert found == values, f"{len(doubled)} are doubled, {len(set(values) - set(found))} are missing"


def test_quix_counts_exactly_once(make_broker, streams, tmp_path):
    """With state that is restored from its changelog: once it is killed, and its directory is gone."""
    broker = make_broker(**PROPERTIES)
    make_topics(broker.bootstrap, words=2)
    program = [streams, Path(__file__).parents[2] / "Support/clients/streams.py", "count", broker.bootstrap]
    producer = Producer({"bootstrap.servers": broker.bootstrap})
    wanted: Counter = Counter()
    log = (tmp_path / "log").open("w")

    def say(count: int) -> None:
        for _ in range(count):
            word = random.choice(["a", "b", "c", "d"])
            wanted[word] += 1
            producer.produce("words", json.dumps({"word": word}), key=word)
        assert producer.flush(15) == 0

    def counted() -> Counter:
        found: Counter = Counter()
        for value in read(broker.bootstrap, "counts"):
            one = json.loads(value)
            assert one["count"] == found[one["word"]] + 1, f"{one} comes after {found}"
            found[one["word"]] = one["count"]
        return found

    process = subprocess.Popen([*program, tmp_path / "first"], stdout=log, stderr=log)
    try:
        say(500)
        eventually(lambda: counted().total() > 100, 60, what="a hundred words counted")
        process.kill()
        process.wait()
        say(500)
        process = subprocess.Popen([*program, tmp_path / "second"], stdout=log, stderr=log)
        eventually(lambda: counted() == wanted, 60, what="all words counted")
    except AssertionError as error:
        raise AssertionError(f"{error}\n{(tmp_path / 'log').read_text()[-3000:]}") from error
    finally:
        process.kill()
        process.wait()


# --- the tool ---

def test_the_tool_finds_and_ends_what_hangs(make_broker):
    broker = make_broker(**{**PROPERTIES, "transaction.partition.verification.enable": "false"})
    at = ("-b", broker.bootstrap)
    make_topics(broker.bootstrap, orders=1)
    producer = Producer({"bootstrap.servers": broker.bootstrap, "transactional.id": "payments"})
    producer.init_transactions(15)
    producer.begin_transaction()
    producer.produce("orders", b"open", partition=0)
    assert producer.flush(15) == 0
    listed = [json.loads(line) for line in needletail("transaction", "list", "--json", *at).stdout.splitlines()]
    assert [(one["transactionalId"], one["state"]) for one in listed] == [("payments", "Ongoing")]
    described = json.loads(needletail("transaction", "describe", "payments", "--json", *at).stdout)
    assert described["partitions"] == [{"topic": "orders", "partition": 0}]
    assert "no hanging transactions" in needletail("transaction", "list", "--hanging", "--silent-for", "0", *at).stdout
    partial = needletail("transaction", "abort", "--topic", "orders", "--partition", "0", "--start-offset", "0", *at)
    assert partial.returncode == 1 and "transaction abort payments" in partial.stderr
    assert needletail("transaction", "list", "--hanging", "--topic", "misspelled", *at).returncode == 1
    assert needletail("transaction", "abort", "payments", *at).returncode == 0
    with pytest.raises(KafkaException):
        producer.commit_transaction(15)
    # A producer as there were some: it never says which partitions it writes to.
    records = batch([b"lost"], producer_id=listed[0]["producerId"] + 500, epoch=0, sequence=0, transactional=True)
    with Connection(broker.address) as connection:
        connection.send(frame(PRODUCE, 7, produce_body("orders", 0, records, transactional_id="unannounced")))
        connection.answer()
    assert read(broker.bootstrap, "orders") == []
    found = [json.loads(line) for line in needletail("transaction", "list", "--hanging", "--silent-for", "0", "--json", *at).stdout.splitlines()]
    assert [(one["topic"], one["partition"]) for one in found] == [("orders", 0)]
    start = str(found[0]["startOffset"])
    assert needletail("transaction", "abort", "--topic", "orders", "--partition", "0", "--start-offset", start, *at).returncode == 0
    assert "no hanging transactions" in needletail("transaction", "list", "--hanging", "--silent-for", "0", *at).stdout
    Producer({"bootstrap.servers": broker.bootstrap}).produce("orders", b"after")
    unknown = needletail("transaction", "describe", "nobody", *at)
    assert unknown.returncode == 1 and "transactional id nobody does not exist" in unknown.stderr
