"""`cluster can-stop`, the guards of `topic delete`, and the report of a dead broker."""

import json
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from confluent_kafka import KafkaException

from Support.broker import binary, eventually, needletail
from Support.clients.administration import result
from Support.clients.commands import typed
from Support.clients.http_api import API
from Support.clients.librdkafka import AdminClient
from Support.cluster import STEADY_ROLES, Cluster
from Support.features.mirroring import mirror
from Support.formats.share_wire import call
from Support.servers.split_cluster import SplitCluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with closing(Cluster(tmp_path_factory.mktemp("guards"), properties=STEADY_ROLES)) as cluster:
        cluster.start().create("orders")
        cluster.tool("cluster", "can-stop", "--each", "--wait")
        yield cluster


def expect_obstacles(cluster, nodes, codes, accept=False):
    """The command and the route must agree. A node that is silent for 2 s is an obstacle until it responds."""
    api, options = API(cluster.servers[0].http_port), ["--accept-unavoidable"] if accept else []
    query = {"nodes": ",".join(map(str, nodes)), "acceptUnavoidable": str(accept).lower()}

    def agree():
        served = api.send("GET", "cluster/can-stop", **query)
        done = needletail("cluster", "can-stop", *nodes, *options, "--json", "-b", cluster.servers[0].bootstrap)
        printed = json.loads(done.stdout)
        assert done.returncode == (0 if printed["canStop"] else 1)
        assert not (codes and (printed["canStop"] or served.json.get("canStop")))
        return printed == served.json and [each["code"] for each in printed["obstacles"]] == codes

    eventually(agree, 40, every=0.5, what=f"the obstacles {codes}")


def test_one_of_three_brokers_can_stop_but_not_two(cluster):
    expect_obstacles(cluster, [2], [])
    expect_obstacles(cluster, [2, 3], ["too_few_voters", "too_few_replicas"])
    assert "cluster drain 3" in cluster.tool("cluster", "can-stop", "--each", "--remove-from", 3, code=1)
    cluster.tool("cluster", "can-stop", "--each", "--remove-from", 4, "--wait")


def test_a_mistyped_node_is_never_safe(cluster):
    assert "no node 22" in cluster.tool("cluster", "can-stop", 22, code=1)
    cluster.tool("cluster", "can-stop", code=64)
    api = API(cluster.servers[0].http_port)
    assert [api.send("GET", "cluster/can-stop", nodes=text).status for text in ("22", "", "1,x")] == [404, 400, 400]


def test_a_wait_for_a_sole_replica_ends_with_its_topic(cluster, topic):
    cluster.create(topic, [[2]])
    expect_obstacles(cluster, [2], ["too_few_replicas"])
    expect_obstacles(cluster, [2], [], accept=True)
    accepted = needletail("cluster", "can-stop", 2, "--accept-unavoidable", "-b", cluster.servers[0].bootstrap)
    assert accepted.returncode == 0 and topic in accepted.stderr
    assert topic in cluster.tool("cluster", "can-stop", 2, "--wait", "--timeout", "1ms", code=1)
    wait_until_stoppable(cluster.servers[0], 2, after=lambda: cluster.tool("topic", "delete", topic))


def wait_until_stoppable(server, node, after):
    command = [binary(), "cluster", "can-stop", str(node), "--wait", "--timeout=60s", "-b", server.bootstrap]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as waiting:
        first = waiting.stderr.readline()
        after()
        assert first.startswith("waiting: ") and waiting.wait() == 0, first + waiting.stderr.read()


@pytest.mark.parametrize(
    ("line", "answer"),
    [
        ("{}", "yes"),
        ("{} --yes", "n"),
        ("sh -c '\"$@\"; exit' - {}", "n"),
        ("setsid --wait sh -c '\"$@\"; exit' - {}", "n"),
        ("echo | {}", "n"),
        ("{} 2>&1 | cat", "n"),
    ],
    ids=["confirmed", "flag", "script", "no-job-control", "input", "output"],
)
def test_deleting_unread_records_asks_only_if_the_command_was_typed(cluster, topic, line, answer):
    cluster.create(topic, [[1, 2, 3]])
    cluster.write(topic, {0: [b"x"] * 3})
    cluster.commit(topic, topic, 1)
    command = shlex.join([str(binary()), "topic", "delete", topic, "-b", cluster.servers[0].bootstrap])
    code, shown = typed(command, "n")
    assert code == 1 and "2 records" in shown and "not confirmed" in shown
    code, shown = typed(line.format(command), answer)
    assert code == 0 and f"deleted {topic}" in shown


