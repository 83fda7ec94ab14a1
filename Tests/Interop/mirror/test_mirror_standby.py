"""A standby keeps what its source loses, has no position ahead of its results, and stores its faults."""

import json
import shutil
import time

import pytest

from Support.broker import eventually, needletail
from Support.clients.librdkafka import Producer
from Support.clients.registry import send
from Support.features.backups import GIVE_UP_BUCKET
from Support.features.mirroring import (
    AUTHORIZED,
    RunningMirror,
    bounds,
    mirror,
    rebuild,
    rows,
    status,
    transactional_producer,
)
from Support.features.tiering import LATEST, TIERED, numbered, offset, properties, wait_evicted, wait_restore_point

QUIET = ("--quiet-for", "2s")
KEPT = {"retention.ms": "-1"}
LOST_START = "the source lacks its oldest records"


@pytest.fixture
def bucket(tmp_path):
    return tmp_path / "bucket"


@pytest.fixture
def pair(new_cluster, bucket):
    """A source with tiered storage, and its standby."""
    return new_cluster(1, properties(f"file://{bucket}")).start(), new_cluster(1).start()


def trim(cluster, topic, before):
    cluster.tool("topic", "trim", topic, "--before", before, "--yes")


def copy_back(source, standby, topic):
    """The last steps of the procedure in the manual."""
    mirror(standby, source, "--topic", topic, "--no-acls", "--once")
    mirror(standby, source, "promote", topic, "--no-acls", *QUIET)
    mirror(source, standby, "demote", topic)


def test_a_source_that_is_restored_under_a_new_cluster_id_is_followed_and_gets_its_records_back(
    pair, new_cluster, bucket
):
    original, standby = pair
    for topic, config in {"plain": KEPT, "tiered": TIERED | KEPT}.items():
        original.create(topic, config=config)
        original.write(topic, {0: numbered(30)})
    mirror(original, standby, "--once")
    wait_restore_point(original)
    original.crash()
    source = new_cluster(1, properties(f"file://{bucket}")).start()
    source.tool("cluster", "restore", "--from", f"file://{bucket}", "--allow-missing-records")
    source.write("tiered", {0: [b"after"]})
    for words in ["--once"], ["promote", "--all", "--dry-run"]:
        assert "with --restored-source" in mirror(source, standby, *words, code=1)
    assert standby.values("tiered") == {0: numbered(30)}
    assert LOST_START in mirror(source, standby, "--once", "--restored-source", code=1)
    assert standby.values("tiered") == {0: [*numbered(30), b"after"]}

    mirror(source, standby, "promote", "plain", "--force", *QUIET)
    mirror(standby, source, "demote", "plain", "--truncate", "--quiet-for", "100ms")
    source.tool("topic", "delete", "plain")
    copy_back(source, standby, "plain")
    source.create("new")
    mirror(source, standby, "--once")
    standby.tool("mirror", "promote", "--all", "--force", "--dry-run")
    mirror(source, standby, "promote", "--all", *QUIET)
    assert source.values("plain") == standby.values("plain") == {0: numbered(30)}


def test_records_in_a_segment_file_that_the_source_has_lost_stay(new_cluster):
    source, standby = new_cluster(1).start(), new_cluster(1).start()
    source.create("t", config=KEPT | {"segment.bytes": str(1 << 20)})
    for _ in range(3):
        source.write("t", {0: [b"." * 700_000]})
    mirror(source, standby, "--once")
    source.stop()
    min(source.servers[0].partition_directory("t").glob("*.log")).unlink()
    assert bounds(source.start(), "t") == (1, 3)
    for _ in range(2):
        assert LOST_START in mirror(source, standby, "--once", code=1) and bounds(standby, "t") == (0, 3)

    trim(standby, "t", 1)
    mirror(source, standby, "--once")
    trim(source, "t", 2)
    mirror(source, standby, "--once")
    assert bounds(standby, "t") == (2, 3) and status(standby)["t"]["problem"] is None


def test_a_standby_that_lacks_older_records_has_a_fault_until_the_source_deletes_them(new_cluster):
    source, standby = new_cluster(1).start(), new_cluster(1).start()
    source.create("t", config=KEPT)
    source.write("t", {0: numbered(30)})
    mirror(source, standby, "--once")
    trim(standby, "t", 25)
    assert "the target lacks older records" in mirror(source, standby, "--once", code=1)
    assert status(standby)["t"]["faults"] == ["target-lacks-start:0"]
    trim(source, "t", 25)
    mirror(source, standby, "--once")
    assert status(standby)["t"]["problem"] is None


