"""Reads topics with a real consumer in a child process, because a bad batch can abort or hang the client."""

import pickle
import subprocess
import sys
import time
from typing import Any, NamedTuple

CLIENTS = ("librdkafka", "kafka-python")
ISOLATION_LEVELS = ("read_uncommitted", "read_committed")


class Record(NamedTuple):
    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: list[Any]


def read(client: str, isolation: str, bootstrap: str, topics: list[str], seconds: int = 60) -> dict[str, list[Record]]:
    """Partition 0 of each topic, from its start to the end that the isolation level allows."""
    command = [sys.executable, __file__, client, isolation, bootstrap, str(seconds), *topics]
    done = subprocess.run(command, capture_output=True, timeout=seconds + 30, check=False)
    errors = done.stderr.decode(errors="replace")[-2000:]
    assert done.returncode == 0, f"{client} at {isolation} exited with {done.returncode} on {topics}: {errors}"
    return {topic: [Record(*row) for row in rows] for topic, rows in pickle.loads(done.stdout).items()}


def _read_librdkafka(isolation: str, bootstrap: str, found: dict[str, list[Any]], deadline: float) -> set[str]:
    from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition

    from Support.clients.end_offsets import end_offset, is_end

    config: dict[str, Any] = {
        "bootstrap.servers": bootstrap,
        "group.id": "unused",
        "isolation.level": isolation,
        "enable.auto.commit": False,
        "enable.partition.eof": True,
        "auto.offset.reset": "earliest",
        "check.crcs": True,
        "fetch.wait.max.ms": 10,
    }
    unfinished = set(found)
    with Consumer(config) as consumer:
        consumer.list_topics(timeout=30)
        ends = {topic: end_offset(consumer, topic, 0) for topic in found}
        consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING) for topic in found])
        while unfinished and time.monotonic() < deadline:
            if (m := consumer.poll(0.1)) is None:
                continue
            if error := m.error():
                assert error.code() == KafkaError._PARTITION_EOF, f"{m.topic()}: {error}"
                if is_end(m, ends[str(m.topic())]):
                    unfinished.discard(str(m.topic()))
            else:
                found[str(m.topic())].append((m.offset(), m.timestamp()[1], m.key(), m.value(), m.headers() or []))
    return unfinished


def _read_kafka_python(isolation: str, bootstrap: str, found: dict[str, list[Any]], deadline: float) -> set[str]:
    from kafka import KafkaConsumer, TopicPartition

    consumer = KafkaConsumer(
        bootstrap_servers=bootstrap, isolation_level=isolation, auto_offset_reset="earliest", fetch_max_wait_ms=10
    )
    partitions = [TopicPartition(topic, 0) for topic in found]
    consumer.assign(partitions)
    ends = consumer.end_offsets(partitions)
    while partitions and time.monotonic() < deadline:
        for partition, messages in consumer.poll(50, 100_000).items():
            found[partition.topic] += [(m.offset, m.timestamp, m.key, m.value, m.headers) for m in messages]
        partitions = [p for p in partitions if (consumer.position(p) or 0) < ends[p]]
    consumer.close()
    return {partition.topic for partition in partitions}


def _main(client: str, isolation: str, bootstrap: str, seconds: str, *topics: str) -> None:
    found: dict[str, list[Any]] = {topic: [] for topic in topics}
    reader = {"librdkafka": _read_librdkafka, "kafka-python": _read_kafka_python}[client]
    if stalled := reader(isolation, bootstrap, found, time.monotonic() + int(seconds)):
        sys.exit(f"stalled after these offsets: { {t: found[t][-1][0] if found[t] else None for t in stalled} }")
    pickle.dump(found, sys.stdout.buffer)


if __name__ == "__main__":
    _main(*sys.argv[1:])
