"""Uploads, reads and deletions with a directory as the object store."""

import shutil

import pytest

from Support.broker import eventually
from Support.clients.clients import AioKafka, KafkaPython, Kcat
from Support.clients.http_api import API
from Support.clients.librdkafka import Producer
from Support.clients.share_workers import drain, now_ms, share_consumer
from Support.cluster import logged, metric
from Support.features.mirroring import RunningMirror, transactional_producer
from Support.features.tiering import (
    COMPACTED,
    EARLIEST,
    EARLIEST_LOCAL,
    FIRST_PENDING,
    LAST_TIERED,
    LATEST,
    MAX_TIMESTAMP,
    TIERED,
    contents,
    fetch,
    holds,
    leader,
    numbered,
    offset,
    properties,
    wait_evicted,
    wait_restore_point,
)
from Support.formats.share_wire import error


@pytest.fixture
def bucket(tmp_path):
    return tmp_path / "bucket"


@pytest.fixture
def start(new_cluster, bucket):
    return lambda count=1, extra={}: new_cluster(count, properties(f"file://{bucket}") | extra).start()


def test_every_reader_gets_remote_records(start, new_cluster, tmp_path):
    cluster, values, began = start(), numbered(3000, size=1000), now_ms() - 100_000
    server = cluster.servers[0]
    cluster.create("t", [[1]], TIERED)
    assert [offset(cluster, "t", kind) for kind in (LAST_TIERED, FIRST_PENDING)] == [-1, 0]
    producer = Producer(cluster.client_config({"batch.num.messages": 70, "enable.idempotence": True}))
    for number, value in enumerate(values):
        producer.produce("t", value, timestamp=began + (50_000 if number == 2500 else number))
    assert producer.flush(60) == 0
    wait_evicted(cluster, "t")
    assert sum(path.stat().st_size for path in server.partition_directory("t").glob("*.log")) == 0
    cluster.crash()
    cluster.start()

    expected = {
        EARLIEST: 0,
        EARLIEST_LOCAL: 3000,
        LAST_TIERED: 2999,
        FIRST_PENDING: 3000,
        MAX_TIMESTAMP: 2500,
        0: 0,
        began + 1234: 1234,
        began + 2900: 2500,
        began + 50_001: -1,
    }
    assert {kind: offset(cluster, "t", kind) for kind in expected} == expected
    page = API(server.http_port).get("topics/t/records", order="newest", limit=2)["items"]
    assert [record["offset"] for record in page] == [2999, 2998]
    assert cluster.values("t") == {0: values}
    for client in KafkaPython(), AioKafka(), Kcat():
        assert [record.value for record in client.consume(server.bootstrap, "t", 0, start=1111, count=1889)] == values[
            1111:
        ]

    cluster.tool("config", "set", "--group", "workers", "share.auto.offset.reset=by_duration:PT1H")
    with share_consumer(cluster.client_config(), "workers", "t") as worker:
        assert [task.value() for task in drain(worker, 3000)] == values

    target = new_cluster(1).start()
    with RunningMirror(cluster, target, tmp_path, "--topic", "t"):
        eventually(
            lambda: "t" in target.topics() and offset(target, "t", LATEST) == 3000, timeout=60, what="the mirror"
        )
    assert target.values("t") == {0: values}


def test_one_fetch_returns_many_remote_partitions(start):
    cluster = start()
    cluster.create("t", [[1]] * 20, TIERED)
    cluster.write("t", {partition: numbered(5) for partition in range(20)})
    wait_evicted(cluster, "t")
    # A starting broker loads manifests too, so each round finds different ones in the cache.
    for _ in range(10):
        cluster.stop()
        cluster.start()
        parts = fetch(cluster.servers[0], {("t", partition): 0 for partition in range(20)})
        assert [(error(part), bool(part["records"])) for part in parts] == [("NONE", True)] * 20


