"""`needletail bench compare`: the order of its runs, its figures, and what it refuses to delete."""

import json
import signal
import statistics
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from Support.broker import ROOT, Broker, binary, eventually, free_port, needletail
from Support.ensemble import Ensemble

ONCE = ("--rounds", 1, "--warmup-rounds", 0)


def compare(*arguments: object, code: int = 0) -> subprocess.CompletedProcess:
    done = needletail("bench", "compare", "--no-sync", *arguments, timeout=60)
    assert done.returncode == code, done.stderr
    return done


def test_two_brokers_alternate_and_the_warmup_is_left_out(
    broker: Broker, make_broker: Callable[..., Broker], topic: str, tmp_path: Path
) -> None:
    other = make_broker()
    scenario = tmp_path / "scenario.conf"
    scenario.write_text(f"create-topic\ndelete-topic\ntopic={topic}\nrecords=9\ntopic-config=write.caching=false\n")
    sides = ["--a", broker.bootstrap, "--a-pid", broker.pid, "--b", other.bootstrap, "--names", "old,new"]
    options = ["--b-topic-config", "write.caching=true", "--rounds", 2, "--json", tmp_path / "result.json"]
    done = compare(scenario, *sides, *options, "--", "--records", 200, "--batch-bytes", "4KiB")
    assert "new/old" in done.stdout and "latency p99, ms" in done.stdout

    result = json.loads((tmp_path / "result.json").read_text())
    order = [(run["warmup"], run["round"], run["side"]) for run in result["runs"]]
    assert order[:2] == [(True, 1, "old"), (True, 1, "new")]
    assert order[2:] == [(False, 1, "old"), (False, 1, "new"), (False, 2, "new"), (False, 2, "old")]
    old, new = ([run["result"] for run in result["runs"][2:] if run["side"] == name] for name in ("old", "new"))
    for runs, server, caching in ((old, broker, "false"), (new, other, "true")):
        for run in runs:
            assert run["recordsInAll"] == 200 and run["options"]["bootstrap"] == server.bootstrap
            assert run["options"]["topicConfig"] == [f"write.caching={caching}"]

    throughput = result["metrics"]["mbPerSecond"]
    ratios = [b["mbPerSecond"] / a["mbPerSecond"] for a, b in zip(old, new, strict=True)]
    assert throughput["a"]["median"] == pytest.approx(statistics.median(run["mbPerSecond"] for run in old))
    assert throughput["ratio"]["rounds"] == pytest.approx(ratios)
    cpu = result["metrics"]["broker.cpuSecondsPerMillionRecords"]
    assert len(cpu["a"]["rounds"]) == 2 and cpu["b"] is None and cpu["ratio"] is None


def test_an_existing_topic_is_replaced_only_on_request(
    broker: Broker, make_broker: Callable[..., Broker], topic: str
) -> None:
    other = make_broker()
    needletail("topic", "create", topic, "-b", other.bootstrap)
    needletail("produce", topic, "-b", other.bootstrap, stdin="precious\n")
    workload = ("--", "end-to-end", "--create-topic", "--topic", topic, "--records", 50)
    assert "--replace-topic" in compare("--a", broker.bootstrap, "--b", other.bootstrap, *workload, code=1).stderr
    assert needletail("consume", topic, "-b", other.bootstrap).stdout == "precious\n"
    assert topic not in needletail("topic", "list", "-b", broker.bootstrap).stdout.split()

    compare("--a", other.bootstrap, "--replace-topic", *ONCE, *workload)
    read = compare("--a", other.bootstrap, *ONCE, "--json", "-", "--", "consume", "--topic", topic)
    result = json.loads(read.stdout)
    assert result["runs"][0]["result"]["recordsReadInAll"] == 50
    assert list(result["metrics"]["recordsPerSecond"]) == ["a"]


