"""Responses that are shaped around the limits of particular clients."""

import time

import pytest

from Support.broker import eventually
from Support.clients.clients import AioKafka, Confluent, KafkaPython, Kcat
from Support.formats.share_wire import Topic, batches, call, error, one_broker, record


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    yield from one_broker(tmp_path_factory.mktemp("workarounds"), {"log.cleaner.backoff.ms": 50})


def fetch(topic, version, offset, **fields):
    topics = [{"topic": topic.name, "partitions": [{"fetchOffset": offset, "partitionMaxBytes": 1 << 20, **fields}]}]
    response = call(topic.leader(), "Fetch", version, topics=topics)
    return batches.decode_batches(response["responses"][0]["partitions"][0]["records"])


@pytest.fixture(scope="module")
def emptied(cluster):
    """A log with a record at offset 0, and none from there to its end at 10."""
    topic = Topic(cluster, config={"cleanup.policy": "compact", "max.compaction.lag.ms": 100, "delete.retention.ms": 1})
    topic.put(record(b"kept", b"a"))
    topic.put(*[record(None, b"b")] * 9)
    eventually(lambda: [batch["records"] for batch in fetch(topic, 12, 1)] == [[]], 30, what="an empty batch")
    return topic


@pytest.mark.parametrize("version, epoch, marker", [(4, -1, 9), (11, -1, 9), (10, 0, 9), (10, -1, 2)])
def test_an_older_fetch_gets_a_control_record_instead_of_only_an_empty_batch(emptied, version, epoch, marker):
    (batch,) = fetch(emptied, version, 3, currentLeaderEpoch=epoch)
    assert batch["control"] and [one["offset"] for one in batch["records"]] == [marker]
    assert batch["baseOffset"] + batch["lastOffsetDelta"] == 9


@pytest.mark.parametrize("client", [Confluent(), KafkaPython(), AioKafka(), Kcat()], ids=lambda client: client.name)
def test_clients_reach_the_end_and_deliver_no_placeholder(emptied, client):
    began = time.monotonic()
    assert client.consume(emptied.leader().bootstrap, emptied.name, 0, start=3, timeout=60) == []
    assert time.monotonic() - began < 60


def test_offsets_join_a_transaction_before_any_group_exists(new_cluster):
    cluster = new_cluster(1).start()
    (server,) = cluster.servers
    call(server, "FindCoordinator", 3, key="t", keyType=1)
    begin = {"transactionalId": "t", "transactionTimeoutMs": 60_000}
    (producer,) = eventually(lambda: [r for r in [call(server, "InitProducerId", 1, **begin)] if error(r) == "NONE"])
    assert "__consumer_offsets" not in cluster.topics()
    ids = {name: producer[name] for name in ("producerId", "producerEpoch")}
    assert error(call(server, "AddOffsetsToTxn", 1, transactionalId="t", groupId="g", **ids)) == "NONE"
