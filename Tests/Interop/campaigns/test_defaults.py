"""Brokers whose files hold only ids, addresses and directories lose a disk, a node and a topic, and no record."""

import json
from contextlib import ExitStack

import pytest
from confluent_kafka.admin import ConfigResource

from Interop.campaigns.test_campaign import LOADS
from Interop.cluster.test_replication import PARTITIONS, read
from Support.broker import eventually, needletail
from Support.clients.administration import result
from Support.clients.librdkafka import AdminClient, Producer
from Support.cluster import Cluster

IDS_AND_PLACES = {
    "node.id",
    "process.roles",
    "listeners",
    "controller.listener.names",
    "controller.quorum.voters",
    "controller.quorum.bootstrap.servers",
    "http.listener",
    "log.dirs",
}


def unconfigured(server):
    server.properties = {name: value for name, value in server.properties.items() if name in IDS_AND_PLACES}
    return server


@pytest.fixture
def plain(new_cluster):
    def start(count: int) -> Cluster:
        cluster = new_cluster(count)
        for server in cluster.servers:
            unconfigured(server)
        return cluster.start()

    return start


def copies(cluster: Cluster, topic: str) -> set[int]:
    return {len(partition.isrs) for partition in cluster.topics().get(topic, [])}


def minimum(cluster: Cluster, topic: str) -> str:
    admin = AdminClient(cluster.client_config())
    return result(admin.describe_configs([ConfigResource("topic", topic)]))["min.insync.replicas"].value


def notes(cluster: Cluster) -> dict[str, str]:
    status = json.loads(cluster.tool("cluster", "status", "--json"))
    return {note["code"]: note["message"] for note in status["notes"]}


def controller(cluster: Cluster):
    return cluster.servers[json.loads(cluster.tool("cluster", "status", "--json"))["controller"] - 1]


def replace_disk(cluster: Cluster, server) -> None:
    server.kill()
    server.wipe()
    cluster.format_to_join(server)
    cluster.start()


def test_a_disk_a_node_and_a_topic_are_lost_under_load(plain, tmp_path):
    cluster = plain(3)
    for topic in LOADS:
        cluster.tool("topic", "create", topic, "--partitions", PARTITIONS)
    with ExitStack() as stack:
        loads = [stack.enter_context(load(cluster, topic)) for topic, load in LOADS.items()]

        def await_writes() -> None:
            # aiokafka's load counts only at its end.
            before = {load: load.count() for load in loads[:2]}
            eventually(lambda: all(load.count() > count + 200 for load, count in before.items()), 60)

        await_writes()
        cluster.commit("billing", "numbers", 7)
        replace_disk(cluster, controller(cluster))
        cluster.wait_in_sync()
        eventually(lambda: not json.loads(cluster.tool("cluster", "status", "--json", code=None))["problems"], 60)
        await_writes()
        gone = controller(cluster)
        gone.kill()
        gone.wipe()
        await_writes()
    for load in loads:
        assert load.count() > 200
        load.check()
    assert cluster.committed("billing", "numbers") == 7

    # A bucket is one more address. Its first restore point is written at once.
    cluster.format_to_join(gone)
    cluster.start()
    cluster.wait_in_sync()
    cluster.stop()
    for server in cluster.servers:
        server.properties["remote.storage.url"] = f"file://{tmp_path}/bucket"
    cluster.start()
    plan = ("topic", "restore", "numbers", "--as", "copy", "--dry-run")
    eventually(lambda: needletail(*plan, "--bootstrap", loads[0].bootstrap).returncode == 0, 120, 1)
    before = read(loads[0].bootstrap, "numbers")
    cluster.tool("topic", "delete", "numbers")
    cluster.tool("topic", "restore", "numbers")
    assert read(loads[0].bootstrap, "numbers") == before
    eventually(lambda: copies(cluster, "numbers") == {3}, 60)


def test_topics_grow_with_the_cluster_unless_their_factor_was_chosen(plain):
    cluster = plain(3)
    cluster.tool("cluster", "cordon", 2)
    cluster.tool("cluster", "cordon", 3)
    cluster.tool("topic", "create", "chosen", "--replication-factor", 1)
    cluster.tool("queue", "create", "tasks")
    producer = Producer(cluster.client_config())
    producer.produce("orders", b"first")
    assert producer.flush(30) == 0
    assert (copies(cluster, "orders"), minimum(cluster, "orders")) == ({1}, "1")
    cluster.tool("cluster", "cordon", 2, "--undo")
    cluster.tool("cluster", "cordon", 3, "--undo")
    growing = set(cluster.topics()) - {"chosen"}
    assert len(growing) >= 3, "the queue has a dead-letter topic"
    eventually(lambda: all(copies(cluster, topic) == {3} for topic in growing), 60)
    assert minimum(cluster, "orders") == "2"
    assert copies(cluster, "chosen") == {1}
    eventually(lambda: notes(cluster).get("few_replicas", "").endswith(": chosen."), 30)
    replace_disk(cluster, cluster.servers[0])
    eventually(lambda: copies(cluster, "orders") == {3}, 60)
    assert cluster.values("orders") == {0: [b"first"]}


def test_one_command_raises_what_an_earlier_release_stored(plain):
    cluster = plain(3)
    cluster.tool("config", "set", "--cluster", "min.insync.replicas=1")
    cluster.create("single", [[1], [2]])
    cluster.create("triple")
    cluster.write("single", {0: [b"a"], 1: [b"b"]})
    eventually(lambda: {"few_replicas", "low_min_isr"} <= set(notes(cluster)), 30)
    plan = cluster.tool("cluster", "raise-replication", "--dry-run")
    assert "2 partitions" in plan and "min.insync.replicas=1 would be removed" in plan
    assert copies(cluster, "single") == {1}
    cluster.tool("cluster", "raise-replication")
    eventually(lambda: (copies(cluster, "single"), minimum(cluster, "single")) == ({3}, "2"), 30)
    eventually(lambda: not {"few_replicas", "low_min_isr"} & set(notes(cluster)), 30)
    assert cluster.values("single") == {0: [b"a"], 1: [b"b"]}


def test_a_minimum_that_is_added_to_the_files_later_applies(plain):
    cluster = plain(3)
    cluster.create("orders")
    assert minimum(cluster, "orders") == "2"
    for value in ("3", "1"):
        for server in cluster.servers:
            server.properties["min.insync.replicas"] = value
            server.restart(clean=True)
            cluster.wait_in_sync()
        eventually(lambda value=value: minimum(cluster, "orders") == value, 30)
    assert "files still set" in cluster.tool("cluster", "raise-replication", code=1)
    eventually(lambda: "files set" in notes(cluster).get("low_min_isr", ""), 30)
    cluster.write("orders", {0: [b"a"]})
