"""ACLs with real clients on three brokers, reached directly and through one shared address."""

import itertools
import struct
import subprocess
import time

import kafka
import kafka.errors
import pytest
from confluent_kafka import OFFSET_BEGINNING, KafkaError, TopicCollection, TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    NewTopic,
    ResourcePatternType,
    ResourceType,
)

from Support.broker import eventually, free_port
from Support.clients.administration import code, result
from Support.clients.librdkafka import AdminClient, Consumer, Producer
from Support.cluster import CLIENT_LOG, Cluster, logged, with_retries
from Support.formats import wire
from Support.proxies.balancer import Balancer

USERS = ["broker", "admin", "alice", "bob"]
TOPIC, GROUP, TRANSACTION = ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID
READ, WRITE, CREATE, DESCRIBE = AclOperation.READ, AclOperation.WRITE, AclOperation.CREATE, AclOperation.DESCRIBE
SASL_HANDSHAKE, SASL_AUTHENTICATE = 17, 36
_numbers = itertools.count()


def config(bootstrap, user, overrides=None):
    return {
        "bootstrap.servers": bootstrap,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.username": user,
        "sasl.password": f"{user}-secret",
        "logger": CLIENT_LOG,
        "retry.backoff.max.ms": 200,
    } | (overrides or {})


def has_topic(server, name):
    """Asks exactly this broker, which a client library does not promise."""
    with wire.Connection(server.address) as connection:
        connection.ask(SASL_HANDSHAKE, 1, wire.string("PLAIN"))
        token = b"\0admin\0admin-secret"
        connection.ask(SASL_AUTHENTICATE, 0, struct.pack(">i", len(token)) + token)
        return wire.string(name) in connection.ask(wire.METADATA, 0, wire.metadata_body())


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    accounts = " ".join(f'user_{user}="{user}-secret"' for user in USERS)
    module = "org.apache.kafka.common.security.plain.PlainLoginModule"
    jaas = f'{module} required username="broker" password="broker-secret" {accounts};'
    listeners = ["DIRECT", "SHARED", "CONTROLLER"]
    properties = {
        "listener.security.protocol.map": ",".join(f"{name}:SASL_PLAINTEXT" for name in listeners),
        "inter.broker.listener.name": "DIRECT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:broker;User:admin",
    } | {f"listener.name.{name.lower()}.plain.sasl.jaas.config": jaas for name in listeners}
    cluster = Cluster(tmp_path_factory.mktemp("acls"), properties=properties)
    front, backs = free_port(), [(server.host, free_port()) for server in cluster.servers]
    cluster.shared = f"127.0.0.1:{front}"
    for server, (host, port) in zip(cluster.servers, backs, strict=True):
        direct = f"DIRECT://{server.bootstrap}"
        server.properties["listeners"] = f"{direct},SHARED://{host}:{port},CONTROLLER://{host}:{server.quorum_port}"
        server.properties["advertised.listeners"] = f"{direct},SHARED://{cluster.shared}"
    balancer = Balancer(front, backs)
    try:
        cluster.start().wait_ready()
        cluster.admin = AdminClient(config(cluster.servers[0].bootstrap, "admin"))
        yield cluster
        cluster.check_alive()
    finally:
        cluster.admin = None
        balancer.close()
        cluster.close()


