"""Describing, resetting and deleting share groups, and changes of their topics, on one broker."""

import pytest

from Support.broker import eventually
from Support.clients.share_workers import now_ms
from Support.ensemble import is_reference
from Support.formats.share_wire import (
    ACCEPT,
    REJECT,
    RELEASE,
    Group,
    Session,
    Topic,
    call,
    deliveries,
    error,
    errors_in,
    offsets,
    one_broker,
    record,
)

pytestmark = pytest.mark.skipif(is_reference(), reason="ZooKeeper has no share groups")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    yield from one_broker(tmp_path_factory.mktemp("share-admin"))


def starts(group):
    return {key: part["startOffset"] for key, part in group.offsets().items()}


def assigned(heartbeat):
    return {topic["topicId"]: topic["partitions"] for topic in heartbeat["assignment"]["topicPartitions"]}


def test_describe_lists_each_member_with_its_subscription_and_assignment(cluster):
    group, wide, narrow = Group(cluster), Topic(cluster, 2), Topic(cluster)
    first = group.heartbeat("a", 0, [wide.name, "unborn"], rackId="east")["memberEpoch"]
    second = group.heartbeat("b", 0, [narrow.name])["memberEpoch"]
    described = group.describe()
    assert (error(described), described["groupState"], described["groupEpoch"]) == ("NONE", "Stable", second)
    a, b = described["members"]
    assert (a["memberId"], a["memberEpoch"], a["rackId"], a["clientId"]) == ("a", first, "east", "share-wire")
    assert a["subscribedTopicNames"] == [wide.name, "unborn"] and "127.0.0.1" in a["clientHost"]
    assert a["assignment"]["topicPartitions"] == [{"topicId": wide.id, "topicName": wide.name, "partitions": [0, 1]}]
    assert (b["memberId"], b["rackId"], assigned(b)) == ("b", None, {narrow.id: [0]})
    group.heartbeat("a", -1)
    group.heartbeat("b", -1)
    described = group.describe()
    assert (described["groupState"], described["members"]) == ("Empty", [])


def test_the_start_offset_is_the_oldest_unfinished_task_and_the_lag_counts_no_finished_one(cluster):
    group, topic, due = Group(cluster), Topic(cluster), now_ms() + 3_600_000
    topic.put(b"accepted", b"held", b"accepted", b"rejected", record(b"later", due=due), b"released", b"unread")
    session = Session(group, topic)
    tasks = session.take(5)
    session.settle([tasks[0], tasks[2]])
    session.settle([tasks[3]], REJECT)
    session.settle([tasks[4]], RELEASE)
    expected = {"startOffset": 1, "endOffset": 7, "lag": 4, "inFlight": 1, "waiting": 2, "scheduled": 1, "dead": 1}
    group.wait_for(topic, **expected, nextDueTime=due)
    named = group.offsets([{"topicName": topic.name, "partitions": [0, 1]}])
    assert [(part["startOffset"], part["lag"]) for part in named.values()] == [(1, 4), (-1, -1)]


def test_a_reset_needs_an_empty_group_and_replaces_what_the_leader_has_in_memory(cluster):
    group, topic = Group(cluster, {"share.retry.backoff.ms": 600_000}), Topic(cluster)
    topic.fill(6)
    session = Session(group, topic)
    tasks = session.take(6)
    session.settle(tasks[:5])
    assert error(group.reset(topic, {0: 2})) == error(group.delete_offsets(topic)) == "NON_EMPTY_GROUP"
    session.leave()
    (result,) = group.reset(topic, {0: 2, 1: 0})["responses"]
    assert (result["topicName"], result["topicId"]) == (topic.name, topic.id)
    assert [error(part) for part in result["partitions"]] == ["NONE", "UNKNOWN_TOPIC_OR_PARTITION"]
    group.wait_for(topic, startOffset=2, lag=4, scheduled=0)
    assert deliveries(Session(group, topic).take(4)) == [(2, 1), (3, 1), (4, 1), (5, 1)]


def test_a_member_that_never_waits_notices_a_reset(cluster):
    group, topic = Group(cluster), Topic(cluster)
    topic.fill(1)
    session = Session(group, topic)
    session.settle(session.take(1))
    group.heartbeat(session.member, -1)
    assert error(group.reset(topic, {0: 0})) == "NONE"
    group.heartbeat(session.member, 0, [topic.name])
    assert deliveries(eventually(session.poll, what="the task")) == [(0, 1)]


