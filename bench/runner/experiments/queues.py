"""Share groups."""

import itertools
import json
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

from runner.experiment import experiment
from runner.machine import compiler_seconds, repeating
from runner.perf_tools import PerfTools
from runner.run import Run
from runner.table import KAFKA, Figures
from runner.target import Target

QUEUE = "queue --create-topic --delete-topic --topic-config=file.delete.delay.ms=0"
MODES = {1: "record_limit", 500: "batch_optimized"}


def finish_backlog(target: Target, options: str) -> Figures:
    compiling: list[tuple[float, float]] = []
    with repeating(lambda: compiling.append((time.time(), sum(map(compiler_seconds, target.pids)))), 0.1):
        result = target.bench(f"{QUEUE} {options}")
    spent = [total for at, total in compiling if 0 <= at - result["startedAtMs"] / 1000 <= result["seconds"]] or [0]
    cpu = result["broker"]["cpuSeconds"] - (spent[-1] - spent[0])
    return {"tasks/s": result["recordsPerSecond"], "CPU µs/task": 1e6 * cpu / result["records"]}


@experiment(8, {"workers": [1]})
def queues(run: Run, brokers: int = 1, workers: Sequence[int] = (1, 16, 200), rounds: int = 3,
           seconds: float = 4) -> None:
    """`needletail bench queue` finishes a backlog of 100 B tasks in one partition, after a warm-up round."""
    targets = [run.start(brokers, side) for side in run.sides(KAFKA)]
    for size, count in itertools.product(run.cases(*MODES), workers):
        rates: dict[str, float] = {}
        for target in run.alternate(targets, 1 + rounds):
            expected = rates.get(target.name, 50_000 if size == 1 else 1_000_000)
            end = f"--warmup=1s --duration={seconds}s --tasks={1.3 * expected * (seconds + 1):.0f}"
            options = f"--workers={count} --max-records={size} --acquire-mode={MODES[size]} "
            figures = finish_backlog(target, options + run.pick(end, "--tasks=9"))
            if target.name in rates:
                run.table.add(f"workers: {count}, per fetch: {size}", figures, target.name)
            rates[target.name] = max(rates.get(target.name, 50_000), figures["tasks/s"])


def consume_with_java(tools: PerfTools, target: Target, workers: int, tasks: int) -> Figures:
    """The tool's own time includes joining the group, so this follows the group's offset instead."""
    def wait_for(wanted: int) -> int:
        while (offset := json.loads(target.tool(f"queue describe {group} --json"))["partitions"][0]["start"]) < wanted:
            if tool.done():
                raise RuntimeError(f"the Java consumer stopped at offset {offset}: {tool.result()}")
            time.sleep(min(0.3, tasks / 1e7))
        return offset

    group = f"java-{time.time_ns()}"
    target.tool(f"queue reset {group} --topic=bench --to=earliest")
    with ThreadPoolExecutor(1) as pool:
        options = f"--group {group} --threads {workers} --timeout 120000".split()  # It limits the whole run.
        tool = pool.submit(tools.call, "ShareConsumerPerformance", target, "bench", tasks, *options)
        first = wait_for(tasks // 10)
        return target.cost("task", lambda: wait_for(tasks * 8 // 10) - first)


@experiment(5, {"tasks": 200_000})
def queues_java(run: Run, brokers: int = 1, rounds: int = 3, tasks: int = 4_000_000) -> None:
    """Kafka's Java share consumer finishes a backlog of 100 B tasks in one partition, with 500 per fetch."""
    tools, targets = PerfTools(run), [run.start(brokers, side) for side in run.sides(KAFKA)]
    for target in targets:
        target.bench(f"produce --create-topic --like-client --in-flight=1 --record-size=100 --records={tasks}")
        if not run.options.is_smoke:
            consume_with_java(tools, target, 1, tasks)  # Warms up the JVMs.
    for workers in run.cases(1, 16):
        for target in run.alternate(targets, rounds):
            run.table.add(f"workers: {workers}", consume_with_java(tools, target, workers, tasks), target.name)


@experiment(2, {"tasks": 100, "spread": 0.1})
def scheduled_tasks(run: Run, brokers: int = 1, tasks: int = 1_000_000, spread: float = 60, rounds: int = 1) -> None:
    """How late 16 workers receive tasks that are scheduled at random times. The spread is in seconds."""
    for side in run.alternate(run.sides(), rounds):
        with run.start(brokers, side) as target:
            target.bench(f"{QUEUE} --tasks=100")
            target.reset_peak_memory()
            idle, options = target.memory_mb(), f"--tasks={tasks} --delay={run.pick(15, 5)}s --spread={spread}s"
            late = target.bench(f"{QUEUE} --workers=16 {options}")["latencyMs"]
            figures = {f"{name} ms": late[name] for name in ("p50", "p99", "max")}
            run.table.add(f"{tasks:,} tasks", figures | {"additional MB": target.memory_mb("VmHWM") - idle}, side.name)
