"""After the loss of the bucket, the oldest records are on some replicas only. Broker 2 is in sync without them."""

import shutil

import pytest

from Support.broker import eventually
from Support.clients.share_workers import now_ms
from Support.cluster import SHORT_WAITS, STEADY_ROLES, logged
from Support.features.backups import BACKED_UP, COPY_RATE, HOUR, LARGE, elect, recover, write_at
from Support.features.tiering import (
    EARLIEST_LOCAL,
    numbered,
    offset,
    properties,
    wait_evicted,
)

OLD = LARGE[:20]


@pytest.fixture
def start(new_cluster, tmp_path):
    def started():
        extra = SHORT_WAITS | STEADY_ROLES | {"follower.fetch.last.tiered.offset.enable": "true"}
        cluster = new_cluster(3, properties(f"file://{tmp_path}/bucket") | extra).start()
        cluster.create("t", [[1]], BACKED_UP | {"local.retention.ms": str(HOUR), "min.insync.replicas": "1"})
        write_at(cluster, now_ms(), OLD)
        elect(cluster, 1, 2)
        return cluster

    return started


def wait_status(cluster, text, shown=True):
    eventually(lambda: (text in cluster.tool("cluster", "status", code=None)) == shown, 60, every=0.3, what=text)


def reset(cluster, tmp_path):
    """The new upload takes minutes, until `lift_limit`."""
    cluster.tool("config", "set", "--cluster", f"{COPY_RATE}=10000")
    (tmp_path / "bucket").rename(tmp_path / "lost")
    cluster.tool("cluster", "reset-bucket", "--yes")
    wait_status(cluster, "broker 1 may have the only copy")


def lift_limit(cluster):
    cluster.tool("config", "unset", "--cluster", COPY_RATE)


def test_neither_a_move_nor_a_failover_deletes_the_only_copy(start, tmp_path):
    cluster = start()
    cluster.servers[2].stop()
    cluster.tool("topic", "reassign", "t", "--replicas", "2,3")
    reset(cluster, tmp_path)
    cluster.servers[2].start(40)
    assert "only copy" in cluster.tool("topic", "reassign", "t", "--replicas", "2", code=1)
    cluster.servers[0].stop()
    lift_limit(cluster)
    cluster.write("t", {0: [b"after"]})
    assert offset(cluster, "t", EARLIEST_LOCAL) == len(OLD)
    off = ["--config=remote.storage.enable=false", "--config=remote.log.delete.on.disable=true"]
    assert "only copy" in cluster.tool("topic", "alter", "t", *off, code=1)
    cluster.servers[0].start(40)
    wait_status(cluster, "only copy", shown=False)
    elect(cluster, 2, 1)
    assert cluster.values("t") == {0: [*OLD, b"after"]}


def test_a_replica_that_was_added_later_uploads_what_a_replaced_disk_has_lost(start, tmp_path):
    cluster = start()
    reset(cluster, tmp_path)
    elect(cluster, 1, 2, 3)
    first = cluster.servers[0]
    first.stop()
    shutil.rmtree(first.log_dirs[0])
    cluster.format_to_join(first)
    lift_limit(cluster)
    first.start(40)
    wait_status(cluster, "only copy", shown=False)
    assert cluster.values("t") == {0: OLD}


def test_a_recovery_waits_for_the_disk_with_the_only_copy(start, tmp_path):
    cluster = start()
    reset(cluster, tmp_path)
    first, second, _ = cluster.servers
    cluster.stop()
    assert "still has its disk" in recover(second).stdout
    second.start(40)
    lift_limit(cluster)
    wait_status(cluster, "broker 1 may have the only copy")
    shutil.rmtree(first.log_dirs[0] / "__cluster_metadata-0")
    first.start(40)
    wait_status(cluster, "only copy", shown=False)
    assert cluster.values("t") == {0: OLD}


def test_a_follower_that_ends_before_its_leaders_start_keeps_its_log_while_the_store_refuses(start, tmp_path):
    cluster = start()
    first = cluster.servers[0]
    first.stop()
    write_at(cluster, now_ms() - 2 * HOUR, [b"evicted"])
    wait_evicted(cluster, "t")
    bucket = tmp_path / "bucket"
    bucket.rename(tmp_path / "lost")
    bucket.symlink_to(bucket)
    first.start(40)
    eventually(lambda: logged(first, "A follower may have the only copy"), 30)
    wait_status(cluster, "symbolic links")
    bucket.unlink()
    assert any(OLD[0] in path.read_bytes() for path in first.partition_directory("t").glob("*.log"))
    assert "t-0 on broker 1" in cluster.tool("cluster", "reset-bucket", "--yes", code=1)
    cluster.tool("cluster", "reset-bucket", "--yes", "--force")
    cluster.wait_in_sync()


def test_an_unclean_leader_keeps_the_records_whose_objects_have_expired(start, tmp_path):
    cluster = start()
    first, second, _ = cluster.servers
    cluster.tool("topic", "alter", "t", "--config=unclean.leader.election.enable=true")
    first.stop()
    expiring = [path for path in (tmp_path / "bucket").rglob("*") if path.is_file()]
    write_at(cluster, now_ms() - 2 * HOUR, numbered(30))
    wait_evicted(cluster, "t")
    for path in expiring:
        path.unlink(missing_ok=True)
    first.start(40)
    eventually(lambda: logged(first, "A follower may have the only copy"), 30)
    cluster.crash(second)
    eventually(lambda: cluster.topics()["t"][0].leader == 1, 60, every=0.3)
    wait_status(cluster, "Broker 1 cannot use its object store")
    first.stop()
    assert any(OLD[0] in path.read_bytes() for path in first.partition_directory("t").glob("*.log"))


def test_a_bucket_that_lacks_only_its_marker_is_not_reset(start, tmp_path):
    cluster = start()
    (marker,) = tmp_path.glob("bucket/*/cluster/marker-*")
    marker.unlink()
    assert f"{marker.name} as an empty object" in cluster.tool("cluster", "reset-bucket", "--yes", code=1)
    cluster.tool("cluster", "restore", "--verify")
    marker.touch()
    elect(cluster, 2, 1)
    assert cluster.values("t") == {0: OLD}


@pytest.mark.parametrize("is_away", [False, True])
def test_a_replica_that_is_reassigned_while_the_bucket_is_lost_is_kept(start, tmp_path, is_away):
    cluster = start()
    (tmp_path / "bucket").rename(tmp_path / "lost")
    cluster.write("t", {0: [b"after"]})
    wait_status(cluster, "Broker 1 cannot use its object store")
    if is_away:
        cluster.servers[0].stop()
    cluster.tool("topic", "reassign", "t", "--replicas", "2,3", "--wait")
    if is_away:
        cluster.servers[0].start(40)
    directory = cluster.servers[0].log_dirs[0]
    eventually(lambda: any(OLD[0] in path.read_bytes() for path in directory.glob("t-*-stray/*.log")), 30)
