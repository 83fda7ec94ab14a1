"""A loss that no other replica can prevent is logged as an error."""

import shutil

from broker import eventually
from cluster import SHORT_WAITS, logged, metric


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

    stale.stop()
    shutil.rmtree(stale.log_dirs[0])
    cluster.format_as_initial_voter(stale)
    stale.start(40)
    assert logged(stale, "error", "one replica", "partitions=1", "topics=single")
