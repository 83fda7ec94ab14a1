#!/usr/bin/env python3
"""Compares the Swift library with librdkafka, and prints Markdown. Needs librdkafka-dev and an idle machine.

    swift build -c release --product library-check
    .venv/bin/python bench/swift_library.py NEEDLETAIL .build/release/library-check

The broker's data is in /dev/shm, so that the disk does not hide the clients' costs.
"""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "Tests/Interop"))
from cluster import Cluster

RECORDS_BY_SIZE = {100: 10_000_000, 1024: 3_000_000}


def measure(*words: object) -> tuple[float, float]:
    """The elapsed seconds and the CPU seconds."""
    before, began = sum(os.times()[2:4]), time.monotonic()
    subprocess.run([str(word) for word in words], check=True)
    return time.monotonic() - began, sum(os.times()[2:4]) - before


def compare(cluster: Cluster, programs: list[Path], size: int, rounds: int) -> None:
    count, runs = RECORDS_BY_SIZE[size], dict[tuple[str, Path], list[tuple[float, float]]]()
    for program in programs * rounds:
        cluster.create("t", [[1]] * 6, {"file.delete.delay.ms": "0"})
        for work in "produce", "consume":
            runs.setdefault((work, program), []).append(
                measure(program, f"bench-{work}", cluster.servers[0].bootstrap, "t", count, size)
            )
        cluster.tool("topic", "delete", "t")
        time.sleep(1)
    for work in "produce", "consume":
        rates = [f"{count * size / 1e6 / statistics.median(run[0] for run in runs[work, p]):.0f}" for p in programs]
        costs = [f"{statistics.median(run[1] for run in runs[work, p]) / count * 1e6:.2f}" for p in programs]
        print(f"| {work}, {size} B | {' | '.join(rates + costs)} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("needletail", type=Path)
    parser.add_argument("library_check", type=Path)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    os.environ["NEEDLETAIL"] = str(options.needletail.resolve())
    with tempfile.TemporaryDirectory() as build, tempfile.TemporaryDirectory(dir="/dev/shm") as data:
        peer = Path(build) / "peer"
        subprocess.run(
            ["clang", "-O2", Path(__file__).with_name("librdkafka_peer.c"), "-lrdkafka", "-o", peer], check=True
        )
        print("| | Swift, MB/s | librdkafka | Swift, CPU µs per record | librdkafka |\n| --- |" + " ---: |" * 4)
        with closing(Cluster(Path(data), 1, {"log.segment.delete.delay.ms": 0})) as cluster:
            cluster.start()
            for size in RECORDS_BY_SIZE:
                compare(cluster, [options.library_check.resolve(), peer], size, options.rounds)


if __name__ == "__main__":
    main()