def test_the_acls_of_a_standby_outlast_the_rebuilding_of_its_source(new_cluster, tmp_path):
    source, standby = new_cluster(1, AUTHORIZED).start(), new_cluster(1, AUTHORIZED).start()
    source.create("t")
    source.tool("acl", "add", "--user", "reader", "--topic", "t", "--operation", "read")
    with RunningMirror(source, standby, tmp_path) as running:
        eventually(lambda: "t" in standby.topics(), 30)
        rebuild(source)
        running.wait_for_error("the target keeps the ACLs")
        assert "may have the only copy" in running.errors
    assert "reader" in standby.tool("acl", "list")


@pytest.mark.parametrize("is_source_lost", [True, False])
def test_a_standby_that_refuses_the_cleanup_policy_deletes_nothing_after_its_promotion(pair, is_source_lost):
    standby, source = pair
    standby.tool("config", "set", "--cluster", "log.remote.storage.enable=true")
    source.create("t", config={"retention.ms": "1"})
    mirror(source, standby, "--once")
    source.tool("topic", "alter", "t", "--config=cleanup.policy=compact")
    send(Producer(source.client_config()), "t", [b"value"], key=b"key")
    if is_source_lost:
        mirror(source, standby, "--once", code=1)
        assert "turned retention and compaction off" in standby.tool("mirror", "promote", "t", "--force")
    else:
        mirror(source, standby, "promote", "t", "--force", *QUIET)
    assert "retention.ms=-1" in standby.tool("topic", "describe", "t") and standby.values("t") == {0: [b"value"]}


def test_a_topic_that_a_restore_returns_empty_is_kept_and_copied_back(pair, bucket, tmp_path):
    source, standby = pair
    for topic, config in {"plain": KEPT, "tiered": TIERED | KEPT}.items():
        source.create(topic, config=config)
        source.write(topic, {0: numbered(30)})
    source.commit("g", "plain", 7)
    with RunningMirror(source, standby, tmp_path) as running:
        running.wait_for(copiedRecords=60, groups=1)
        wait_restore_point(source)
        rebuild(source)
        source.tool("cluster", "restore", "--from", f"file://{bucket}", "--allow-missing-records")
        running.wait_for_error(f"topic plain (partition 0): {LOST_START}")
        assert "To copy them back" in running.errors
        source.write("plain", {0: [b"after"]})
        trim(source, "tiered", 10)
        eventually(lambda: bounds(standby, "tiered") == (10, 30), 30, what="the deletion in the other topic")
    assert LOST_START in mirror(source, standby, "--once", code=1)
    assert LOST_START in mirror(source, standby, "status", "--check", code=1)
    assert [row["state"] for row in status(standby).values()] == ["stopped", "mirroring"]
    assert standby.values("plain") == {0: numbered(30)}

    assert LOST_START in mirror(source, standby, "promote", "plain", "--force", *QUIET)
    mirror(standby, source, "demote", "plain", "--truncate", "--quiet-for", "100ms")
    source.tool("topic", "delete", "plain")
    copy_back(source, standby, "plain")
    source.write("plain", {0: [b"new"]})
    mirror(source, standby, "--once")
    assert source.values("plain") == standby.values("plain") == {0: [*numbered(30), b"after", b"new"]}
    assert source.committed("g", "plain") == 7 and status(standby)["plain"]["problem"] is None


def test_records_after_the_restore_point_outlive_their_offsets_and_are_copied_back(pair, bucket, tmp_path):
    source, standby = pair
    for topic in "t", "outrun":
        source.create(topic, config=TIERED | KEPT if topic == "outrun" else KEPT)
        source.write(topic, {0: numbered(5)})
    wait_restore_point(source)
    source.stop()
    shutil.copytree(bucket, tmp_path / "backup")
    source.start()
    for topic in "t", "outrun":
        source.write(topic, {0: [b"only on the standby"] * 2})
    mirror(source, standby, "--once")
    rebuild(source)
    source.tool("cluster", "restore", "--from", f"file://{tmp_path}/backup", "--allow-missing-records")
    source.write("t", {0: [b"only on the source"]})
    assert "lost records at the end" in mirror(source, standby, "--once", "--request-timeout", 2000, code=1)

    # No later process can compare these logs.
    source.write("outrun", {0: numbered(10)})
    trim(source, "outrun", 12)
    assert "has since removed their offsets" in mirror(source, standby, "--once", "--topic", "outrun", code=1)
    assert bounds(standby, "outrun") == (0, 7) and status(standby)["outrun"]["faults"] == ["source-lost-end:0"]

    mirror(source, standby, "promote", "t", "--force", "--request-timeout", 2000, *QUIET)
    assert "t-0: offsets 5 to 5" in mirror(standby, source, "demote", "t", "--truncate", "--quiet-for", "100ms")
    standby.tool("log", "replay", *source.servers[0].directory.glob("**/t-0*-truncated"), "--from-offset", 0)
    source.tool("topic", "delete", "t")
    copy_back(source, standby, "t")
    assert source.values("t") == {0: [*numbered(5), *[b"only on the standby"] * 2, b"only on the source"]}


