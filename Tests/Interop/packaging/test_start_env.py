"""`needletail start --env`: the variables of the Kafka images, and formatting on the first start."""

import json
import os
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from Support.broker import Broker, BrokerDied, binary, eventually, needletail
from Support.cluster import random_id
from Support.formats.share_wire import Client
from Support.ports import free_port
from Support.servers.certificates import Authority, TLSConnection

MODULES = "org.apache.kafka.common.security"


class Container(Broker):
    """A broker that has no file. Its keyword arguments are variables without the prefix."""

    def __init__(self, directory: Path, prefix: str = "KAFKA_", **variables: object) -> None:
        super().__init__(directory)
        self.data = self.log_dirs[0]
        own = {name.upper().replace(".", "_"): value for name, value in self.properties.items()}
        self.variables = {prefix + name: str(value) for name, value in (own | variables).items()}

    def launch(self) -> None:
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("KAFKA_", "CLUSTER_ID"))}
        self._began = time.monotonic()
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                [binary(), "start", "--env"], env=inherited | self.variables, stdout=subprocess.PIPE, stderr=log
            )

    def start(self, timeout: float = 60.0) -> "Container":
        super().start(timeout)
        return self

    def run(self, *arguments: str, stdin: str | None = None) -> str:
        done = needletail(*arguments, "-b", self.bootstrap, stdin=stdin, timeout=60)
        assert done.returncode == 0, done.stderr + self.tail()
        return done.stdout

    def accepts(self, client_properties: dict[str, object]) -> bool:
        file = self.directory / "client.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in client_properties.items()))
        return needletail("topic", "list", "-b", self.bootstrap, "--command-config", file).returncode == 0

    def refusal(self) -> str:
        with pytest.raises(BrokerDied, match="exit 1 before"):
            self.start()
        return self.log()


@pytest.fixture
def container(tmp_path):
    made = []

    def make(prefix: str = "KAFKA_", **variables: object) -> Container:
        made.append(Container(tmp_path / f"node{len(made) + 1}", prefix, **variables))
        return made[-1]

    yield make
    for node in made:
        node.kill()


def join(nodes: list[Container]) -> None:
    """Makes the nodes the static voters of one cluster."""
    ports = [free_port() for _ in nodes]
    voters = ",".join(f"{number}@127.0.0.1:{port}" for number, port in enumerate(ports, 1))
    for number, (node, port) in enumerate(zip(nodes, ports, strict=True), 1):
        node.variables |= {
            "KAFKA_NODE_ID": str(number),
            "KAFKA_PROCESS_ROLES": "broker,controller",
            "KAFKA_LISTENERS": f"PLAINTEXT://{node.bootstrap},CONTROLLER://127.0.0.1:{port}",
            "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_CONTROLLER_QUORUM_VOTERS": voters,
        }


