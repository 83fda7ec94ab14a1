"""Nodes with `process.roles=controller` vote, hold no partitions and are never shown as brokers."""

import json

import pytest

from Support.broker import eventually, needletail
from Support.clients.coordination import client
from Support.cluster import LATEST_VERSION, SHORT_WAITS, http_get, logged, metric, refused_start
from Support.faults import volumes
from Support.features.runbooks import recover
from Support.formats.scram_session import Session
from Support.servers.split_cluster import SplitCluster, controller_address, set_roles

RECORDS = {0: [b"%d" % number for number in range(50)]}


@pytest.fixture
def new_split_cluster(tmp_path):
    made = []

    def make(controllers, brokers):
        made.append(SplitCluster(tmp_path, controllers, brokers, SHORT_WAITS))
        return made[0].start()

    yield make
    for cluster in made:
        cluster.close()
        print(cluster.tail())


def status(cluster, code=0):
    return json.loads(cluster.tool("cluster", "status", "--json", code=code))


def broker_ids(cluster):
    with Session(cluster.running[0].address) as session:
        described = session.ask("DescribeCluster", 2, endpointType=1, includeFencedBrokers=True)
    return [broker["brokerId"] for broker in described["brokers"]]


def test_controllers_vote_and_are_not_brokers(new_split_cluster):
    cluster = new_split_cluster(3, 2)
    cluster.wait_ready()
    # The vote of an unregistered node would return by itself.
    cluster.tool("config", "set", "--cluster", "balancer.mode=off")
    leader = cluster.leader()
    cluster.tool("topic", "create", "placed", "--partitions", 6)
    assert {broker for partition in cluster.topics()["placed"] for broker in partition.replicas} == {4, 5}
    assert "1" in cluster.tool("topic", "reassign", "placed", "--replicas", "1,4", code=1)
    with Session(cluster.brokers[0].address) as session:
        metadata = session.ask("Metadata", 12, topics=[])
    assert [broker["nodeId"] for broker in metadata["brokers"]] == broker_ids(cluster) == [4, 5]
    assert metadata["controllerId"] in (4, 5)
    shown = status(cluster)
    assert (shown["brokers"], sorted(shown["voters"]), shown["problems"]) == (2, [1, 2, 3], [])
    assert "controller" not in cluster.tool("cluster", "brokers")
    assert shown["controller"] == shown["quorumLeader"] == leader.number

    for controller in cluster.controllers:
        assert "kafka" not in controller.ready and controller.ready["controller"] == controller_address(controller)
        assert http_get(controller, "/health")[0] == 200
        level = ["--loggers", controller.number, "root=info", "--bootstrap-controller", controller_address(controller)]
        assert needletail("config", "set", *level).returncode == 0
        assert not list(controller.log_dirs[0].glob("placed-*"))
        with client(controller.zookeeper) as znodes:
            znodes.create(f"/written-through-{controller.number}")
            assert sorted(znodes.get_children("/brokers/ids")) == ["4", "5"]
    eventually(lambda: metric(leader, "cluster_brokers_active") == 2, what="the broker count")
    assert metric(leader, "cluster_brokers_fenced") == 0

    assert "running" in cluster.tool("cluster", "unregister", leader.number, code=1)
    assert leader.stop(30) == 0 and logged(leader, "has stopped")
    cluster.write("placed", RECORDS)
    assert "no longer a voter" in cluster.controller_tool("cluster", "unregister", leader.number)
    assert leader.number not in cluster.voters()

    leader.start(40)
    add = ["cluster", "add-voter", leader.number, "--endpoint"]
    assert "nothing listens" in cluster.controller_tool(*add, leader.bootstrap, code=1)
    cluster.controller_tool(*add, controller_address(leader))
    shown = json.loads(cluster.controller_tool("cluster", "upgrade", "--json"))
    assert {row["id"]: row["maxVersion"] for row in shown["brokers"]} == dict.fromkeys([1, 2, 3], LATEST_VERSION)
    assert "3 voters" in cluster.controller_tool("cluster", "status")