def test_transactions_that_span_uploads_keep_their_outcome(start):
    cluster = start()
    cluster.create("t", [[1]], TIERED)
    aborting, committing = (transactional_producer(cluster, name) for name in "ac")
    for producer, value in (aborting, b"aborted"), (committing, b"committed"):
        producer.begin_transaction()
        producer.produce("t", value)
        assert producer.flush(30) == 0
    wait_restore_point(cluster)
    assert (offset(cluster, "t", LAST_TIERED), offset(cluster, "t", EARLIEST_LOCAL)) == (1, 0)
    committing.commit_transaction(30)
    aborting.abort_transaction(30)
    wait_evicted(cluster, "t")
    assert cluster.values("t") == {0: [b"committed"]}


def test_deletions_leave_no_objects(start, bucket):
    cluster, names = start(), ["trimmed", "sized", "expired", "disabled", "deleted"]
    for name in names:
        cluster.create(name, [[1]], TIERED)
    for age in b"old", b"new":
        for name in names:
            cluster.write(name, {0: [age + name.encode()]})
        for name in names:
            wait_evicted(cluster, name)
    assert all(holds(bucket, b"old" + name.encode()) for name in names)

    cluster.tool(
        "topic", "alter", "trimmed", "--config", "remote.log.copy.disable=true", "--config", "local.retention.ms=-2"
    )
    cluster.write("trimmed", {0: [b"local"]})
    cluster.tool("topic", "trim", "trimmed", "--partition", 0, "--before", 1, "--yes")
    assert error(fetch(cluster.servers[0], {("trimmed", 0): 0})[0]) == "OFFSET_OUT_OF_RANGE"
    cluster.tool("topic", "alter", "sized", "--config", "retention.bytes=10")
    cluster.tool("topic", "alter", "expired", "--config", "retention.ms=1")
    off = ["topic", "alter", "disabled", "--config", "remote.storage.enable=false"]
    assert "remote.log.delete.on.disable" in cluster.tool(*off, code=1)
    cluster.tool(*off, "--config", "remote.log.delete.on.disable=true")
    cluster.tool("topic", "delete", "deleted")
    eventually(
        lambda: sorted(path.suffix for path in contents(bucket)) == [".log", ".log", ".manifest", ".manifest"],
        timeout=60,
        what="the collection",
    )
    assert [cluster.values(name)[0] for name in names[:4]] == [[b"newtrimmed", b"local"], [b"newsized"], [], []]

    cluster.tool("topic", "alter", "disabled", "--config", "remote.storage.enable=true")
    cluster.write("disabled", {0: [b"again"]})
    wait_evicted(cluster, "disabled")
    assert [(record.offset(), record.value()) for record in cluster.read("disabled")[0]] == [(2, b"again")]


def test_a_compacted_topic_stays_local_and_deleted_keys_leave_the_bucket(start, bucket):
    cluster = start()
    cluster.create("c", [[1]], COMPACTED | {"local.retention.ms": "1"})
    producer = Producer(cluster.client_config())
    producer.produce("c", b"stays", b"other")
    producer.produce("c", b"private value", b"private key")
    assert producer.flush(30) == 0
    eventually(lambda: holds(bucket, b"private value"), timeout=30, what="the backup")
    producer.produce("c", None, b"private key")
    assert producer.flush(30) == 0
    eventually(lambda: not holds(bucket, b"private"), timeout=60, what="the deletion")
    assert holds(bucket, b"stays") and offset(cluster, "c", EARLIEST_LOCAL) == 0


@pytest.mark.parametrize("is_missing", [True, False])
def test_a_lost_object_is_an_error_and_not_a_gap(start, bucket, is_missing):
    cluster = start()
    server = cluster.servers[0]
    cluster.create("t", [[1]], TIERED)
    for value in b"first", b"second":
        cluster.write("t", {0: [value]})
        wait_evicted(cluster, "t")
    path, data = next(iter(contents(bucket, "*/topics/*/0/*.log").items()))
    # The batch's own checksum does not cover its offset.
    path.unlink() if is_missing else path.write_bytes(data[:7] + b"\x01" + data[8:])
    assert error(fetch(server, {("t", 0): 0})[0]) == "KAFKA_STORAGE_ERROR"
    assert error(fetch(server, {("t", 0): 0}, wait_ms=1500)[0]) == "KAFKA_STORAGE_ERROR"
    assert fetch(server, {("t", 0): 1})[0]["records"]
    eventually(lambda: logged(server, "missing or corrupt", path.name))
    assert metric(server, "broker_remote_lost_reads_total") > 0
    path.write_bytes(data)
    assert cluster.values("t") == {0: [b"first", b"second"]}


