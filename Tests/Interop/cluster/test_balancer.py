"""Drains, rebalances and automatic moves."""

import json
import shutil
import signal
import subprocess
import time

import pytest

from Support.broker import binary, eventually, needletail
from Support.cluster import SHORT_WAITS, STEADY_ROLES
from Support.features.backups import elect


def findings(cluster):
    status = json.loads(cluster.tool("cluster", "status", "--json", code=None))
    return {finding["code"] for finding in status["problems"] + status["notes"]}


def replicas(cluster, topic):
    return [sorted(partition.replicas) for partition in cluster.topics()[topic]]


def signalled(cluster, number, *words):
    """Runs a command until its first moves have begun, and returns its exit code after the signal."""
    command = ["env", "--default-signal", binary(), *words, "-b", cluster.servers[0].bootstrap]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
        try:
            assert process.stderr.readline().startswith("0 of ")
            process.send_signal(number)
            return process.wait(60)
        finally:
            process.kill()


def test_a_drain_outlasts_its_terminal_and_the_controller_but_not_ctrl_c(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS).start()
    cluster.create("t", [[3]] * 3)
    values = {partition: [bytes(100_000)] * 100 for partition in range(3)}
    cluster.write("t", values)
    drain = ["cluster", "drain", "3", "--rate", "1kB", "--parallel", "1"]
    assert signalled(cluster, signal.SIGINT, *drain) == 130
    eventually(lambda: [3 in ids for ids in replicas(cluster, "t")].count(True) == 2, 30, what="one unthrottled move")
    eventually(lambda: findings(cluster) & {"balancer_running", "cordoned_broker"} == {"cordoned_broker"}, 30)

    assert signalled(cluster, signal.SIGHUP, *drain) == -signal.SIGHUP
    leader = cluster.leader()
    assert needletail("cluster", "transfer-leadership", "--http", f"{leader.host}:{leader.http_port}").returncode == 0
    eventually(lambda: "balancer_running" in findings(cluster), 30)
    cluster.write("t", {partition: [b"while moving"] for partition in values})
    assert "2 partitions and 20.0 MB moved" in cluster.tool("cluster", "drain", 3)
    assert cluster.values("t") == {partition: [*old, b"while moving"] for partition, old in values.items()}


def test_a_topics_moves_are_cancelled_although_some_partitions_have_none(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS).start()
    cluster.create("t", [[1]] * 2)
    cluster.servers[2].stop()
    cluster.tool("topic", "reassign", "t", "-p", 1, "--replicas", 3)
    eventually(lambda: all(3 in cluster.topics(server)["t"][1].replicas for server in cluster.running), 30)
    exported = json.loads(cluster.tool("topic", "reassign", "t", "--export"))
    assert [partition["replicas"] for partition in exported["partitions"]] == [[1], [3]]
    assert "cancelled" in cluster.tool("topic", "reassign", "t", "--cancel")
    assert "no reassignment" in cluster.tool("topic", "reassign", "t", "--cancel")


@pytest.mark.parametrize("fault", ["unmounted", "killed"])
def test_a_partial_copy_does_not_replace_a_sole_replica_that_is_away(new_cluster, tmp_path, fault):
    cluster, values = new_cluster(3, SHORT_WAITS), dict.fromkeys(range(2), [bytes(100_000)] * 100)
    source, mount = cluster.servers[2], tmp_path / "mount"
    source.log_dirs = [source.log_dirs[0], mount]
    source.properties["log.dirs"] = ",".join(map(str, source.log_dirs))
    risky = dict.fromkeys(["unclean.leader.election.enable", "write.caching"], "true")
    cluster.start().create("t", [[3]] * 2, risky if fault == "killed" else {})
    cluster.write("t", values)
    signalled(cluster, signal.SIGHUP, "cluster", "drain", "3", "--rate", "1kB")
    source.kill() if fault == "killed" else source.stop()
    if fault == "unmounted":
        assert list(mount.rename(tmp_path / "volume").glob("t-*"))
        mount.mkdir()
        source.start(40)
    # Longer than an election waits.
    time.sleep(3)
    if fault == "unmounted":
        source.stop()
        mount.rename(tmp_path / "empty")
        (tmp_path / "volume").rename(mount)
    source.start(40)
    cluster.tool("cluster", "drain", 3)
    assert cluster.values("t") == values