def test_a_broker_creates_topics_automatically_with_its_own_defaults(tmp_path):
    cluster = SplitCluster(tmp_path, 1, 1, {"auto.create.topics.enable": "true"})
    cluster.brokers[0].properties |= {"num.partitions": "5", "offsets.topic.num.partitions": "2"}
    try:
        cluster.start().write("automatic", RECORDS)
        cluster.commit("readers", "automatic", 1)
        counts = {name: len(found) for name, found in cluster.topics().items()}
        assert counts == {"automatic": 5, "__consumer_offsets": 2}
    finally:
        cluster.close()


def test_a_restored_controller_cannot_elect_a_lagging_one(new_split_cluster):
    cluster = new_split_cluster(3, 1)
    complete, lagging, restored = cluster.controllers
    assert restored.stop(30) == 0
    backup = volumes.back_up(restored)
    restored.start(40)
    lagging.kill()
    cluster.create("late", [[4]])
    cluster.write("late", RECORDS)
    cluster.crash(complete, restored)
    volumes.roll_back(restored, backup)

    warnings = len(logged(lagging, "Waiting for a quorum"))
    lagging.launch()
    restored.launch()
    eventually(lambda: len(logged(lagging, "Waiting for a quorum")) > warnings, 30, what="a failed election")
    complete.launch()
    for controller in cluster.controllers:
        controller.wait_ready(60)
    assert logged(restored, "vote is provisional")
    cluster.wait_ready()
    assert cluster.values("late") == RECORDS


def test_the_cluster_is_recovered_from_one_controller(new_split_cluster):
    cluster = new_split_cluster(3, 1)
    cluster.create("kept", [[4]])
    cluster.write("kept", RECORDS)
    survivor, (broker,) = cluster.leader(), cluster.brokers
    lost = [controller for controller in cluster.controllers if controller is not survivor]
    cluster.crash(*cluster.servers)
    recover(survivor)
    survivor.start(40)
    (broker.log_dirs[0] / "__cluster_metadata-0").rename(broker.directory / "old-metadata")
    broker.start(40)
    cluster.wait_in_sync()
    assert cluster.values("kept") == RECORDS

    lost[0].wipe()
    cluster.format_to_join(lost[0])
    lost[0].start(40)
    cluster.tool("cluster", "add-voter", lost[0].number, "--endpoint", controller_address(lost[0]))
    assert set(cluster.voters()) == {survivor.number, lost[0].number} and broker_ids(cluster) == [4]


def test_a_node_changes_its_roles_only_where_nothing_is_lost(new_split_cluster):
    cluster = new_split_cluster(1, 2)
    (controller,), (first, second) = cluster.controllers, cluster.brokers
    assert controller.stop(30) == 0
    set_roles(controller, "broker,controller")
    controller.start(40)
    cluster.create("orders", [[1, 2]])
    cluster.write("orders", RECORDS)
    assert broker_ids(cluster) == [1, 2, 3]

    assert controller.stop(30) == 0
    before = volumes.fingerprint(controller.log_dirs[0])
    set_roles(controller, "controller")
    assert "cluster drain 1" in refused_start(controller)
    assert volumes.fingerprint(controller.log_dirs[0]) == before

    set_roles(controller, "broker,controller")
    controller.start(40)
    cluster.tool("cluster", "drain", 1)
    eventually(lambda: not (controller.log_dirs[0] / "orders-0").exists(), what="the replica's removal")
    assert controller.stop(30) == 0
    set_roles(controller, "controller")
    controller.start(40)
    eventually(lambda: broker_ids(cluster) == [2, 3], what="the end of the broker's registration")
    cluster.wait_ready()
    assert cluster.values("orders") == RECORDS

    # An empty volume hides the replicas from the node, but not from the quorum.
    assert second.stop(30) == 0
    second.wipe()
    set_roles(second, "controller")
    cluster.format_to_join(second)
    assert "cluster drain 3" in refused_start(second)

    # A broker must not take the node.id of a controller that is down.
    second.properties["node.id"] = "9"
    second.wipe()
    cluster.format_to_join(second)
    assert second.start(40).stop(30) == 0
    second.wipe()
    set_roles(second, "broker")
    cluster.format_to_join(second)
    assert "belongs to a controller-only node" in refused_start(second)
    done = needletail("topic", "list", "--bootstrap", controller_address(controller))
    assert done.returncode == 69 and "is a controller listener" in done.stderr
    assert first.is_alive()
