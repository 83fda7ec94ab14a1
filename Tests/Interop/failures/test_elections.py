"""Elections after all in-sync replicas have stopped, and their reasons. Node 1 is the controller."""

import json
import time
from contextlib import closing

import pytest

from Support.broker import eventually
from Support.cluster import SHORT_WAITS, logged, metric
from Support.faults.isolation import needs_namespaces, with_mounts
from Support.faults.volumes import lose_page_cache
from Support.servers.split_cluster import SplitCluster

VALUES = [b"%d" % number for number in range(20)]


@pytest.fixture
def cluster(tmp_path):
    with closing(SplitCluster(tmp_path, 1, 3, SHORT_WAITS)) as created:
        yield created


def fill(cluster, replicas, in_sync_min):
    cluster.start().create("t", [replicas], {"write.caching": "true", "min.insync.replicas": str(in_sync_min)})
    cluster.wait_in_sync()
    cluster.write("t", {0: VALUES})
    eventually(lambda: all((server.log_dirs[0] / ".page-cache").exists() for server in cluster.brokers[:len(replicas)]))


def election(cluster):
    topic = json.loads(cluster.tool("topic", "describe", "t", "--json").splitlines()[0])
    return topic["partitions"][0].get("election", {})


def stop_follower_and_kill_leader(cluster):
    first, second, _ = cluster.brokers
    second.stop()
    eventually(lambda: cluster.topics()["t"][0].isrs == [2], 60)
    first.kill()


@pytest.mark.parametrize("has_own_mounts", [False, pytest.param(True, marks=needs_namespaces)])
def test_a_killed_caching_leader_leads_again_without_its_follower(cluster, has_own_mounts):
    first = cluster.brokers[0]
    if has_own_mounts:  # As in a container, each start gets new mounts.
        first.prefix = with_mounts(["--bind", first.directory, first.directory])
    fill(cluster, [2, 3], 1)
    if has_own_mounts and "superblock" not in (first.log_dirs[0] / ".page-cache").read_text():
        pytest.skip("the temporary directory is on neither ext4 nor XFS")
    stop_follower_and_kill_leader(cluster)
    first.start(60)
    eventually(lambda: cluster.topics()["t"][0].leader == 2, 30)
    assert cluster.values("t") == {0: VALUES}
    assert election(cluster)["reason"] == "one_complete_member"
    assert logged(cluster.servers[0], "Elected a leader by comparing", "reason=one_complete_member")


def test_killing_every_caching_replica_is_no_unclean_election(cluster):
    fill(cluster, [2, 3, 4], 2)
    cluster.crash(*cluster.brokers)
    for server in cluster.brokers:
        server.launch()
    for server in cluster.brokers:
        server.wait_ready(60)
    cluster.wait_in_sync()
    assert cluster.values("t") == {0: VALUES}
    assert not logged(cluster.servers[0], "Unclean leader election")
    assert [metric(server, "cluster_unclean_leader_elections_total") for server in cluster.brokers] == [0, 0, 0]


@pytest.mark.parametrize("loss", ["reboot", "failed-write-back"])
def test_a_leader_that_may_have_lost_writes_waits_and_says_for_what(cluster, loss):
    first, second, _ = cluster.brokers
    fill(cluster, [2, 3], 1)
    stop_follower_and_kill_leader(cluster)
    if loss == "reboot":
        lose_page_cache(first, "t")
    else:
        segment = min(first.partition_directory("t").glob("*.log"))
        segment.write_bytes(segment.read_bytes()[:-30] + bytes(30))
    # A later kill must not make the shortened log pass for complete.
    first.start(60)
    time.sleep(2)
    first.kill()
    first.start(60)
    eventually(lambda: election(cluster).get("reason") == "second_log_needed", 30)
    assert election(cluster)["awaits"] == [3]
    assert "partition 0 waits for broker 3: the last leader may have lost" in cluster.tool("topic", "describe", "t")
    assert "t-0 waits for broker 3: the last leader may have lost" in cluster.tool("cluster", "status", code=1)
    assert logged(cluster.servers[0], "its election must wait", "reason=second_log_needed", "waits for broker 3")
    second.start(60)
    cluster.wait_in_sync(90)
    assert cluster.values("t") == {0: VALUES}
    assert election(cluster)["reason"] == "all_compared"
