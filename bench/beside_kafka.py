#!/usr/bin/env python3
"""Measures Needletail beside Kafka with Kafka's own perf tools, and prints Markdown.

    .venv/bin/python bench/beside_kafka.py --kafka KAFKA_DIRECTORY [--old OLD/needletail]

One producer sends 1 KiB records with acks=all. Brokers and clients otherwise use their defaults. The sides alternate,
and each figure is the median of the rounds. A ratio is the median of the ratios within a round, then their range.
With one broker, each round also runs the bare loop of `needletail bench disk`. Run it on an idle machine.
"""

import argparse
import base64
import json
import mmap
import os
import re
import statistics
import subprocess
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic
from peers import Cluster, PerfTools, started

RECORD_BYTES = 1024
FSYNC, CACHING, OLD, KAFKA, DISK = "Needletail", "`write.caching`", "old", "Kafka", "bare loop"
Figures = dict[str, float]


@dataclass(frozen=True)
class Side:
    name: str
    cluster: Cluster
    tools: PerfTools
    payload: Path
    touch_bytes: int

    @contextmanager
    def topic(self, partitions: int) -> Iterator[str]:
        name = f"load-{time.time_ns()}"
        admin = AdminClient({"bootstrap.servers": self.cluster.bootstrap, "log_level": 0})
        config = {"file.delete.delay.ms": "0"} | ({"write.caching": "true"} if self.name == CACHING else {})
        admin.create_topics([NewTopic(name, partitions, len(self.cluster.pids), config=config)])[name].result(60)
        time.sleep(0.5)
        # A pipelining producer can stall on a new Kafka topic.
        self.produce(name, 2000 + 30 * partitions, "--throughput -1", "max.in.flight.requests.per.connection=1")
        yield name
        admin.delete_topics([name])[name].result(60)

    def produce(self, topic: str, records: int, pace: str = "--throughput -1", properties: str = "") -> Figures:
        size = 2 * records * RECORD_BYTES * len(self.cluster.pids)
        os.sync()  # Writeback of the previous run would be charged to this one.
        if self.touch_bytes:
            mmap.mmap(-1, min(self.touch_bytes, size), mmap.MAP_PRIVATE | mmap.MAP_POPULATE).close()
        cpu = self.cluster.cpu_seconds()
        output = self.tools.run(
            f"ProducerPerformance --bootstrap-server {self.cluster.bootstrap} --topic {topic} --num-records {records} "
            f"{pace} --payload-file {self.payload} --command-property acks=all {properties}")
        used = self.cluster.cpu_seconds() - cpu
        found = re.match(r"(\d+) .*?sent, ([\d.]+) records/sec.* (\d+) ms 99th", output[-1])
        if not found or int(found[1]) < records and "--warmup-records" not in pace:
            raise SystemExit(f"{self.name} did not acknowledge {records} records:\n" + "\n".join(output))
        return {"MB/s": float(found[2]) * RECORD_BYTES / 1e6, "CPU": used / records * 1e6, "p99": float(found[3])}

    def consume(self, topic: str, records: int) -> Figures:
        output = self.tools.run(
            f"ConsumerPerformance --bootstrap-server {self.cluster.bootstrap} --topic {topic} --num-records {records}")
        return {"MB/s": float(output[-1].split(", ")[-1]) * RECORD_BYTES / 1e6}


class Report:
    """Collects each side's value in each round, by table row."""

    def __init__(self) -> None:
        self._rows: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))

    def add(self, row: str, side: str, value: float) -> None:
        self._rows[row][side].append(value)

    def print(self) -> None:
        sides = list(dict.fromkeys(side for row in self._rows.values() for side in row))
        print("| " + " | ".join(["figure", *sides, *(f"ratio to {side}" for side in sides[1:])]) + " |")
        print("| --- |" + " ---: |" * (2 * len(sides) - 1))
        for name, row in self._rows.items():
            medians = [f"{statistics.median(row[side]):.4g}" if side in row else "" for side in sides]
            ratios = [self._ratio(row[FSYNC], row[side]) if side in row else "" for side in sides[1:]]
            print("| " + " | ".join([name, *medians, *ratios]) + " |")
        print(flush=True)

    @staticmethod
    def _ratio(ours: list[float], theirs: list[float]) -> str:
        ratios = [a / b for a, b in zip(ours, theirs, strict=True) if b > 0]
        return f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})" if ratios else ""


def rotated(sides: list[Side], rounds: int) -> Iterator[Side]:
    for index in range(rounds):
        yield from sides[index % len(sides):] + sides[:index % len(sides)]


