"""Behavior of Kafka that clients rely on: error codes by version, and offsets right after an acks=1 write."""

import asyncio
import gc
import struct

import aiokafka
import pytest
from aiokafka.errors import ProducerFenced
from confluent_kafka import IsolationLevel, TopicPartition
from confluent_kafka.admin import OffsetSpec

from Support.broker import eventually
from Support.clients.administration import result
from Support.clients.clients import create_topic
from Support.clients.librdkafka import Producer
from Support.ensemble import is_reference
from Support.formats.wire import Connection, batch, fetch_body, string

pytestmark = pytest.mark.skipif(is_reference(), reason="ZooKeeper does not speak Kafka's protocol")
NOT_LEADER_OR_FOLLOWER = 6
ROUNDS = 20


@pytest.mark.parametrize("adds", ["partition", "offsets"])
def test_aiokafka_recognizes_fencing(broker, topic, adds):
    create_topic(broker.bootstrap, topic)

    async def write(producer):
        async with producer.transaction():
            if adds == "partition":
                await producer.send_and_wait(topic, b"late", partition=0)
            else:
                await producer.send_offsets_to_transaction({aiokafka.TopicPartition(topic, 0): 0}, topic)

    async def run():
        options = {"bootstrap_servers": broker.bootstrap, "transactional_id": topic}
        async with aiokafka.AIOKafkaProducer(**options) as old, aiokafka.AIOKafkaProducer(**options):
            with pytest.raises(ProducerFenced):
                await write(old)

    asyncio.run(run())
    # aiokafka abandons failed futures, which log when they are collected. Keep that in this test's output.
    gc.collect()


@pytest.mark.parametrize("call", ["latest", "read_committed", "max_timestamp", "by_time", "delete", "delete_all"])
def test_acks_1_record_is_visible_at_once(broker, confluent, topic, call):
    create_topic(broker.bootstrap, topic, retention_ms=-1)
    producer = Producer({"bootstrap.servers": broker.bootstrap, "acks": 1, "linger.ms": 0})
    producer.list_topics(topic, timeout=10)

    def listed(spec, **options):
        return result(confluent.list_offsets({TopicPartition(topic, 0): spec}, **options)).offset

    def deleted(offset):
        (future,) = confluent.delete_records([TopicPartition(topic, 0, offset)]).values()
        return future.exception(15) or future.result().low_watermark

    end_offset = {
        "latest": lambda _: listed(OffsetSpec.latest()),
        "read_committed": lambda _: listed(OffsetSpec.latest(), isolation_level=IsolationLevel.READ_COMMITTED),
        "max_timestamp": lambda _: listed(OffsetSpec.max_timestamp()) + 1,
        "by_time": lambda count: listed(OffsetSpec.for_timestamp(count)) + 1,
        "delete": deleted,
        "delete_all": lambda _: deleted(-1),
    }[call]
    misses = 0
    for count in range(1, ROUNDS + 1):
        producer.produce(topic, b"value", partition=0, timestamp=count)
        assert producer.flush(10) == 0
        misses += end_offset(count) != count
    assert misses == 0


def partition_errors(server):
    """The error code for partition 0 of topic `t`, by API."""
    partition = struct.pack(">i", 1) + string("t") + struct.pack(">ii", 1, 0)
    # API key, version, body, and the position of the code in the response.
    requests = {
        "Fetch": (1, 4, fetch_body("t", wait_ms=0), 19),
        "ListOffsets": (2, 1, struct.pack(">i", -1) + partition + struct.pack(">q", -1), 15),
        "DeleteRecords": (21, 0, partition + struct.pack(">qi", 0, 1000), 27),
        "OffsetForLeaderEpoch": (23, 2, partition + struct.pack(">ii", -1, 0), 15),
        "DescribeProducers": (61, 0, b"\0\2\2t\2" + bytes(6), 13),
    }
    with Connection(server.address) as connection:
        codes = {"Produce": connection.produce("t", 0, batch([b"value"]))[0]}
        for name, (api, version, body, at) in requests.items():
            (codes[name],) = struct.unpack_from(">h", connection.ask(api, version, body), at)
    return codes


def test_broker_without_a_replica_is_not_leader_or_follower(new_cluster):
    cluster = new_cluster().start()
    former, _, never = cluster.servers
    cluster.create("t", [[1]])
    eventually(lambda: not any(partition_errors(former).values()))
    cluster.tool("topic", "reassign", "t", "--replicas", "2")
    eventually(lambda: cluster.topics(former)["t"][0].replicas == [2])
    eventually(lambda: all(partition_errors(former).values()))
    for server in former, never:
        codes = partition_errors(server)
        assert codes == dict.fromkeys(codes, NOT_LEADER_OR_FOLLOWER)
