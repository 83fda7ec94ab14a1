"""`bench run` with OpenMessaging Benchmark files, `bench capacity`, and load from several generators."""

import json
import subprocess
import time
from contextlib import ExitStack, closing

import pytest

from Support.broker import needletail
from Support.clients.bench_runs import measure, started, workload_file
from Support.faults import netns

DRIVER = """\
name: mine
driverClass: io.openmessaging.benchmark.driver.kafka.KafkaBenchmarkDriver
replicationFactor: 1
topicConfig: |
  retention.ms=123456789
commonConfig: |
  bootstrap.servers={bootstrap}
producerConfig: |
  compression.type=lz4
  send.buffer.bytes=1
  linger.ms={linger}
consumerConfig: |
  enable.auto.commit=false
  group.protocol={protocol}
"""
SHORT_SEARCH = "--trial 200ms --duration 400ms --warmup 0"


@pytest.fixture
def bootstrap(make_broker):
    return make_broker(group_initial_rebalance_delay_ms=0).bootstrap


def driver_file(directory, bootstrap="127.0.0.1:1", linger=1, protocol="classic"):
    path = directory / "driver.yaml"
    path.write_text(DRIVER.format(bootstrap=bootstrap, linger=linger, protocol=protocol))
    return path


def output(*words, code=0):
    done = needletail(*words, timeout=90)
    assert done.returncode == code, done.stderr
    return done.stderr if code else done.stdout


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_every_group_of_every_topic_reads_and_commits_each_record(bootstrap, tmp_path, protocol):
    (tmp_path / "value.data").write_text("v" * 100)
    shape = {"topics": 2, "subscriptionsPerTopic": 2, "consumerPerSubscription": 2, "keyDistributor": "KEY_ROUND_ROBIN"}
    # Only the commits that complete within the duration are counted.
    workload = workload_file(tmp_path, payloadFile="value.data", producerRate=20, testDurationMinutes=0.1, **shape)
    files = ("--driver", driver_file(tmp_path, bootstrap, protocol=protocol), "--omb-result", tmp_path / "omb.json")
    result = json.loads(output("bench", "run", workload, *files, "--keep-topics", "--json=-"))
    assert (result["books"]["scheduled"], result["books"]["received"], result["latencyMs"]["count"]) == (120, 240, 240)
    assert result["commits"] > 0 and output("group", "list", "-b", bootstrap).count("-sub-") == 4

    topic = output("topic", "list", "-b", bootstrap).split()[0]
    assert "123456789" in output("topic", "describe", topic, "-b", bootstrap)
    record = subprocess.check_output(["kcat", "-b", bootstrap, "-Ct", topic, "-c1", "-f", "%K %S %s"], timeout=30)
    assert record.startswith(b"10 100 ") and record.endswith(b"v" * 76)

    omb = json.loads((tmp_path / "omb.json").read_text())
    assert [omb[key] for key in ("workload", "driver", "topics", "consumersPerTopic")] == ["small", "mine", 2, 2]
    assert omb["publishRate"] == [pytest.approx(result["recordsPerSecond"])]
    assert omb["aggregatedEndToEndLatency99pct"] == result["latencyMs"]["p99"]
    parts = omb["aggregatedPublishLatencyAvg"] + omb["aggregatedPublishDelayLatencyAvg"] / 1000
    assert parts == pytest.approx(result["acknowledgementLatencyMs"]["mean"], abs=0.01)


def test_a_scaled_backlog_is_built_and_drained_and_nothing_is_left_behind(bootstrap, tmp_path):
    workload = workload_file(tmp_path, messageSize=1024, producerRate=25600, consumerBacklogSizeGB=1)
    result = measure(f"run {workload} --rate-scale {2**-7} --time-scale {2**-6}", bootstrap)
    assert result["backlog"]["records"] >= result["options"]["backlogRecords"] == 128
    assert result["backlog"]["drainSeconds"] > 0 and result["latencyMs"]["max"] > 600
    assert "bench" not in output("topic", "list", "-b", bootstrap) + output("group", "list", "-b", bootstrap)


