"""A loss that no other replica can prevent is logged as an error."""

import os
import shutil

from Support.broker import eventually, needletail
from Support.cluster import SHORT_WAITS, logged, metric
from Support.faults import volumes

UNRESOLVED = "broker_unresolved_truncations"


def test_losses_are_reported_without_a_checkpointed_high_watermark(new_cluster):
    no_checkpoints = {"replica.high.watermark.checkpoint.interval.ms": 60_000}
    cluster = new_cluster(properties=SHORT_WAITS | no_checkpoints | {"min.insync.replicas": 1}).start()
    complete, stale = cluster.followers()
    cluster.create("pair", [[complete.number, stale.number]])
    cluster.create("single", [[stale.number]])
    cluster.write("pair", {0: [b"kept"] * 10})
    stale.stop()
    cluster.write("pair", {0: [b"given up"] * 15})
    cluster.crash(complete)
    stale.start(40)
    eventually(lambda: cluster.topics(stale)["pair"][0].leader == -1, what="no leader")
    cluster.tool("topic", "elect", "pair", "--unclean")
    cluster.start().wait_in_sync()
    assert logged(complete, "error", "committed records", "topic=pair", "from.offset=25", "to.offset=10")
    eventually(lambda: metric(complete, "broker_committed_records_truncated_total") == 15, what="15 truncated records")
    (saved,) = complete.log_dirs[0].glob("pair-0.*-truncated")
    assert str(saved) in cluster.tool("cluster", "status")
    assert "dismissed" in needletail("log", "dismiss", str(saved)).stdout
    eventually(lambda: metric(complete, UNRESOLVED) == 0, what="the end of the report")

    stale.stop()
    shutil.rmtree(stale.log_dirs[0])
    cluster.format_as_initial_voter(stale)
    stale.start(40)
    assert logged(stale, "error", "the partition is offline", "topic=single", "mount its volume")


def test_records_lost_to_an_unnoticed_rollback_are_reported_until_they_are_replayed(new_cluster):
    no_checkpoints = {"replica.high.watermark.checkpoint.interval.ms": 60_000}
    cluster = new_cluster(properties=SHORT_WAITS | no_checkpoints | {"min.insync.replicas": 2}).start()
    complete, restored = cluster.followers()
    cluster.create("pair", [[complete.number, restored.number]])
    cluster.write("pair", {0: [b"kept"] * 10})
    backup = volumes.back_up(restored)
    cluster.write("pair", {0: [b"rolled back"] * 15})
    cluster.crash(complete, restored)
    volumes.roll_back(restored, backup)
    restored.start(40)
    eventually(lambda: cluster.topics(restored)["pair"][0].leader == restored.number, 30, what="the election")
    cluster.start().wait_in_sync()
    assert logged(complete, "error", "possibly committed", "topic=pair", "from.offset=25", "to.offset=10")
    eventually(lambda: metric(complete, "broker_committed_records_truncated_total") == 15, what="15 truncated records")

    complete.stop()
    cluster.start().wait_in_sync()
    (saved,) = complete.log_dirs[0].glob("pair-0.*-truncated")
    assert metric(complete, UNRESOLVED) == 1
    assert str(saved) in cluster.tool("cluster", "status", code=None)
    assert "replayed 15 records to pair-0" in cluster.tool("log", "replay", saved)
    assert cluster.values("pair") == {0: [b"kept"] * 10 + [b"rolled back"] * 15}
    eventually(lambda: metric(complete, UNRESOLVED) == 0, what="the end of the report")
    assert "truncated" not in cluster.tool("cluster", "status", code=None)


def test_a_saved_replica_is_kept_if_its_unfinished_copy_restarts_and_the_leader_is_restored(new_cluster):
    cluster = new_cluster(properties=SHORT_WAITS | {"min.insync.replicas": 1}).start()
    leader, follower = cluster.followers()
    cluster.create("pair", [[leader.number, follower.number]], {"segment.bytes": str(1 << 20)})
    cluster.write("pair", {0: [bytes(10_000)] * 300})
    backup = volumes.back_up(leader)
    cluster.write("pair", {0: [b"only in the saved replica"] * 10})
    cluster.wait_in_sync()
    follower.stop()
    shortened = sorted(follower.partition_directory("pair", 0).glob("*.log"))[1]
    os.truncate(shortened, shortened.stat().st_size - 100)
    # The new copy cannot get past this.
    with min(leader.partition_directory("pair", 0).glob("*.log")).open("r+b") as segment:
        segment.seek(300_000)
        segment.write(b"XXXX")
    follower.start(40)
    (saved,) = eventually(lambda: list(follower.log_dirs[0].glob("pair-0.*-truncated")), what="the saved replica")
    eventually(lambda: list(follower.log_dirs[0].glob("pair-0/*.log")), what="the new copy")
    follower.stop()
    follower.start(40)
    leader.stop()
    volumes.roll_back(leader, backup)
    leader.start(40)
    cluster.wait_in_sync()
    eventually(lambda: str(saved) in cluster.tool("cluster", "status", code=None), what="the report")
    assert (saved / "unresolved").exists()
