#!/usr/bin/env python3
"""Compares the produce performance of two needletail binaries, and prints Markdown tables.

    bench/side_by_side.py --old OLD/needletail --new .build-release/release/needletail --quick

Starts one broker from each binary and alternates `needletail bench produce --like-client` between them: 1 to 1,000
partitions, 1 and 16 producers, 100 B and 1 KiB records, with and without write.caching. Then measures latency at fixed
rates. Each cell is the median of the rounds. --quick runs fewer workloads. Run it on an idle machine.
"""
import argparse
import os
import shutil
import statistics
import tempfile

from matrix import Broker, touch_memory


def measure(broker, shape, options, seconds):
    os.sync()  # What the run before left to be written would be charged to this one.
    return broker.bench(
        "produce", "--like-client", "--create-topic", "--topic", "side", "--topic-config", "file.delete.delay.ms=0",
        "--duration", f"{seconds}s", "--warmup", "1s", *shape, *options)


def row(label, brokers, shape, args):
    runs = {name: [] for name in brokers}
    for _ in range(args.rounds):
        for name, broker in brokers.items():
            runs[name].append(measure(broker, shape, args.options, args.seconds))

    def cells(get, digits):
        old, new = (statistics.median(get(run) for run in runs[name]) for name in ("old", "new"))
        return f"{old:.{digits}f} → {new:.{digits}f}"

    columns = [
        cells(lambda run: run["mbPerSecond"], 1), cells(lambda run: run["broker"]["cpuSecondsPerMillionRecords"] or 0, 1),
        *(cells(lambda run, name=name: run["latencyMs"].get(name, 0), 1) for name in ("p50", "p99", "p99.9"))]
    print("| " + " | ".join([label] + columns) + " |", flush=True)


def head(title):
    print(f"\n| {title} | MB/s | broker CPU s/million records | p50 ms | p99 ms | p99.9 ms |\n| --- " + "| ---: " * 5 + "|")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--old", required=True)
    parser.add_argument("--new", required=True, help="the binary under test, which also generates the load for both")
    parser.add_argument("--dir", help="parent directory for broker data (default: the temporary directory)")
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--seconds", type=int, default=4)
    parser.add_argument("--touch", type=int, default=0, metavar="GIGABYTES", help="memory to touch first, because first use of a page is slow in a virtual machine")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("options", nargs="*", help="extra options for needletail bench produce, after --")
    args = parser.parse_args()
    if args.touch:
        touch_memory(args.touch)
    directory = tempfile.mkdtemp(prefix="needletail-side-", dir=args.dir)
    brokers = {}
    for name in ("old", "new"):
        os.mkdir(os.path.join(directory, name))
        brokers[name] = Broker(getattr(args, name), os.path.join(directory, name))
        brokers[name].program = args.new  # Loads it.
    for caching in ("false", "true"):
        head(f"maximum rate, write.caching={caching}, old → new")
        for size in (1024, 100):
            for producers in (1, 16):
                if args.quick and producers > 1 and size < 1024:
                    continue
                for partitions in (1, 30, 100) if args.quick else (1, 6, 30, 100, 1000):
                    shape = ["--record-size", str(size), "--producers", str(producers), "--partitions", str(partitions),
                             "--topic-config", f"write.caching={caching}"]
                    label = f"{size} B, {producers} producer{'s' * (producers > 1)}, {partitions} partition{'s' * (partitions > 1)}"
                    row(label, brokers, shape, args)
    head("at a fixed rate, 1 KiB, old → new")
    for rate in (1000, 20_000):
        for partitions in (1, 30):
            row(f"{rate:,} records/s, {partitions} partition{'s' * (partitions > 1)}", brokers,
                ["--rate", str(rate), "--partitions", str(partitions)], args)
    for broker in brokers.values():
        broker.stop()
    shutil.rmtree(directory)


if __name__ == "__main__":
    main()