def test_a_dry_run_prints_the_plan_and_names_the_keys_without_effect(tmp_path):
    workload, driver = workload_file(tmp_path, testDurationMinutes=5, colour="[a, {b: c}]"), driver_file(tmp_path)
    options = ("--time-scale=0.1", "--rate-scale=0.5", "--topic-config=retention.ms=5", "--dry-run", "--json=-")
    done = needletail("bench", "run", workload, "--driver", driver, *options)
    expected = {"durationSeconds": 30, "rate": "100.0 records/s", "topicConfig": ["retention.ms=5"], "lingerMs": 1}
    assert {key: json.loads(done.stdout)[key] for key in expected} == expected
    assert done.stderr.splitlines() == [
        f"warning: {workload}:11: colour has no effect",
        f"warning: {driver}:10: send.buffer.bytes has no effect",
    ]
    assert "would overwrite" in output("bench", "run", workload, "--dry-run", "--omb-result", workload, code=64)


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"topics": 0}, "workload.yaml:2: topics must be a whole number from 1"),
        ({"topics": "a: b"}, "workload.yaml:2: invalid YAML"),
        ({"topics": "[1, 2]"}, "workload.yaml:2: topics must be a single value"),
        ({"topics": "[" * 100_000}, "workload.yaml:2: nested more than 32"),
        ({"producerRate": "1,000"}, "workload.yaml:8: producerRate must be"),
        ({"messageSize": "null"}, "workload.yaml:4: messageSize is missing"),
        ({"payloadFile": "/dev/zero"}, "workload.yaml:11: payloadFile /dev/zero is longer"),
        ({"producerRate": 0, "consumerBacklogSizeGB": 1}, "workload.yaml:11: consumerBacklogSizeGB requires"),
        ({}, "driver.yaml:11: linger.ms must be"),
    ],
)
def test_a_bad_file_gets_its_line_and_cause(tmp_path, changes, message):
    files = (workload_file(tmp_path, **changes), "--driver", driver_file(tmp_path, linger="soon"))
    assert message in output("bench", "run", *files, "--dry-run", code=1)


@pytest.mark.parametrize(
    ("lines", "code", "text"),
    [
        ("", 1, "driver.yaml:2: bootstrap.servers is missing"),
        ("127.0.0.1:1\n  security.protocol=TLS", 1, "driver.yaml:3: security.protocol: use"),
        ("127.0.0.1:1", 0, "after each fetch"),
        ("127.0.0.1:1\n  enable.auto.commit=true", 0, "every second"),
    ],
)
def test_common_properties_are_applied_or_refused_with_their_line(tmp_path, lines, code, text):
    driver = tmp_path / "driver.yaml"
    driver.write_text(f"commonConfig: |\n  bootstrap.servers={lines}\n")
    assert text in output("bench", "run", workload_file(tmp_path), "--driver", driver, "--dry-run", code=code)


def test_no_topic_remains_if_only_some_can_be_created(broker, tmp_path):
    # Only the eleventh name is too long.
    workload, prefix = workload_file(tmp_path, topics=11, partitionsPerTopic=1), "p" * 237
    assert "-10: INVALID" in output("bench", "run", workload, "--topic-prefix", prefix, "-b", broker.bootstrap, code=1)
    assert prefix not in output("topic", "list", "-b", broker.bootstrap)


def test_capacity_narrows_down_the_rate_at_which_trials_start_to_fail(bootstrap):
    # A trial's records linger until its end and form one batch, and the topic accepts 30 of them in a batch.
    load = "--linger-ms 60000 --record-size 1000 --topic-config max.message.bytes=30500 --rate 100"
    capacity = measure(f"capacity --p99 10s --trial 100ms --duration 110ms --warmup 0 {load}", bootstrap)["capacity"]
    held = [trial["targetRecordsPerSecond"] for trial in capacity["trials"] if not trial["problem"]]
    confirmations = [trial["problem"] for trial in capacity["trials"] if trial["confirmation"]]
    assert max(held) == 300 and confirmations == ["errors", "errors", None, None]
    assert capacity["recordsPerSecond"] == 270.75


