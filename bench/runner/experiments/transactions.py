"""Transactions with librdkafka."""

import itertools
from functools import partial

from confluent_kafka import Producer

from runner import librdkafka
from runner.experiment import experiment
from runner.machine import during, timed
from runner.run import Run
from runner.table import Figures, latencies
from runner.target import Target


class Writer:
    def __init__(self, target: Target, topic: str, partitions: int, is_transactional: bool = True) -> None:
        own = {"transactional.id": topic} if is_transactional else {"enable.idempotence": "true"}
        self._producer = Producer(target.settings | own | {"linger.ms": 0})
        self._topic, self._partitions = topic, itertools.cycle(range(partitions))
        self._is_transactional = is_transactional
        self._producer.list_topics(topic, 30)
        if is_transactional:
            self._producer.init_transactions(30)

    def write(self, records: int, aborts: bool = False) -> float:
        """The seconds that the commit or the flush takes."""
        if self._is_transactional:
            self._producer.begin_transaction()
        for _ in range(records):
            self._producer.produce(self._topic, bytes(100), partition=next(self._partitions))
        if not self._is_transactional:
            return timed(self._flush)
        if aborts:
            self._flush()  # An abort would drop the unsent records.
        return timed(self._producer.abort_transaction if aborts else self._producer.commit_transaction, 30)

    def _flush(self) -> None:
        if self._producer.flush(30):
            raise RuntimeError("records were not delivered within 30 s")


def commit(target: Target, records: int, partitions: int, seconds: float, is_transactional: bool) -> Figures:
    with librdkafka.plain_topic(target, partitions) as topic:
        writer, waits = Writer(target, topic, partitions, is_transactional), list[float]()
        writer.write(partitions)

        def work() -> int:
            waits.extend(writer.write(records) for _ in during(seconds))
            return len(waits)

        return target.cost("commit", work) | latencies(waits)


@experiment(2, {"records": 1000})
def transactions(run: Run, bootstrap: str = "", pid: int = 0, seconds: float = 5, records: int = 200_000) -> None:
    """One broker and one librdkafka producer with 100 B records. Latency is that of the commit."""
    for target in [run.attach(bootstrap, bootstrap, pid)] if bootstrap else (run.start(1, s) for s in run.sides()):
        for size, partitions in run.cases((1, 1), (10, 1), (10, 6), (100, 1), (100, 6), (100, 100)):
            figures = commit(target, size, partitions, seconds, True)
            figures["flushes/s without transactions"] = commit(target, size, partitions, seconds, False)["commits/s"]
            run.table.add(f"records: {size}, partitions: {partitions}", figures, target.name)
        with librdkafka.plain_topic(target, 1) as topic:
            writer, count = Writer(target, topic, 1), max(1, records // 100)
            for number in range(count):
                writer.write(100, aborts=number % 10 == 9)
            for level, visible in ("read_uncommitted", count), ("read_committed", count - count // 10):
                read = partial(librdkafka.read, target, topic, 1, visible * 100, {"isolation.level": level})
                figures = target.cost("record", read)
                run.table.add(level, figures, target.name, details=figures)
