"""Quotas hold real clients to their rates. Only lower bounds on time are checked, so load cannot fail a test."""

import time
from contextlib import closing

import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import NewTopic
from kafka.admin import KafkaAdminClient
from kafka.errors import InvalidReplicationFactorError, ThrottlingQuotaExceededError

from Support.broker import needletail
from Support.clients.administration import result
from Support.clients.clients import create_topic
from Support.clients.librdkafka import AdminClient, Consumer, Producer
from Support.cluster import http_get

RECORD = b"x" * 10_000


@pytest.fixture
def broker(make_broker):
    """Clients can save up one second of their byte rates, and 1,000 of their mutation rate."""
    broker = make_broker(**{"quota.window.num": 2, "controller.quota.window.num": 1000})
    broker.host = "127.0.0.1"
    return broker


def set_quota(broker, client, *words):
    done = needletail("quota", "set", "--client-id", client, *words, "--bootstrap", broker.bootstrap)
    assert done.returncode == 0, done.stderr


def test_producers_and_consumers_are_slowed_and_named_in_the_metrics(broker):
    create_topic(broker.bootstrap, "t")
    set_quota(broker, "slow", "--producer-byte-rate", 200_000, "--consumer-byte-rate", 200_000)
    delays = []
    config = {"bootstrap.servers": broker.bootstrap, "client.id": "slow", "throttle_cb": delays.append}

    start = time.monotonic()
    producer = Producer(config | {"batch.num.messages": 1})
    for _ in range(60):
        producer.produce("t", RECORD)
    assert producer.flush(60) == 0
    assert time.monotonic() - start > 1.8

    start = time.monotonic()
    with Consumer(config | {"group.id": "g", "fetch.max.bytes": 1 << 20}) as consumer:
        consumer.assign([TopicPartition("t", 0, 0)])
        assert [message.value() for message in consumer.consume(60, 60)] == [RECORD] * 60
    # The last response, of up to a second's worth, comes before its delay.
    assert time.monotonic() - start > 0.9

    assert any(event.throttle_time > 0 for event in delays)
    metrics = http_get(broker, "/metrics")[1]
    for quota in ("producer_byte_rate", "consumer_byte_rate"):
        assert f'broker_quota_throttle_seconds_total{{quota="{quota}",user="",client_id="slow"}}' in metrics


def test_partition_changes_are_limited_but_rejected_ones_do_not_count(broker):
    def admin():
        """A new connection, because a throttled one is paused."""
        return closing(KafkaAdminClient(bootstrap_servers=broker.bootstrap, client_id="maker"))

    def create(replicas=1, **counts):
        topics = {name: {"num_partitions": count, "replication_factor": replicas} for name, count in counts.items()}
        with admin() as client:
            return [topic["error_code"] for topic in client.create_topics(topics, raise_errors=False)["topics"]]

    set_quota(broker, "maker", "--controller-mutation-rate", 0.01)
    assert create(replicas=3, t=5000) == [InvalidReplicationFactorError.errno]
    assert create(t=15, u=1) == [0, ThrottlingQuotaExceededError.errno]
    with admin() as client, pytest.raises(ThrottlingQuotaExceededError):
        client.create_partitions({"t": 16})
    with admin() as client, pytest.raises(ThrottlingQuotaExceededError):
        client.delete_topics(["t"])
    # librdkafka's version of CreateTopics does not know the error, and is only delayed.
    old = AdminClient({"bootstrap.servers": broker.bootstrap, "client.id": "maker"})
    result(old.create_topics([NewTopic("u", 1, 1)]))
