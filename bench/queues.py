#!/usr/bin/env python3
"""Measures share groups with `needletail bench queue`, and prints Markdown.

    python3 bench/queues.py [--kafka KAFKA_DIRECTORY]

Workers finish a backlog of 100 B tasks in one partition. The sides alternate after a warm-up round, and each figure is
the median of the rounds. With --kafka, its Java share consumer does the same. Then a fresh broker holds a million
scheduled tasks. Run it on an idle machine.
"""

import argparse
import json
import os
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from peers import Cluster, PerfTools, started

# One task at a time, and the defaults of Kafka's Java client.
MODES = [(1, "record_limit"), (500, "batch_optimized")]
WORKLOADS = [(workers, *mode) for mode in MODES for workers in (1, 16, 200)]
WARM_UP_SECONDS = 1
JAVA_TASKS = 4_000_000


@dataclass(frozen=True)
class Sample:
    tasks_per_second: float
    cpu_microseconds: float


def bench(binary: Path, cluster: Cluster, *options: object) -> list[str]:
    words = [binary, "bench", "queue", "-b", cluster.bootstrap, "--create-topic", "--delete-topic", "--json", "-"]
    words += [f"--broker-pid={pid}" for pid in cluster.pids]
    return [str(word) for word in (*words, "--topic-config", "file.delete.delay.ms=0", *options)]


def measure(binary: Path, cluster: Cluster, workload: tuple[int, int, str], seconds: float, rate: float) -> Sample:
    """`rate` is the expected number of tasks per second, which sets the size of the backlog."""
    workers, per_fetch, mode = workload
    options = ["--workers", workers, "--max-records", per_fetch, "--acquire-mode", mode, "--duration", seconds]
    options += ["--warmup", WARM_UP_SECONDS, "--tasks", int(1.3 * max(rate, 50_000) * (seconds + WARM_UP_SECONDS))]
    os.sync()
    compiling: list[tuple[float, float]] = []
    with subprocess.Popen(bench(binary, cluster, *options), stdout=subprocess.PIPE) as process:
        while process.poll() is None:
            compiling.append((time.time(), cluster.compiler_seconds()))
            time.sleep(0.1)
        output = process.communicate()[0]
    if process.returncode:
        raise SystemExit(f"{process.args!r} failed")
    result = json.loads(output)
    start = result["startedAtMs"] / 1000
    during = [spent for at, spent in compiling if start <= at <= start + result["seconds"]] or [0.0]
    cpu_seconds = result["broker"]["cpuSeconds"] - max(0.0, during[-1] - during[0])
    return Sample(result["recordsPerSecond"], 1e6 * cpu_seconds / result["records"])


def ratio(ours: list[float], theirs: list[float]) -> str:
    ratios = [a / b for a, b in zip(ours, theirs, strict=True)]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"


def print_row(workers: int, per_fetch: int, samples: list[list[Sample]]) -> None:
    cells = [str(workers), str(per_fetch)]
    for field, digits in (("tasks_per_second", 0), ("cpu_microseconds", 1)):
        values = [[getattr(sample, field) for sample in side] for side in samples]
        cells += [f"{statistics.median(side):,.{digits}f}" for side in values]
        cells += [ratio(*values)] if len(values) == 2 else []
    print("| " + " | ".join(cells) + " |", flush=True)


def backlog(options: argparse.Namespace, directory: Path) -> None:
    others = {"Kafka": options.kafka, "baseline": options.baseline}
    programs = {"Needletail": options.needletail} | {name: path for name, path in others.items() if path}
    names = list(programs) + (["ratio"] if len(programs) == 2 else [])
    columns = [f"{name}{unit * (name != 'ratio')}" for unit in (" tasks/s", " CPU µs/task") for name in names]
    print("| workers | per fetch | " + " | ".join(columns) + " |\n" + "| ---: " * (2 + len(columns)) + "|")
    with ExitStack() as stack:
        clusters = [stack.enter_context(started(p, options.brokers, directory / n)) for n, p in programs.items()]
        for workload in WORKLOADS:
            guess = 0 if workload[1] == 1 else 1_000_000
            rates = [
                measure(options.needletail, c, workload, options.seconds, guess).tasks_per_second for c in clusters
            ]
            samples: list[list[Sample]] = [[] for _ in clusters]
            for number in range(options.rounds):
                for side in range(len(clusters))[:: -1 if number % 2 else 1]:
                    sample = measure(options.needletail, clusters[side], workload, options.seconds, rates[side])
                    samples[side].append(sample)
                    rates[side] = max(rates[side], sample.tasks_per_second)
            print_row(workload[0], workload[1], samples)


def measure_java(binary: Path, cluster: Cluster, tools: PerfTools, workers: int) -> Sample:
    """The tool's own time includes joining the group, so this follows the group's offset instead."""
    group, address = f"java-{time.time_ns()}", cluster.bootstrap

    def queue(*words: str) -> bytes:
        return subprocess.check_output([binary, "queue", *words, group, "-b", address, "--json"])

    def progress(after: int) -> tuple[int, float, float]:
        while (offset := json.loads(queue("describe"))["partitions"][0]["start"]) < after:
            if run.done():
                raise SystemExit(f"the Java consumer stopped at offset {offset}: {run.result()}")
            time.sleep(0.3)
        return offset, time.monotonic(), cluster.cpu_seconds()

    queue("reset", "--topic", "bench", "--to", "earliest")
    line = f"ShareConsumerPerformance --bootstrap-server {address} --topic bench --group {group} --threads {workers}"
    with ThreadPoolExecutor() as pool:
        run = pool.submit(tools.run, f"{line} --num-records {JAVA_TASKS} --timeout 30000")
        first, last = progress(JAVA_TASKS // 10), progress(JAVA_TASKS * 8 // 10)
    tasks, seconds, cpu_seconds = (b - a for a, b in zip(first, last, strict=True))
    return Sample(tasks / seconds, 1e6 * cpu_seconds / tasks)


def java(options: argparse.Namespace, directory: Path) -> None:
    if not options.kafka:
        return
    print("\nKafka's Java share consumer:\n")
    with ExitStack() as stack:
        programs = {"java-needletail": options.needletail, "java-kafka": options.kafka}
        clusters = [stack.enter_context(started(p, options.brokers, directory / n)) for n, p in programs.items()]
        tools = stack.enter_context(closing(PerfTools(options.kafka, directory)))
        for cluster in clusters:
            fill = ["bench", "produce", "-b", cluster.bootstrap, "--create-topic", "--batch-bytes", "16KiB"]
            fill += ["--record-size", "100", "--records", str(JAVA_TASKS)]
            subprocess.run([options.needletail, *fill], stdout=subprocess.DEVNULL, check=True)
            os.sync()
            measure_java(options.needletail, cluster, tools, 1)
        for workers in (1, 16):
            samples: list[list[Sample]] = [[], []]
            for number in range(options.rounds):
                for side in (1, 0) if number % 2 else (0, 1):
                    samples[side].append(measure_java(options.needletail, clusters[side], tools, workers))
            print_row(workers, 500, samples)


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
    parser.add_argument("--baseline", type=Path, help="another needletail binary, to compare the backlog with")
    parser.add_argument("--brokers", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=4, help="the measured time of one run")
    parser.add_argument("--spread", type=int, default=60, help="seconds within which the scheduled tasks become due")
    parser.add_argument("--only", choices=["backlog", "java", "scheduled"])
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="needletail-queues-") as directory:
        for experiment in (backlog, java, scheduled):
            if options.only in (None, experiment.__name__):
                experiment(options, Path(directory))


if __name__ == "__main__":
    main()
