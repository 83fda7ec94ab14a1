"""What a mirror cannot copy, or has not copied yet, shows in its messages and its metrics."""

import json
import socket
import struct
import urllib.error
import urllib.request

import pytest

from Support.broker import eventually, needletail
from Support.features.mirroring import (
    AUTHORIZED,
    RunningMirror,
    is_promotion,
    mirror,
    rows,
    source_option,
    transactional_producer,
)
from Support.features.monitoring import promtool, samples
from Support.models.mirror_workload import COMPACTED
from Support.ports import free_port
from Support.proxies.broker_proxy import BrokerProxy

PROMOTE = ("promote", "--all", "--quiet-for", "2s")
EVERYONE = {"allow.everyone.if.no.acl.found": "true"}
METADATA, OFFSET_FETCH, LIST_GROUPS, API_VERSIONS = 3, 9, 16, 18


def status(source, target, *options):
    """The JSON rows, and standard error."""
    done = needletail("mirror", "status", "--json", *options, *source_option(source), "-b", target.servers[0].bootstrap)
    assert done.returncode == 0, done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()], done.stderr


def test_status_reports_writes_to_the_source_after_a_promotion(new_cluster):
    source, target = new_cluster(1).start(), new_cluster(1).start()
    for topic in ["aborted", "both", "grown", "open", "recreated", "trimmed"]:
        source.create(topic)
        source.write(topic, {0: [b"copied"] * 45})
    mirror(source, target, "--once")
    assert "quotas and group configs, including dead-letter topics, are not copied" in target.tool(
        "mirror", "promote", "--all", "--force"
    )
    # The target's log grows further than the source's will.
    target.write("both", {0: [b"new"] * 100})
    found, errors = status(source, target, "--check")
    assert {(row["state"], row["lag"], row["problem"]) for row in found} == {("promoted", 0, None)} and errors == ""
    assert "both is already promoted" in mirror(source, target, *PROMOTE)

    source.write("both", {0: [b"late"] * 25})
    source.tool("topic", "alter", "grown", "--partitions", 2)
    source.write("grown", {1: [b"late"]})
    source.tool("topic", "delete", "recreated")
    source.create("recreated")
    source.write("recreated", {0: [b"late"] * 2})
    target.tool("topic", "trim", "trimmed", "--before", "end", "--yes")
    producer = transactional_producer(source, "a")
    for topic in ["aborted", "open"]:
        producer.begin_transaction()
        producer.produce(topic, b"late")
        assert producer.flush(30) == 0
        if topic == "aborted":
            producer.abort_transaction(30)

    found, errors = status(source, target)
    lags = {"aborted": 0, "both": 25, "grown": 1, "open": 1, "recreated": 2, "trimmed": None}
    assert {row["topic"]: row["lag"] for row in found} == lags
    late = "both-0 has records on the source that the promoted topic lacks, from offset 45 to 69"
    assert found[1]["problem"].startswith(late) and f"error: {late}" in errors and errors.count("error: ") == 4
    assert [row["lag"] for row in status(source, target, "grown", "--partitions")[0]] == [0, 1]
    text = mirror(source, target, "status", "--check", code=1)
    assert f"error: {late}" in text and "warning: trimmed-0: cannot tell whether" in text
    source.tool("topic", "trim", "grown", "--before", "end", "--yes")
    assert "deleted offsets 0 to 0, which the target never had" in mirror(source, target, "status", "grown")


def test_a_promotion_ends_by_comparing_the_clusters(new_cluster):
    source, target = new_cluster(1, AUTHORIZED).start(), new_cluster(1, AUTHORIZED)
    with BrokerProxy(target.servers[0]) as proxy:
        for topic in ["t", "recreated"]:
            source.create(topic)
        source.write("t", {0: [b"a", b"b"]})
        source.commit("g", "t", 2)
        mirror(source, target.start(), "--once")

        def change_source(api, frame):
            if is_promotion(api, frame):
                source.commit("g", "t", 1)
                source.tool("topic", "alter", "t", "--partitions", 2, "--config", "retention.ms=-1")
                source.tool("topic", "delete", "recreated")
                source.tool("topic", "create", "recreated", "new")
                source.tool("acl", "add", "--user", "mallory", "--topic", "t", "--operation", "read", "--deny")
                source.tool("user", "create", "alice", "--generate")

        proxy.before_request = change_source
        output = mirror(source, target, *PROMOTE, code=1)
    for expected in [
        "error: group g moved to offset 1 in t-0",
        "error: topic t has more partitions",
        "error: topic t has another retention.ms",
        "error: topic recreated was deleted and re-created",
        "error: topic new was created",
        "warning: an ACL is only on the source: deny User:mallory",
        "warning: SCRAM user 'alice' cannot be copied",
    ]:
        assert expected in output


