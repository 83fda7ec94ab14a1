"""Details of producing, fetching, transactions and share groups in which clients expect what Kafka does."""

import pytest
from confluent_kafka import ConsumerGroupTopicPartitions, TopicPartition

from Support.broker import eventually
from Support.clients.administration import result
from Support.clients.librdkafka import AdminClient
from Support.cluster import Cluster
from Support.formats.share_wire import (
    ACCEPT,
    REJECT,
    RELEASE,
    RENEW,
    Client,
    Group,
    Session,
    Topic,
    call,
    error,
    offsets,
    one_broker,
)
from Support.servers.secured import AUTHORIZER


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    properties = {"num.network.threads": 2, "share.coordinator.state.topic.num.partitions": 3}
    cluster = Cluster(tmp_path_factory.mktemp("data-details"), 3, properties)
    try:
        yield cluster.start()
        cluster.check_alive()
    finally:
        cluster.close()


@pytest.fixture
def broker_without_acls(tmp_path):
    yield from one_broker(tmp_path, {"authorizer.class.name": AUTHORIZER})


def test_the_first_admin_calls_of_a_cluster_reach_their_coordinators(cluster):
    topic, admin = Topic(cluster), AdminClient(cluster.client_config())
    groups = [ConsumerGroupTopicPartitions(f"first{n}", [TopicPartition(topic.name, 0, 0)]) for n in range(6)]
    commits = [admin.alter_consumer_group_offsets([group]) for group in groups]
    descriptions = admin.describe_consumer_groups([group.group_id for group in groups])
    assert [result(commit).topic_partitions[0].error for commit in commits] == [None] * 6
    assert [result(description).members for description in descriptions.values()] == [[]] * 6


def test_the_first_transactional_id_finds_its_coordinator_ready_and_gets_producer_id_0(cluster):
    clients = {server.number: Client(server.address) for server in cluster.servers}

    def find():
        found = clients[1].call("FindCoordinator", 4, keyType=1, coordinatorKeys=["a", "b", "c"])["coordinators"]
        return all(error(one) == "NONE" for one in found) and {one["key"]: clients[one["nodeId"]] for one in found}

    coordinators = eventually(find)
    for key, client in coordinators.items():
        (state,) = client.call("DescribeTransactions", 0, transactionalIds=[key])["transactionStates"]
        assert error(state) == "TRANSACTIONAL_ID_NOT_FOUND"

    def initialize():
        response = coordinators["c"].call("InitProducerId", 4, transactionalId="c", transactionTimeoutMs=1000)
        return error(response) == "NONE" and response

    assert eventually(initialize)["producerId"] == 0


def test_every_broker_reports_the_unknown_partitions_of_a_transaction(cluster):
    topics = [{"name": name, "partitions": [0]} for name in (Topic(cluster).name, "missing")]
    clients = [Client(server.address) for server in cluster.servers]
    for client in clients:
        client.send("AddPartitionsToTxn", 3, v3AndBelowTransactionalId="t", v3AndBelowTopics=topics)
    for client in clients:
        results = client.receive()["resultsByTopicV3AndBelow"]
        found = [error(topic["resultsByPartition"][0], "partitionErrorCode") for topic in results]
        assert found == ["OPERATION_NOT_ATTEMPTED", "UNKNOWN_TOPIC_OR_PARTITION"]


def test_a_zero_topic_id_is_unknown_rather_than_denied(broker_without_acls):
    data = [{"topicId": bytes(16), "partitionData": [{"index": 0, "records": b""}]}]
    response = call(broker_without_acls.servers[0], "Produce", 13, acks=1, topicData=data)
    assert error(response["responses"][0]["partitionResponses"][0]) == "UNKNOWN_TOPIC_ID"


def test_a_follower_checks_the_leader_epoch_first(cluster):
    topic, follower = Topic(cluster, [[1, 2]]), Client(cluster.servers[1].address)
    topic.fill(1)
    current = topic.state(cluster.servers[1])["leaderEpoch"]
    for epoch, expected in ((current, "NOT_LEADER_OR_FOLLOWER"), (current + 1, "UNKNOWN_LEADER_EPOCH")):
        for api, name in (("ListOffsets", "name"), ("OffsetForLeaderEpoch", "topic")):
            topics = [{name: topic.name, "partitions": [{"currentLeaderEpoch": epoch}]}]
            assert error(follower.call(api, 4, replicaId=-1, topics=topics)["topics"][0]["partitions"][0]) == expected