def contents(directory: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def test_a_compose_environment_starts_and_keeps_its_data(container):
    node = container(
        NUM_PARTITIONS=3,
        HEAP_OPTS="-Xmx1G",
        JMX_PORT=9101,
        PORT="tcp://192.0.2.1:9092",
        SERVICE_HOST="192.0.2.1",
        CONFLUENT_LICENSE="hunter2",
        INTER_BROKER_PROTOCOL_VERSION="3.6",
    )
    join([node])
    cluster_id = node.variables["CLUSTER_ID"] = random_id()
    node.start().run("topic", "create", "t")
    assert len(json.loads(node.run("topic", "describe", "t", "--json"))["partitions"]) == 3
    assert f"cluster.id={cluster_id}" in (node.data / "meta.properties").read_text()
    ignored = [line for line in node.log().splitlines() if "Ignored a property" in line]
    assert len(ignored) == 2 and "confluent.license" in ignored[0] and "hunter2" not in node.log()

    assert node.restart(clean=True).run("topic", "list").split().count("t") == 1
    node.stop()
    before = contents(node.data)
    node.variables["CLUSTER_ID"] = random_id()
    assert "belongs to another broker or cluster" in node.refusal()
    assert contents(node.data) == before


def test_a_volume_with_other_data_is_not_formatted(container):
    nodes = [container(), container()]
    join(nodes)
    (nodes[0].data / "orders-0").mkdir(parents=True)
    (nodes[0].data / "orders-0" / "00000000000000000000.log").write_bytes(b"records")
    before = contents(nodes[0].data)
    assert "orders-0" in nodes[0].refusal()
    assert contents(nodes[0].data) == before


def test_three_voters_form_a_cluster_and_a_wiped_one_is_recognized(container):
    nodes = [container(DEFAULT_REPLICATION_FACTOR=3) for _ in range(3)]
    join(nodes)
    for node in nodes:
        node.launch()
    for node in nodes:
        node.wait_ready(60)
    assert "CLUSTER_ID" in nodes[0].log(), "the default id is reported"
    nodes[0].run("topic", "create", "t")
    nodes[0].run("produce", "t", stdin="kept\n")

    wiped = nodes[2]
    wiped.kill()
    shutil.rmtree(wiped.data)
    wiped.log_path.unlink()
    wiped.start()
    assert "vote is provisional" in wiped.log()
    assert wiped.run("consume", "t", "--from", "beginning", "--count", "1") == "kept\n"


def test_two_empty_voters_wait_for_the_one_that_has_the_data(container):
    *emptied, kept = nodes = [container(DEFAULT_REPLICATION_FACTOR=3) for _ in range(3)]
    join(nodes)
    for node in nodes:
        node.launch()
    for node in nodes:
        node.wait_ready(60)
    kept.run("topic", "create", "t")
    kept.run("produce", "t", stdin="kept\n")
    eventually(lambda: all(any(node.data.glob("t-0")) for node in nodes), what="three replicas")
    for node in nodes:
        node.pause()
    for node in nodes:
        node.kill()

    for node in emptied:
        shutil.rmtree(node.data)
        node.log_path.unlink()
        node.launch()
    # The second warning comes after several election timeouts.
    eventually(lambda: all(node.log().count("Waiting for a quorum") > 1 for node in emptied), 30, what="the wait")
    assert all("waiting.for=3" in node.log() for node in emptied)
    kept.launch()
    for node in nodes:
        node.wait_ready(60)
    assert emptied[0].run("consume", "t", "--from", "beginning", "--count", "1") == "kept\n"


def test_the_key_store_variables_of_the_apache_image_enable_tls(container, tmp_path):
    authority = Authority(tmp_path / "ca")
    (tmp_path / "password").write_text("hunter2\n")
    node = container(
        SSL_KEYSTORE_FILENAME=authority.issue("broker").pkcs12("hunter2"),
        SSL_KEYSTORE_CREDENTIALS=tmp_path / "password",
        SSL_KEY_CREDENTIALS=tmp_path / "password",
        SSL_TRUSTSTORE_FILENAME=authority.certificate,
        SECURITY_PROTOCOL="SSL",
    )
    assert "no listener uses TLS" in node.refusal() and not node.data.exists()
    node.variables["KAFKA_LISTENERS"] = f"SSL://{node.bootstrap}"
    assert node.start().accepts(authority.client_config())


def test_bitnami_variables_create_users_and_require_client_certificates(container, tmp_path):
    authority = Authority(tmp_path / "ca")
    identity, certs, mutual_port = authority.issue("broker"), tmp_path / "certs", free_port()
    certs.mkdir()
    shutil.copy(identity.key, certs / "kafka.keystore.key")
    shutil.copy(identity.certificate, certs / "kafka.keystore.pem")
    shutil.copy(authority.certificate, certs / "kafka.truststore.pem")
    (tmp_path / "passwords").write_text('a"1\\,b2\n')
    node = container("KAFKA_CFG_", INTER_BROKER_LISTENER_NAME="SSL")
    node.variables |= {
        "KAFKA_CFG_LISTENERS": f"SASL_SSL://{node.bootstrap},SSL://127.0.0.1:{mutual_port}",
        "KAFKA_MOUNTED_CONF_DIR": str(tmp_path),
        "KAFKA_TLS_TYPE": "PEM",
        "KAFKA_CLIENT_USERS": "alice,bob",
        "KAFKA_CLIENT_PASSWORDS_FILE": str(tmp_path / "passwords"),
    }
    node.start()

    def logs_in(mechanism: str, user: str, password: str) -> bool:
        login = {"sasl.mechanisms": mechanism, "sasl.username": user, "sasl.password": password}
        return node.accepts(authority.client_config() | {"security.protocol": "SASL_SSL"} | login)

    assert logs_in("PLAIN", "alice", 'a"1\\') and logs_in("SCRAM-SHA-512", "bob", "b2")
    assert not logs_in("PLAIN", "user", "bitnami")
    node.port = mutual_port
    assert node.accepts(authority.client_config(authority.issue("client")))
    assert not node.accepts(authority.client_config())

    renewed = authority.issue("broker")
    shutil.copy(renewed.key, certs / "kafka.keystore.key")
    shutil.copy(renewed.certificate, certs / "kafka.keystore.pem")

    def is_renewed() -> bool:
        with TLSConnection(node.address, authority.context(identity)) as connection:
            return connection.socket.getpeercert(binary_form=True) == renewed.der

    eventually(is_renewed, what="the new certificate")


def test_a_zookeeper_era_container_starts_with_its_topics(container):
    topics = '"orders:3:1:compact,delete, table:1:1:compact:retention.ms=88888 --config=segment.ms=77777,bad:x"'
    node = container(ADVERTISED_HOST_NAME="localhost", CREATE_TOPICS=topics, CLUSTER_ID="'c2hvcA=='")
    node.variables["KAFKA_ZOOKEEPER_CONNECT"] = f"127.0.0.1:{free_port()}"
    for _ in range(2):
        metadata = Client(node.restart().address).call("Metadata", 12, topics=None)
        assert {t["name"]: len(t["partitions"]) for t in metadata["topics"]} == {"orders": 3, "table": 1}
        assert (metadata["clusterId"], metadata["brokers"][0]["host"]) == ("c2hvcA==", "localhost")
    assert "compact,delete" in node.run("topic", "describe", "orders")
    described = node.run("topic", "describe", "table")
    assert "compact" in described and "77777" in described and "88888" in described
    assert "a cluster of its own" in node.log() and "'bad:x' is not created" in node.log()


def test_an_initial_topic_waits_for_its_brokers(container):
    nodes = [container(CREATE_TOPICS="orders:2:3") for _ in range(3)]
    join(nodes)
    # The third joins as an observer, since a new cluster needs all of its voters.
    for node in nodes:
        voters = node.variables["KAFKA_CONTROLLER_QUORUM_VOTERS"]
        node.variables["KAFKA_CONTROLLER_QUORUM_VOTERS"] = voters.rpartition(",")[0]

    def replicas() -> list[int]:
        response = Client(nodes[0].address).call("Metadata", 12, topics=[{"name": "orders"}])
        return [len(part["replicaNodes"]) for part in response["topics"][0]["partitions"]]

    nodes[1].launch()
    nodes[0].start()
    assert replicas() == []
    nodes[2].start()
    assert eventually(replicas, what="the topic") == [3, 3]


def test_a_client_file_takes_its_password_from_providers(container, tmp_path, monkeypatch):
    login = f"{MODULES}.plain.PlainLoginModule required"
    node = container(
        SASL_ENABLED_MECHANISMS="PLAIN",
        SASL_MECHANISM_INTER_BROKER_PROTOCOL="PLAIN",
        LISTENER_NAME_SASL__PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=(
            f'{login} \\\n  username="a" password="b" \\\n  user_a="b";\n'
        ),
    )
    node.variables["KAFKA_LISTENERS"] = f"SASL_PLAINTEXT://{node.bootstrap}"
    node.start()
    (tmp_path / "secrets").write_text("password=b\n")
    client = {
        "config.providers": "env,file",
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.jaas.config": f'{login} username="${{env:LOGIN}}" password="${{file:{tmp_path}/secrets:password}}";',
        "schema.registry.url": "${env:ONLY_SET_FOR_OTHER_CLIENTS}",
    }
    monkeypatch.setenv("LOGIN", "a")
    assert node.accepts(client)
    monkeypatch.delenv("LOGIN")
    done = needletail("topic", "list", "-b", node.bootstrap, "--command-config", node.directory / "client.properties")
    assert done.returncode == 1 and ":4: sasl.jaas.config: the environment variable LOGIN is not set" in done.stderr
