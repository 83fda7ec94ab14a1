"""Records within the local retention are on local disks, and survive the loss of the bucket."""

import shutil

import pytest

from Support.broker import eventually
from Support.clients.share_workers import now_ms
from Support.cluster import logged
from Support.features.backups import BACKED_UP, HOUR, LARGE, elect, fill, stop_uploads, write_at
from Support.features.tiering import (
    EARLIEST_LOCAL,
    numbered,
    offset,
    properties,
    wait_restore_point,
)

UNCLEAN = {"unclean.leader.election.enable": "true", "min.insync.replicas": "1"}


@pytest.fixture
def start(new_cluster, tmp_path):
    return lambda count=1, extra={}: new_cluster(count, properties(f"file://{tmp_path}/bucket") | extra).start()


def restart_with(cluster, log, saved):
    cluster.stop()
    directory = cluster.servers[0].partition_directory("t")
    directory.rename(saved)
    if log:
        shutil.copytree(log, directory)
    cluster.start()


def reset_after_election(cluster):
    """Any broker refuses the reset until it has learned of the new leader."""
    eventually(lambda: "no broker finds" in cluster.tool("cluster", "reset-bucket", "--dry-run", code=None), 30, 0.3)
    cluster.tool("cluster", "reset-bucket", "--yes")


@pytest.mark.parametrize(
    "retention, first",
    [({}, 0), ({"local.retention.ms": str(HOUR)}, 10), ({"local.retention.bytes": "1000000"}, 10)],
    ids=["all", "time", "size"],
)
def test_an_empty_leader_downloads_what_its_local_retention_keeps(start, tmp_path, retention, first):
    cluster = start()
    cluster.create("t", [[1]], BACKED_UP | retention)
    write_at(cluster, now_ms() - 2 * HOUR, LARGE[:10])
    write_at(cluster, now_ms(), LARGE[10:20])
    restart_with(cluster, None, tmp_path / "old")
    eventually(lambda: logged(cluster.servers[0], "Downloaded the records"), 20)
    (tmp_path / "bucket").rename(tmp_path / "lost")
    cluster.tool("cluster", "reset-bucket", "--yes")
    assert cluster.values("t") == {0: LARGE[first:20]}


def test_a_download_that_fails_is_reported(start, tmp_path):
    cluster = fill(start(), BACKED_UP, LARGE[:12])
    min(tmp_path.glob("bucket/*/topics/*/*/*.log")).unlink()
    restart_with(cluster, None, tmp_path / "old")
    eventually(lambda: "cannot download t-0" in cluster.tool("cluster", "status", code=None), 20, every=0.5)


@pytest.mark.parametrize("common", [[b"common"], []], ids=["truncated", "replaced"])
def test_a_diverged_leader_keeps_the_common_records_and_saves_the_others(start, tmp_path, common):
    cluster = fill(start(), BACKED_UP, common)
    stop_uploads(cluster)
    restart_with(cluster, tmp_path / "common", tmp_path / "common")
    cluster.write("t", {0: [b"diverged"]})
    restart_with(cluster, tmp_path / "common", tmp_path / "diverged")
    cluster.tool("topic", "alter", "t", "--config=remote.log.copy.disable=false")
    cluster.write("t", {0: numbered(2)})
    # Without uploads there is no automatic download, which would hide an emptied log.
    stop_uploads(cluster)
    restart_with(cluster, tmp_path / "diverged", tmp_path / "newest")
    cluster.write("t", {0: [b"after"]})
    assert offset(cluster, "t", EARLIEST_LOCAL) == (0 if common else 2)
    assert cluster.values("t") == {0: [*common, *numbered(2), b"after"]}
    segments = cluster.servers[0].partition_directory("t").parent.glob("*/*.log")
    assert any(b"diverged" in path.read_bytes() for path in segments)


