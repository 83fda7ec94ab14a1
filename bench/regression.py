#!/usr/bin/env python3
"""Checks a change for a slowdown: runs the same workloads on two needletail binaries, and prints Markdown.

    .venv/bin/python bench/regression.py --old OLD/needletail --new .build-release/release/needletail

produce  confluent-kafka, idempotent with acks=all: 1 KiB records in 16 KiB batches to 6 partitions.
cached   The same with 100 B records and write.caching=true, which takes the disk out of the result.
fetch    confluent-kafka reads 1 KiB records from the page cache, 16 KiB per partition and request.
commit   16 confluent-kafka consumers commit offsets synchronously, each for its own group.
set, get `needletail bench znode` of the new binary, 16 clients.

The binaries alternate. Each ratio is new to old: the median of the rounds, then their range. CPU is that of
all brokers per record or operation. Run it on an idle machine.

Two clusters of one binary can differ by a few percent for as long as they run. To resolve less, use --clusters 6
or more. Each pair of clusters then counts once, with its median, and a 95% confidence interval replaces the range.
"""

import argparse
import json
import math
import os
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic
from processes import cpu_seconds

PARTITIONS = 6
CLIENTS = 16
INTERVAL_SAMPLES_MIN = 6  # With fewer, even the range has less than 95% confidence.


@dataclass(frozen=True)
class Sample:
    per_second: float
    cpu_microseconds: float


@dataclass(frozen=True)
class Cluster:
    pids: list[int]
    bootstrap: str
    zookeeper: str

    @property
    def settings(self) -> dict[str, Any]:
        return {"bootstrap.servers": self.bootstrap, "log_level": 3}

    def measure(self, work: Callable[[], int]) -> Sample:
        """`work` returns the number of records or operations that it completed."""
        os.sync()  # Writeback of the previous run would be charged to this one.
        cpu, start = sum(map(cpu_seconds, self.pids)), time.monotonic()
        count = work()
        elapsed, used = time.monotonic() - start, sum(map(cpu_seconds, self.pids)) - cpu
        return Sample(count / elapsed, used / count * 1e6)

    @contextmanager
    def topic(self, caching: bool) -> Iterator[str]:
        name, admin = f"regression-{time.time_ns()}", AdminClient(self.settings)
        config = {"write.caching": str(caching).lower(), "file.delete.delay.ms": "0"}
        admin.create_topics([NewTopic(name, PARTITIONS, len(self.pids), config=config)])[name].result(30)
        yield name
        admin.delete_topics([name])[name].result(30)


@contextmanager
def started(binary: str, brokers: int, parent: str | None) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(dir=parent) as directory, open(f"{directory}/log", "w+") as log:
        command = [binary, "dev", "--brokers", str(brokers), "--port", "0", "--data", f"{directory}/data"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True) as process:
            try:
                assert process.stdout
                ready = []
                for line in process.stdout:
                    if line.startswith("needletail ready "):
                        ready.append(dict(word.split("=", 1) for word in line.split()[2:]))
                    if len(ready) == brokers:
                        break
                else:
                    log.seek(0)
                    raise SystemExit(f"{binary} did not start:\n{log.read()}")
                yield Cluster(
                    [int(broker["pid"]) for broker in ready],
                    ",".join(broker["kafka"] for broker in ready),
                    ",".join(broker["zookeeper"] for broker in ready),
                )
            finally:
                process.terminate()


def repeat(step: Callable[[], int], seconds: float) -> int:
    count, end = 0, time.monotonic() + seconds
    while time.monotonic() < end:
        count += step()
    return count


def send(cluster: Cluster, topic: str, size: int) -> Callable[[float], int]:
    """Connects a producer, and returns a function that produces for that many seconds."""
    errors: list[object] = []
    producer = Producer(cluster.settings | {
        "enable.idempotence": True, "batch.size": 16384,
        "queue.buffering.max.messages": 20_000, "delivery.report.only.error": True,
        "on_delivery": lambda error, _: errors.append(error),
    })
    value = os.urandom(size)

    def step() -> int:
        for count in range(PARTITIONS * 100):
            try:
                producer.produce(topic, value, partition=count % PARTITIONS)
            except BufferError:
                producer.poll(0.002)
                return count
        return PARTITIONS * 100

    def run(seconds: float) -> int:
        count = repeat(step, seconds)
        if producer.flush(30) or errors:
            raise SystemExit(f"Records were not delivered: {errors[:1] or 'timed out'}")
        return count

    run(0.01)  # Waits for the producer id and the leaders.
    return run


def produce(cluster: Cluster, seconds: float, size: int, caching: bool) -> Sample:
    with cluster.topic(caching) as topic:
        return cluster.measure(partial(send(cluster, topic, size), seconds))


def fetch(cluster: Cluster, seconds: float) -> Sample:
    settings = cluster.settings | {"group.id": "unused", "enable.auto.commit": False}
    settings |= {"max.partition.fetch.bytes": 16384, "fetch.wait.max.ms": 1, "fetch.queue.backoff.ms": 1}
    with cluster.topic(caching=True) as topic, closing(Consumer(settings)) as consumer:
        records = send(cluster, topic, 1024)(0.5)

        def read_topic() -> int:
            consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in range(PARTITIONS)])
            count = 0
            while count < records:
                messages = consumer.consume(min(1000, records - count), 30)
                if not messages or messages[-1].error():
                    raise SystemExit(f"Read only {count} of {records} records.")
                count += len(messages)
            return count

        read_topic()
        return cluster.measure(partial(repeat, read_topic, seconds))