def test_a_new_replica_copies_no_uploaded_records_and_can_lead(start):
    cluster, values = start(3, {"follower.fetch.last.tiered.offset.enable": "true"}), numbered(300)
    cluster.create("t", [[1, 2]], {"remote.storage.enable": "true", "local.retention.ms": "3600000"})
    cluster.write("t", {0: values})
    eventually(lambda: offset(cluster, "t", LAST_TIERED) == 299, timeout=30)
    cluster.tool("topic", "reassign", "t", "--replicas", "3,2", "--wait")
    assert leader(cluster, "t").number == 3
    cluster.write("t", {0: [b"next"]})
    assert cluster.values("t") == {0: [*values, b"next"]}
    starts = [min(int(path.stem) for path in s.partition_directory("t").glob("*.log")) for s in cluster.servers[1:]]
    assert starts == [0, 300]
    cluster.tool("topic", "reassign", "t", "--replicas", "2", "--wait")
    assert offset(cluster, "t", EARLIEST_LOCAL) == 0


@pytest.mark.parametrize("retention", ["-2", "3600000"])
def test_records_within_the_local_retention_stay_when_tiering_ends_after_a_move(start, retention):
    cluster, values = start(2), numbered(300)
    cluster.create("t", [[1]], {"remote.storage.enable": "true", "local.retention.ms": retention})
    cluster.write("t", {0: values})
    eventually(lambda: offset(cluster, "t", LAST_TIERED) == 299, timeout=30)
    cluster.tool("topic", "reassign", "t", "--replicas", "2", "--wait")
    off = "--config=remote.storage.enable=false", "--config=remote.log.delete.on.disable=true"
    cluster.tool("topic", "alter", "t", *off)
    eventually(lambda: offset(cluster, "t", LAST_TIERED) == -1, what="the end of tiering")
    assert cluster.values("t") == {0: values}


def test_a_cluster_whose_disks_were_rolled_back_leaves_the_bucket_alone(start, bucket, tmp_path):
    cluster = start()
    server = cluster.servers[0]
    cluster.create("t", [[1]], TIERED)
    cluster.write("t", {0: [b"zero"]})
    wait_restore_point(cluster)
    cluster.stop()
    shutil.copytree(server.log_dirs[0], tmp_path / "backup")
    cluster.start()
    for value in b"one", b"two":
        cluster.write("t", {0: [value]})
        wait_restore_point(cluster)
    cluster.stop()
    before = contents(bucket, "*/topics/*/0/*.log")
    shutil.rmtree(server.log_dirs[0])
    shutil.copytree(tmp_path / "backup", server.log_dirs[0])
    cluster.start().write("t", {0: [b"other"]})
    eventually(lambda: logged(server, "cloned or rolled back"), timeout=30)
    assert before.items() <= contents(bucket).items()


def test_a_batch_larger_than_the_cache_and_from_the_future_is_evicted_and_read(start):
    cluster = start(1, {"remote.storage.cache.bytes": 1 << 20, "message.max.bytes": 3 << 20})
    cluster.create("t", [[1]], TIERED | {"segment.bytes": str(4 << 20), "message.timestamp.after.max.ms": str(2**62)})
    producer = Producer(cluster.client_config({"message.max.bytes": 3 << 20}))
    producer.produce("t", bytes(2 << 20), timestamp=2 * now_ms())
    assert producer.flush(30) == 0
    wait_evicted(cluster, "t")
    assert cluster.values("t") == {0: [bytes(2 << 20)]}


def test_the_dead_letters_of_a_tiered_queue_are_tiered(start):
    cluster = start()
    cluster.tool("queue", "create", "jobs", "--config", "remote.storage.enable=true")
    assert "remote.storage.enable=true" in cluster.tool("topic", "describe", "jobs.dead")