def test_a_download_does_not_bring_back_the_diverged_records_of_a_follower(start):
    cluster = start(3)
    first, second, _ = cluster.servers
    cluster.create("t", [[1, 2]], BACKED_UP | UNCLEAN | {"remote.log.copy.disable": "true"})
    second.stop()
    cluster.write("t", {0: [b"diverged"] * 10})
    first.stop()
    second.start(40)
    cluster.tool("topic", "alter", "t", "--config=remote.log.copy.disable=false", "--config=local.retention.bytes=1000")
    write_at(cluster, now_ms(), LARGE[:12])
    eventually(lambda: offset(cluster, "t", EARLIEST_LOCAL) == 10, 20)
    first.start(40)
    cluster.tool("topic", "disable-tiering", "t")
    elect(cluster, 1, 2)
    assert cluster.values("t") == {0: LARGE[:12]}
    assert any(b"diverged" in path.read_bytes() for path in first.partition_directory("t").parent.glob("*/*.log"))


def test_a_restored_cluster_downloads_once_the_original_is_gone(start, tmp_path):
    fill(start(), BACKED_UP, [b"value"]).crash()
    cluster = start()
    cluster.tool("cluster", "restore", "--from", f"file://{tmp_path}/bucket")
    wait_restore_point(cluster)
    assert offset(cluster, "t", EARLIEST_LOCAL) == 1
    cluster.tool("cluster", "restore", "--original-is-gone", "--force")
    eventually(lambda: offset(cluster, "t", EARLIEST_LOCAL) == 0, 20)


def test_a_reset_keeps_the_records_that_only_a_follower_has(start, tmp_path):
    cluster = start(2, {"follower.fetch.last.tiered.offset.enable": "true"})
    cluster.create("t", [[1]], BACKED_UP | {"local.retention.ms": str(HOUR)})
    write_at(cluster, now_ms(), numbered(5))
    elect(cluster, 2, 1)
    cluster.write("t", {0: numbered(1, first=5)})
    (tmp_path / "bucket").rename(tmp_path / "lost")
    assert "t-0 on broker 1" in cluster.tool("cluster", "reset-bucket", "--yes", code=1)
    cluster.tool("cluster", "reset-bucket", "--dry-run", "--force")
    elect(cluster, 1, 2)
    reset_after_election(cluster)
    assert cluster.values("t") == {0: numbered(6)}


def test_records_from_the_future_are_not_evicted_without_a_local_retention(start):
    cluster = start()
    cluster.create("t", [[1]], BACKED_UP | {"message.timestamp.after.max.ms": str(3 * HOUR)})
    write_at(cluster, now_ms() + 2 * HOUR, [b"value"])
    wait_restore_point(cluster)
    assert offset(cluster, "t", EARLIEST_LOCAL) == 0 and cluster.values("t") == {0: [b"value"]}


def test_a_lease_that_cannot_be_renewed_is_reported(start, tmp_path):
    fill(start(), BACKED_UP, [b"value"]).crash()
    cluster = start(1, {"remote.storage.restore.lease.ms": 1000})
    cluster.tool("cluster", "restore", "--from", f"file://{tmp_path}/bucket")
    cluster.stop()
    (leases,) = tmp_path.glob("bucket/*/leases")
    shutil.rmtree(leases)
    leases.touch()
    cluster.start()
    eventually(lambda: "cannot renew its lease" in cluster.tool("cluster", "status", code=None), 30, every=0.3)
    leases.unlink()
    eventually(lambda: "cannot renew" not in cluster.tool("cluster", "status", code=None), 30, every=0.3)


def test_a_sole_replica_without_uploads_is_backed_up_again_after_a_reset(start, tmp_path):
    cluster = fill(start(), BACKED_UP, [b"value"])
    stop_uploads(cluster)
    (tmp_path / "bucket").rename(tmp_path / "lost")
    cluster.tool("cluster", "reset-bucket", "--yes")
    wait_restore_point(cluster)
    cluster.tool("topic", "restore", "t", "--as", "copy")
    assert cluster.values("copy") == {0: [b"value"]}
