"""Producers with librdkafka's defaults that write at a low rate, and record when each write succeeded."""

import itertools
import threading
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Self

from confluent_kafka import KafkaError, KafkaException, Message

from Support.broker import eventually
from Support.clients.librdkafka import Producer
from Support.faults.faulty_cluster import FaultyCluster

VALUE = bytes(2000)  # More than one full packet.
# Kafka handles a connection's requests one at a time, so a much higher rate would measure their queue.
PERIOD_SECONDS = 0.05


@dataclass(frozen=True)
class Write:
    key: bytes
    sent: float
    acknowledged: float


class SteadyWriter:
    """Writes inside a `with` block. A stream is a partition or a transactional id. Times are monotonic."""

    def __init__(self, cluster: FaultyCluster, topic: str, streams: int) -> None:
        self.errors: Counter[str] = Counter()
        self._cluster, self._topic = cluster, topic
        self._writes: list[list[Write]] = [[] for _ in range(streams)]
        self._stopping = threading.Event()
        self._threads: list[threading.Thread] = []

    def __enter__(self) -> Self:
        for thread in self._threads:
            thread.start()
        try:
            self.wait_for_writes(60)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._stopping.set()
        for thread in self._threads:
            thread.join()

    def wait_for_writes(self, timeout: float) -> None:
        """Waits until every stream has completed a write that began after this call."""
        now = time.monotonic()
        try:
            eventually(lambda: all(w and w[-1].sent > now for w in self._writes), timeout, what="new writes")
        except AssertionError as error:
            stalls = [round(stall, 1) for stall in self.stalls(now)]
            error.add_note(f"{type(self).__name__} stalled for {stalls} s, with errors {dict(self.errors)}")
            raise

    def stalls(self, since: float) -> list[float]:
        """Each stream's longest time without an acknowledgement, including a stall that has not ended."""
        streams = [[write.acknowledged for write in writes if write.acknowledged > since] for writes in self._writes]
        return [max(b - a for a, b in itertools.pairwise([since, *times, time.monotonic()])) for times in streams]

    def latencies(self, start: float, end: float) -> list[float]:
        return [w.acknowledged - w.sent for writes in self._writes for w in writes if start <= w.sent < end]

    def lost_records(self) -> int:
        """The acknowledged records that a consumer does not receive."""
        found = self._cluster.read(self._topic)
        return sum(len(self._acknowledged_keys(index) - {m.key() for m in found[index]}) for index in found)

    def _acknowledged_keys(self, partition: int) -> set[bytes]:
        raise NotImplementedError


class RecordWriter(SteadyWriter):
    """One acks=all producer, which sends 20 records a second to each partition without waiting for responses."""

    def __init__(self, cluster: FaultyCluster, topic: str) -> None:
        super().__init__(cluster, topic, len(cluster.topics()[topic]))
        self._threads = [threading.Thread(target=self._run, daemon=True)]

    def _acknowledged_keys(self, partition: int) -> set[bytes]:
        return {write.key for write in self._writes[partition]}

    def _run(self) -> None:
        producer = Producer(self._cluster.default_client_config())
        numbers = itertools.count()
        while not self._stopping.is_set():
            sent, key = time.monotonic(), b"%d" % next(numbers)
            for index in range(len(self._writes)):
                producer.produce(self._topic, VALUE, key, index, on_delivery=partial(self._on_delivery, sent))
            while (remaining := sent + PERIOD_SECONDS - time.monotonic()) > 0:
                producer.poll(max(remaining, 0.001))

    def _on_delivery(self, sent: float, error: KafkaError | None, message: Message) -> None:
        if error:
            self.errors[error.name()] += 1
        else:
            self._writes[message.partition() or 0].append(Write(message.key() or b"", sent, time.monotonic()))


class TransactionWriter(SteadyWriter):
    """A producer for each of the three coordinator partitions. Each transaction writes to every partition."""

    def __init__(self, cluster: FaultyCluster, topic: str) -> None:
        super().__init__(cluster, topic, 3)
        self._partitions = len(cluster.topics()[topic])
        self._threads = [threading.Thread(target=self._run, args=[stream], daemon=True) for stream in range(3)]

    def _acknowledged_keys(self, partition: int) -> set[bytes]:
        return {write.key for writes in self._writes for write in writes}

    def _run(self, stream: int) -> None:
        while not self._stopping.is_set():
            try:
                self._transact(stream)
            except KafkaException as exception:
                # The next producer with this id aborts the open transaction.
                self.errors[exception.args[0].name()] += 1
                self._stopping.wait(0.2)

    def _transact(self, stream: int) -> None:
        # Consecutive ids hash to consecutive coordinator partitions.
        producer = Producer(self._cluster.default_client_config() | {"transactional.id": f"x{stream}"})
        self._complete(producer.init_transactions)
        while not self._stopping.wait(0.2):
            sent, key = time.monotonic(), b"%d-%d" % (stream, time.monotonic_ns())
            producer.begin_transaction()
            for index in range(self._partitions):
                producer.produce(self._topic, VALUE, key, index)
            self._complete(producer.commit_transaction)
            self._writes[stream].append(Write(key, sent, time.monotonic()))

    def _complete(self, call: Callable[[float], None]) -> None:
        """Resumes a call after each short timeout, so that a stalled writer can be stopped."""
        while True:
            try:
                return call(5)
            except KafkaException as exception:
                if not exception.args[0].retriable() or self._stopping.is_set():
                    raise
