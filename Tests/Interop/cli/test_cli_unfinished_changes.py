"""A command does not report a move or an election that has not happened."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from Support.broker import eventually, needletail
from Support.cluster import STEADY_ROLES
from Support.formats.wire import Connection, batch


@pytest.mark.parametrize("interruption", [["reassign", "t", "--cancel"], ["delete", "t", "--yes"]])
def test_waiting_for_a_move_fails_if_it_is_called_off(new_cluster, interruption):
    cluster = new_cluster(3).start()
    cluster.create("t", [[1, 2]])
    cluster.servers[2].stop()
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(needletail, "topic", "reassign", "t", "--replicas", "3,2", "--wait",
                              "-b", cluster.servers[0].bootstrap)
        eventually(lambda: 3 in cluster.topics()["t"][0].replicas, 30)
        cluster.tool("topic", *interruption)
        assert waiting.result().returncode == 1 and "moved" not in waiting.result().stdout


def test_an_election_says_that_its_replica_has_not_caught_up(new_cluster):
    cluster = new_cluster(3, STEADY_ROLES).start()
    leader, follower = cluster.followers()
    cluster.create("t", [[leader.number, follower.number]])
    cluster.tool("topic", "reassign", "t", "--replicas", f"{follower.number},{leader.number}", "--wait")
    follower.pause()
    with Connection(leader.address) as connection:
        assert connection.produce("t", 0, batch([b"x"]), acks=1)[0] == 0
    done = needletail("topic", "elect", "t", "-b", leader.bootstrap)
    follower.resume()
    assert "for 0 partitions" in done.stdout and "once it has caught up" in done.stderr
    eventually(lambda: cluster.topics()["t"][0].leader == follower.number, 30)
