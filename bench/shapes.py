#!/usr/bin/env python3
"""Runs the workloads of bench/scenarios/shape-*.conf on several clusters in alternating rounds, and prints Markdown.

    bench/shapes.py default keyed --side new=NEW/needletail --side cached=NEW/needletail,write.caching=true \\
        --side kafka=KAFKA_DIRECTORY

Each figure is the median of the rounds; docs/benchmarking.md explains the columns. Run it on an idle machine.
"""

import argparse
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any, Self

from peers import Cluster, started

SCENARIOS = Path(__file__).resolve().parent / "scenarios"
SHAPES = ["default", "bulk", "wide", "keyed", "steady", "quiet", "backlog", "retention"]
FSYNC_P99 = "bare fsync p99 ms"
Figures = dict[str, float]
Result = dict[str, Any]


@dataclass(frozen=True)
class Shape:
    command: str
    partitions: int
    topic_configs: list[str]
    arguments: list[str]

    @staticmethod
    def load(name: str) -> "Shape":
        text = (SCENARIOS / f"shape-{name}.conf").read_text()
        lines = [line.partition("#")[0].strip() for line in text.splitlines()]

        def values(option: str) -> list[str]:
            return [line.partition("=")[2] for line in lines if line.startswith(f"{option}=")]

        # Topics are created and deleted outside the measurement.
        skipped = ("command=", "create-topic", "delete-topic")
        arguments = [f"--{line}" for line in lines if line and not line.startswith(skipped)]
        return Shape(values("command")[0], int(values("partitions")[0]), values("topic-config"), arguments)

    def timed(self, duration: str | None, warmup: str | None) -> "Shape":
        overrides = [f"--{name}={value}" for name, value in (("duration", duration), ("warmup", warmup)) if value]
        return replace(self, arguments=self.arguments + overrides)


@dataclass(frozen=True)
class Run:
    side: str
    figures: Figures
    result: Result

    @property
    def has_failed(self) -> bool:
        return bool(self.result["errors"] or self.result["failedRecords"] or not self.result["records"])


class Bench:
    """A running `needletail bench` command."""

    def __init__(self, client: Path, *arguments: str) -> None:
        # Files, because a full pipe would block a process that is only polled.
        self._output, self._errors = tempfile.TemporaryFile("w+"), tempfile.TemporaryFile("w+")  # noqa: SIM115
        self._command = [str(client), "bench", *arguments, "--json=-"]
        self.process = subprocess.Popen(self._command, stdout=self._output, stderr=self._errors)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.process.kill()
        self.process.wait()
        self._output.close()
        self._errors.close()

    def result(self, allow_errors: bool = False) -> Result:
        status = self.process.wait()
        self._output.seek(0)
        self._errors.seek(0)
        if not (output := self._output.read()) or (status != 0 and not allow_errors):
            raise SystemExit(f"{' '.join(self._command)} exited with status {status}:\n{self._errors.read()}")
        return dict(json.loads(output))