def test_records_that_a_reset_of_the_bucket_gives_up_stay_until_they_are_trimmed(new_cluster, bucket):
    source = new_cluster(1, properties(f"file://{bucket}")).start()
    standby = new_cluster(1).start()
    source.create("t", config=TIERED | KEPT)
    source.write("t", {0: numbered(30)})
    wait_evicted(source, "t")
    mirror(source, standby, "--once")
    bucket.rename(bucket.with_name("lost"))
    source.tool("cluster", "reset-bucket", "--yes")
    source.write("t", {0: [b"after"]})
    assert bounds(source, "t") == (30, 31) and LOST_START in mirror(source, standby, "status")
    for _ in range(2):
        output = mirror(source, standby, "--once", code=1)
        assert LOST_START in output and "does not store" not in output and bounds(standby, "t") == (0, 30)

    trim(standby, "t", "end")
    mirror(source, standby, "--once")
    assert rows(standby, "t") == rows(source, "t") and status(standby)["t"]["state"] == "mirroring"


def test_records_that_tiering_gave_up_stay_although_it_is_on_again(pair):
    source, standby = pair
    source.create("t", config=TIERED | KEPT)
    source.write("t", {0: numbered(30)})
    mirror(source, standby, "--once")
    wait_evicted(source, "t")
    source.tool("topic", "alter", "t", *GIVE_UP_BUCKET)
    source.tool("topic", "alter", "t", "--config=remote.storage.enable=true")
    eventually(lambda: bounds(source, "t") == (30, 30), 30)
    mirror(source, standby, "--once", code=1)
    assert bounds(standby, "t") == (0, 30) and status(standby)["t"]["faults"] == ["source-lost-start:0"]


def test_a_config_that_the_standby_refuses_is_a_fault_and_holds_back_no_other(pair):
    standby, source = pair
    standby.tool("config", "set", "--cluster", "log.remote.storage.enable=true")
    source.create("t")
    mirror(source, standby, "--once")
    source.tool("topic", "alter", "t", "--config=cleanup.policy=compact", "--config=max.message.bytes=5000000")
    mirror(source, standby, "--once", code=1)
    assert status(standby)["t"]["faults"] == ["missing-config"]
    assert "max.message.bytes=5000000" in standby.tool("topic", "describe", "t")
    standby.tool("topic", "disable-tiering", "t")
    mirror(source, standby, "--once")
    assert status(standby)["t"]["problem"] is None and "compaction.lag" not in standby.tool("topic", "describe", "t")


def test_expired_records_are_no_loss(new_cluster, bucket):
    source = new_cluster(1, properties(f"file://{bucket}") | {"log.retention.check.interval.ms": 3_600_000}).start()
    standby = new_cluster(1).start()
    source.create("t", config=KEPT)
    producer = Producer(source.client_config())
    producer.produce("t", b"old", timestamp=1000)
    assert producer.flush(30) == 0
    source.write("t", {0: [b"new"]})
    source.tool("topic", "alter", "t", "--config", "retention.ms=3600000")
    mirror(source, standby, "--once")
    assert bounds(standby, "t") == (0, 2)
    # This begins a new generation, so the mirror compares the logs before it follows the deletion.
    source.tool("topic", "alter", "t", "--config", "remote.storage.enable=true")
    trim(source, "t", 1)
    mirror(source, standby, "--once")
    assert standby.values("t") == {0: [b"new"]}


