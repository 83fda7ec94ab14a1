"""Throughput and start time over a range of sizes."""

import itertools
import time

from runner.experiment import experiment
from runner.machine import timed
from runner.run import Run
from runner.scenario import compare
from runner.table import CACHING
from runner.target import Target


def produce_matrix(run: Run, targets: list[Target], partitions: list[int], rounds: int, ends: dict[int, str]) -> None:
    """`ends` has the option that ends a run, by record size."""
    for size, count, batch in run.cases(*itertools.product(ends, partitions, ("16KiB", "256KiB"))):
        options = f"--record-size={size} --partitions={count} --batch-bytes={batch} {ends[size]}"
        compare(run, f"{size} B, {count} partitions, {batch}", targets, "produce-16k-6p", options, rounds)


@experiment(12, {"gigabytes": 0.001})
def matrix(run: Run, gigabytes: float = 2, rounds: int = 3) -> None:
    """One broker's limits with prebuilt batches, consuming from the page cache, and end-to-end latency."""
    targets = [run.start(1, side) for side in run.sides(CACHING)]
    ends = {size: f"--warmup=0s --duration=60m --records={int(gigabytes * 1e9 / size) + 1}" for size in (1024, 100)}
    produce_matrix(run, targets, [1, 6], rounds, ends)
    for count in run.cases(1, 6):
        for target in targets:
            target.bench(f"produce --create-topic --partitions={count} {ends[1024]}")
        compare(run, f"consume, {count} partitions", targets, "consume-resident", "--duration=5s", rounds)
    compare(run, "end to end, 2,000 records/s", targets, "end-to-end", "--rate=2000 --duration=8s", 1)


@experiment(3)
def replicated(run: Run, seconds: float = 5, rounds: int = 1) -> None:
    """The limits of three brokers with three replicas and prebuilt batches."""
    targets = [run.start(3, side, run.steady_roles) for side in run.cases(*run.sides(CACHING))]
    end = f"--idempotent --warmup=1s --duration={seconds}s" + run.pick("", " --records=1000")
    produce_matrix(run, targets, [6, 100], rounds, {1024: end, 100: end})


@experiment(2)
def startup(run: Run) -> None:
    """One broker's start, stop and idle cost, by its number of partitions."""
    for count, side in itertools.product(run.pick((0, 1000, 10_000), [2]), run.sides()):
        with run.start(1, side) as target:
            server, case = target.server, f"{count:,} partitions"
            created = sum(timed(target.create, f"t{n}", min(5000, count - n)) for n in range(0, count, 5000))
            for _ in range(run.pick(5, 1)):
                time.sleep(run.pick(2, 0))
                run.table.add(case, {"stop, s": timed(server.stop, 60), "start, s": timed(server.start, 60)}, side.name)
            time.sleep(run.pick(3, 0))
            idle = {"idle CPU %": target.cpu_percent(time.sleep, run.pick(10, 0.01)), "MB": target.memory_mb()}
            server.kill()
            run.table.add(case, idle | {"create, s": created, "after SIGKILL, s": timed(server.start, 60)}, side.name)
