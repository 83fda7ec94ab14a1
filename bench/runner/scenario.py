"""Runs the files in bench/scenarios with `needletail bench compare`."""

import json
from collections.abc import Sequence

from runner import BENCH
from runner.machine import output
from runner.run import Run
from runner.table import Figures
from runner.target import Result, Target

SCENARIOS = BENCH / "scenarios"
CLIENT_BOUND = "the load generator lacked CPU time in at least one round"


def figures_of(result: Result) -> Figures:
    """From the JSON of `needletail bench`. A run without records has no CPU per record and no latencies."""
    broker, waits = result["broker"], result["latencyMs"] or {}
    if result["kind"] == "znode":
        waits = next(iter(waits.values()), {})
        found = {"operations/s": result["operationsPerSecond"],
                 "CPU µs/operation": broker["cpuSecondsPerMillionOperations"]}
    else:
        found = {"MB/s": result["mbPerSecond"], "CPU µs/record": broker["cpuSecondsPerMillionRecords"]}
    found |= {f"{name} ms": waits.get(name) for name in ("p50", "p99", "p99.9")}
    return {name: value for name, value in found.items() if value is not None}


def compare(run: Run, case: str, targets: Sequence[Target], scenario: str, overrides: str, rounds: int,
            warmup_rounds: int = 0) -> None:
    """The command takes two sides at a time."""
    file = SCENARIOS / f"{scenario}.conf"
    for first in range(0, len(targets), 2):
        pair = dict(zip("ab", targets[first:], strict=False))
        words = [f"--rounds={rounds}", "--names=a,b", "--replace-topic", "--json=-"]
        words += run.pick([f"--warmup-rounds={warmup_rounds}"], ["--warmup-rounds=0", "--no-sync"])
        for letter, target in pair.items():
            config = run.directory / f"{letter}.properties"
            config.write_text("".join(f"{name}={value}\n" for name, value in target.client_properties.items()))
            words += [f"--{letter}={target.cluster.hosts if scenario == 'znodes' else target.bootstrap}"]
            words += [f"--{letter}-command-config={config}", *(f"--{letter}-pid={pid}" for pid in target.pids)]
            if "create-topic" in file.read_text().split():
                topic_config = {"file.delete.delay.ms": "0"} | target.side.topic_config
                words += [f"--{letter}-topic-config={name}={value}" for name, value in topic_config.items()]
        brief = ["--warmup=0s", "--duration=1m" if "--records" in overrides else "--duration=100ms"]
        words += ["--", *overrides.split(), *run.pick([], brief)]
        run.settle()
        for each in json.loads(output(run.options.needletail, "bench", "compare", file, *words))["runs"]:
            if not each["warmup"]:
                side, result = pair[each["side"]].name, each["result"]
                run.table.add(case, figures_of(result), side, ["p50 ms", "p99.9 ms"], {"result": result})
                if result.get("clientBottleneck"):
                    run.table.note(case, side, CLIENT_BOUND)
