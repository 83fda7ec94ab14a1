#!/usr/bin/env python3
"""Measures share groups with `needletail bench queue`, and prints Markdown.

    python3 bench/queues.py [--kafka KAFKA_DIRECTORY]

Workers finish a backlog of 100 B tasks in one partition. The sides alternate after a warm-up round, and each figure is
the median of the rounds. Then a fresh broker holds a million scheduled tasks. Run it on an idle machine.
"""

import argparse
import json
import os
import statistics
import subprocess
import tempfile
import time
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from peers import Cluster, started

# Workers, tasks per fetch, and tasks. A partition has 2,000 locks, which 200 workers must share.
WORKLOADS = [(1, 1, 4000), (16, 1, 20_000), (200, 1, 40_000), (1, 100, 300_000), (16, 100, 1_000_000)]
WORKLOADS += [(200, 10, 300_000)]


@dataclass(frozen=True)
class Sample:
    tasks_per_second: float
    cpu_microseconds: float


def bench(binary: Path, cluster: Cluster, *options: object) -> list[str]:
    words = [binary, "bench", "queue", "-b", cluster.bootstrap, "--create-topic", "--delete-topic", "--json", "-"]
    words += [f"--broker-pid={pid}" for pid in cluster.pids]
    return [str(word) for word in (*words, *options)]


def measure(binary: Path, cluster: Cluster, workload: tuple[int, int, int], seconds: float) -> Sample:
    workers, per_fetch, tasks = workload
    os.sync()
    options = ["--workers", workers, "--max-records", per_fetch, "--tasks", tasks, "--duration", seconds]
    compiling = -cluster.compiler_seconds()
    done = subprocess.run(bench(binary, cluster, *options), stdout=subprocess.PIPE, check=True)
    compiling += cluster.compiler_seconds()
    result = json.loads(done.stdout)
    # All of the command's JIT time is deducted, also that outside the measured period.
    cpu_seconds = max(0.0, result["broker"]["cpuSeconds"] - compiling)
    return Sample(result["recordsPerSecond"], 1e6 * cpu_seconds / result["records"])


def ratio(ours: list[float], theirs: list[float]) -> str:
    ratios = [a / b for a, b in zip(ours, theirs, strict=True)]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"


def backlog(options: argparse.Namespace, directory: Path) -> None:
    programs = {"Needletail": options.needletail} | ({"Kafka": options.kafka} if options.kafka else {})
    names = list(programs) + (["ratio"] if options.kafka else [])
    columns = [f"{name}{unit * (name != 'ratio')}" for unit in (" tasks/s", " CPU µs/task") for name in names]
    print("| workers | per fetch | " + " | ".join(columns) + " |\n" + "| ---: " * (2 + len(columns)) + "|")
    with ExitStack() as stack:
        clusters = [stack.enter_context(started(p, options.brokers, directory / n)) for n, p in programs.items()]
        for workload in WORKLOADS:
            for cluster in clusters:
                measure(options.needletail, cluster, workload, options.seconds)
        for workload in WORKLOADS:
            samples: list[list[Sample]] = [[] for _ in clusters]
            for number in range(options.rounds):
                for side in range(len(clusters))[:: -1 if number % 2 else 1]:
                    samples[side].append(measure(options.needletail, clusters[side], workload, options.seconds))
            cells = [str(workload[0]), str(workload[1])]
            for field, digits in (("tasks_per_second", 0), ("cpu_microseconds", 1)):
                values = [[getattr(sample, field) for sample in side] for side in samples]
                cells += [f"{statistics.median(side):,.{digits}f}" for side in values]
                cells += [ratio(*values)] if options.kafka else []
            print("| " + " | ".join(cells) + " |", flush=True)


def anonymous_mb(cluster: Cluster) -> float:
    lines = (line for pid in cluster.pids for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    return sum(int(line.split()[1]) for line in lines if line.startswith("RssAnon:")) * 1024 / 1e6


def scheduled(options: argparse.Namespace, directory: Path) -> None:
    with started(options.needletail, options.brokers, directory / "scheduled") as cluster:
        subprocess.run(bench(options.needletail, cluster, "--tasks", 1000), stdout=subprocess.DEVNULL, check=True)
        idle = peak = anonymous_mb(cluster)
        workload = ["--tasks", 1_000_000, "--workers", 16, "--delay", 15, "--spread", options.spread]
        with subprocess.Popen(bench(options.needletail, cluster, *workload), stdout=subprocess.PIPE) as process:
            while process.poll() is None:
                peak = max(peak, anonymous_mb(cluster))
                time.sleep(0.2)
            result: dict[str, Any] = json.loads(process.communicate()[0])
    late = result["latencyMs"]
    print(f"\n{result['records']:,} scheduled tasks within {options.spread} s, {result['failedRecords']} failed:")
    print(f"late by {late['p50']:.0f} ms at p50, {late['p99']:.0f} ms at p99 and {late['max']:.0f} ms at most;")
    print(f"anonymous memory {idle:.0f} MB before and {peak:.0f} MB at its peak.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--needletail", type=Path, default=Path(".build-release/release/needletail"))
    parser.add_argument("--kafka", type=Path, help="the directory of a distribution of Kafka 4.2 or later")
    parser.add_argument("--brokers", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=4, help="the longest time of one run")
    parser.add_argument("--spread", type=int, default=60, help="seconds within which the scheduled tasks become due")
    parser.add_argument("--only", choices=["backlog", "scheduled"])
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="needletail-queues-") as directory:
        for experiment in (backlog, scheduled):
            if options.only in (None, experiment.__name__):
                experiment(options, Path(directory))


if __name__ == "__main__":
    main()