class Scene:
    """Names and ACLs that belong to one test, and clients that use one kind of listener."""

    def __init__(self, cluster, bootstrap):
        self.cluster, self.bootstrap = cluster, bootstrap
        self.prefix = f"s{next(_numbers)}-"
        self.admin = cluster.admin

    def config(self, user, overrides=None):
        return config(self.bootstrap, user, overrides)

    def topic(self, name):
        """Each broker leads one partition."""
        name = self.prefix + name
        result(self.admin.create_topics([NewTopic(name, 3, replica_assignment=[[1, 2, 3], [2, 3, 1], [3, 1, 2]])]))
        self.settle()
        return name

    def allow(
        self, user, kind, name, *operations, pattern=ResourcePatternType.LITERAL, permission=AclPermissionType.ALLOW
    ):
        acls = [AclBinding(kind, name, pattern, f"User:{user}", "*", operation, permission) for operation in operations]
        for future in self.admin.create_acls(acls).values():
            future.result(15)
        self.settle()

    def revoke(self, user, kind, name, operation):
        wanted = AclBindingFilter(
            kind, name, ResourcePatternType.LITERAL, f"User:{user}", None, operation, AclPermissionType.ANY
        )
        assert len(result(self.admin.delete_acls([wanted]))) == 1
        self.settle()

    def settle(self):
        """Waits until every broker has applied the changes so far. They apply a new topic after those."""
        marker = f"marker-{next(_numbers)}"
        result(self.admin.create_topics([NewTopic(marker, 1, 1)]))
        for server in self.cluster.servers:
            eventually(lambda server=server: has_topic(server, marker), what="the marker topic")

    def write(self, user, topic, value=b"x"):
        """The error codes of one record for each partition."""
        errors = []
        # After a denial, librdkafka drops the topic's other partitions and fails their records with _DESTROY.
        config = self.config(user, {"enable.idempotence": False, "message.timeout.ms": 15000})
        producers = [Producer(config) for _ in range(3)]
        for partition, producer in enumerate(producers):
            producer.produce(
                topic, value, partition=partition, on_delivery=lambda e, _: errors.append(e.code() if e else 0)
            )
        assert [producer.flush(20) for producer in producers] == [0] * 3
        return errors


@pytest.fixture(params=["direct", "shared"])
def scene(request, cluster):
    return Scene(cluster, cluster.shared if request.param == "shared" else cluster.servers[0].bootstrap)


def poll_until(consumer, is_done):
    """The values and error codes that arrive until `is_done` accepts them."""
    values, errors, deadline = [], [], time.monotonic() + 30
    while not is_done(values, errors):
        assert time.monotonic() < deadline, (values, errors)
        if (message := consumer.poll(0.1)) is None:
            continue
        if message.error():
            errors.append(message.error().code())
        else:
            values.append(message.value())
    return values, errors


def test_a_write_needs_its_acl_and_a_denial_is_audited(scene):
    topic = scene.topic("t")
    scene.allow("alice", TOPIC, scene.prefix, WRITE, pattern=ResourcePatternType.PREFIXED)
    scene.allow("bob", TOPIC, topic, DESCRIBE)
    assert scene.write("alice", topic) == [0] * 3
    assert scene.write("bob", topic) == [KafkaError.TOPIC_AUTHORIZATION_FAILED] * 3
    scene.allow("alice", TOPIC, topic, WRITE, permission=AclPermissionType.DENY)
    assert scene.write("alice", topic) == [KafkaError.TOPIC_AUTHORIZATION_FAILED] * 3
    parts = [
        "audit=denial",
        "principal=User:bob",
        "peer=127.0.0.1",
        "api=Produce",
        "operation=WRITE",
        f"resource={topic}",
    ]
    eventually(lambda: any(logged(server, *parts) for server in scene.cluster.servers), what="the audit line")


def test_a_revocation_stops_a_running_consumer(scene):
    topic = scene.topic("t")
    scene.allow("alice", TOPIC, topic, READ, DESCRIBE)
    scene.allow("alice", GROUP, topic, DESCRIBE)
    scene.write("admin", topic, b"before")
    with Consumer(
        scene.config("alice", {"group.id": topic, "enable.auto.commit": False, "fetch.error.backoff.ms": 50})
    ) as consumer:
        consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(3)])
        poll_until(consumer, lambda values, _: values == [b"before"] * 3)
        scene.revoke("alice", TOPIC, topic, READ)
        scene.write("admin", topic, b"after")
        values, _ = poll_until(consumer, lambda _, errors: errors.count(KafkaError.TOPIC_AUTHORIZATION_FAILED) >= 3)
        assert values == []
        scene.allow("alice", TOPIC, topic, READ)
        poll_until(consumer, lambda values, _: values == [b"after"] * 3)


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_pattern_subscription_reads_only_permitted_topics(scene, protocol):
    shown, hidden = scene.topic("shown"), scene.topic("hidden")
    scene.allow("alice", TOPIC, shown, READ)
    scene.allow("alice", GROUP, shown, READ)
    for topic in (shown, hidden):
        scene.write("admin", topic, topic.encode())
    settings = {
        "group.id": shown,
        "group.protocol": protocol,
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
    }
    with Consumer(scene.config("alice", settings)) as consumer:
        consumer.subscribe([f"^{scene.prefix}.*"])
        assert poll_until(consumer, lambda values, _: len(values) == 3) == ([shown.encode()] * 3, [])
        assert {partition.topic for partition in consumer.assignment()} == {shown}
        assert not any(partition.error for partition in consumer.commit(asynchronous=False))
    for user, expected in (("alice", [shown]), ("bob", [])):
        admin = AdminClient(scene.config(user))
        groups = admin.list_consumer_groups().result(15).valid
        assert [group.group_id for group in groups if group.group_id.startswith(scene.prefix)] == expected