@dataclass(frozen=True)
class Side:
    name: str
    topic_configs: list[str]
    cluster: Cluster
    directory: Path
    client: Path

    def bench(self, command: str, topic: str, *arguments: str) -> Bench:
        return Bench(self.client, command, "-b", self.cluster.bootstrap, f"--topic={topic}", *arguments)

    @contextmanager
    def topic(self, shape: Shape) -> Iterator[str]:
        name = f"load-{time.time_ns()}"
        configs = dict(config.split("=", 1) for config in shape.topic_configs + self.topic_configs)
        create = ["--create-topic", f"--partitions={shape.partitions}"]
        create += [f"--topic-config={key}={value}" for key, value in configs.items()]
        # Waits for the replicas by writing to each partition. A pipelining producer can stall on a new Kafka topic.
        prime = ["--like-client", "--in-flight=1", "--keys=1000000", f"--records={12 * shape.partitions}"]
        with self.bench("produce", name, *create, *prime, "--record-size=8") as bench:
            bench.result()
        yield name
        delete = [str(self.client), "topic", "delete", name, "-b", self.cluster.bootstrap]
        subprocess.run(delete, check=True, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        time.sleep(shape.partitions / 200)  # Brokers delete the files in the background.

    def segments(self, topic: str) -> list[Path]:
        return list(self.directory.glob(f"data-*/{topic}-*/*.log"))

    def evict(self, topic: str) -> None:
        """Drops the topic's clean pages from the page cache."""
        if not (segments := self.segments(topic)):
            raise SystemExit(f"{self.name} has no segments of {topic} in {self.directory}")
        for path in segments:
            with path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def stored_bytes(self, topic: str) -> int:
        total = 0
        for path in self.segments(topic):
            with suppress(FileNotFoundError):  # Retention has deleted it.
                total += path.stat().st_size
        return total


def device_bytes(directory: Path) -> tuple[int, int] | None:
    """Bytes read and written by all processes, after a sync. None without a block device."""
    subprocess.run(["sync", "--file-system", directory], check=True)
    device = directory.stat().st_dev
    try:
        fields = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()
    except FileNotFoundError:
        return None
    return int(fields[2]) * 512, int(fields[6]) * 512


def bare_fsync_p99(client: Path, directory: Path, duration: str) -> float:
    with Bench(client, "disk", str(directory), f"--duration={duration}", "--max-bytes=64MiB") as bench:
        writes = bench.result()["durableWrites"]
    return float(next(row for row in writes if row["writeBytes"] == 16 << 10)["latencyMs"]["p99"])


def drain_repeatedly(side: Side, backlog: str, producers: Bench) -> Figures:
    """Reads the backlog from disk until the producers finish. Only complete passes count."""
    rates = []
    while producers.process.poll() is None:
        side.evict(backlog)
        with side.bench("consume", backlog) as consumer:
            while consumer.process.poll() is None and producers.process.poll() is None:
                time.sleep(0.02)
            if consumer.process.poll() is not None:
                rates.append(consumer.result()["mbPerSecond"])
    return {"drain MB/s": statistics.median(rates)} if rates else {}


def measure(side: Side, shape: Shape, topic: str, backlog: str | None = None) -> Run:
    before = device_bytes(side.directory)
    side.cluster.reset_peak_memory()
    cpu, began = side.cluster.cpu_seconds(), time.monotonic()
    with side.bench(shape.command, topic, *shape.arguments) as bench:
        drain = drain_repeatedly(side, backlog, bench) if backlog else {}
        result = bench.result(allow_errors=True)
    cpu, seconds = side.cluster.cpu_seconds() - cpu, time.monotonic() - began
    after = device_bytes(side.directory)
    if "warmupRecords" not in result:
        raise SystemExit(f"{side.client} is too old to generate the load; pass a newer binary as --client")

    figures = {"MB/s": result["mbPerSecond"]}
    figures |= {f"{name} ms": value for name, value in result["latencyMs"].items() if name in ("p50", "p99")}
    if result["records"]:
        # The CPU and device counters span the whole command.
        records = result["warmupRecords"] + result["recordsInAll"]
        figures["CPU µs/record"] = cpu / records * 1e6
        if before and after:
            replicated = records * result["bytes"] / result["records"] * len(side.cluster.pids)
            figures["disk bytes/byte"] = (after[1] - before[1]) / replicated
    figures |= {"peak MB": side.cluster.peak_mb(), "client busy %": result["own"]["busyFraction"] * 100} | drain
    if backlog and before and after:
        figures["disk read MB/s"] = (after[0] - before[0]) / seconds / 1e6
    return Run(side.name, figures, result)


def throughput_trend(series: dict[str, list[float]]) -> Figures:
    ends, counts = [0, *series["seconds"]], series["bytes"]
    tenth = max(1, len(counts) // 10)
    first = sum(counts[:tenth]) / ends[tenth]
    last = sum(counts[-tenth:]) / (ends[-1] - ends[-tenth - 1])
    return {"last/first tenth": last / first} if first else {}


def run_shape(side: Side, name: str, options: argparse.Namespace) -> Iterator[Run]:
    shape = Shape.load(name).timed(options.duration, options.warmup)
    with side.topic(shape) as topic:
        run = measure(side, shape, topic)
        if name == "retention":
            run.figures.update(throughput_trend(run.result["series"]))
            run.figures["stored MB"] = side.stored_bytes(topic) / 1e6
        yield run
        if name == "backlog":
            with side.topic(shape) as backlog:
                fill = ["--like-client", "--record-size=1KiB", f"--records={options.backlog_mib * 1024}"]
                with side.bench("produce", backlog, *fill) as bench:
                    bench.result()
                yield replace(measure(side, shape, topic, backlog), side=f"{side.name}, draining")


def number(value: float) -> str:
    return f"{value:.0f}" if value >= 100 else f"{value:.3g}"


def print_table(shape: str, runs: list[Run]) -> None:
    columns = list(dict.fromkeys(column for run in runs for column in run.figures))
    by_side: dict[str, list[Run]] = defaultdict(list)
    for run in runs:
        by_side[run.side].append(run)
    print("| " + " | ".join([shape, *columns, "notes"]) + " |\n| --- |" + " ---: |" * len(columns) + " --- |")
    for side, rounds in by_side.items():
        cells = [side]
        for column in columns:
            values = [run.figures[column] for run in rounds if column in run.figures]
            cells.append(number(statistics.median(values)) if values else "-")
            if len(values) > 1 and column in ("MB/s", "p99 ms", FSYNC_P99):
                cells[-1] += f" ({number(min(values))} to {number(max(values))})"
        counts = {
            "client-bound": sum(run.result["clientBottleneck"] for run in rounds),
            "failed": sum(run.has_failed for run in rounds),
        }
        notes = ", ".join(f"{note} in {count} of {len(rounds)}" for note, count in counts.items() if count)
        print("| " + " | ".join([*cells, notes]) + " |")
    print(flush=True)


def run_rounds(name: str, sides: list[Side], options: argparse.Namespace) -> list[Run]:
    runs = []
    for index in range(options.rounds):
        fsync_p99 = bare_fsync_p99(options.client, sides[0].directory, options.disk_duration)
        first = index % len(sides)
        for side in sides[first:] + sides[:first]:
            print(f"{name}, round {index + 1}: {side.name}", file=sys.stderr)
            for run in run_shape(side, name, options):
                run.figures[FSYNC_P99] = fsync_p99
                runs.append(run)
                if run.has_failed:
                    print(f"error: {run.result['errors'] or 'no record was delivered'}", file=sys.stderr)
                if options.json:
                    print(json.dumps({"shape": name, "round": index + 1} | asdict(run)), file=options.json, flush=True)
    return runs


def warm_up(side: Side, seconds: float) -> None:
    """For Kafka's JIT compiler, and for a journal to reach its full size."""
    for name in ("default", "keyed", "steady") if seconds > 0 else ():
        print(f"{name}, warm-up: {side.name}", file=sys.stderr)
        shape = Shape.load(name).timed(f"{seconds * 1000 / 3:.0f}ms", "0s")
        with side.topic(shape) as topic:
            measure(side, shape, topic)


def parse_side(text: str) -> tuple[str, Path, list[str]]:
    name, _, rest = text.partition("=")
    path, *configs = rest.split(",")
    if not name or not path or not all("=" in config for config in configs):
        raise argparse.ArgumentTypeError(f"expected NAME=PATH[,PROPERTY=VALUE...], not '{text}'")
    program = Path(path).resolve()
    if not os.access(program / "bin/kafka-server-start.sh" if program.is_dir() else program, os.X_OK):
        raise argparse.ArgumentTypeError(f"{path} is neither a needletail binary nor a Kafka distribution")
    return name, program, configs


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("shapes", nargs="*", default=SHAPES[:-1], help=f"{', '.join(SHAPES)}; default: all but retention")
    add("--side", type=parse_side, action="append", required=True, metavar="NAME=PATH[,PROPERTY=VALUE...]",
        help="a needletail binary or a Kafka distribution, and topic properties; may be repeated")
    add("--property", action="append", default=[], metavar="NAME=VALUE",
        help="a broker property of every side, in which {dir} is the broker's log directory; may be repeated")
    add("--client", type=Path, default=Path(".build-release/release/needletail"), help="generates every side's load")
    add("--brokers", type=int, default=3, choices=[1, 3], help="also the replication factor")
    add("--rounds", type=int, default=3)
    add("--duration", help="of each run, such as 5s; default: the scenario's")
    add("--warmup", help="before each run, such as 1s; default: the scenario's")
    add("--cluster-warmup", type=float, metavar="SECONDS", help="initial load; default: 72 for Kafka, otherwise 9")
    add("--disk-duration", default="500ms", help="of each test of `bench disk`, which begins every round")
    add("--backlog-mib", type=int, default=1024, help="size of the cold backlog")
    add("--directory", help="where the brokers keep their data; default: the temporary directory")
    add("--json", type=argparse.FileType("a"), metavar="FILE", help="append each run's full result as one line")
    options = parser.parse_args()
    if unknown := [name for name in options.shapes if name not in SHAPES]:
        parser.error(f"unknown shape '{unknown[0]}'; choose from {', '.join(SHAPES)}")
    if len({name for name, _, _ in options.side}) < len(options.side):
        parser.error("each --side needs a different name")
    if not all("=" in text for text in options.property):
        parser.error("--property needs NAME=VALUE")
    if options.rounds < 1 or options.backlog_mib < 1:
        parser.error("--rounds and --backlog-mib must be at least 1")
    if not options.client.is_file():
        parser.error(f"{options.client} does not exist; pass a needletail binary as --client")
    options.client = options.client.resolve()
    return options


def main() -> int:
    options = parse_options()
    properties = {"log.retention.check.interval.ms": "5000"} if "retention" in options.shapes else {}
    properties |= dict(text.split("=", 1) for text in options.property)
    has_failed = False
    with tempfile.TemporaryDirectory(dir=options.directory) as root, ExitStack() as stack:
        sides: list[Side] = []
        for name, program, configs in options.side:
            directory = Path(root, str(len(sides))).resolve()
            cluster = stack.enter_context(started(program, options.brokers, directory, properties))
            sides.append(Side(name, configs, cluster, directory, options.client))
            default = 72 if program.is_dir() else 9
            warm_up(sides[-1], default if options.cluster_warmup is None else options.cluster_warmup)
        for name in options.shapes:
            runs = run_rounds(name, sides, options)
            print_table(name, runs)
            has_failed |= any(run.has_failed for run in runs)
    return int(has_failed)


if __name__ == "__main__":
    # Exits through the context managers, which stop the brokers and delete their data.
    for stop in (signal.SIGINT, signal.SIGTERM):
        signal.signal(stop, lambda received, _: sys.exit(128 + received))
    sys.exit(main())