def commit(cluster: Cluster, seconds: float) -> Sample:
    with cluster.topic(caching=False) as topic, ExitStack() as stack, ThreadPoolExecutor(CLIENTS) as pool:

        def step(consumer: Consumer) -> int:
            consumer.commit(offsets=[TopicPartition(topic, 0, time.monotonic_ns())], asynchronous=False)
            return 1

        steps = []
        for index in range(CLIENTS):
            settings = cluster.settings | {"group.id": f"group-{index}"}
            steps.append(partial(step, stack.enter_context(closing(Consumer(settings)))))
        list(pool.map(lambda one: one(), steps))  # Waits for the coordinators.
        return cluster.measure(lambda: sum(pool.map(partial(repeat, seconds=seconds), steps)))


def znodes(cluster: Cluster, seconds: float, tool: str, operation: str) -> Sample:
    command = [tool, "bench", "znode", operation, "--zookeeper", cluster.zookeeper, "--clients", str(CLIENTS)]
    command += ["--duration", f"{round(seconds * 1000)}ms", "--json", "-", "--no-progress"]
    command += [f"--broker-pid={pid}" for pid in cluster.pids]
    os.sync()
    result = json.loads(subprocess.check_output(command))  # Excludes creating and deleting the znodes.
    return Sample(result["operationsPerSecond"], result["broker"]["cpuSecondsPerMillionOperations"])


def median_interval(ordered: list[float]) -> tuple[float, float]:
    """The number of values below the true median is binomial, so this assumes no distribution."""
    count, skipped = len(ordered), 0
    while sum(math.comb(count, below) for below in range(skipped + 2)) / 2**count <= 0.025:
        skipped += 1
    return ordered[skipped], ordered[-1 - skipped]


def cells(old: list[float], new: list[float], digits: int, clusters: int) -> str:
    ratios = [after / before for before, after in zip(old, new, strict=True)]
    low, high = min(ratios), max(ratios)
    if clusters >= INTERVAL_SAMPLES_MIN:
        rounds = len(ratios) // clusters
        ratios = sorted(statistics.median(ratios[start : start + rounds]) for start in range(0, len(ratios), rounds))
        low, high = median_interval(ratios)
    medians = f"{statistics.median(old):,.{digits}f} | {statistics.median(new):,.{digits}f}"
    return f"{medians} | {statistics.median(ratios):.2f} ({low:.2f} to {high:.2f})"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--old", required=True)
    parser.add_argument("--new", required=True)
    parser.add_argument("--brokers", type=int, nargs="+", default=[1, 3], help="cluster sizes (default: 1 3)")
    parser.add_argument("--only", nargs="+", metavar="WORKLOAD")
    parser.add_argument("--clusters", type=int, default=1, help="how often both clusters are created (default: 1)")
    parser.add_argument("--rounds", type=int, default=5, help="for each pair of clusters (default: 5)")
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--dir", help="parent directory for broker data (default: the temporary directory)")
    args = parser.parse_args()
    workloads: dict[str, Callable[[Cluster, float], Sample]] = {
        "produce": partial(produce, size=1024, caching=False),
        "cached": partial(produce, size=100, caching=True),
        "fetch": fetch,
        "commit": commit,
        "set": partial(znodes, tool=args.new, operation="set"),
        "get": partial(znodes, tool=args.new, operation="get"),
    }
    if unknown := set(args.only or []) - set(workloads):
        parser.error(f"unknown workload {', '.join(sorted(unknown))}; choose from {', '.join(workloads)}")
    print("| brokers | workload | old per s | new per s | ratio | old CPU µs | new CPU µs | ratio |")
    print("| ---: | --- " + "| ---: " * 6 + "|")
    for brokers in args.brokers:
        before: dict[str, list[Sample]] = {name: [] for name in args.only or workloads}
        after: dict[str, list[Sample]] = {name: [] for name in before}
        binaries = [(args.old, before), (args.new, after)]
        for _ in range(args.clusters):
            with ExitStack() as stack:
                sides = [(stack.enter_context(started(path, brokers, args.dir)), found) for path, found in binaries]
                for name in before:
                    for index in range(args.rounds):
                        for cluster, found in reversed(sides) if index % 2 else sides:
                            found[name].append(workloads[name](cluster, args.seconds))
            binaries.reverse()  # Neither binary is always the first to start and to run.
        for name, baseline in before.items():
            sets = (baseline, after[name])
            old_rate, new_rate = ([sample.per_second for sample in samples] for samples in sets)
            old_cpu, new_cpu = ([sample.cpu_microseconds for sample in samples] for samples in sets)
            rate, cpu = cells(old_rate, new_rate, 0, args.clusters), cells(old_cpu, new_cpu, 2, args.clusters)
            print(f"| {brokers} | {name} | {rate} | {cpu} |", flush=True)


if __name__ == "__main__":
    main()