def test_a_transaction_needs_no_permission_for_what_brokers_do_on_its_behalf(scene):
    topic = scene.topic("t")
    scene.allow("alice", TOPIC, topic, READ, WRITE)
    scene.allow("alice", GROUP, topic, READ)
    scene.allow("alice", TRANSACTION, topic, WRITE)
    intruder = Producer(scene.config("bob", {"transactional.id": topic}))
    assert code(lambda: intruder.init_transactions(15)) == "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"
    producer = Producer(scene.config("alice", {"transactional.id": topic}))
    with Consumer(scene.config("alice", {"group.id": topic, "enable.auto.commit": False})) as consumer:
        producer.init_transactions(30)
        producer.begin_transaction()
        for partition in range(3):
            producer.produce(topic, b"x", partition=partition)
        producer.send_offsets_to_transaction([TopicPartition(topic, 0, 1)], consumer.consumer_group_metadata(), 30)
        producer.commit_transaction(30)
        assert with_retries(lambda: consumer.committed([TopicPartition(topic, 0)], 30))[0].offset == 1
        consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(3)])
        assert poll_until(consumer, lambda values, _: len(values) == 3) == ([b"x"] * 3, [])


def test_an_admin_client_changes_and_sees_only_what_it_may(scene):
    mine, other = scene.prefix + "mine", scene.topic("other")
    scene.allow("alice", TOPIC, mine, CREATE, READ)
    admin = AdminClient(scene.config("alice"))
    futures = admin.create_topics([NewTopic(mine, 1), NewTopic(scene.prefix + "foreign", 1)])
    result(futures[mine])
    assert code(lambda: result(futures[scene.prefix + "foreign"])) == "TOPIC_AUTHORIZATION_FAILED"
    scene.settle()
    assert [name for name in admin.list_topics(timeout=15).topics if name.startswith(scene.prefix)] == [mine]
    described = result(admin.describe_topics(TopicCollection([mine]), include_authorized_operations=True))
    assert set(described.authorized_operations) == {CREATE, READ, DESCRIBE}
    assert code(lambda: result(admin.delete_topics([other]))) == "TOPIC_AUTHORIZATION_FAILED"
    acl = AclBinding(TOPIC, other, ResourcePatternType.LITERAL, "User:alice", "*", READ, AclPermissionType.ALLOW)
    assert code(lambda: result(admin.create_acls([acl]))) == "CLUSTER_AUTHORIZATION_FAILED"
    parts = ["audit=change", "principal=User:alice", f"resource={mine}", "outcome=OK"]
    eventually(lambda: sum(len(logged(server, *parts)) for server in scene.cluster.servers) == 1, what="one audit line")


def test_kafka_python_and_kcat_report_denials(scene):
    allowed, denied = scene.topic("allowed"), scene.topic("denied")
    scene.allow("bob", TOPIC, allowed, WRITE)
    scene.allow("bob", TOPIC, denied, DESCRIBE)
    producer = kafka.KafkaProducer(
        bootstrap_servers=scene.bootstrap,
        security_protocol="SASL_PLAINTEXT",
        sasl_mechanism="PLAIN",
        sasl_plain_username="bob",
        sasl_plain_password="bob-secret",
    )
    try:
        assert producer.send(allowed, b"x", partition=1).get(20).offset == 0
        with pytest.raises(kafka.errors.TopicAuthorizationFailedError):
            producer.send(denied, b"x", partition=1).get(20)
    finally:
        producer.close(5)
    options = [
        f"-X{name}={value}" for name, value in scene.config("bob").items() if name.startswith(("sasl.", "security."))
    ]
    done = subprocess.run(
        ["kcat", *options, "-b", scene.bootstrap, "-C", "-e", "-t", allowed],
        check=False,
        capture_output=True,
        text=True,
        timeout=30,
    )
    assert done.stdout == "" and "authorization failed" in done.stderr.lower(), done.stderr