def test_capacity_fails_if_no_rate_holds_the_target(bootstrap):
    result = measure(f"capacity --p99 0.001ms --rate 20 {SHORT_SEARCH}", bootstrap, code=1)
    assert result["capacity"]["recordsPerSecond"] == 0 and "no rate held the target" in result["errors"]
    assert {trial["problem"] for trial in result["capacity"]["trials"]} == {"too slow"}


@pytest.mark.parametrize("command", ["capacity --p99 10s --end-to-end", "run {}"])
def test_searches_run_under_compare(bootstrap, tmp_path, command):
    load = f"{command.format(workload_file(tmp_path, producerRate=0))} --max-rate 20 {SHORT_SEARCH}"
    sides = ("--a", bootstrap, "--b", bootstrap, "--b-topic-config=write.caching=true", "--no-sync")
    text = output("bench", "compare", *sides, "--rounds=1", "--warmup-rounds=0", "--json=-", "--", *load.split())
    assert json.loads(text)["metrics"]["capacity.recordsPerSecond"]["b"]["median"] == 20


def test_a_generator_does_not_start_before_its_group_has_formed(bootstrap, tmp_path):
    # The group's other member belongs to a generator that is missing.
    workload = workload_file(tmp_path, consumerPerSubscription=2)
    share = ("--generators=2", "--generator-index=0", f"--start-at={time.time() + 4}")
    assert "not ready at --start-at" in output("bench", "run", workload, *share, "-b", bootstrap, code=1)


@pytest.mark.parametrize("command", ["run {}", "end-to-end --create-topic --partitions 2 --producers 2 --consumers 2"])
def test_the_results_of_generators_on_two_hosts_merge_exactly(make_broker, tmp_path, command):
    if reason := netns.is_possible():
        pytest.skip(reason)
    with closing(netns.Hosts(3)) as hosts, ExitStack() as stack:
        address = f"{hosts.addresses[2]}:19092"
        broker = make_broker(started=False, listeners=f"PLAINTEXT://{address}", group_initial_rebalance_delay_ms=500)
        broker.prefix = hosts.prefixes[2]
        broker.start()
        load = command.format(workload_file(tmp_path, consumerPerSubscription=2, keyDistributor="RANDOM_NANO"))
        load += f" --rate 200 --duration 1s --drain 5s --generators 2 --start-at {time.time() + 8}"
        runs = [
            stack.enter_context(started(f"{load} --generator-index {n}", address, hosts.prefixes[n])) for n in (0, 1)
        ]
        parts = [run.result() for run in runs]

    def merge(results, code=0):
        (tmp_path / "parts.json").write_text("\n".join(map(json.dumps, results)))
        return output("bench", "report", tmp_path / "parts.json", "--json=-", code=code)

    merged = json.loads(merge(parts))
    assert [part["books"]["scheduled"] for part in parts] == [100, 100]
    assert merged["books"]["received"] == merged["latencyMs"]["count"] == 200
    assert sum(merged["series"]["records"]) == merged["records"] == sum(part["records"] for part in parts)
    flat = [number for part in parts for number in part["generator"]["histograms"][1]["buckets"]]
    values = sorted(value for value, count in zip(flat[::2], flat[1::2], strict=True) for _ in range(count))
    for name, percentile in (("p50", 50), ("p90", 90), ("p99", 99), ("max", 100)):
        assert merged["latencyMs"][name] * 1000 == pytest.approx(values[2 * percentile - 1], rel=0.001)

    assert "generator 1 is missing" in merge(parts[:1], code=1)
    assert "generator 0 is repeated" in merge([*parts, parts[0]], code=1)
    ranges = next(entry["ranges"] for part in parts for entry in part["generator"]["books"]["read"][0])
    ranges[:2] = [ranges[0] + 1, ranges[1] - 1]
    assert "acknowledged records were lost (count: 1)" in merge(parts, code=1)
    ranges[0] = -1
    assert "ranges must be pairs of counts" in merge(parts, code=1)
