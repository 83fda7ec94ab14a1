"""Unmodified clients against three secured brokers, with each mechanism that they support."""

import asyncio
import base64
import subprocess
import time

import aiokafka
import aiokafka.abc
import kafka
import pytest
from confluent_kafka import KafkaError
from confluent_kafka.admin import AclBinding, AclOperation, AclPermissionType, ResourcePatternType, ResourceType
from kafka.net.sasl.oauth import AbstractTokenProvider
from kazoo.exceptions import NoAuthError
from kazoo.security import make_acl

from Support.broker import eventually
from Support.clients.aiokafka_consumer import AIOKafkaConsumer
from Support.clients.coordination import client
from Support.clients.librdkafka import AdminClient, Consumer, Producer
from Support.cluster import logged
from Support.servers.identity_provider import CLIENT_ID, CLIENT_SECRET
from Support.servers.secured import SCRAM, TOKEN_SECRET, USERS, SecuredCluster, password, sasl_config

MECHANISMS = ["PLAIN", *SCRAM, "OAUTHBEARER", "certificate"]
VALUES = {partition: [b"%d" % partition, b"x" * 100_000] for partition in range(3)}
SESSION_MS = 1500


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Sessions are short on every listener, so that clients and brokers re-authenticate throughout."""
    cluster = SecuredCluster(tmp_path_factory.mktemp("secured"), {"connections.max.reauth.ms": SESSION_MS})
    try:
        cluster.start()
        acls = [
            AclBinding(
                kind,
                "shop-",
                ResourcePatternType.PREFIXED,
                f"User:{user}",
                "*",
                AclOperation.ALL,
                AclPermissionType.ALLOW,
            )
            for kind in (ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID)
            for user in ("alice", CLIENT_ID)
        ]
        admin = AdminClient(cluster.client_config())
        for future in admin.create_acls(acls).values():
            future.result(30)
        cluster.alice = cluster.authority.issue("/O=Shop/CN=Alice")
        yield cluster
        cluster.check_alive()
    finally:
        print(cluster.tail())
        cluster.shut_down()


@pytest.fixture
def topic(cluster, topic):
    cluster.create(f"shop-{topic}")
    return f"shop-{topic}"


def bootstrap(cluster, mechanism):
    return "{}:{}".format(*cluster.address("MTLS")) if mechanism == "certificate" else cluster.running[0].bootstrap


def librdkafka_config(cluster, mechanism):
    if mechanism == "certificate":
        config = cluster.authority.client_config(cluster.alice)
    elif mechanism == "OAUTHBEARER":
        config = cluster.authority.client_config() | {
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": mechanism,
            "sasl.oauthbearer.method": "oidc",
            "sasl.oauthbearer.client.id": CLIENT_ID,
            "sasl.oauthbearer.client.secret": CLIENT_SECRET,
            "sasl.oauthbearer.token.endpoint.url": f"{cluster.provider.url}/token",
        }
    else:
        config = sasl_config(cluster.authority, "alice", mechanism)
    return config | {"bootstrap.servers": bootstrap(cluster, mechanism)}


def python_config(cluster, mechanism, token_provider):
    config = {"bootstrap_servers": bootstrap(cluster, mechanism)}
    if mechanism == "certificate":
        return config | {"security_protocol": "SSL", "ssl_context": cluster.authority.context(cluster.alice)}
    config |= {"security_protocol": "SASL_SSL", "ssl_context": cluster.authority.context(), "sasl_mechanism": mechanism}
    if mechanism == "OAUTHBEARER":
        return config | {"sasl_oauth_token_provider": token_provider(cluster.provider.keys[0].token("alice"))}
    return config | {"sasl_plain_username": "alice", "sasl_plain_password": password("alice")}


def by_partition(pairs):
    found = {}
    for partition, value in pairs:
        found.setdefault(partition, []).append(value)
    return found


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_confluent_kafka(cluster, topic, mechanism):
    config = librdkafka_config(cluster, mechanism)
    producer = Producer(config | {"transactional.id": topic})
    producer.init_transactions(30)
    producer.begin_transaction()
    for partition, values in VALUES.items():
        for value in values:
            producer.produce(topic, value, partition=partition)
    producer.commit_transaction(30)
    with Consumer(config | {"group.id": topic, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 20}) as consumer:
        consumer.subscribe([topic])
        assert by_partition((m.partition(), m.value()) for m in consumer.consume(6, 30)) == VALUES


class Tokens(AbstractTokenProvider):
    def __init__(self, text):
        self.text = text

    def token(self):
        return self.text


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_kafka_python(cluster, topic, mechanism):
    config = python_config(cluster, mechanism, Tokens)
    producer = kafka.KafkaProducer(**config)
    for future in [producer.send(topic, value, partition=p) for p, values in VALUES.items() for value in values]:
        future.get(30)
    producer.close()
    consumer = kafka.KafkaConsumer(topic, auto_offset_reset="earliest", consumer_timeout_ms=30_000, **config)
    messages = [next(consumer) for _ in range(6)]
    consumer.close()
    assert by_partition((m.partition, m.value) for m in messages) == VALUES


class AsyncTokens(aiokafka.abc.AbstractTokenProvider):
    def __init__(self, text):
        self.text = text

    async def token(self):
        return self.text


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_aiokafka(cluster, topic, mechanism):
    async def run():
        config = python_config(cluster, mechanism, AsyncTokens)
        async with aiokafka.AIOKafkaProducer(enable_idempotence=True, **config) as producer:
            for partition, values in VALUES.items():
                for value in values:
                    await producer.send_and_wait(topic, value, partition=partition)
        async with AIOKafkaConsumer(topic, auto_offset_reset="earliest", **config) as consumer:
            return [await consumer.getone() for _ in range(6)]

    assert by_partition((m.partition, m.value) for m in asyncio.run(asyncio.wait_for(run(), 60))) == VALUES


def kcat(config, *words, stdin=b""):
    options = [word for name, value in config.items() for word in ("-X", f"{name}={value}")]
    return subprocess.run(
        ["kcat", *options, *map(str, words)], input=stdin, capture_output=True, timeout=60, check=False
    )


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_kcat(cluster, topic, mechanism):
    config = librdkafka_config(cluster, mechanism)
    if mechanism == "OAUTHBEARER":
        # Debian's kcat cannot fetch a token, and only makes unsigned ones.
        config = {name: value for name, value in config.items() if ".oauthbearer." not in name} | {
            "bootstrap.servers": "{}:{}".format(*cluster.address("UNSIGNED")),
            "enable.sasl.oauthbearer.unsecure.jwt": "true",
            "sasl.oauthbearer.config": "principal=alice",
        }
    for partition in range(3):
        done = kcat(config, "-P", "-t", topic, "-p", partition, stdin=b"%d\n" % partition)
        assert done.returncode == 0, done.stderr
    done = kcat(config | {"fetch.wait.max.ms": 20}, "-C", "-e", "-q", "-t", topic)
    assert sorted(done.stdout.split()) == [b"0", b"1", b"2"], done.stderr


def test_kazoo_with_a_certificate(cluster):
    def kazoo(server, identity):
        files = {"certfile": str(identity.certificate), "keyfile": str(identity.key)}
        return client(server.zookeeper, use_ssl=True, ca=str(cluster.authority.certificate), **files)

    other = cluster.authority.issue("other")
    for server in cluster.servers:
        with kazoo(server, cluster.alice) as owner, kazoo(server, other) as stranger:
            path = owner.create("/private-", b"a", acl=[make_acl("auth", "", all=True)], sequence=True)
            assert owner.set(path, b"b").version == 1
            with pytest.raises(NoAuthError):
                stranger.set(path, b"c")


def test_a_client_and_the_brokers_reauthenticate_without_reconnecting(cluster, topic):
    errors = []
    producer = Producer(librdkafka_config(cluster, "SCRAM-SHA-256") | {"error_cb": errors.append, "acks": "all"})
    expiries = lambda: sum(len(logged(s, "session expired", "principal=User:node")) for s in cluster.servers)  # noqa: E731
    count, end = 0, time.monotonic() + 3 * SESSION_MS / 1000
    while time.monotonic() < end:
        producer.produce(topic, b"%d" % count, partition=0)
        assert producer.flush(30) == 0
        count += 1
        time.sleep(0.05)
    assert len(cluster.values(topic)[0]) >= count
    assert expiries() == 0
    assert not [error for error in errors if error.code() == KafkaError._AUTHENTICATION]


@pytest.mark.parametrize("mechanism", ["PLAIN", *SCRAM])
def test_a_wrong_password_is_refused_and_logged(cluster, mechanism):
    config = librdkafka_config(cluster, mechanism) | {"sasl.password": "a-wrong-guess"}
    done = kcat(config, "-L", "-m", 2)
    assert done.returncode != 0 and b"uthentication failed" in done.stderr
    fields = (
        "audit=authentication.failure",
        f"mechanism={mechanism}",
        "user=alice",
        "peer=127.0.0.1",
        "wrong password",
    )
    eventually(lambda: logged(cluster.running[0], *fields), what="the audit entry")


def test_a_user_without_acls_sees_and_writes_nothing(cluster, topic):
    config = sasl_config(cluster.authority, "mallory") | {"bootstrap.servers": cluster.running[0].bootstrap}
    assert AdminClient(config).list_topics(timeout=30).topics == {}
    assert b"Topic authorization failed" in kcat(config, "-P", "-t", topic, stdin=b"x\n").stderr
    assert cluster.values(topic) == {0: [], 1: [], 2: []}


def test_scram_between_brokers_survives_a_crash_of_all(cluster, topic):
    cluster.write(topic, VALUES)
    cluster.crash()
    cluster.start()
    cluster.wait_in_sync()
    assert cluster.values(topic) == VALUES


def test_no_secret_is_logged(cluster):
    secrets = [TOKEN_SECRET, CLIENT_SECRET, "a-wrong-guess", *map(password, USERS)]
    secrets += [base64.b64encode(b'{"alg":"ES256"').decode()[:16]]
    for server in cluster.servers:
        assert [secret for secret in secrets if secret in server.log()] == []
