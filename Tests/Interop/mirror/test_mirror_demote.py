"""After a promotion, either cluster can follow the other again without copying everything."""

import json
import subprocess

import pytest

from Support.broker import binary, eventually, needletail
from Support.clients.librdkafka import Producer
from Support.clients.registry import send
from Support.features.mirroring import bounds, mirror, rows, transactional_producer
from Support.features.tiering import TIERED, leader, numbered, properties, wait_evicted


@pytest.fixture
def pair(new_cluster):
    return [new_cluster(1, {"log.cleaner.backoff.ms": 50}).start() for _ in range(2)]


def fail_over(source, target, code=0):
    mirror(source, target, "--once", "--replication-factor", 1, code=code)
    target.tool("mirror", "promote", "--all", "--force")


def demote(source, target, *options, code=0):
    return mirror(source, target, "demote", "--all", "--quiet-for", "100ms", *options, code=code)


def copied_count(source, target, *options):
    lines = mirror(source, target, "--once", "--json", *options).splitlines()
    return [json.loads(line) for line in lines if line.startswith("{")][-1]["copiedRecords"]


def test_there_and_back_twice_copies_only_new_records(pair):
    old, new = pair
    old.create("t")
    old.write("t", {0: numbered(100)})
    for _ in range(2):
        fail_over(old, new)
        new.write("t", {0: numbered(10)})
        assert "would demote t" in demote(new, old, "--dry-run")
        assert "demoted t" in demote(new, old) and "already a mirror" in demote(new, old)
        assert send(Producer(old.client_config()), "t", [b"late"])[0].name() == "POLICY_VIOLATION"
        assert copied_count(new, old) == 10 and rows(old, "t") == rows(new, "t")
        old, new = new, old


def test_diverged_records_are_listed_and_saved_and_leave_every_replica(new_cluster):
    old, new = new_cluster(3).start(), new_cluster(1).start()
    old.create("t", [[1, 2, 3], [2, 3, 1]])
    old.write("t", {0: numbered(100), 1: numbered(5)})
    fail_over(old, new)
    old.write("t", {0: [b"only old"] * 7})
    old.commit("g", "t", 105)
    new.write("t", {0: [b"only new"] * 20})
    assert "mirror demote" in mirror(new, old, "--once", code=1)
    refusal = demote(new, old, code=1)
    assert "t-0: offsets 100 to 106" in refusal and "t-1" not in refusal and bounds(old, "t") == (0, 107)

    # Its follower will have an empty log, without a leader epoch.
    old.write("t", {1: [b"trimmed"] * 3})
    new.write("t", {1: numbered(9)})
    old.tool("topic", "trim", "t", "--partition", 1, "--before", "end", "--yes")
    absent = old.servers[2]
    absent.stop()
    assert "moved group g back" in demote(new, old, "--truncate")
    assert old.committed("g", "t") == 100 and copied_count(new, old, "--accept-loss") == 29
    absent.start()
    old.wait_in_sync()
    old.tool("topic", "reassign", "t", "--replicas", 3)
    eventually(lambda: leader(old, "t", 0) is leader(old, "t", 1) is absent, 30)
    assert rows(old, "t") == {0: rows(new, "t")[0], 1: rows(new, "t")[1][5:]}
    new.tool("log", "replay", *absent.directory.glob("**/t-0*-truncated"))
    assert new.values("t")[0][120:] == [b"only old"] * 7


def test_groups_that_ran_in_a_drill_return_to_their_positions_on_the_source(pair):
    def work(cluster, count):
        words = ("queue", "work", "t", "-b", cluster.servers[0].bootstrap, "-c", str(count), "--", "cat")
        return needletail(*words).stdout

    source, standby = pair
    source.create("t")
    source.write("t", {0: numbered(6)})
    for cluster, offset in (source, 2), (standby, 4):
        cluster.commit("g", "t", offset)
        work(cluster, 2)
        fail_over(source, standby)
    demote(source, standby)
    assert standby.committed("g", "t") == 2 and work(standby, 1) == "2."


def test_no_transaction_is_left_open(pair):
    old, new = pair
    old.create("t")
    old.write("t", {0: numbered(10)})
    first, second = (transactional_producer(old, name) for name in "ab")
    for producer in first, second:
        producer.begin_transaction()
        assert send(producer, "t", [b"in a transaction"]) == [None]
    # The copy ends at the open transaction, before the marker of the committed one.
    first.commit_transaction(30)
    eventually(lambda: bounds(old, "t") == (0, 13))
    fail_over(old, new, code=1)
    new.write("t", {0: numbered(5)})
    assert "offsets 11 to 12" in demote(new, old, "--truncate")
    second.abort_transaction(30)
    assert copied_count(new, old) == 6 and rows(old, "t") == rows(new, "t")