def scrape(port):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=10) as response:
            return response.read().decode()
    except OSError:
        return ""


def test_metrics_show_a_standby_that_falls_behind(new_cluster, tmp_path):
    source, target, port = new_cluster(1).start(), new_cluster(1).start(), free_port()
    source.create("t")
    source.write("t", {0: [b"a", b"b", b"c"]})
    source.commit("g", "t", 1)
    mirror(source, target, "--once")
    source.write("t", {0: [b"d"]})
    source.tool("topic", "trim", "t", "--before", "end", "--yes")
    source.write("t", {0: [b"e", b"f"]})

    def wait_until(condition):
        def values():
            found = {sample.name.removeprefix("mirror_"): sample.value for sample in samples(scrape(port))}
            return "lag_records" in found and condition(found) and found

        return eventually(values, 60, what="the metrics")

    options = ["--metrics-listen", f"127.0.0.1:{port}"]
    with RunningMirror(source, target, tmp_path, *options, "--request-timeout", 1000) as running:
        healthy = wait_until(lambda m: (m["copied_records_total"], m["groups"], m["problems"]) == (2, 1, 0))
        assert healthy["copied_bytes_total"] > 0 and healthy["lag_records"] == 0 and healthy["loss_warnings_total"] == 1
        assert 'mirror_lag_seconds{topic="t"}' in scrape(port)
        assert promtool("check", "metrics", stdin=scrape(port)).stdout == ""
        with pytest.raises(urllib.error.HTTPError, match="404"):
            urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=10)
        assert "the port is in use" in mirror(source, target, *options, code=1)

        producer = transactional_producer(source, "a")
        producer.begin_transaction()
        producer.produce("t", b"undecided")
        assert producer.flush(30) == 0
        wait_until(lambda m: m["lag_records"] == 1 and m["lag_seconds"] > 1.5 and m["last_sync_age_seconds"] < 1)
        producer.commit_transaction(30)
        wait_until(lambda m: m["lag_records"] == 0 and m["lag_seconds"] < 1)

        # No record is known to be missing, but the lag in time grows.
        source.crash()
        lost = wait_until(lambda m: m["problems"] > 0 and min(m["lag_seconds"], m["last_sync_age_seconds"]) > 1)
        assert lost["errors_total"] > 0 and lost["lag_records"] == 0
        source.start()
        wait_until(lambda m: m["problems"] == 0 and max(m["lag_seconds"], m["last_sync_age_seconds"]) < 1)
        running.process.terminate()
        assert running.process.wait(30) == 0
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", port))
    assert "needs HOST:PORT" in mirror(source, target, "--metrics-listen", port, code=64)
    assert "cannot be combined" in mirror(source, target, *options, "--once", code=64)


def test_an_acl_for_a_cidr_range_is_skipped_with_a_warning(new_cluster, tmp_path):
    source, target, port = new_cluster(1, AUTHORIZED), new_cluster(1, AUTHORIZED).start(), free_port()
    with BrokerProxy(source.servers[0]) as proxy:
        source.start().create("t")
        source.write("t", {0: [b"a"]})
        for user, host in [("alice", "192.0.2.100"), ("bob", "192.0.2.7")]:
            source.tool("acl", "add", "--user", user, "--host", host, "--topic", "t", "--operation", "read")
        # Kafka stores such a host, and Needletail refuses it.
        proxy.edit_response = lambda _, frame: frame.replace(b"192.0.2.100", b"192.0.2.0/8")
        warning = "warning: an ACL of User:alice for 't' is not copied, because its host '192.0.2.0/8'"

        output = mirror(source, target, "--dry-run")
        assert warning in output and "would create 1 topic and 1 ACL" in output and target.topics() == {}
        with RunningMirror(source, target, tmp_path, "--metrics-listen", f"127.0.0.1:{port}") as running:
            running.wait_for(copiedRecords=1, problems=[])
            eventually(lambda: "\nmirror_not_copied_total 1\n" in scrape(port), what="the metric")
            assert running.errors.count(warning) == 1
        assert [json.loads(line)["host"] for line in target.tool("acl", "list", "--json").splitlines()] == ["192.0.2.7"]
        assert warning in mirror(source, target, *PROMOTE)