def test_positions_and_the_deletion_of_input_wait_for_the_results(new_cluster, tmp_path):
    source, standby = (new_cluster(1).start() for _ in range(2))
    source.tool("queue", "create", "in", "--group", "w", "-p", 1)
    source.create("out")
    source.write("in", {0: numbered(5)})

    def process(count):
        done = needletail(
            "queue", "work", "in", "--group", "w", "-b", source.servers[0].bootstrap, "-c", count, "--", "cat"
        )
        assert done.returncode == 0, done.stderr

    def positions():
        (queue,) = json.loads(standby.tool("queue", "describe", "w", "--json"))["partitions"]
        return standby.committed("g", "in"), queue["start"]

    process(1)
    source.commit("g", "in", 1)
    mirror(source, standby, "--once")
    assert positions() == (1, 1)

    # An open transaction keeps the copy from reaching the results after it.
    blocker = transactional_producer(source, "blocker")
    blocker.begin_transaction()
    assert send(blocker, "out", [b"undecided"]) == [None]
    source.write("out", {0: [b"result"]})
    process(3)
    source.commit("g", "in", 4)
    source.commit("new", "in", 4)
    trim(source, "in", 4)
    for selection in [], ["--topic", "in"]:
        assert "because out-0 lacks records" in mirror(source, standby, "--once", *selection, code=1)
        assert positions() == (1, 1) and standby.committed("new", "in") == 0 and bounds(standby, "in") == (0, 5)

    with RunningMirror(source, standby, tmp_path) as running:
        running.wait_for(groups=3)
        assert positions() == (1, 1)
        blocker.abort_transaction(30)
        eventually(lambda: positions() == (4, 4) and bounds(standby, "in") == (4, 5), 30, what="the positions")
        assert standby.values("out") == {0: [b"result"]} and running.errors == ""


def test_a_first_position_that_waits_is_within_the_log(new_cluster, tmp_path):
    source, standby = new_cluster(1).start(), new_cluster(1).start()
    for topic in "in", "out":
        source.create(topic, [[1]])
    source.write("in", {0: numbered(100)})
    trim(source, "in", 10)
    with RunningMirror(source, standby, tmp_path):
        eventually(lambda: "in" in standby.topics() and bounds(standby, "in") == (10, 100), 30)
        producer = transactional_producer(source, "writer")
        producer.begin_transaction()
        producer.produce("out", b"result")
        assert producer.flush(30) == 0
        source.commit("g", "in", 50)
        eventually(lambda: standby.committed("g", "in") == 10, 30)


def test_damage_is_shown_without_the_process_that_found_it(new_cluster):
    source, standby = new_cluster(1, {"log.cleaner.backoff.ms": 50}).start(), new_cluster(1).start()
    compacted = {"cleanup.policy": "compact", "max.compaction.lag.ms": "100", "delete.retention.ms": "1"}
    for topic, config in {"keyed": compacted, "outrun": {}, "recreated": {}}.items():
        source.create(topic, config=config)
        send(Producer(source.client_config()), topic, [b"first"], key=b"k")
    mirror(source, standby, "--once")

    producer = Producer(source.client_config())
    send(producer, "keyed", [None], key=b"k")
    eventually(
        lambda: send(producer, "keyed", [b"v"], key=b"other") and rows(source, "keyed")[0][0][2] != b"k", 30, every=0.3
    )
    source.write("outrun", {0: numbered(3)})
    trim(source, "outrun", 3)
    source.tool("topic", "delete", "recreated")
    mirror(source, standby, "--once", code=1)
    source.crash()

    expected = {"keyed": ["missed-tombstones:0", "unverified:0"], "outrun": ["skipped:0"]}
    assert {topic: row["faults"] for topic, row in status(standby).items()} == expected | {
        "recreated": ["source-replaced"]
    }
    for command in ["status"], ["promote", "--all", "--force"]:
        output = standby.tool("mirror", *command)
        assert "warning: topic keyed (partition 0): the copy was resumed" in output
        assert "warning: topic outrun (partition 0): the source removed records before they were copied" in output
    assert {topic: row["faults"] for topic, row in status(standby).items() if row["problem"]} == expected
    standby.tool("config", "unset", "--topic", "outrun", "mirror.faults")
    assert status(standby)["outrun"]["problem"] is None


def test_a_demotion_that_truncates_needs_delete(new_cluster):
    cluster = new_cluster(
        1, {"authorizer.class.name": AUTHORIZED["authorizer.class.name"], "allow.everyone.if.no.acl.found": "true"}
    )
    cluster.start().create("t")
    for values in numbered(2), numbered(3):
        cluster.write("t", {0: values})
    # Without any ACL, the cluster would allow everyone to delete.
    cluster.tool("acl", "add", "--user", "ANONYMOUS", "--cluster", "--operation", "alter")
    grant = ["acl", "add", "--user", "ANONYMOUS", "--topic", "t", "--operation"]
    cluster.tool(*grant, "alter-configs", "--operation", "read")
    demote = ["config", "set", "--topic", "t", "mirror.source=other/", "mirror.demotion=0:2:1"]
    assert "TOPIC_AUTHORIZATION_FAILED" in cluster.tool(*demote, code=1) and bounds(cluster, "t") == (0, 5)
    cluster.tool(*grant, "delete")
    cluster.tool(*demote)
    eventually(lambda: offset(cluster, "t", LATEST) == 2, what="the truncation")


