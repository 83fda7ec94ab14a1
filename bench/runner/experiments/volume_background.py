"""Producers that share a modelled network volume with a background load. `volumes` describes the models."""

import time
from collections.abc import Sequence

from runner import machine
from runner.experiment import experiment
from runner.experiments.shapes import Shape, draining, evict, measure, warm_up
from runner.run import Run
from runner.table import CACHING, KAFKA, Figures
from runner.target import Result, Target
from runner.volume_set import VolumeSet, volume_sets
from Support.cluster import logged
from Support.ensemble import NeedletailServer
from Support.faults.modelled_volume import MKFS_OPTIONS, PROFILES
from Support.formats.share_wire import call

PARTITIONS = 12
# Small segments limit what XFS preallocates. Nothing may be deleted before the follower has it.
CATCH_UP_CONFIG = {"segment.bytes": 64 << 20}
STOP_SECONDS = 120


def producers(run: Run, volumes: VolumeSet, seconds: float, percent: int) -> Shape:
    shape = Shape("backlog", f"{seconds * 1000:.0f}ms", "0s")
    shape.command += f" --rate={run.pick(volumes.bandwidth * percent // 100 // 1024, 100)} --drain=1m"
    return shape


def demotions(target: Target) -> int:
    """Every running broker logs each demotion."""
    return max(len(logged(server, "demoted a faulty node")) for server in target.cluster.servers)


def report(run: Run, volumes: VolumeSet, target: Target, measured: tuple[Figures, Result], background: float,
           demoted: int) -> None:
    """`background` is in bytes per second."""
    load, saved = measured
    figures = {"producers, % of bandwidth": volumes.percent(load["MB/s"] * 1e6),
               "background, % of bandwidth": volumes.percent(background)}
    if sum(figures.values()) > 105:
        run.table.note(volumes.label, target.name, "the page cache absorbed over 5% of the run")
    figures |= {name: load[name] for name in ("p50 ms", "p99 ms") if name in load}
    figures |= {} if target.side.is_kafka else {"demotions": demoted}
    run.table.add(volumes.label, figures, target.name, saved=saved)


@experiment(12, {"profiles": ["gp3"], "backlog_mib": 1, "seconds": 0.3}, profiles=PROFILES, file_system=MKFS_OPTIONS)
def volume_backlog(run: Run, profiles: Sequence[str] = tuple(PROFILES), rounds: int = 1, seconds: float = 40,
                   percent: int = 40, backlog_mib: int = 2560, file_system: str = "xfs",
                   cluster_warmup: float | None = None) -> None:
    """Producers at a share of a modelled volume's bandwidth, while a consumer drains a backlog from one broker.
    The backlog is evicted from the page cache beforehand. The background's share is what the volume reads.
    """
    for volumes in volume_sets(run, profiles, 1, file_system):
        targets, case = volumes.start(run.sides(*run.cases(KAFKA, CACHING))), volumes.label
        warm_up(run, targets, cluster_warmup, volumes.retention)
        shape = producers(run, volumes, seconds, percent)
        for target in run.alternate(targets, rounds):
            with run.attempt(case, target.name), target.topic(PARTITIONS, volumes.retention(PARTITIONS)) as topic:
                with draining(run, target, backlog_mib, case):
                    before, meter = demotions(target), volumes.meter()
                    measured = measure(run, target, shape, topic, case, meter)
                    demoted = demotions(target) - before
                report(run, volumes, target, measured, meter.read_bytes / meter.seconds, demoted)


def stored_bytes(server: NeedletailServer, topic: str) -> int:
    wanted = [{"topic": topic, "partitions": list(range(PARTITIONS))}]
    return sum(partition["partitionSize"] for directory in call(server, "DescribeLogDirs", 4, topics=wanted)["results"]
               for each in directory["topics"] for partition in each["partitions"])


def catch_up_rate(lags: Sequence[tuple[float, int]]) -> float:
    """From samples of the time and the lag in bytes, until 95% of the first lag is gone."""
    began, first = lags[0]
    ended, last = next((sample for sample in lags[1:] if sample[1] <= first / 20), lags[-1])
    return (first - last) / (ended - began) if ended > began else 0


def catch_up(run: Run, volumes: VolumeSet, target: Target, shape: Shape, backlog_mib: int) -> None:
    def sample() -> None:
        lags.append((time.monotonic(), stored_bytes(target.server, topic) - stored_bytes(follower, topic)))

    follower, lags = target.cluster.servers[-1], list[tuple[float, int]]()
    with target.topic(PARTITIONS, CATCH_UP_CONFIG) as topic:
        follower.stop(STOP_SECONDS)
        try:
            target.bench(f"produce --topic={topic} --like-client --batch-bytes=128KiB --producers=2 "
                         f"--records={backlog_mib * 1024} --drain=1m")
            volumes.sync()
            evict(target, topic)
            run.settle()
            before = demotions(target)
        finally:
            follower.start(STOP_SECONDS)
        measured = measure(run, target, shape, topic, volumes.label, machine.repeating(sample, 0.25))
        if lags[0][1] < (backlog_mib << 20) / 2:
            run.table.note(volumes.label, target.name, "the follower copied over half of the backlog while it started")
        report(run, volumes, target, measured, catch_up_rate(lags), demotions(target) - before)


@experiment(14, {"profiles": ["gp3"], "backlog_mib": 1, "seconds": 0.3}, profiles=PROFILES, file_system=MKFS_OPTIONS)
def volume_catch_up(run: Run, profiles: Sequence[str] = tuple(PROFILES), rounds: int = 1, seconds: float = 15,
                    percent: int = 40, backlog_mib: int = 1024, file_system: str = "xfs",
                    cluster_warmup: float | None = None) -> None:
    """Producers at a share of a modelled volume's bandwidth, while a restarted follower catches up.
    Each of three brokers has a volume. One is stopped while a backlog is written and evicted from the page cache, and
    the producers begin when it has started. The background's share is the rate at which its lag shrinks.
    """
    for volumes in volume_sets(run, profiles, 3, file_system):
        targets = volumes.start(run.sides(*run.cases(KAFKA, CACHING)))
        warm_up(run, targets, cluster_warmup, volumes.retention)
        for target in run.alternate(targets, rounds):
            with run.attempt(volumes.label, target.name):
                catch_up(run, volumes, target, producers(run, volumes, seconds, percent), backlog_mib)
