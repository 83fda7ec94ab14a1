"""Queues on a broker that has reached share.coordinator.memory.max.bytes."""

import pytest

from Support.broker import eventually
from Support.clients.share_workers import now_ms
from Support.cluster import metric
from Support.ensemble import is_reference
from Support.formats.share_wire import (
    REJECT,
    Group,
    Session,
    Topic,
    dead_letter_topic,
    deliveries,
    error,
    offsets,
    one_broker,
    record,
)

pytestmark = pytest.mark.skipif(is_reference(), reason="ZooKeeper has no share groups")

LIMIT = 1 << 20


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    yield from one_broker(tmp_path_factory.mktemp("share-memory"), {"share.coordinator.memory.max.bytes": LIMIT})


class Ballast:
    """Groups that fill the memory quickly, because each of their queues stores the long group id."""

    def __init__(self, topic):
        self.cluster, self.topic, self.groups = topic.cluster, topic, []

    def add(self):
        while (before := state_bytes(self.cluster)) < LIMIT:
            self.groups.append(Group(self.cluster, name=f"{len(self.groups):04000}"))
            assert error(self.groups[-1].reset(self.topic, {0: 0})) == "NONE"
            eventually(lambda before=before: state_bytes(self.cluster) > before + 100_000, what="the gauge")

    def drop(self):
        while self.groups:
            assert self.groups.pop().delete() == "NONE"
        eventually(lambda: state_bytes(self.cluster) < 100_000, what="free memory")


@pytest.fixture(scope="module")
def wide(cluster):
    return Topic(cluster, 30)


@pytest.fixture
def ballast(wide):
    ballast = Ballast(wide)
    yield ballast
    ballast.drop()


def state_bytes(cluster):
    return metric(cluster.servers[0], "broker_share_state_bytes")


def test_a_queue_stops_at_its_next_scheduled_task_until_memory_is_free(cluster, ballast):
    group, topic = Group(cluster), Topic(cluster)
    topic.put(b"first")
    session = Session(group, topic)
    tasks = session.take(1)
    ballast.add()
    session.settle(tasks)
    topic.put(b"before", record(b"later", due=now_ms() + 3_600_000), b"after")
    assert [task.value for task in session.poll(wait_ms=10_000)] == [b"before"]
    assert not session.poll(wait_ms=200)
    group.wait_for(topic, scheduled=0, waiting=2)
    ballast.drop()
    assert [task.value for task in session.take(1)] == [b"after"]
    group.wait_for(topic, scheduled=1, waiting=0)


def test_no_queue_is_created_until_memory_is_free(cluster, ballast):
    group, topic = Group(cluster), Topic(cluster)
    topic.put(b"task")
    ballast.add()
    session = Session(group, topic)
    assert not session.poll(wait_ms=200) and not group.offsets()
    ballast.drop()
    eventually(lambda: group.heartbeat(session.member, session.member_epoch) and group.offsets(), what="the queue")
    assert deliveries(session.take(1)) == [(0, 1)]


def test_too_many_pending_dead_letters_stop_a_queue_only_while_memory_is_full(cluster, ballast):
    group = Group(cluster, {"share.partition.max.record.locks": 100, "errors.deadletterqueue.topic.name": "late"})
    topic = Topic(cluster)
    topic.fill(202)
    session = Session(group, topic)
    for _ in range(2):
        session.settle(session.take(100), REJECT)
    tasks = session.take(1)
    ballast.add()
    session.settle(tasks)
    assert not session.poll(wait_ms=200)
    group.wait_for(topic, deadLettersPending=200, waiting=1)
    dead = dead_letter_topic(group, "late")
    assert offsets(session.take(1)) == [201]
    group.wait_for(topic, deadLettersPending=0, dead=200)
    assert len(dead.read()) == 200
