"""The controller listener serves Kafka's admin APIs (KIP-919), under its own TLS and SASL settings and the ACLs."""

import struct

import pytest

from Support.broker import needletail
from Support.cluster import Cluster
from Support.formats.scram_session import LoginFailed, Session
from Support.formats.wire import API_VERSIONS, METADATA, PRODUCE, Connection, frame, metadata_body
from Support.servers.secured import AUTHORIZER, USERS, SecuredCluster, password, sasl_config, scram_login, write_config
from Support.servers.split_cluster import SplitCluster, controller_address, set_roles

CLUSTER_AUTHORIZATION_FAILED, MISMATCHED_ENDPOINT_TYPE = 31, 114
QUORUM = [{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}]


class ScramCluster(Cluster):
    """Only the controller listener authenticates, with SCRAM-SHA-256."""

    def __init__(self, directory):
        properties = {
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "SCRAM-SHA-256",
            "sasl.mechanism.controller.protocol": "SCRAM-SHA-256",
            "listener.name.controller.scram-sha-256.sasl.jaas.config": scram_login("node"),
            "authorizer.class.name": AUTHORIZER,
            "super.users": "User:node;User:admin",
        }
        super().__init__(directory, 2, properties)

    def _format(self, server, *options):
        users = [f"--add-scram=SCRAM-SHA-256=[name={user},password={password(user)}]" for user in USERS]
        super()._format(server, *options, *users)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = ScramCluster(tmp_path_factory.mktemp("controller-listener"))
    yield cluster.start()
    cluster.close()


def address(server):
    return server.host, server.quorum_port


def log_in(server, user):
    return Session(address(server), user, password(user))


def acl(user, operation):
    cluster = {"resourceType": 4, "resourceName": "kafka-cluster", "resourcePatternType": 3}
    return cluster | {"principal": f"User:{user}", "host": "*", "operation": operation, "permissionType": 3}


def test_every_voter_serves_the_admin_apis(cluster):
    for server in cluster.servers:
        with log_in(server, "admin") as session:
            described = session.ask("DescribeCluster", 2, endpointType=2)
            assert (described["errorCode"], described["endpointType"], described["clusterId"]) == (0, 2, cluster.id)
            voters = {node["brokerId"]: (node["host"], node["port"]) for node in described["brokers"]}
            assert voters == {voter.number: address(voter) for voter in cluster.servers}
            quorum = session.ask("DescribeQuorum", 2, topics=QUORUM)["topics"][0]["partitions"][0]
            assert quorum["leaderId"] == described["controllerId"]
            assert session.ask("DescribeCluster", 2, endpointType=1)["errorCode"] == MISMATCHED_ENDPOINT_TYPE

            name = f"through-{server.number}"
            topic = {"name": name, "numPartitions": 1, "replicationFactor": 1}
            assert session.ask("CreateTopics", 7, topics=[topic], timeoutMs=30_000)["topics"][0]["errorCode"] == 0
            resource = {"resourceType": 2, "resourceName": name}
            change = {"configs": [{"name": "retention.ms", "configOperation": 0, "value": "4711"}]}
            session.ask("IncrementalAlterConfigs", 1, resources=[resource | change])
            found = session.ask("DescribeConfigs", 4, resources=[resource | {"configurationKeys": ["retention.ms"]}])
            assert found["results"][0]["configs"][0]["value"] == "4711"


def test_no_data_api_is_offered_or_served(cluster):
    with Connection(address(cluster.servers[0])) as connection:
        assert not {PRODUCE, METADATA} & connection.api_versions().keys()
    with log_in(cluster.servers[0], "admin") as session, pytest.raises((OSError, EOFError)):
        session.ask("Metadata", 12, topics=[])


def test_the_first_request_may_arrive_in_pieces(cluster):
    request = frame(API_VERSIONS, 0)
    with Connection(address(cluster.servers[0])) as connection:
        for piece in (request[:3], request[3:4], request[4:6]):
            connection.send(piece)
            assert not connection.is_closed_within(0.02)
        connection.socket.settimeout(10)
        connection.send(request[6:] + request)
        assert [struct.unpack_from(">h", connection.answer())[0] for _ in range(2)] == [0, 0]