def measure_produce(sides: list[Side], partitions: int, options: argparse.Namespace, report: Report) -> None:
    with ExitStack() as stack:
        topics = {side.name: stack.enter_context(side.topic(partitions)) for side in sides}
        rates = {side.name: side.produce(topics[side.name], 40_000)["MB/s"] * 1e6 / RECORD_BYTES for side in sides}
        row = f"{partitions} partitions"
        for side in rotated(sides, options.rounds):
            figures = side.produce(topics[side.name], int(rates[side.name] * options.seconds))
            report.add(f"{row}, MB/s", side.name, figures["MB/s"])
            report.add(f"{row}, CPU s per million records", side.name, figures["CPU"])
            if side.name == FSYNC and len(side.cluster.pids) == 1:
                report.add(f"{row}, MB/s", DISK, bare_loop(options.needletail, side.payload.parent, partitions))


def bare_loop(program: Path, directory: Path, partitions: int) -> float:
    command: list[str | Path] = [program, "bench", "disk", directory, "--duration", "300ms", "--json", "-"]
    result = json.loads(subprocess.run(command, check=True, capture_output=True).stdout)
    row = next(row for row in result["durableLog"] if row["partitions"] == partitions)
    return float(row[row["best"]]["mbPerSecond"])


def measure_latency(sides: list[Side], rounds: int, report: Report) -> None:
    with ExitStack() as stack:
        topics = {side.name: stack.enter_context(side.topic(6)) for side in sides}
        for side in rotated(sides, rounds):
            figures = side.produce(topics[side.name], 52_500, "--throughput 5000 --warmup-records 2500")
            report.add("p99 at 5,000 records/s, ms", side.name, figures["p99"])


def measure_consume(sides: list[Side], rounds: int, report: Report) -> None:
    records = 300_000
    with ExitStack() as stack:
        topics = {side.name: stack.enter_context(side.topic(6)) for side in sides}
        for side in sides:
            side.produce(topics[side.name], records, properties="batch.size=262144")
        for side in rotated(sides, 2):
            side.consume(topics[side.name], records)
        for side in rotated(sides, rounds):
            report.add("consume, MB/s", side.name, side.consume(topics[side.name], records)["MB/s"])


def measure(brokers: int, options: argparse.Namespace, tools: PerfTools, payload: Path) -> None:
    report = Report()
    with tempfile.TemporaryDirectory(dir=payload.parent) as directory, ExitStack() as stack:
        sides = []
        for name, program in {FSYNC: options.needletail, OLD: options.old, KAFKA: options.kafka}.items():
            if program:
                cluster = stack.enter_context(started(program.resolve(), brokers, Path(directory, name)))
                sides.append(Side(name, cluster, tools, payload, options.touch << 30))
        for side in sides:
            # Long enough for Kafka's JIT compiler, and for a journal to reach its full size.
            end = time.monotonic() + (options.warm_up * brokers if side.name == KAFKA else 0)
            with side.topic(6) as topic:
                side.produce(topic, 300_000)
                while time.monotonic() < end:
                    side.produce(topic, 50_000)
        producers = [sides[0], replace(sides[0], name=CACHING), *sides[1:]]
        # A disk that discards deleted blocks stalls fsyncs for a while, so this comes before the large runs.
        os.sync()
        time.sleep(15)
        measure_latency(producers, options.rounds, report)
        for partitions in (1, 6) if brokers == 1 else (1, 6, 100):
            measure_produce(producers, partitions, options, report)
        measure_consume([sides[0], sides[-1]], options.rounds, report)
        for side in sides:
            report.add("memory per broker after the load, MB", side.name, side.cluster.resident_mb())
            report.add("start time, s", side.name, side.cluster.start_seconds)
    print(f"Brokers: {brokers}\n")
    report.print()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--kafka", type=Path, required=True, help="directory of a Kafka 4.2 or later distribution")
    parser.add_argument("--needletail", type=Path, default=Path(".build-release/release/needletail"))
    parser.add_argument("--old", type=Path, help="another needletail binary to compare with")
    parser.add_argument("--brokers", type=int, nargs="+", default=[1, 3], choices=[1, 3])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=10, help="length of a run at the maximum rate")
    parser.add_argument("--warm-up", type=float, default=25, help="seconds of load per Kafka broker before measuring")
    parser.add_argument("--touch", type=int, default=0, metavar="GIB", help="use up to this much memory before a run")
    parser.add_argument("--directory", help="where the brokers keep their data; default: the temporary directory")
    options = parser.parse_args()
    if not (options.kafka / "bin/kafka-server-start.sh").exists():
        parser.error(f"{options.kafka} has no bin/kafka-server-start.sh")
    with tempfile.TemporaryDirectory(dir=options.directory) as directory:
        payload = Path(directory, "payload").resolve()
        payload.write_bytes(base64.b64encode(os.urandom(RECORD_BYTES * 3 // 4)))
        with closing(PerfTools(options.kafka.resolve(), payload.parent)) as tools:
            for brokers in options.brokers:
                measure(brokers, options, tools, payload)


if __name__ == "__main__":
    main()