HOUR_MS = 3_600_000
SMALL_SEGMENTS = {"retention.ms": str(HOUR_MS), "segment.bytes": str(1 << 20)}


@pytest.fixture
def quick(new_cluster):
    """Two clusters that apply retention at once."""
    return [new_cluster(1, {"log.retention.check.interval.ms": 100}).start() for _ in range(2)]


def write_aged(cluster, topic, ages_ms, size=450_000):
    producer = Producer(cluster.client_config())
    for age in ages_ms:
        producer.produce(topic, b"." * size, key=b"key", timestamp=int(time.time() * 1000) - age)
        assert producer.flush(30) == 0


def test_a_standby_does_not_depend_on_its_own_default_retention(quick):
    source, standby = quick
    source.create("t")
    write_aged(source, "t", [2 * HOUR_MS] * 3)
    mirror(source, standby, "--once")
    standby.tool("config", "set", "--cluster", f"log.retention.ms={HOUR_MS}", "log.cleanup.policy=compact")
    described = standby.tool("topic", "describe", "t")
    assert "retention.ms=604800000" in described and "cleanup.policy=delete" in described


def test_a_longer_retention_reaches_a_topic_whose_copy_has_stopped(quick):
    source, standby = quick
    source.create("t", config=SMALL_SEGMENTS)
    write_aged(source, "t", [0] * 6)
    mirror(source, standby, "--once")
    source.stop()
    min(source.servers[0].partition_directory("t").glob("*.log")).unlink()
    source.start().tool("topic", "alter", "t", "--config=retention.ms=-1")
    assert LOST_START in mirror(source, standby, "--once", code=1)
    assert "retention.ms=-1" in standby.tool("topic", "describe", "t")


def test_retention_that_jumps_over_a_lost_segment_is_not_followed(quick):
    source, standby = quick
    source.create("t", config=SMALL_SEGMENTS | KEPT)
    write_aged(source, "t", [2 * HOUR_MS] * 2 + [0] * 6)
    mirror(source, standby, "--once")
    source.stop()
    sorted(source.servers[0].partition_directory("t").glob("*.log"))[1].unlink()
    source.start().tool("topic", "alter", "t", f"--config=retention.ms={HOUR_MS}")
    eventually(lambda: bounds(source, "t")[0] == 4, 30)
    assert LOST_START in mirror(source, standby, "--once", code=1) and bounds(standby, "t") == (0, 8)


def test_the_way_back_is_open_if_the_old_cluster_lacks_only_expired_records(quick):
    old, new = quick
    old.create("t", config=KEPT)
    write_aged(old, "t", [2 * HOUR_MS] * 3, size=1)
    mirror(old, new, "--once")
    mirror(old, new, "promote", "t", *QUIET)
    write_aged(new, "t", [0], size=1)
    for cluster in quick:
        cluster.tool("topic", "alter", "t", f"--config=retention.ms={HOUR_MS}")
    eventually(lambda: bounds(old, "t") == (3, 3), 30)
    mirror(new, old, "demote", "t", "--quiet-for", "100ms")
    mirror(new, old, "--once")
    assert "cleanup.policy=delete" in old.tool("topic", "describe", "t")
    assert bounds(new, "t") == (0, 4) and "promoted t" in mirror(new, old, "promote", "t", *QUIET)


def test_a_dry_run_moves_no_position_ahead_of_its_results(quick):
    source, standby = quick
    for name in "in", "out":
        source.create(name, config=KEPT)
    source.write("in", {0: numbered(30)})
    mirror(source, standby, "--once")
    source.write("out", {0: numbered(20)})
    source.commit("g", "in", 20)
    for selection in ["in"], ["--all", "--exclude-topic", "out"]:
        assert "would promote in" in mirror(source, standby, "promote", *selection, "--dry-run", *QUIET)
        assert standby.committed("g", "in") <= 0
    mirror(source, standby, "promote", "in", *QUIET)
    assert standby.committed("g", "in") == 20
