"""The workloads of bench/scenarios/shape-*.conf, on every side."""

import json
import os
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from statistics import median
from string import ascii_letters

from runner import machine
from runner.experiment import experiment, pairs
from runner.run import Run
from runner.scenario import CLIENT_BOUND, SCENARIOS, figures_of
from runner.table import CACHING, KAFKA, Figures
from runner.target import Result, Target

SHAPES = ("default", "bulk", "wide", "keyed", "steady", "quiet", "backlog", "retention")
TAIL = ["p50 ms", "p99.9 ms", "p99.9 / p50"]
DETAILS = ["client busy %", "disk read MB/s", "bare fsync p99 ms", "steal %"]
RETENTION_CHECKS = {"log.retention.check.interval.ms": 5000}


class Shape:
    """`bench compare` would create the topic within the run, and the disk and CPU counters would include that."""

    def __init__(self, name: str, duration: str = "", warmup: str = "", percent: float = 100) -> None:
        lines = [line.partition("#")[0].strip() for line in (SCENARIOS / f"shape-{name}.conf").read_text().splitlines()]
        lines += [f"{option}={value}" for option, value in (("duration", duration), ("warmup", warmup)) if value]
        values, skipped = pairs([line for line in lines if "=" in line]), ("command=", "temporary-topic")
        self.name, self.partitions, self.rate = name, int(values["partitions"]), values.get("rate")
        if self.rate and percent != 100:
            digits = self.rate.rstrip(ascii_letters)
            lines.append(f"rate={int(digits) * percent / 100:g}{self.rate.removeprefix(digits)}")
        self.groups = int(values.get("groups", 1))
        self.config = pairs([line.partition("=")[2] for line in lines if line.startswith("topic-config=")])
        self.command = " --".join([values["command"], *(s for s in lines if s and not s.startswith(skipped))])
        if "groups" in values:  # They need a new topic, of which --topic is then the prefix.
            self.command += " --temporary-topic"


def measure(run: Run, target: Target, shape: Shape, topic: str, case: str,
            observer: AbstractContextManager[object] | None = None) -> tuple[Figures, Result]:
    """`observer` spans only the load, without the syncs before and after it."""
    run.settle()
    target.reset_peak_memory()
    disk, cpu = machine.device_bytes(run.directory), target.cpu_seconds()
    idle, ticks, began = machine.idle_seconds(), machine.cpu_ticks(), time.monotonic()
    with observer or nullcontext():
        result = target.bench(f"{shape.command} --topic={topic}", allow_failure=True)
    cpu, idle, seconds = target.cpu_seconds() - cpu, machine.idle_seconds() - idle, time.monotonic() - began
    steal, dirty = machine.steal_percent(ticks), machine.proc_field("meminfo", "Dirty") * 1024
    run.settle()
    read, written = (after - before for before, after in zip(disk, machine.device_bytes(run.directory), strict=True))
    figures = figures_of(result) | {"MB/s": result["mbPerSecond"] / shape.groups}
    # The counters span the whole command.
    records = (result["warmupRecords"] + result["recordsInAll"]) / shape.groups
    replicated = records * 1024 * len(target.pids)
    if result["recordsInAll"]:
        figures |= {"CPU µs/record": cpu / records * 1e6, "p99.9 / p50": figures["p99.9 ms"] / figures["p50 ms"]}
        if written:
            figures |= {"disk bytes/byte": written / replicated, "disk read MB/s": read / seconds / 1e6}
    if has_failed := result["errors"] or result["failedRecords"] or not result["recordsInAll"]:
        run.failures.append(f"{case} on {target.name}: {result['errors'] or 'records were not delivered'}")
    rate = result.get("targetRecordsPerSecond", 0)
    for applies, text in ((has_failed, "records failed"), (result["clientBottleneck"], CLIENT_BOUND),
                          (result["recordsPerSecond"] < 0.95 * rate, "the load did not reach its rate"),
                          (steal > 10, "the virtual machine lost over 10% of its CPU time to its host"),
                          (not rate and dirty > replicated / 4, "over a quarter of the bytes had not reached the disk"),
                          (rate and idle < seconds / 10, "the cores were saturated")):
        if applies:
            run.table.note(case, target.name, text)
    figures |= {"peak MB": target.memory_mb("VmHWM"), "client busy %": result["own"]["busyFraction"] * 100}
    return figures | {"steal %": steal}, {"shape": shape.name, "result": result}


def warm_up(run: Run, targets: Sequence[Target], seconds: float | None = None,
            config: Callable[[int], dict[str, int]] = lambda partitions: {}) -> None:
    """The load warms up Kafka's JIT compiler, and lets a journal reach its full size."""
    for target in targets:
        total = run.pick(72 if target.side.is_kafka else 9, 0) if seconds is None else seconds
        for name in ("default", "keyed", "steady") if total else ():
            shape = Shape(name, f"{total * 1000 / 3:.0f}ms", "0s")
            with run.attempt("warm-up", target.name), target.topic(shape.partitions, config(shape.partitions)) as topic:
                target.bench(f"{shape.command} --topic={topic}", allow_failure=True)


