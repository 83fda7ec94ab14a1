"""Queues whose partitions have several or changing leaders, on three brokers behind one address."""

import pytest

from Interop.protocol.test_forwarding import behind_a_balancer
from Support.broker import eventually
from Support.clients.share_workers import now_ms
from Support.cluster import SHORT_WAITS, Cluster, logged
from Support.ensemble import is_reference
from Support.formats.share_wire import (
    RELEASE,
    RENEW,
    Group,
    Session,
    Topic,
    call,
    deliveries,
    error,
    record,
)

pytestmark = pytest.mark.skipif(is_reference(), reason="ZooKeeper has no share groups")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    properties = SHORT_WAITS | {
        "share.coordinator.state.topic.num.partitions": 3,
        "group.share.record.lock.duration.ms": 60_000,
    }
    cluster = Cluster(tmp_path_factory.mktemp("share-leaders"), 3, properties)
    balancer = behind_a_balancer(cluster)
    yield cluster
    balancer.close()
    cluster.close()


def test_forwarded_fetches_rotate_over_all_partitions_despite_their_backlogs(cluster):
    """KAFKA-17951."""
    group, topic = Group(cluster), Topic(cluster, [[1], [2], [3], [2], [3], [2]], {"min.insync.replicas": 1})
    for partition in topic.partitions:
        topic.fill(100, partition)
    session, served = Session(group, topic, server=cluster.servers[0]), set()
    # Too few fetches to use up any backlog.
    for _ in range(99):
        served |= {task.partition for task in session.take(1)}
        if len(served) == len(topic.partitions):
            break
    assert served == set(topic.partitions)


def test_forwarded_renewals_and_closes_reach_the_leader_and_spare_another_session(cluster):
    group, topic = Group(cluster), Topic(cluster, [[2, 3]])
    topic.fill(3)
    closed, dropped, kept = (Session(group, topic, "same", cluster.servers[0]) for _ in range(3))
    held = [session.take(1) for session in (closed, dropped, kept)]
    kept.settle(held[2], RENEW)
    closed.close()
    dropped.disconnect()
    other = Session(group, topic)
    assert sorted(deliveries(other.take(2))) == [(0, 2), (1, 2)]
    assert not other.poll()
    kept.settle(held[2])


def test_a_reassignment_there_and_back_keeps_locks_and_repeats_no_finished_task(cluster):
    """KAFKA-19567, KAFKA-19632."""
    group, topic = Group(cluster), Topic(cluster, [[1]], {"min.insync.replicas": 1})
    topic.fill(9)
    session, held = Session(group, topic, server=cluster.servers[2]), []
    for first, target in [(0, 2), (3, 1), (6, None)]:
        tasks = session.take(3)
        assert deliveries(tasks) == [(first + n, 1) for n in range(3)]
        session.settle(tasks[1:] + held)
        held = tasks[:1]
        if target:
            moves = [{"name": topic.name, "partitions": [{"partitionIndex": 0, "replicas": [target]}]}]
            assert error(call(cluster.servers[0], "AlterPartitionReassignments", 0, topics=moves)) == "NONE"
            eventually(
                lambda target=target: all(topic.state(s)["replicaNodes"] == [target] for s in cluster.servers),
                30,
                what="the move",
            )
    session.settle(held)
    group.wait_for(topic, startOffset=9, lag=0)


def test_new_tasks_at_offsets_that_an_unclean_election_has_cut_off_are_delivered(cluster):
    complete, stale = cluster.followers()
    group, topic = Group(cluster), Topic(cluster, [[complete.number, stale.number]], {"min.insync.replicas": 1})
    topic.put(b"accepted", b"released")
    session = Session(group, topic)
    accepted, released = session.take(2)
    session.settle([accepted])
    stale.stop()
    topic.put(b"lost", b"lost", record(b"lost", due=now_ms() + 3_600_000), b"lost")
    session.settle(session.take(3)[:2])
    session.settle([released], RELEASE)
    unfetched = Group(cluster)
    unfetched.reset(topic, {0: 6})
    complete.stop()
    stale.start(40)
    eventually(lambda: topic.state(stale)["leaderId"] == -1, 30, what="no leader")
    cluster.tool("topic", "elect", topic.name, "--unclean")
    # The log grows past the group's position before the new leader loads the queue.
    topic.put(*[b"new"] * 6)
    session = Session(group, topic)
    tasks = session.take(7)
    assert sorted(tasks) == [(0, 1, 2, b"released")] + [(0, offset, 1, b"new") for offset in range(2, 8)]
    session.settle(tasks)
    group.wait_for(topic, startOffset=8, lag=0)
    assert logged(stale, "position back", topic.name, "from.offset=6", "to.offset=2")
    assert sorted(Session(unfetched, topic).take(6)) == [(0, offset, 1, b"new") for offset in range(2, 8)]
    complete.start(40)
