"""Loads from librdkafka."""

import itertools
import os
import time
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

from runner.machine import during, output, repeating
from runner.run import Run, Unavailable
from runner.table import Figures
from runner.target import Target

PARTITIONS = 6


class Sender:
    """An idempotent producer that waits when its queue is full, and fails if a record is not delivered."""

    def __init__(self, settings: dict[str, Any], topic: str) -> None:
        self._topic, self._errors = topic, list[KafkaError]()
        self._waits: list[tuple[float, float]] = []
        self._producer = Producer({"enable.idempotence": True, "on_delivery": partial(self._report, None)} | settings)
        self._producer.list_topics(topic, 30)

    def send(self, value: bytes, key: bytes | None = None, partition: int = -1, due: float | None = None) -> None:
        """Measures the latency of a record that has a `due` time."""
        callback: dict[str, Any] = {"on_delivery": partial(self._report, due)} if due else {}
        while True:
            try:
                return self._producer.produce(self._topic, value, key, partition, **callback)
            except BufferError:
                self._producer.poll(0.002)

    def poll(self) -> None:
        self._producer.poll(0)

    def flush(self) -> list[tuple[float, float]]:
        """The due time and the latency of each measured record."""
        if self._producer.flush(120) or self._errors:
            raise RuntimeError(f"records were not delivered: {self._errors[:1] or 'timed out'}")
        return self._waits

    def send_all(self, records: Iterable[tuple[bytes, bytes | None, int]]) -> int:
        count = 0
        for record in records:
            self.send(*record)
            count += 1
        self.flush()
        return count

    def _report(self, due: float | None, error: KafkaError | None, _: Message) -> None:
        if error:
            self._errors.append(error)
        elif due:
            self._waits.append((due, time.monotonic() - due))


@contextmanager
def plain_topic(target: Target, partitions: int, replicas: int = -1) -> Iterator[str]:
    """Unlike `Target.topic`, it is empty, and needs no needletail binary."""
    name, admin = f"load-{time.time_ns()}", AdminClient(target.settings)
    admin.create_topics([NewTopic(name, partitions, replicas)])[name].result(30)
    yield name
    admin.delete_topics([name])[name].result(30)


def produce(target: Target, seconds: float, size: int = 1024, caching: bool = False, codec: str = "none") -> Figures:
    """At the maximum rate, in 16 KiB batches."""
    settings = {"batch.size": 16384, "queue.buffering.max.messages": 20_000, "delivery.report.only.error": True}
    records = [(os.urandom(size), None, index) for index in range(PARTITIONS)] * 100
    with target.topic(PARTITIONS, {"write.caching": str(caching).lower()}) as topic:
        sender = Sender(target.settings | settings | {"compression.type": codec}, topic)
        sender.send_all(records)  # Waits for the producer id and the leaders.
        return target.cost("record", lambda: sender.send_all(record for _ in during(seconds) for record in records))


@contextmanager
def paced(settings: dict[str, Any], topic: str, rate: int, size: int = 1024, producers: int = 1,
          keys: int = 0) -> Iterator[list[tuple[float, float]]]:
    """Produces at a fixed rate during the block. Afterwards, the list has each record's due time and latency."""
    senders, value = [Sender(settings, topic) for _ in range(producers)], os.urandom(size)
    for sender, partition in itertools.product(senders, range(PARTITIONS)):
        sender.send(value, partition=partition)
    waits = [wait for sender in senders for wait in sender.flush()]
    start, sent = time.monotonic(), 0

    def step() -> None:
        nonlocal sent
        while (due := start + sent / rate) <= time.monotonic():
            key = b"%d" % (int.from_bytes(os.urandom(4)) % keys) if keys else None
            senders[sent % producers].send(value, key, -1 if keys else sent % PARTITIONS, due)
            sent += 1
        for sender in senders:
            sender.poll()

    with repeating(step, 0.001):
        yield waits
    waits += [wait for sender in senders for wait in sender.flush()]


def read(target: Target, topic: str, partitions: int, count: int, settings: dict[str, Any], seconds: float = 0) -> int:
    """Reads `count` records from the beginning, repeatedly for `seconds`, and returns the total."""
    own = {"group.id": "unused", "enable.auto.commit": False, "fetch.queue.backoff.ms": 1, "fetch.wait.max.ms": 10}
    with closing(Consumer(target.settings | own | settings)) as consumer:
        consumer.list_topics(topic, 30)
        total = 0
        for passes in during(seconds):
            consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in range(partitions)])
            while left := (passes + 1) * count - total:
                messages = consumer.consume(min(1000, left), 30)
                if not messages or messages[-1].error():
                    raise RuntimeError(f"{left} of {count} records of {topic} were not delivered")
                total += len(messages)
        return total


def native_client(run: Run) -> Path:
    """For loads that Python would limit."""
    if not Path("/usr/include/librdkafka").exists():
        raise Unavailable("install librdkafka-dev")
    output("cc", "-O2", Path(__file__).with_name("librdkafka_peer.c"), "-lrdkafka", "-o", run.directory / "peer")
    return run.directory / "peer"