def warm_clusters(run: Run, brokers: int, seconds: float | None = None) -> list[Target]:
    properties = RETENTION_CHECKS | run.steady_roles
    targets = [run.start(brokers, side, properties) for side in run.sides(*run.cases(KAFKA, CACHING))]
    warm_up(run, targets, seconds)
    return targets


def evict(target: Target, topic: str) -> None:
    if not (segments := target.segments(topic)):
        raise RuntimeError(f"{target.name} has no segments of {topic} to evict from the page cache")
    for path in segments:
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextmanager
def draining(run: Run, target: Target, mebibytes: int, case: str = "draining") -> Iterator[list[float]]:
    """Reads a backlog from the disk during the block, again if it is too small. The list has each pass's MB/s."""
    def drain() -> None:
        if rates:
            run.table.note(case, target.name, "the backlog ran out, and was evicted again during the run")
            evict(target, topic)
        rates.append(target.bench(f"consume --topic={topic}")["mbPerSecond"])

    rates: list[float] = []
    with target.topic(12, {"min.insync.replicas": 1}, replicas=1) as topic:
        target.bench(f"produce --topic={topic} --batch-bytes=512KiB --in-flight=1 --producers=4 --record-size=1KiB "
                     f"--records={mebibytes * 1024}")
        run.settle()
        evict(target, topic)
        run.await_quiet_disk()
        with machine.repeating(drain):
            yield rates


def retention_figures(target: Target, topic: str, series: dict[str, list[float]]) -> Figures:
    stored = 0
    for path in target.segments(topic):
        with suppress(FileNotFoundError):  # Retention has deleted it.
            stored += path.stat().st_size
    ends, counts, tenth = [0, *series["seconds"]], series["bytes"], max(1, len(series["bytes"]) // 10)
    first, last = sum(counts[:tenth]) / ends[tenth], sum(counts[-tenth:]) / (ends[-1] - ends[-tenth - 1])
    return {"stored MB": stored / 1e6} | ({"last/first tenth": last / first} if first else {})


def run_shape(run: Run, target: Target, shape: Shape, backlog_mib: int, disk_rate: float = 0) -> None:
    details = [*DETAILS, *TAIL, "MB/s" if shape.rate else "p99 ms"]
    with run.attempt(shape.name, target.name), target.topic(shape.partitions, shape.config) as topic:
        if shape.rate:
            run.await_quiet_disk()
        figures, saved = measure(run, target, shape, topic, shape.name)
        if shape.name == "retention":
            figures |= retention_figures(target, topic, saved["result"]["series"])
        if disk_rate and "disk bytes/byte" in figures:
            figures["% of the disk's sequential rate"] = 100 * figures["MB/s"] * len(target.pids) / disk_rate
        bare = {"bare fsync p99 ms": machine.fsync_loop(run.directory, run.pick(0.2, 0))["p99 ms"]}
        run.table.add(shape.name, figures | bare, target.name, details, saved)
        if shape.name == "backlog":
            with draining(run, target, backlog_mib) as rates:
                busy, saved = measure(run, target, shape, topic, "draining")
            # The consumer's own rate includes the time after the producers have ended.
            busy["drain MB/s"] = busy.get("disk read MB/s") or median(rates)
            if "p99 ms" in busy and "p99 ms" in figures:
                busy["p99 / p99 without"] = busy["p99 ms"] / figures["p99 ms"]
            run.table.add("draining", busy | bare, target.name, details, saved | {"side": f"{target.name}, draining"})


def bench_disk(run: Run, duration: str) -> Result:
    size = run.pick("512MiB", "64MiB")
    return json.loads(machine.output(run.options.needletail, "bench", "disk", run.directory, f"--duration={duration}",
                                     f"--max-bytes={size}", "--json=-"))


@experiment(25, {"shapes": ["quiet"], "duration": "200ms", "warmup": "0s", "disk_duration": "1ms"}, shapes=SHAPES)
def shapes(run: Run, shapes: Sequence[str] = SHAPES[:6], brokers: int = 3, rounds: int = 3, duration: str = "",
           warmup: str = "", cluster_warmup: float | None = None, disk_duration: str = "200ms",
           backlog_mib: int = 8192) -> None:
    """Production workloads with 1 KiB records and a replica on every broker.
    Disk bytes are those that any process wrote to the device, per byte of each replica. Peak memory is one broker's.
    """
    targets = warm_clusters(run, brokers, cluster_warmup)
    for name in shapes:
        samples = [bench_disk(run, disk_duration) for _ in range(rounds if name == "bulk" else 0)]
        disk_rate = median(sample["sequential"]["mbPerSecond"] for sample in samples) if samples else 0
        for target in run.alternate(targets, rounds):
            run_shape(run, target, Shape(name, duration, warmup), backlog_mib, disk_rate)
    run.table.chart("MB/s", "p99 ms")


@experiment(10, {"brokers": 1, "backlog_mib": 1, "duration": "200ms"})
def backlog(run: Run, brokers: int = 3, rounds: int = 3, duration: str = "12s", backlog_mib: int = 8192) -> None:
    """Producers at 20 MB/s, alone and while a consumer drains a backlog.
    The backlog has one replica, and is evicted from the page cache beforehand.
    """
    for target in run.alternate(warm_clusters(run, brokers), rounds):
        run_shape(run, target, Shape("backlog", duration, run.pick("", "0s")), backlog_mib)
