"""An application that keeps running while its topic is deleted and restored."""

import json
from contextlib import suppress

import pytest
from confluent_kafka import TopicPartition

from Support.broker import eventually, needletail
from Support.clients.librdkafka import Consumer
from Support.features.backups import BACKED_UP
from Support.features.mirroring import transactional_producer
from Support.features.tiering import RETAINED, numbered, properties, wait_restore_point


@pytest.fixture
def cluster(new_cluster, tmp_path):
    heartbeats = {"group.consumer.heartbeat.interval.ms": 500, "group.consumer.min.heartbeat.interval.ms": 500}
    cluster = new_cluster(1, properties(f"file://{tmp_path}/bucket") | RETAINED | heartbeats).start()
    for topic in "orders", "payments":
        cluster.create(topic, [[1]], BACKED_UP)
    return cluster


def interrupt_restore(cluster, tmp_path):
    """It stops at a corrupt object, after it has created the topic. Returns the objects as they were."""
    intact = {}
    for path in tmp_path.glob("bucket/**/*"):
        # The broker may delete an unused object at any time.
        with suppress(FileNotFoundError, IsADirectoryError):
            if b"98." in (data := path.read_bytes()) and b"99." in data:
                intact[path] = data
                path.write_bytes(data.replace(b"99.", b"99!"))
    assert "--force" in cluster.tool("topic", "restore", "orders", code=1)
    assert "restore of topic orders is unfinished" in cluster.tool("cluster", "status", code=1)
    assert "orders" not in cluster.topics()
    return intact


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_running_group_repeats_nothing_and_keeps_reading_its_other_topic(cluster, tmp_path, protocol):
    settings = {
        "group.id": "billing",
        "group.protocol": protocol,
        "auto.offset.reset": "earliest",
        "auto.commit.interval.ms": 100,
        "topic.metadata.refresh.interval.ms": 300,
        "topic.metadata.propagation.max.ms": 0,
    }
    consumer, seen = Consumer(cluster.client_config(settings)), []

    def poll():
        seen.extend(record.value() for record in consumer.consume(100, 0.1) if not record.error())
        return seen

    consumer.subscribe(["orders", "payments"])
    cluster.write("orders", {0: numbered(100)})
    eventually(lambda: len(poll()) == 100 and cluster.committed("billing", "orders") == 100, 40)
    wait_restore_point(cluster)
    cluster.tool("topic", "delete", "orders", "--yes")
    eventually(lambda: poll() and [place.topic for place in consumer.assignment()] == ["payments"], 40)

    intact = interrupt_restore(cluster, tmp_path)
    cluster.write("payments", {0: [b"payment"]})
    eventually(lambda: b"payment" in poll(), 40)
    for path, data in intact.items():
        path.write_bytes(data)

    # The broker remembers a failed read for half a second.
    command = "topic", "restore", "orders", "--json", "-b", cluster.servers[0].bootstrap
    assert json.loads(eventually(lambda: needletail(*command).stdout, 20, every=0.5))["groups"] == ["billing"]
    cluster.write("orders", {0: [b"new"]})
    eventually(lambda: b"new" in poll(), 40)
    consumer.close()
    assert seen == [*numbered(100), b"payment", b"new"]


def test_an_abandoned_restore_leaves_no_position_ahead_of_its_records(cluster, tmp_path):
    cluster.write("orders", {0: numbered(100)})
    cluster.commit("billing", "orders", 100)
    wait_restore_point(cluster)
    cluster.tool("topic", "delete", "orders", "--yes")
    interrupt_restore(cluster, tmp_path)
    cluster.tool("mirror", "promote", "orders", "--force")
    assert "orders" in cluster.topics() and cluster.committed("billing", "orders") < 0


def test_only_committed_transactions_count_and_a_copy_gets_positions_on_request(cluster):
    cluster.write("orders", {0: numbered(10)})
    consumer = Consumer(cluster.client_config({"group.id": "billing"}))
    producer = transactional_producer(cluster, "writer")
    for position, end in (3, producer.commit_transaction), (5, producer.abort_transaction), (7, None):
        producer.begin_transaction()
        producer.send_offsets_to_transaction(
            [TopicPartition("orders", 0, position)], consumer.consumer_group_metadata(), 30
        )
        if end:
            end(30)
    wait_restore_point(cluster)
    producer.abort_transaction(30)
    consumer.close()
    assert "billing" in cluster.tool("topic", "restore", "orders", "--as=moved", "--positions", "--dry-run")
    cluster.tool("topic", "restore", "orders", "--as=moved", "--positions")
    cluster.tool("topic", "restore", "orders", "--as=copy")
    cluster.tool("topic", "delete", "orders", "--yes")
    cluster.tool("topic", "restore", "orders", "--no-positions")
    assert cluster.committed("billing", "moved") == 3
    assert cluster.committed("billing", "copy") < 0 and cluster.committed("billing", "orders") < 0