def test_keys_that_diverged_records_have_superseded_come_back(pair):
    old, new = pair
    for topic in "diverged", "clean":
        old.create(topic, config={"cleanup.policy": "compact", "max.compaction.lag.ms": "100"})
        send(Producer(old.client_config()), topic, [b"common"], key=b"k")
    fail_over(old, new)
    for cluster, topic in (old, "diverged"), (new, "clean"):
        send(Producer(cluster.client_config()), topic, [b"later"], key=b"k")
    eventually(lambda: old.values("diverged") == new.values("clean") == {0: [b"later"]}, 30, what="compaction")
    assert "clean-0" not in demote(new, old, "--truncate")
    assert copied_count(new, old) == 2
    old.crash()
    assert old.start().values("diverged") == {0: [b"common"]}


def test_a_standby_follows_again_after_a_drill_once_its_uploads_are_gone(new_cluster, tmp_path):
    source, standby = new_cluster(1).start(), new_cluster(1, properties(f"file://{tmp_path}/bucket")).start()
    source.create("t")
    source.write("t", {0: numbered(10)})
    fail_over(source, standby)
    standby.tool("config", "set", "--topic", "t", *(f"{name}={value}" for name, value in TIERED.items()))
    standby.write("t", {0: [b"drill"]})
    wait_evicted(standby, "t")
    source.write("t", {0: numbered(3)})
    assert "disable-tiering" in demote(source, standby, "--truncate", code=1)
    standby.tool("topic", "disable-tiering", "t")
    demote(source, standby, "--truncate")
    assert copied_count(source, standby) == 3 and rows(standby, "t") == rows(source, "t")


def test_an_unrelated_topic_is_never_demoted(pair):
    for cluster in pair:
        cluster.create("t")
    assert "no topic was mirrored" in demote(*pair, "--truncate", code=1)


def test_a_replay_asks_before_it_repeats_or_skips_mirrored_offsets(pair):
    old, new = pair
    old.create("t", config={"cleanup.policy": "compact", "max.compaction.lag.ms": "100"})
    for key in b"a", b"b":
        send(Producer(old.client_config()), "t", [b"common"], key=key)
    fail_over(old, new)
    send(Producer(old.client_config()), "t", [b"only old"], key=b"a")
    send(Producer(new.client_config()), "t", [b"only new"], key=b"b")
    eventually(lambda: old.values("t") == {0: [b"common", b"only old"]}, 30, what="compaction")
    demote(new, old, "--truncate")
    common, diverged = sorted(old.servers[0].directory.glob("**/t-0*-truncated"))
    replay = ("log", "replay", "--allow-compacted")
    assert "--from-offset 2" in new.tool(*replay, common, code=1)

    # A later promotion ends after the saved offsets, although their records were never copied.
    fail_over(new, old)
    demote(old, new)
    fail_over(old, new)
    assert "--from-offset 0" in new.tool(*replay, diverged, code=1)
    new.tool(*replay, diverged, "--from-offset", 0)
    assert {row[2]: row[3] for row in rows(new, "t")[0]} == {b"a": b"only old", b"b": b"only new"}


def test_tasks_that_a_drill_finished_behind_an_unfinished_one_run_again(new_cluster):
    times = {"session.timeout.ms": 2000, "heartbeat.interval.ms": 200}
    settings = {f"group.share.{prefix}{name}": ms for name, ms in times.items() for prefix in ("", "min.")}
    source, standby = (new_cluster(1, settings).start() for _ in range(2))
    source.tool("queue", "create", "t", "--group", "w", "-p", 1)
    source.write("t", {0: [b"first", b"slow", b"fast"]})
    work = ("queue", "work", "t", "--group", "w", "-b")
    needletail(*work, source.servers[0].bootstrap, "-c", "1", "--", "cat")
    fail_over(source, standby)
    script = 'if [ "$(cat)" = slow ]; then while kill -0 $PPID; do sleep 0.1; done; fi'
    command = [binary(), *work, standby.servers[0].bootstrap, "--concurrency", "2", "--", "sh", "-c", script]
    with subprocess.Popen(command) as worker:
        try:
            eventually(lambda: '"lag":1' in standby.tool("queue", "describe", "w", "--json"), 20)
        finally:
            worker.kill()
    eventually(lambda: "demoted t" in demote(source, standby, code=None), 20, every=0.5)
    assert '"lag":2' in standby.tool("queue", "describe", "w", "--json")
