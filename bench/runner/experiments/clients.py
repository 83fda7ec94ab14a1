"""Experiments whose load comes from librdkafka or from the Swift library."""

import itertools
import os
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import partial
from statistics import median

from runner import librdkafka, machine
from runner.commits import commit_offsets
from runner.experiment import experiment
from runner.launcher import Side
from runner.librdkafka import PARTITIONS, Sender
from runner.run import Run
from runner.scenario import figures_of
from runner.table import INTERVAL_SAMPLES_MIN, KAFKA, Figures
from runner.target import Target


def fetch(target: Target, seconds: float) -> Figures:
    count, settings = int(50_000 * min(seconds, 2)) + 1, {"max.partition.fetch.bytes": 16384}
    with target.topic(PARTITIONS, {"write.caching": "true"}) as topic:
        target.bench(f"produce --topic={topic} --batch-bytes=16KiB --records={count}")
        return target.cost("record", lambda: librdkafka.read(target, topic, PARTITIONS, count, settings, seconds))


def znodes(operation: str, target: Target, seconds: float) -> Figures:
    return figures_of(target.bench(f"znode {operation} --clients=16 --duration={seconds}s"))


WORKLOADS: dict[str, Callable[[Target, float], Figures]] = {
    "produce": librdkafka.produce, "cached": partial(librdkafka.produce, size=100, caching=True), "fetch": fetch,
    "commit": partial(commit_offsets, clients=16), "set": partial(znodes, "set"), "get": partial(znodes, "get"),
}


@experiment(3, {"brokers": [1], "seconds": 0.02}, workloads=WORKLOADS)
def regression(run: Run, workloads: Sequence[str] = tuple(WORKLOADS), brokers: Sequence[int] = (1, 3),
               clusters: int = 1, rounds: int = 5, seconds: float = 2) -> None:
    """Checks a change for a slowdown against `--baseline`: produce, fetch, offset commits and znodes.
    Two clusters of one binary can differ by a few percent. With `--clusters 6` or more, each pair of clusters counts
    once, with its median, and a ratio has its 95% confidence interval in place of its range.
    """
    if has_intervals := clusters >= INTERVAL_SAMPLES_MIN:
        run.table.use_confidence_intervals()
    for count, number in itertools.product(brokers, range(clusters)):
        found: dict[tuple[str, str], list[Figures]] = defaultdict(list)
        with ExitStack() as stack:
            targets = [stack.enter_context(run.start(count, side)) for side in run.sides()[:: -1 if number % 2 else 1]]
            for name in workloads:
                for target in run.alternate(targets, rounds):
                    found[name, target.name].append(WORKLOADS[name](target, seconds))
        for (name, side_name), samples in found.items():
            medians = {figure: median(sample[figure] for sample in samples) for figure in samples[0]}
            for figures in [medians] if has_intervals else samples:
                run.table.add(f"{name}, {count} broker{'s' * (count > 1)}", figures, side_name)


@experiment(7, {"brokers": 1})
def swift_library(run: Run, library_check: str = "", brokers: int = 3, rounds: int = 3) -> None:
    """The Swift library beside librdkafka. The brokers' data is in memory.
    Both clients use idempotence and verify checksums. CPU is the client's.
    """
    clients = {"Swift": run.library_check(library_check), "librdkafka": librdkafka.native_client(run)}
    target = run.start(brokers, in_memory=True)
    for size, count in run.pick([(100, 10_000_000 // brokers), (1024, 3_000_000 // brokers)], [(100, 100)]):
        for name in run.alternate(list(clients), rounds):
            with target.topic(PARTITIONS) as topic:
                for work in "produce", "consume":
                    words = [clients[name], f"bench-{work}", target.bootstrap, topic, count, size]
                    seconds, cpu, _ = machine.command_cost(*words)
                    figures = {"MB/s": count * size / 1e6 / seconds, "CPU µs/record": cpu / count * 1e6}
                    run.table.add(f"{work}, {size} B", figures, name)


@experiment(2, {"records": 100})
def mirror(run: Run, records: int = 500_000, rounds: int = 3) -> None:
    """`needletail mirror --once` from one broker to another, with 1 KiB records in 6 partitions."""
    source = run.start(1, Side(KAFKA, run.kafka) if run.options.kafka else None)
    target, value = run.start(), os.urandom(1024)
    for case, size in run.cases(("16 KiB batches", 16 << 10), ("one record per batch", 1224)):
        with source.topic(PARTITIONS) as topic:
            sender = Sender(source.settings | {"batch.size": size, "enable.idempotence": False}, topic)
            gigabytes = sender.send_all((value, None, index % PARTITIONS) for index in range(records)) * 1024 / 1e9
            for _ in run.alternate([target], rounds):
                command = target.command(f"mirror --from {source.bootstrap} --topic {topic} --once")
                seconds, cpu = machine.command_cost(*command)[:2]
                figures = {"MB/s": 1000 * gigabytes / seconds, "mirror CPU s/GB": cpu / gigabytes}
                run.table.add(f"{case}, from {source.name}", figures)
                target.tool(f"topic delete {topic}")
