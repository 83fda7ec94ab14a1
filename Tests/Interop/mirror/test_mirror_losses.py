"""A standby tells its source's losses from its deletions, also when no mirror runs while they happen."""

import signal

import pytest

from Support.broker import eventually
from Support.features.backups import GIVE_UP_BUCKET
from Support.features.mirroring import AUTHORIZED, RunningMirror, bounds, mirror, rebuild, status
from Support.features.tiering import LAST_TIERED, leader, numbered, offset, properties, wait_evicted, wait_restore_point

KEPT = {"retention.ms": "-1", "segment.bytes": str(1 << 20)}
LOST_START = "the source lacks its oldest records"


def write_segments(cluster, count, topic="t", partition=0):
    for _ in range(count):
        cluster.write(topic, {partition: [b"." * 700_000]})


def lose_first_segment(source):
    source.stop()
    min(source.servers[0].partition_directory("t").glob("*.log")).unlink()
    source.start()


def test_a_lost_segment_file_is_remembered_after_a_restart(new_cluster):
    source, standby = new_cluster(1).start(), new_cluster(1).start()
    source.create("t", config=KEPT)
    write_segments(source, 3)
    mirror(source, standby, "--once")
    lose_first_segment(source)
    source.create("later")
    source.stop()
    assert bounds(source.start(), "t") == (1, 3)
    assert LOST_START in mirror(source, standby, "--once", code=1) and bounds(standby, "t") == (0, 3)


@pytest.mark.parametrize("policy", ["delete", "compact,delete"])
def test_retention_does_not_jump_a_segment_that_was_lost_before_an_earlier_start(new_cluster, policy):
    settings = {"log.retention.check.interval.ms": 200, "log.cleaner.min.compaction.lag.ms": 3_600_000}
    source, standby = new_cluster(1, settings).start(), new_cluster(1).start()
    source.create("t", config=KEPT)
    write_segments(source, 4)
    mirror(source, standby, "--once")
    source.stop()
    sorted(source.servers[0].partition_directory("t").glob("*.log"))[1].unlink()
    source.start().stop()
    source.start().tool("topic", "alter", "t", "--config=retention.bytes=1400000", f"--config=cleanup.policy={policy}",
                        "--yes")
    eventually(lambda: bounds(source, "t") == (2, 4), 30)
    assert LOST_START in mirror(source, standby, "--once", code=1) and bounds(standby, "t")[0] <= 1


def test_a_trim_is_followed_after_a_kill_even_in_a_topic_that_has_had_a_loss(new_cluster):
    source, standby = new_cluster(1).start(), new_cluster(1).start()
    source.create("t", config=KEPT)
    write_segments(source, 4)
    lose_first_segment(source)
    mirror(source, standby, "--once")
    source.tool("topic", "trim", "t", "--before", 3, "--yes")
    source.crash()
    mirror(source.start(), standby, "--once")
    assert bounds(standby, "t") == (3, 4)


def test_a_later_leader_that_lacks_more_after_tiering_has_ended_deletes_nothing(new_cluster, tmp_path):
    source, standby = new_cluster(3, properties(f"file://{tmp_path}/bucket")), new_cluster(1).start()
    evicting = source.servers[1]
    evicting.properties["log.local.retention.ms"] = 1
    source.start().create("t", [[1, 2, 3]], KEPT | {"remote.storage.enable": "true"})
    write_segments(source, 4)
    eventually(lambda: int(min(evicting.partition_directory("t").glob("*.log")).stem) >= 3, 60)
    source.tool("topic", "alter", "t", *GIVE_UP_BUCKET)
    mirror(source, standby, "--once", "--replication-factor=1")
    assert bounds(source, "t") == bounds(standby, "t") == (0, 4)

    source.servers[0].stop()
    eventually(lambda: leader(source, "t") is evicting and bounds(source, "t")[0] >= 3, 30)
    assert LOST_START in mirror(source, standby, "status")
    assert LOST_START in mirror(source, standby, "--once", code=1) and bounds(standby, "t") == (0, 4)

    # The first upload stores the leader's start in the metadata.
    source.tool("topic", "alter", "t", "--config=remote.storage.enable=true")
    write_segments(source, 2)
    eventually(lambda: offset(source, "t", LAST_TIERED) >= 4, 60)
    assert LOST_START in mirror(source, standby, "--once", code=1) and bounds(standby, "t") == (0, 4)