def test_a_paused_broker_keeps_the_records_that_an_unclean_election_gave_up(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | {"broker.session.timeout.ms": 3000}).start()
    first, _, away = cluster.servers
    cluster.create("t", [[3]])
    cluster.write("t", {0: [b"only copy"]})
    away.pause()
    try:
        eventually(lambda: cluster.topics()["t"][0].leader < 0, 30)
        for words in ["reassign", "t", "--replicas", "2"], ["elect", "t", "--unclean"]:
            done = needletail("topic", *words, "-b", first.bootstrap)
            assert done.returncode == 0, done.stderr
        eventually(lambda: replicas(cluster, "t") == [[2]], 30)
    finally:
        away.resume()
    eventually(lambda: any(b"only copy" in log.read_bytes() for log in away.log_dirs[0].glob("*-stray/*.log")), 30)


def test_a_returning_broker_keeps_a_log_whose_partition_had_one_replica_meanwhile(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS).start()
    away = cluster.servers[2]
    cluster.create("t", [[2, 3]], {"min.insync.replicas": "1"})
    cluster.write("t", {0: [b"second copy"]})
    away.stop()
    for target in [2], [2, 1]:
        elect(cluster, *target)
    away.start(40)
    assert any(b"second copy" in log.read_bytes() for log in away.log_dirs[0].glob("*-stray/*.log"))


def test_a_sole_replica_on_a_new_disk_follows_the_leader_that_replaces_it(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS).start()
    server = cluster.servers[2]
    cluster.create("t", [[3]])
    cluster.write("t", {0: [b"lost"]})
    server.stop()
    shutil.rmtree(server.log_dirs[0])
    cluster.format_to_join(server)
    server.start(40)
    cluster.tool("topic", "reassign", "t", "--replicas", "3,1")
    cluster.tool("topic", "elect", "t", "--unclean")
    eventually(lambda: sorted(cluster.topics()["t"][0].isrs) == [1, 3], 30)


def test_the_modes_repair_racks_replace_a_lost_broker_and_use_it_again(new_cluster):
    eager = {"balancer.interval.ms": 500, "balancer.broker.timeout.ms": 1000}
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES | eager)
    for server, rack in zip(cluster.servers, "aab", strict=True):
        server.properties["broker.rack"] = rack
    cluster.start().create("t", [[1, 2]] * 4)
    cluster.create("pinned", [[1, 2]], {"balancer.pinned": "true"})
    cluster.tool("config", "set", "--cluster", "leader.replication.throttled.rate=1000")
    expected = {"replicas_share_rack", "empty_broker", "voters_in_one_rack", "leftover_throttle", "few_replicas"}
    eventually(lambda: findings(cluster) == expected, 30, every=0.5)
    assert replicas(cluster, "t") == [[1, 2]] * 4

    spread = [[1, 3], [1, 3], [2, 3], [2, 3]]
    cluster.tool("config", "set", "--cluster", "balancer.mode=repair")
    eventually(lambda: sorted(replicas(cluster, "t")) == spread, 30, every=0.5)
    cluster.servers[1].stop()
    eventually(lambda: replicas(cluster, "t") == [[1, 3]] * 4, 30, every=0.5)
    cluster.tool("config", "set", "--cluster", "balancer.mode=full")
    cluster.servers[1].start()
    eventually(lambda: sorted(replicas(cluster, "t")) == spread, 30, every=0.5)
    assert replicas(cluster, "pinned") == [[1, 2]]
    assert not list(cluster.servers[1].partition_directory("pinned").parent.glob("*-stray"))
