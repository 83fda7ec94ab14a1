"""Runbook steps that are skipped, repeated or taken in the wrong order."""

import subprocess

from Support.broker import binary, eventually, needletail
from Support.cluster import SHORT_WAITS
from Support.faults import volumes
from Support.features import runbooks


def test_a_broker_unregistered_too_early_is_reported_and_can_still_be_drained(new_cluster, tmp_path):
    cluster = new_cluster(properties=SHORT_WAITS | {"min.insync.replicas": 1, "balancer.mode": "off"}).start()
    cluster.create("alone", [[3]])
    cluster.create("pair", [[3, 1]])
    cluster.servers[2].stop()
    eventually(lambda: all(cluster.topics(s)["alone"][0].leader == -1 for s in cluster.running), what="no leader")

    assert "PREFERRED_LEADER_NOT_AVAILABLE" in cluster.tool("topic", "elect", "pair", code=1)
    assert "PREFERRED_LEADER_NOT_AVAILABLE" in cluster.tool("topic", "elect", "pair", "--skip-unavailable", code=0)
    assert "ELIGIBLE_LEADERS_NOT_AVAILABLE" in cluster.tool("topic", "elect", "--unclean", code=1)

    output = cluster.tool("cluster", "unregister", 3, code=0)
    assert "still assigned 2 replicas" in output and "1 offline partition: alone-0." in output
    assert "broker 9 does not exist" in cluster.tool("cluster", "drain", 9, code=1)

    log = tmp_path / "drain.log"
    command = [binary(), "cluster", "drain", "3", "--parallel", "1", "-b", cluster.servers[0].bootstrap]
    with log.open("w") as stderr, subprocess.Popen(command, stderr=stderr) as drain:
        try:
            eventually(lambda: "cannot move without a leader: alone-0." in log.read_text(), 30, what="a warning")
            eventually(lambda: sorted(cluster.topics()["pair"][0].replicas) == [1, 2], what="the other move")
            cluster.tool("topic", "elect", "alone", "--unclean")
            assert drain.wait(30) == 0, log.read_text()
        finally:
            drain.kill()


def test_a_second_survivor_is_not_recovered_while_the_first_runs(new_cluster):
    cluster = new_cluster(properties=SHORT_WAITS).start()
    first, second, _ = cluster.servers
    cluster.crash()
    runbooks.recover(first)
    assert "already the only voter" in needletail("cluster", "recover", first.write_properties()).stdout
    first.start(40)

    metadata = second.log_dirs[0] / "__cluster_metadata-0"
    before = volumes.fingerprint(metadata)
    done = needletail("cluster", "recover", second.write_properties(), "--yes")
    assert done.returncode == 1 and "are a majority" in done.stderr
    assert volumes.fingerprint(metadata) == before