def test_deletions_are_followed_after_tiering_has_ended_without_a_loss(new_cluster, tmp_path):
    source, standby = new_cluster(1, properties(f"file://{tmp_path}/bucket")).start(), new_cluster(1).start()
    source.create("t", config=KEPT | {"remote.storage.enable": "true", "local.retention.ms": "1"})
    write_segments(source, 6)
    wait_evicted(source, "t")
    source.tool("topic", "disable-tiering", "t")
    mirror(source, standby, "--once")
    source.tool("topic", "trim", "t", "--before", 1, "--yes")
    mirror(source, standby, "--once")
    assert bounds(standby, "t") == (1, 6)
    source.tool("topic", "alter", "t", "--config=retention.bytes=1400000")
    eventually(lambda: bounds(source, "t") == (4, 6), 30)
    mirror(source, standby, "--once")
    source.stop()
    mirror(source.start(), standby, "--once")
    assert bounds(standby, "t") == (4, 6) and status(standby)["t"]["problem"] is None

    # A drill.
    standby.tool("mirror", "promote", "t", "--force")
    source.tool("topic", "trim", "t", "--before", 5, "--yes")
    mirror(source, standby, "demote", "t", "--quiet-for", "100ms")
    mirror(source, standby, "--once")
    assert bounds(standby, "t") == (5, 6)

    # The metadata keeps the deletion through a restart.
    write_segments(source, 1)
    source.tool("topic", "alter", "t", "--config=retention.ms=3s")
    mirror(source, standby, "--once")
    eventually(lambda: bounds(source, "t") == (7, 7), 30)
    source.stop()
    mirror(source.start(), standby, "--once")
    assert bounds(standby, "t")[0] == 7 and not standby.values("t")[0]


def test_acls_that_are_newer_than_the_restore_point_outlast_a_restore_that_the_mirror_misses(new_cluster, tmp_path):
    url = f"file://{tmp_path}/bucket"
    source = new_cluster(1, properties(url) | AUTHORIZED | {"http.metrics.allow.anonymous": "true"}).start()
    standby = new_cluster(1, AUTHORIZED).start()
    source.create("t", config={"remote.storage.enable": "true"})
    source.write("t", {0: numbered(3)})
    source.tool("acl", "add", "--user", "early", "--topic", "t", "--operation", "read")
    wait_restore_point(source)
    source.tool("config", "set", "--cluster", "remote.storage.upload.interval.ms=3600000")
    source.tool("acl", "add", "--user", "late", "--topic", "t", "--operation", "read")
    with RunningMirror(source, standby, tmp_path) as running:
        eventually(lambda: "late" in standby.tool("acl", "list") and "t" in standby.topics(), 30)
        running.process.send_signal(signal.SIGSTOP)
        rebuild(source)
        source.tool("cluster", "restore", "--from", url)
        assert "late" not in source.tool("acl", "list")
        running.process.send_signal(signal.SIGCONT)
        running.wait_for_error("the target keeps the ACLs")
        source.tool("acl", "remove", "--user", "early", "--topic", "t", "--operation", "read")
        eventually(lambda: "early" not in standby.tool("acl", "list"), 30)
    assert "late" in standby.tool("acl", "list")


@pytest.mark.parametrize("kept_count", [2, 1])
def test_a_standby_lacks_older_records_only_within_the_retention_size(new_cluster, kept_count):
    source, standby = new_cluster(1, {"log.retention.check.interval.ms": 3_600_000}).start(), new_cluster(1).start()
    source.create("t", config=KEPT | {"retention.bytes": "1400000"})
    write_segments(source, 3)
    mirror(source, standby, "--once")
    standby.tool("topic", "trim", "t", "--before", 3 - kept_count, "--yes")
    assert bounds(source, "t") == (0, 3)
    output = mirror(source, standby, "--once", code=int(kept_count == 1))
    assert ("the target lacks older records" in output) == (kept_count == 1)