def test_nothing_is_served_without_a_login(cluster):
    server = cluster.servers[0]
    with Session(address(server)) as session, pytest.raises((OSError, EOFError)):
        session.ask("DescribeQuorum", 2, topics=QUORUM)
    with Connection(address(server)) as connection:
        connection.send(frame(METADATA, 1, metadata_body()))
        assert connection.is_closed_within(10)
    with pytest.raises(LoginFailed):
        Session(address(server), "admin", "wrong")
    done = needletail("cluster", "quorum", "--bootstrap-controller", controller_address(server))
    assert done.returncode == 1 and "SASL" in done.stderr, done.stderr


def test_acls_apply(cluster):
    server, describe, alter = cluster.servers[0], 8, 7
    with log_in(server, "alice") as alice, log_in(server, "admin") as admin:
        denied = [
            alice.ask("DescribeCluster", 2, endpointType=2),
            alice.ask("DescribeQuorum", 2, topics=QUORUM),
            alice.ask("UnregisterBroker", 0, brokerId=2),
            alice.ask("CreateAcls", 3, creations=[acl("alice", alter)])["results"][0],
        ]
        assert {response["errorCode"] for response in denied} == {CLUSTER_AUTHORIZATION_FAILED}
        assert admin.ask("CreateAcls", 3, creations=[acl("alice", describe)])["results"][0]["errorCode"] == 0
        assert alice.ask("DescribeQuorum", 2, topics=QUORUM)["errorCode"] == 0
        assert alice.ask("DescribeCluster", 2, endpointType=2)["errorCode"] == CLUSTER_AUTHORIZATION_FAILED
        # Not even a super user may act as another principal here.
        software = {"clientSoftwareName": "needletail-broker", "clientSoftwareVersion": "1"}
        assert admin.ask("ApiVersions", 3, **software)["errorCode"] == CLUSTER_AUTHORIZATION_FAILED


def test_admin_clients_do_not_take_the_connection_slots_of_voters(cluster):
    first, second = cluster.servers
    connections = []
    try:
        for _ in range(80):
            connections.append(Connection(address(first)))
            assert API_VERSIONS in connections[-1].api_versions()
        second.restart()
    finally:
        for connection in connections:
            connection.socket.close()


def test_the_command_line_tool_uses_the_listeners_tls_and_sasl(tmp_path):
    cluster = SecuredCluster(tmp_path)
    try:
        options = ["--bootstrap-controller", controller_address(cluster.start().servers[0]), "--command-config"]
        done = needletail("cluster", "quorum", "--json", *options, cluster.admin_config)
        assert done.returncode == 0 and len(done.stdout.splitlines()) == 3, done.stderr
        mallory = write_config(tmp_path / "mallory.properties", sasl_config(cluster.authority, "mallory"))
        done = needletail("cluster", "remove-voter", "2", *options, mallory)
        assert done.returncode == 1 and "ALTER on the cluster" in done.stderr, done.stderr
        assert len(cluster.voters()) == 3
    finally:
        cluster.shut_down()


@pytest.mark.parametrize("roles", ["controller", "broker,controller"])
def test_a_plaintext_controller_listener_is_no_way_around_the_brokers_sasl(tmp_path, roles):
    login = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";'
    properties = {
        "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.plaintext.plain.sasl.jaas.config": login,
    }
    cluster = SplitCluster(tmp_path, 1, 1, properties)
    (controller,) = cluster.controllers
    set_roles(controller, roles)
    try:
        cluster.start()
        assert "controller.listener.allow.anonymous" in cluster.controller_tool("cluster", "quorum", code=1)
        with Session(address(controller)) as session, pytest.raises((OSError, EOFError)):
            session.ask("CreateTopics", 7, topics=[{"name": "t", "numPartitions": 1, "replicationFactor": 1}])
        controller.properties["controller.listener.allow.anonymous"] = "true"
        controller.restart()
        assert "leader" in cluster.controller_tool("cluster", "quorum")
    finally:
        cluster.close()


def test_format_refuses_voters_that_could_never_log_in_to_each_other(tmp_path):
    servers = ScramCluster(tmp_path).servers
    done = needletail("format", *(server.write_properties() for server in servers))
    assert done.returncode == 1 and "--add-scram" in done.stderr and not servers[0].log_dirs[0].exists()
    # Another voter may have the users.
    done = needletail("format", servers[0].write_properties(), "--cluster-id", "c")
    assert done.returncode == 0 and "Warning" in done.stdout
