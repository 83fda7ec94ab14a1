"""Experiments with Kafka's own perf tools."""

import time
from collections.abc import Sequence
from contextlib import ExitStack

from runner.bare_path import BarePath
from runner.experiment import experiment
from runner.machine import during
from runner.perf_tools import RECORD_BYTES, PerfTools
from runner.run import Run
from runner.scenario import figures_of
from runner.table import CACHING, KAFKA, Figures
from runner.target import Target

RATE = 5000
OURS, THEIRS = "`needletail bench`", "Kafka's tools"
# The relative and the absolute difference that the tools may have. Kafka's measures in whole milliseconds.
TOLERANCES = {("fixed rate", "MB/s"): (0.1, 0), ("fixed rate", "p50 ms"): (0.5, 2), ("consume", "records"): (0, 0)}


def measure_cluster(run: Run, tools: PerfTools, targets: list[Target], rounds: int, seconds: float) -> None:
    brokers, backlog = len(targets[0].pids), run.pick(300_000, 1000)
    suffix, bare = f", {brokers} brokers" if brokers > 1 else "", BarePath(run)

    def produce(case: str, target: Target, topic: str) -> None:
        rate = tools.produce(target, topic, backlog // 8)["MB/s"] * 1e6 / RECORD_BYTES
        figures = tools.produce(target, topic, int(rate * seconds) + 1)
        run.table.add(case, figures, target.name, figures.keys() - {"MB/s", "CPU µs/record"})

    # A disk that discards deleted blocks stalls fsyncs for a while, so latency comes before the large runs.
    time.sleep(run.pick(15, 0))
    for target in run.alternate(targets, rounds):
        with target.topic(6) as topic:
            figures = tools.produce(target, topic, int(RATE * seconds), RATE, warmup=RATE // 2)
        run.table.add(f"{RATE:,} records/s{suffix}", {"p99 ms": figures["p99 ms"]}, target.name)
    for partitions in run.cases(1, 6, *([100] if brokers > 1 else [])):
        case = f"produce, {partitions} partition{'s' * (partitions > 1)}{suffix}"
        for target in run.alternate(targets, rounds):
            with target.topic(partitions) as topic:
                produce(case, target, topic)
            if target is targets[0]:
                run.settle()
                with bare.start("limit", "journal-direct", brokers, partitions) as limit:
                    produce(case, limit, "load")
    for target in targets:
        target.create("backlog", 6)
        target.bench(f"produce --topic=backlog --like-client --in-flight=1 --batch-bytes=256KiB --records={backlog}")
        tools.consume(target, "backlog", backlog)
    for target in run.alternate(targets, rounds):
        run.table.add(f"consume{suffix}", tools.consume(target, "backlog", backlog), target.name, ["records"])
    for target in targets:
        figures = {"memory after the load, MB": target.memory_mb(), "start, s": target.server.ready_seconds}
        run.table.add(f"process{suffix}", figures, target.name)


@experiment(6, {"warm_up": 0})
def one_broker(run: Run, brokers: Sequence[int] = (1,), rounds: int = 3, seconds: float = 5,
               warm_up: float = 25) -> None:
    """Kafka's perf tools, with one producer or consumer and 1 KiB records.
    The limit is what the same producer gets from the bare write path, with a journal and direct I/O.
    """
    tools = PerfTools(run)
    for count in brokers:
        with ExitStack() as stack:
            targets = [stack.enter_context(run.start(count, side)) for side in run.sides(CACHING, KAFKA)]
            for target in targets:
                with target.topic(6) as topic:
                    for _ in during(warm_up * count if target.side.is_kafka else 0):
                        tools.produce(target, topic, run.pick(300_000, 100))
            measure_cluster(run, tools, targets, rounds, seconds)
    run.table.chart("MB/s")


@experiment(2, {"seconds": 1})
def tool_check(run: Run, rounds: int = 3, seconds: float = 4) -> None:
    """`needletail bench` and Kafka's perf tools measure one Kafka broker with the same load.
    The check fails unless they count the same records and, at 5,000 records/s, agree on throughput within 10% and on
    the median latency within 2 ms or 50%. At the maximum rate, each tool's own CPU use changes the result.
    """
    tools, target = PerfTools(run), run.start(1, run.sides(KAFKA)[-1])
    paced, unpaced = int(RATE * seconds), run.pick(300_000, 1000)

    def produce(topic: str, options: str) -> Figures:
        result = target.bench(f"produce --topic={topic} --like-client --record-size={RECORD_BYTES} {options}")
        return figures_of(result) | {"client CPU µs/record": result["own"]["cpuSeconds"] / result["records"] * 1e6}

    for index, tool in enumerate(run.alternate([THEIRS, OURS], 1 + rounds)):
        with target.topic(6) as topic:
            if tool == OURS:
                cases = {"fixed rate": produce(topic, f"--rate={RATE} --records={paced}"),
                         "maximum rate": produce(topic, f"--records={unpaced}")}
                result = target.bench(f"consume --topic={topic}")
                cases["consume"] = {"MB/s": result["mbPerSecond"], "records": result["recordsReadInAll"]}
            else:
                primed = target.bench(f"consume --topic={topic}")["recordsReadInAll"]
                cases = {"fixed rate": tools.produce(target, topic, paced, RATE),
                         "maximum rate": tools.produce(target, topic, unpaced),
                         "consume": tools.consume(target, topic, primed + paced + unpaced)}
        if index < 2:  # The first round warms up the JVMs.
            continue
        for case, figures in cases.items():
            shown = ["MB/s", "records", "client CPU µs/record", *(["p50 ms", "p99 ms"] if case == "fixed rate" else [])]
            run.table.add(case, {name: figures[name] for name in shown if name in figures}, tool)
    for (case, figure), (share, margin) in TOLERANCES.items():
        ours, theirs = (run.table.median(case, figure, tool) for tool in (OURS, THEIRS))
        if abs(ours - theirs) > max(share * theirs, margin) and run.pick(True, figure == "records"):
            run.table.note(case, OURS, f"the tools disagree on {figure}")
            run.failures.append(f"{case}, {figure}: {ours:g} by {OURS}, but {theirs:g} by {THEIRS}")