def test_a_fetch_session_continues_and_closes_on_other_connections(cluster):
    topic = Topic(cluster)
    clients = [Client(cluster.servers[0].address) for _ in range(4)]
    topics = [{"topic": topic.name, "partitions": [{"partition": 0, "partitionMaxBytes": 1000}]}]
    session = clients[0].call("Fetch", 12, sessionEpoch=0, topics=topics)["sessionId"]
    for epoch, client in enumerate(clients, 1):
        response = client.call("Fetch", 12, sessionId=session, sessionEpoch=epoch)
        assert (error(response), response["sessionId"], response["responses"]) == ("NONE", session, [])
    clients[0].send("Fetch", 12, sessionId=session, sessionEpoch=5, minBytes=1, maxWaitMs=60_000)
    topic.fill(1)
    assert clients[0].receive()["responses"][0]["partitions"][0]["records"]
    clients[1].call("Fetch", 12, sessionId=session, sessionEpoch=-1)
    assert error(clients[0].call("Fetch", 12, sessionId=session, sessionEpoch=6)) == "FETCH_SESSION_ID_NOT_FOUND"


def test_a_corrupt_batch_without_another_replica_is_reported_to_the_consumer(cluster):
    topic, server = Topic(cluster, config={"internal.segment.bytes": 200}), cluster.servers[0]
    for _ in range(2):
        topic.fill(10)
    with min((server.log_dirs[0] / f"{topic.name}-0").glob("*.log")).open("r+b") as segment:
        segment.write(bytes(12))
    topics = [{"topic": topic.name, "partitions": [{"partition": 0, "partitionMaxBytes": 1000}]}]
    assert error(call(server, "Fetch", 12, topics=topics)["responses"][0]["partitions"][0]) == "CORRUPT_MESSAGE"


def session_with_tasks(cluster, count, settings=None):
    topic = Topic(cluster)
    topic.fill(count)
    return Session(Group(cluster, settings), topic)


def test_an_accept_can_be_repeated_but_does_not_succeed_for_a_rejected_task(cluster):
    session = session_with_tasks(cluster, 3)
    first, second, third = session.take(3)
    session.settle([first])
    session.settle([first, second])
    session.group.wait_for(session.topic, startOffset=2)
    assert session.acknowledge(session.verdicts([first], RENEW), isRenewAck=True) == {"INVALID_RECORD_STATE"}
    session.settle([third], REJECT)
    assert session.acknowledge(session.verdicts([third], ACCEPT)) == {"INVALID_RECORD_STATE"}


@pytest.mark.parametrize(("limit", "sizes"), [(5, [20, 20, 20, 10, 1]), (2, [20, 20])])
def test_redeliveries_shrink_from_the_size_of_the_last_one(cluster, limit, sizes):
    session = session_with_tasks(cluster, 20, {"share.delivery.count.limit": limit})
    for size in sizes:
        tasks = session.poll(wait_ms=10_000)
        assert offsets(tasks) == list(range(size))
        session.settle(tasks, RELEASE)


def test_the_second_of_two_attempts_is_made_alone_after_a_crash(cluster):
    session = session_with_tasks(cluster, 5, {"share.delivery.count.limit": 2})
    session.take(5)
    session.disconnect()
    assert offsets(Session(session.group, session.topic).poll(wait_ms=10_000)) == [0]


def test_acquired_ranges_follow_the_batch_size(cluster):
    response = session_with_tasks(cluster, 5).fetch(wait_ms=10_000, batchSize=2)
    ranges = response["responses"][0]["partitions"][0]["acquiredRecords"]
    assert [(one["firstOffset"], one["lastOffset"]) for one in ranges] == [(0, 1), (2, 3), (4, 4)]


def test_one_share_fetch_has_the_new_records_of_several_partitions(cluster):
    topic = Topic(cluster, 3)
    session = Session(Group(cluster), topic)

    def gets_all():
        for partition in topic.partitions:
            topic.fill(1, partition)
        count = len(session.poll(wait_ms=10_000))
        session.take(3 - count)
        return count == 3

    # A fetch does not wait for a slow read.
    eventually(gets_all)