def test_a_lock_from_before_a_reset_finishes_nothing(cluster):
    group, topic = Group(cluster), Topic(cluster)
    topic.fill(2)
    stale = Session(group, topic)
    tasks = stale.take(2)
    group.heartbeat(stale.member, -1)
    assert error(group.reset(topic, {0: 0})) == "NONE"
    assert stale.acknowledge(stale.verdicts(tasks, ACCEPT)) == {"NOT_LEADER_OR_FOLLOWER"}
    assert deliveries(Session(group, topic).take(2)) == [(0, 1), (1, 1)]


@pytest.mark.parametrize(("wanted", "first"), [(0, 2), (3, 3), (2**63 - 1, 5)])
def test_a_reset_creates_the_group_and_is_clamped_to_the_log(cluster, wanted, first):
    group, topic = Group(cluster, {"share.auto.offset.reset": "latest"}), Topic(cluster)
    topic.fill(5)
    topic.delete_records(2)
    assert error(group.reset(topic, {0: wanted})) == "NONE"
    assert group.describe()["groupState"] == "Empty"
    session = Session(group, topic)
    tasks = session.poll()
    group.wait_for(topic, startOffset=first, expired=0)
    topic.put(b"new")
    assert offsets(tasks + session.take(6 - first - len(tasks))) == list(range(first, 6))


def test_deleting_the_offsets_of_one_topic_restarts_it_and_keeps_the_others(cluster):
    group, deleted, kept, unknown = Group(cluster), Topic(cluster), Topic(cluster), Topic(cluster)
    for topic in (deleted, kept):
        topic.fill(3)
        session = Session(group, topic)
        session.settle(session.take(3))
        session.leave()
    results = group.delete_offsets(deleted, unknown)["responses"]
    assert [(result["topicId"], error(result)) for result in results] == [
        (deleted.id, "NONE"),
        (unknown.id, "UNKNOWN_TOPIC_OR_PARTITION"),
    ]
    assert starts(group) == {(kept.name, 0): 3}
    assert deliveries(Session(group, deleted).take(3)) == [(0, 1), (1, 1), (2, 1)]


def test_an_added_partition_starts_at_0_although_the_group_starts_at_the_latest_offset(cluster):
    group, topic = Group(cluster, {"share.auto.offset.reset": "latest"}), Topic(cluster)
    topic.put(b"before the group")
    session = Session(group, topic)
    assert not session.poll()
    group.wait_for(topic, startOffset=1)
    growth = [{"name": topic.name, "count": 2, "assignments": None}]
    assert error(call(topic.leader(), "CreatePartitions", 3, topics=growth, timeoutMs=10_000)["results"][0]) == "NONE"
    topic.wait_until_open(1)
    topic.put(b"before the next heartbeat", partition=1)
    assert assigned(group.heartbeat(session.member, session.member_epoch)) == {topic.id: [0, 1]}
    topic.partitions.append(1)
    assert session.take(1) == [(1, 0, 1, b"before the next heartbeat")]


def test_a_topic_that_is_created_again_inherits_no_locks_and_no_position(cluster):
    """KAFKA-19198, KAFKA-19201, KAFKA-19454."""
    group, old = Group(cluster), Topic(cluster)
    old.fill(3)
    holder, waiter = Session(group, old), Session(group, old)
    held = holder.take(3)
    waiter.start_fetch(wait_ms=60_000)
    old.delete()
    assert errors_in(waiter.receive()) in ({"NOT_LEADER_OR_FOLLOWER"}, {"UNKNOWN_TOPIC_ID"})
    new = Topic(cluster, name=old.name)
    new.put(b"new")
    assert holder.acknowledge(holder.verdicts(held, ACCEPT)) == {"UNKNOWN_TOPIC_ID"}
    assert assigned(group.heartbeat(holder.member, holder.member_epoch)) == {new.id: [0]}
    holder.topic = new
    assert holder.take(1, forgottenTopicsData=[{"topicId": old.id, "partitions": [0]}]) == [(0, 0, 1, b"new")]
    assert [part["lag"] for part in group.offsets().values()] == [1]
    holder.leave()
    waiter.leave()
    new.delete()
    assert group.delete() == "NONE"


def test_groups_whose_ids_have_colons_or_differ_only_in_normalization_are_separate(cluster):
    """KAFKA-20183."""
    topic = Topic(cluster)
    topic.put(b"task")
    for name in ("a:b", "a:b:0", "caf\u00e9", "cafe\u0301"):
        group = Group(cluster, name=name)
        session = Session(group, topic)
        tasks = session.take(1)
        assert deliveries(tasks) == [(0, 1)]
        session.settle(tasks)
        group.wait_for(topic, lag=0)