def test_the_limits_of_an_old_source_are_named(new_cluster):
    source, target = new_cluster(1), new_cluster(1).start()

    def as_kafka_2_5(api, frame):
        edited = bytearray(frame)
        # Version 3 and later: a compact array of key, oldest version, newest version and no tagged fields.
        for at in range(7, 7 + 7 * (frame[6] - 1), 7) if api == API_VERSIONS else []:
            if newest := {METADATA: 9, OFFSET_FETCH: 7, LIST_GROUPS: 3}.get(struct.unpack_from(">h", frame, at)[0]):
                struct.pack_into(">h", edited, at + 4, newest)
        return bytes(edited)

    with BrokerProxy(source.servers[0]) as proxy:
        source.start().create("t")
        source.commit("g", "t", 0)
        proxy.edit_response = as_kafka_2_5
        assert "the source has no topic ids" in mirror(source, target, "--once")
        assert target.committed("g", "t") == 0
        assert "does not say which groups have members" in mirror(source, target, *PROMOTE)


def test_topics_and_groups_that_the_user_cannot_see_are_reported(new_cluster):
    source = new_cluster(1, {"authorizer.class.name": AUTHORIZED["authorizer.class.name"]} | EVERYONE).start()
    target = new_cluster(1).start()
    for topic in ["public", "secret"]:
        source.create(topic)

    def plan(*options):
        return mirror(source, target, "--dry-run", "--no-acls", *options)

    def deny(*resource):
        source.tool("acl", "add", "--user", "ANONYMOUS", *resource, "--operation", "all", "--deny")

    assert "warning" not in plan()
    deny("--topic", "secret")
    deny("--group", "*")
    output = plan()
    assert "may not describe topic secret" in output and "may not describe every group" in output
    assert "warning" not in plan("--exclude-topic", "secret", "--no-groups")
    deny("--topic", "*")
    assert "may not describe every topic" in plan()


def test_a_history_that_cannot_be_compared_is_reported(new_cluster):
    source, target = new_cluster(1, {"log.cleaner.backoff.ms": 50}).start(), new_cluster(1).start()
    source.create("t", config=COMPACTED)

    def write(value):
        done = needletail("produce", "t", "-K", ":", "-b", source.servers[0].bootstrap, stdin=f"k:{value}")
        assert done.returncode == 0, done.stderr

    write("first")
    mirror(source, target, "--once")
    assert "warning" not in mirror(source, target, "--once")
    write("second")
    eventually(lambda: len(rows(source, "t")[0]) == 1, 30, what="compaction")
    assert "t-0: the source has compacted the last copied record" in mirror(source, target, "--once")


def test_a_queue_is_promoted_before_its_dead_letters_and_redriven_from_the_log(new_cluster):
    source, target = new_cluster(1).start(), new_cluster(1).start()
    source.tool("queue", "create", "jobs")
    source.tool("config", "set", "--group", "jobs", "errors.deadletterqueue.copy.record.enable=false")
    source.write("jobs", {0: [b"task"]})
    work = ["queue", "work", "jobs", "-b", source.servers[0].bootstrap, "--count", "1", "--", "sh", "-c", "exit 65"]
    assert needletail(*work).returncode == 0
    eventually(lambda: source.values("jobs.dead")[0], what="the letter")
    mirror(source, target, "--once")
    warnings = mirror(source, target, "promote", "jobs")
    assert "group jobs drops the tasks that it gives up" in warnings
    mirror(source, target, "promote", "jobs.dead")
    target.tool(*warnings.split("run 'needletail ")[1].split("'")[0].split())
    target.tool("queue", "redrive", "jobs")
    assert target.values("jobs") == {0: [b"task", b"task"]}