def test_failed_records_are_reported_and_fail_the_comparison(broker: Broker, topic: str) -> None:
    sides = ("--a", broker.bootstrap, "--b", broker.bootstrap, "--b-topic-config", "max.message.bytes=100")
    done = compare(*sides, *ONCE, "--json", "-", "--", "--create-topic", "--topic", topic, "--records", 20, code=1)
    assert [side["failed"] for side in json.loads(done.stdout)["sides"]] == [0, 20]
    assert "20 failed records" in done.stderr


def test_an_idempotent_run_continues_after_errors(broker: Broker, topic: str) -> None:
    workload = ("--create-topic", "--topic", topic, "--topic-config", "max.message.bytes=100", "--idempotent")
    size = ("--records", 12, "--record-size", 1000, "--batch-bytes", 1500)
    done = needletail("bench", "produce", "-b", broker.bootstrap, *workload, *size, "--json", "-", timeout=60)
    assert json.loads(done.stdout)["failedRecords"] == 12


def test_znode_latency_is_compared_by_operation(coordination: Ensemble) -> None:
    sides = ("--a", coordination.hosts, "--b", coordination.hosts)
    done = compare(*sides, *ONCE, "--json", "-", "--", "znode", "set", "--operations", 20, "--nodes", 2)
    metrics = json.loads(done.stdout)["metrics"]
    assert metrics["operationsPerSecond"]["ratio"]["median"] > 0
    assert "latencyMs.set.p99" in metrics and "latencyMs.get.p99" not in metrics


def test_an_interrupted_run_cleans_up(broker: Broker, topic: str) -> None:
    def has_records() -> bool:
        return bool(needletail("consume", topic, "-b", broker.bootstrap).stdout)

    workload = ["--create-topic", "--delete-topic", "--topic", topic, "--rate", "100", "--duration", "1m"]
    process = subprocess.Popen([binary(), "bench", "compare", "--no-sync", "--a", broker.bootstrap, "--", *workload])
    try:
        eventually(has_records, what="the first records")
        process.send_signal(signal.SIGINT)
        assert process.wait(30) == 130
    finally:
        process.kill()
        process.wait()
    eventually(lambda: topic not in needletail("topic", "list", "-b", broker.bootstrap).stdout.split())


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("", "Specify a scenario"),
        ("-- disk", "must be produce"),
        ("-- produce --partitons 3", "--partitons"),
        ("-- produce --broker-pid 1", "--a-pid"),
        ("-- produce --delete-topic", "requires --create-topic"),
        ("-- consume --create-topic", "would delete"),
        ("--a-topic-config write.caching=true -- produce", "requires a workload with --create-topic"),
        ("--b-pid 1 -- produce", "require --b"),
    ],
)
def test_a_mistake_is_refused_before_connecting(arguments: str, expected: str) -> None:
    assert expected in compare("--a", f"127.0.0.1:{free_port()}", *arguments.split(), code=64).stderr


@pytest.mark.parametrize("scenario", sorted(ROOT.glob("bench/scenarios/*.conf")), ids=lambda path: path.name)
def test_every_scenario_is_valid(scenario: Path) -> None:
    """Process ids are checked after the workload, and before anything connects."""
    done = compare(scenario, "--a", f"127.0.0.1:{free_port()}", "--a-pid", 2**31 - 1, code=1)
    assert "check --a-pid" in done.stderr


def test_queues_can_be_compared(broker: Broker, topic: str) -> None:
    workload = ("queue", "--topic", topic, "--create-topic", "--tasks", 20)
    done = compare("--a", broker.bootstrap, "--rounds=1", "--warmup-rounds=0", "--json=-", "--", *workload)
    assert json.loads(done.stdout)["runs"][0]["result"]["records"] == 20


def test_client_properties_reach_every_run(broker: Broker, topic: str) -> None:
    load = ("--", "produce", "--topic", topic, "--records", 1)
    assert "sasl.pasword" in compare("--a", broker.bootstrap, *ONCE, "-X", "sasl.pasword=x", *load, code=1).stderr
