"""One budget limits a broker's memory, and a limit that refuses clients is reported."""

from contextlib import ExitStack

import pytest

from Support.broker import eventually
from Support.clients.flood import EstablishedClients, Flood, by_purpose
from Support.cluster import metric
from Support.formats.share_wire import Client, Group, Topic
from Support.formats.wire import Connection, batch

BUDGET = 64 << 20


def test_full_limits_refuse_new_clients_only_and_appear_in_status(new_cluster):
    cluster = new_cluster(1, {"memory.budget.bytes": BUDGET, "share.coordinator.state.topic.num.partitions": 1}).start()
    server = cluster.servers[0]
    with EstablishedClients(cluster) as established:
        cluster.tool("cluster", "status")
        with Flood(cluster) as flood:
            flood.run(1.5)
            established.pass_record()
            used, limits = (by_purpose(server, f"broker_memory_{name}_bytes") for name in ("used", "limit"))
    assert all(used[purpose] <= limits[purpose] for purpose in limits), (used, limits)
    assert sum(limits.values()) < metric(server, "broker_memory_budget_bytes") == BUDGET
    codes = [f"{purpose}_limit" for purpose in ("producers", "offsets", "group_members", "transactions", "connections")]
    eventually(lambda: all(map(cluster.tool("cluster", "status", "--json", code=None).__contains__, codes)))
    assert "raise memory.budget.bytes" in cluster.tool("cluster", "status", code=1)


def test_queues_beyond_the_limit_are_refused_at_once_with_the_remedy(new_cluster):
    properties = {"share.coordinator.memory.max.bytes": 1 << 20, "share.coordinator.state.topic.num.partitions": 1}
    cluster = new_cluster(1, properties).start()
    topic, client = Topic(cluster, 200), Client(cluster.servers[0].address)
    Group(cluster).reset(topic, {0: 0})  # Creates the coordinators' topics.
    topics = [{"topicName": topic.name, "partitions": [{"partitionIndex": 0}]}]
    responses = (client.call("AlterShareGroupOffsets", 0, groupId=f"g{n}", topics=topics) for n in range(1000))
    refusal = next(response for response in responses if response["errorMessage"])
    assert refusal["errorCode"] == 15 and "raise share.coordinator.memory.max.bytes" in refusal["errorMessage"]


def test_brokers_and_admin_commands_connect_while_clients_fill_the_default_limit(new_cluster):
    cluster = new_cluster(3, {"memory.budget.bytes": BUDGET}).start()
    cluster.create("t", [[1, 2]], {"min.insync.replicas": "2"})
    leader, follower = cluster.servers[:2]
    follower.stop()
    with ExitStack() as stack:
        established = stack.enter_context(Connection(leader.address))
        with pytest.raises((OSError, EOFError)):
            for _ in range(1100):
                stack.enter_context(Connection(leader.address)).produce("t", 0, batch([b"refused"]))
        follower.start()
        eventually(lambda: established.produce("t", 0, batch([b"replicated"]))[0] == 0, 30)
        eventually(lambda: "connections_limit" in cluster.tool("cluster", "status", "--json", code=None), 30)


def test_a_property_that_is_set_replaces_its_share(new_cluster):
    own = {"offsets.memory.max.bytes": 1 << 30, "max.connections": 100, "queued.max.request.bytes": 1 << 28}
    server = new_cluster(1, {"memory.budget.bytes": BUDGET} | own).start().servers[0]
    limits = by_purpose(server, "broker_memory_limit_bytes")
    assert (limits["offsets"], limits["connections"], limits["requests"]) == (1 << 30, 100 * 8192, 1 << 28)
    assert limits["compaction"] == BUDGET / 16