def test_no_client_deletes_a_protected_topic(cluster, topic):
    cluster.create(topic, [[1, 2, 3]], {"deletion.protection.enable": "TRUE"})
    admin = AdminClient(cluster.client_config())
    with pytest.raises(KafkaException, match="POLICY_VIOLATION"):
        result(admin.delete_topics([topic]))
    assert "deletion.protection.enable" in cluster.tool("topic", "delete", topic, "--force", code=1)
    assert API(cluster.servers[1].http_port).send("DELETE", f"topics/{topic}").error[1] == "POLICY_VIOLATION"
    cluster.tool("topic", "alter", topic, "--config", "deletion.protection.enable=false")
    cluster.tool("topic", "delete", topic)


def test_replacing_all_configs_lifts_the_protection_only_by_name(cluster, topic):
    def replace(**configs):
        configs = [{"name": name, "value": value} for name, value in configs.items()]
        resource = {"resourceType": 2, "resourceName": topic, "configs": configs}
        assert call(cluster.servers[0], "AlterConfigs", 2, resources=[resource])["responses"][0]["errorCode"] == 0

    cluster.create(topic, [[1]], {"deletion.protection.enable": "true"})
    replace(**{"retention.ms": "987654321"})
    assert "deletion.protection.enable" in cluster.tool("topic", "delete", topic, code=1)
    replace(**{"deletion.protection.enable": "false"})
    cluster.tool("topic", "delete", topic)


def test_a_mirror_copies_the_protection_but_never_lifts_it(cluster, new_cluster, topic):
    target = new_cluster(1).start()
    cluster.create(topic, [[1]], {"deletion.protection.enable": "true"})
    mirror(cluster, target, "--once", "--topic", topic)
    cluster.tool("topic", "alter", topic, "--config", "deletion.protection.enable=false")
    mirror(cluster, target, "--once", "--topic", topic)
    cluster.tool("topic", "delete", topic)
    assert "protected" in target.tool("topic", "delete", topic, code=1)


def test_a_controller_that_died_a_moment_ago_does_not_count(tmp_path):
    with closing(SplitCluster(tmp_path, 3, 1, {})) as cluster, ThreadPoolExecutor() as pool:
        cluster.start().tool("cluster", "can-stop", "--each", "--wait")
        leader, api = cluster.leader(), API(cluster.brokers[0].http_port)
        next(each for each in cluster.controllers if each is not leader).kill()
        served = pool.submit(api.get, "cluster/can-stop", nodes=leader.number)
        assert "quorum_at_risk" in cluster.tool("cluster", "can-stop", leader.number, "--json", code=1)
        assert not served.result()["canStop"]


def test_a_dead_broker_is_one_problem_and_keeps_the_others_from_stopping(cluster):
    api, victim = API(cluster.servers[0].http_port), cluster.servers[2]
    cluster.wait_in_sync()
    victim.kill()
    cluster.tool("cluster", "can-stop", 2, code=1)
    codes = {"dead_voter", "fenced_broker", "under_replicated_partitions"}
    eventually(lambda: codes <= {each["code"] for each in api.get("cluster")["problems"]}, 30, every=0.5)

    def has_one_cause(report):
        return [each["code"] for each in report["problems"] if each["causedBy"] is None] == ["fenced_broker"]

    eventually(lambda: has_one_cause(api.get("cluster")), 30, every=0.5)
    eventually(lambda: has_one_cause(json.loads(cluster.tool("cluster", "status", "--json", code=1))), 30, every=0.5)
    expect_obstacles(cluster, [2], ["quorum_at_risk", "min_isr_at_risk"], accept=True)
    expect_obstacles(cluster, [3], [])
    wait_until_stoppable(victim, 2, after=victim.start)
    assert all(len(partition.isrs) == 3 for partition in cluster.topics(victim)["orders"])
