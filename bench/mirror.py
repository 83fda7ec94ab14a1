#!/usr/bin/env python3
"""Measures `needletail mirror --once` from one broker to another, and prints Markdown.

    .venv/bin/python bench/mirror.py --needletail .build-release/release/needletail [--source KAFKA_DIRECTORY]

The source has 6 partitions of 1 KiB records, which confluent-kafka wrote. The target fsyncs. Run it on an idle machine.
"""

import argparse
import os
import resource
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from confluent_kafka import Producer
from peers import started

RECORD_BYTES = 1024


def fill(bootstrap: str, topic: str, count: int, batch_bytes: int) -> None:
    producer = Producer({"bootstrap.servers": bootstrap, "batch.size": batch_bytes, "acks": 1})
    value = os.urandom(RECORD_BYTES)
    for number in range(count):
        producer.produce(topic, value, partition=number % 6)
        if number % 20_000 == 0:
            producer.flush()
    producer.flush()


def children_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--needletail", type=Path, required=True)
    parser.add_argument("--source", type=Path, help="a Kafka distribution (default: Needletail)")
    parser.add_argument("--records", type=int, default=500_000)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    program = options.needletail.resolve()

    def tool(bootstrap: str, *words: str) -> None:
        subprocess.run([program, *words, "--bootstrap", bootstrap], check=True, stdout=subprocess.DEVNULL)

    megabytes = options.records * RECORD_BYTES / 1e6
    print("| source batches | MB/s | mirror CPU s per GB |\n| --- | ---: | ---: |")
    with (
        tempfile.TemporaryDirectory() as directory,
        started(options.source or program, 1, Path(directory) / "source") as source,
        started(program, 1, Path(directory) / "target") as target,
    ):
        for topic, batch_bytes in [("16KiB", 16 << 10), ("one-record", RECORD_BYTES + 200)]:
            tool(source.bootstrap, "topic", "create", topic, "--partitions", "6")
            fill(source.bootstrap, topic, options.records, batch_bytes)
            rates, costs = [], []
            for _ in range(options.rounds):
                os.sync()
                began, cpu = time.monotonic(), children_cpu_seconds()
                tool(target.bootstrap, "mirror", "--from", source.bootstrap, "--topic", topic, "--once")
                rates.append(megabytes / (time.monotonic() - began))
                costs.append((children_cpu_seconds() - cpu) * 1000 / megabytes)
                tool(target.bootstrap, "topic", "delete", topic)
            print(f"| {topic} | {statistics.median(rates):.0f} | {statistics.median(costs):.1f} |")


if __name__ == "__main__":
    main()
