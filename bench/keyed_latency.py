#!/usr/bin/env python3
"""Runs the keyed shape with librdkafka beside a bare fsync loop on the same disk, and prints Markdown.

    .venv/bin/python bench/keyed_latency.py [--kafka KAFKA_DIRECTORY]

The variants separate the journal's growth and checkpoints from the disk's own latency. Run it on an idle machine.
"""

import argparse
import mmap
import multiprocessing
import os
import random
import statistics
import subprocess
import tempfile
import time
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path

from confluent_kafka import KafkaError, Message, Producer
from peers import Cluster, started

PRODUCERS, PARTITIONS, KEYS, RATE, WARMUP_SECONDS = 50, 100, 1000, 2000, 2
PROBE_INTERVAL = 0.01
GROWN, CACHING, KAFKA = "journal at full size", "`write.caching`", "Kafka"
VARIANTS: dict[str, dict[str, str]] = {
    GROWN: {},
    "journal growing": {"log.journal.max.bytes": str(16 << 30)},
    "checkpoints every 8 MiB": {"log.journal.max.bytes": str(16 << 20)},
    CACHING: {"write.caching": "true"},
}


def percentile_ms(seconds: list[float], percent: int) -> float:
    return statistics.quantiles(seconds, n=100)[percent - 1] * 1000


def probe_disk(path: Path, seconds: float) -> float:
    """The p99 of durable writes at a fixed rate. Each counts from when it was due, as a record does."""
    block, latencies = mmap.mmap(-1, 4096), []
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_DIRECT)
    start = time.monotonic() + WARMUP_SECONDS
    for index in range(int(seconds / PROBE_INTERVAL)):
        due = start + index * PROBE_INTERVAL
        time.sleep(max(0, due - time.monotonic()))
        os.pwrite(descriptor, block, 0)
        os.fdatasync(descriptor)
        latencies.append(time.monotonic() - due)
    os.close(descriptor)
    return percentile_ms(latencies, 99)


def produce(cluster: Cluster, seconds: float, rate: int) -> dict[str, float]:
    producers = [Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "log_level": 0})
                 for _ in range(PRODUCERS)]
    value, latencies = os.urandom(1024), list[float]()
    for producer in producers:
        producer.produce("keyed", value)
    if any(producer.flush(60) for producer in producers):
        raise SystemExit("the cluster does not acknowledge records")
    count, cpu, start = int((WARMUP_SECONDS + seconds) * rate), cluster.cpu_seconds(), time.monotonic()
    sent = 0
    while len(latencies) < count:
        while sent < count and (due := start + sent / rate) <= time.monotonic():
            def delivered(error: KafkaError | None, _: Message, due: float = due) -> None:
                if error:
                    raise SystemExit(f"a record was not delivered: {error}")
                latencies.append(time.monotonic() - due)

            producers[sent % PRODUCERS].produce("keyed", value, b"%d" % random.randrange(KEYS), on_delivery=delivered)
            sent += 1
        for producer in producers:
            producer.poll(0)
        time.sleep(0.001)
    measured = latencies[WARMUP_SECONDS * rate:]
    return {"p50 ms": percentile_ms(measured, 50), "p99 ms": percentile_ms(measured, 99),
            "CPU µs/record": (cluster.cpu_seconds() - cpu) / count * 1e6}


def prepare(name: str, cluster: Cluster, client: Path) -> None:
    """Writes to every partition. The longer loads grow the journal, and warm up Kafka's JIT compiler."""
    load = {GROWN: ["--records=300000", "--rate=20MB"], KAFKA: ["--duration=45s", f"--rate={RATE}", f"--keys={KEYS}"]}
    subprocess.run(
        [client, "bench", "produce", "-b", cluster.bootstrap, "--topic=keyed", "--create-topic", "--like-client",
         f"--partitions={PARTITIONS}", "--in-flight=1", "--producers=4", "--record-size=1KiB",
         *load.get(name, ["--records=2000", f"--keys={KEYS}"])], check=True, capture_output=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--needletail", type=Path, default=Path(".build-release/release/needletail"))
    parser.add_argument("--kafka", type=Path, help="the directory of a Kafka distribution")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--rate", type=int, default=RATE, help="records per second")
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--directory", help="where the brokers keep their data; default: the temporary directory")
    options = parser.parse_args()
    rows: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    with ExitStack() as stack:
        pool = stack.enter_context(multiprocessing.Pool(1))
        root = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=options.directory)))
        clusters: dict[str, Cluster] = {}
        for index, name in enumerate([*VARIANTS, *([KAFKA] if options.kafka else [])]):
            program = options.kafka if name == KAFKA else options.needletail
            # A timed checkpoint would run during another variant's turn.
            properties = VARIANTS.get(name, {}) | {"log.flush.offset.checkpoint.interval.ms": "3600000"}
            clusters[name] = stack.enter_context(started(program.resolve(), 3, root / str(index), properties))
            prepare(name, clusters[name], options.needletail.resolve())
        for name in [*clusters] * options.rounds:
            os.sync()
            probe = pool.apply_async(probe_disk, (root / "probe", options.seconds))
            figures = produce(clusters[name], options.seconds, options.rate) | {"bare fsync p99 ms": probe.get()}
            for column, value in figures.items():
                rows[name][column].append(value)
    print("| variant | " + " | ".join(rows[GROWN]) + " |\n| --- |" + " ---: |" * len(rows[GROWN]))
    for name, row in rows.items():
        cells = [f"{statistics.median(each):.0f} ({min(each):.0f} to {max(each):.0f})" for each in row.values()]
        print("| " + " | ".join([name, *cells]) + " |")


if __name__ == "__main__":
    main()
