"""Three brokers behind one address: whichever a connection reaches, it serves every partition (`request.forwarding`)."""

import re
import urllib.request

import confluent_kafka
import pytest
from kafka.admin import KafkaAdminClient
from kafka.errors import KafkaError

from Support.proxies.balancer import Balancer
from Support.broker import eventually, free_port
from Support.clients.clients import AioKafka, Confluent, KafkaPython, Record, confluent_consumer, confluent_producer, create_topic
from Support.clients.librdkafka import AdminClient
from Support.ensemble import is_reference

pytestmark = pytest.mark.skipif(is_reference(), reason="ZooKeeper has no brokers")
PARTITIONS = 6


def behind_a_balancer(ensemble, has_internal=True) -> Balancer:
    """Starts the brokers with one advertised address for all, and one of their own each."""
    port = free_port()
    for server in ensemble.servers:
        names = server.properties["listeners"]
        told = f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{server.quorum_port}"
        if has_internal:
            own = free_port()
            names += f",INTERNAL://127.0.0.1:{own}"
            told += f",INTERNAL://127.0.0.1:{own}"
            server.properties["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT"
        server.properties |= {"listeners": names, "advertised.listeners": told}
    balancer = Balancer(port, [server.address for server in ensemble.servers])
    ensemble.start()
    return balancer


def metric(server, name: str) -> int:
    text = urllib.request.urlopen(server.http + "/metrics", timeout=5).read().decode()
    return int(float(re.search(rf"^{name} (\S+)$", text, re.M).group(1)))


@pytest.fixture
def cluster(make_ensemble):
    ensemble = make_ensemble(3, started=False)
    balancer = behind_a_balancer(ensemble)
    ensemble.bootstrap = f"127.0.0.1:{balancer.listener.getsockname()[1]}"
    eventually(lambda: all(brokers(server.bootstrap) == {1, 2, 3} for server in ensemble.servers), 20, what="three brokers")
    yield ensemble
    balancer.close()


def brokers(bootstrap: str) -> set[int]:
    """Those that a client is told of; none while they are still coming up."""
    try:
        client = KafkaAdminClient(bootstrap_servers=bootstrap, request_timeout_ms=2000)
    except KafkaError:
        return set()
    try:
        return {broker["broker_id"] for broker in client.describe_cluster()["brokers"]}
    except KafkaError:
        return set()
    finally:
        client.close()


def leaders(bootstrap: str, topic: str) -> set[int]:
    found = AdminClient({"bootstrap.servers": bootstrap}).list_topics(topic, 10)
    return {partition.leader for partition in found.topics[topic].partitions.values()}


@pytest.mark.parametrize("client", [Confluent(), KafkaPython(), AioKafka()], ids=lambda client: client.name)
def test_clients_write_and_read_every_partition(cluster, client, topic):
    create_topic(cluster.bootstrap, topic, PARTITIONS)
    eventually(lambda: leaders(cluster.bootstrap, topic) == {1, 2, 3}, what="a leader on each broker")
    for partition in range(PARTITIONS):
        records = [Record(f"{partition}-{index}".encode()) for index in range(50)]
        for codec in ("none", "zstd"):
            client.produce(cluster.bootstrap, topic, partition, records, codec=codec, idempotent=client.name != "aiokafka")
        found = client.consume(cluster.bootstrap, topic, partition, count=100)
        assert [record.value for record in found] == [record.value for record in records] * 2
        assert [record.offset for record in found] == list(range(100))
    passed_on = sum(metric(server, "broker_forwarded_requests_total") for server in cluster.servers)
    assert passed_on > 0, "no connection reached the wrong broker: this tests nothing"


def test_one_consumer_reads_all_partitions_while_they_are_written(cluster, topic):
    create_topic(cluster.bootstrap, topic, PARTITIONS)
    consumer = confluent_consumer(cluster.bootstrap, enable_partition_eof=False)
    consumer.assign([confluent_kafka.TopicPartition(topic, partition, 0) for partition in range(PARTITIONS)])
    producer = confluent_producer(cluster.bootstrap, linger_ms=5, enable_idempotence=True)
    wanted, errors, found = 3000, [], {partition: [] for partition in range(PARTITIONS)}
    for index in range(wanted):
        producer.produce(topic, str(index), partition=index % PARTITIONS, on_delivery=lambda error, _: error and errors.append(error))
        if index % 100 == 0:
            producer.poll(0.01)
    assert producer.flush(20) == 0 and not errors

    def read():
        for message in consumer.consume(1000, 0.2):
            assert not message.error(), message.error()
            found[message.partition()].append(int(message.value()))
        return sum(map(len, found.values())) >= wanted
    eventually(read, 30, what="all records")
    consumer.close()
    assert found == {partition: list(range(partition, wanted, PARTITIONS)) for partition in range(PARTITIONS)}


def test_partitions_of_a_dead_broker_come_back_with_it(cluster, topic):
    create_topic(cluster.bootstrap, topic, PARTITIONS)
    client = Confluent()
    for partition in range(PARTITIONS):
        client.produce(cluster.bootstrap, topic, partition, [Record(b"before")])
    victim = cluster.followers()[0]
    victim.kill()
    producer = confluent_producer(cluster.bootstrap, enable_idempotence=True, message_timeout_ms=60_000)
    failures = []
    for partition in range(PARTITIONS):
        producer.produce(topic, b"after", partition=partition, on_delivery=lambda error, _: error and failures.append(error))
    producer.flush(2)
    victim.start()
    assert producer.flush(40) == 0 and not failures, failures
    for partition in range(PARTITIONS):
        found = client.consume(cluster.bootstrap, topic, partition, count=2)
        assert [record.value for record in found] == [b"before", b"after"]


def test_without_addresses_of_their_own_the_brokers_say_what_to_do(make_ensemble):
    ensemble = make_ensemble(3, started=False)
    balancer = behind_a_balancer(ensemble, has_internal=False)
    for server in ensemble.servers:
        eventually(lambda: "inter.broker.listener.name" in server.log(), 10, what=f"a warning of broker {server.number}")
    balancer.close()
