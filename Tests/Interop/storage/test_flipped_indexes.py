"""A flipped bit in an index or a checkpoint loses nothing, and the checks for it leave usable logs alone."""

import struct
import time

import pytest
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource
from kafka.record.default_records import DefaultRecordBatchBuilder

from Support.broker import eventually
from Support.clients.administration import result
from Support.clients.librdkafka import AdminClient, Producer
from Support.cluster import SHORT_WAITS, with_retries
from Support.faults.bit_flips import COMPACT, EXPECTED, QUICK, compact, elect_first, flip, read, start, with_control
from Support.formats.segments import partition_batches, segment_files, written_batches
from Support.formats.share_wire import call
from Support.formats.wire import Connection


def send(server, keys, acks=-1, old=()):
    with Connection(server.address) as link:
        for number, key in enumerate(keys):
            builder = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 20)
            builder.append(0, 1000 if number in old else int(time.time() * 1000), key, b"value", [])
            assert link.produce("t", 0, bytes(builder.build()), acks)[0] == 0


def alter(cluster, config):
    admin = AdminClient(cluster.client_config())
    entries = [ConfigEntry(k, v, incremental_operation=AlterConfigOpType.SET) for k, v in config.items()]
    result(admin.incremental_alter_configs([ConfigResource("topic", "t", incremental_configs=entries)]))


def reassign(cluster, replicas, seconds=60):
    topics = [{"name": "t", "partitions": [{"partitionIndex": 0, "replicas": replicas}]}]
    call(cluster.servers[0], "AlterPartitionReassignments", 0, topics=topics, timeoutMs=10_000)
    eventually(lambda: sorted(cluster.topics()["t"][0].isrs) == replicas, seconds, 0.2, "the reassignment")


def transact(cluster, transactions):
    producer = Producer(cluster.client_config({"transactional.id": "p"}))
    with_retries(lambda: producer.init_transactions(30))
    for key, size, commits in transactions:
        producer.begin_transaction()
        producer.produce("t", b"v" * size, key)
        assert producer.flush(30) == 0
        (producer.commit_transaction if commits else producer.abort_transaction)(30)
    for server in cluster.servers:
        written_batches(server.partition_directory("t"), 2 * len(transactions))


KEYS, COUNT = [key for _, key in EXPECTED], len(EXPECTED)


@with_control
@pytest.mark.parametrize("kind", ["small-append-time", "late-records"])
def test_a_corrupt_time_index_expires_no_segment(new_cluster, kind, flips):
    small = {"internal.segment.bytes": "2000", "message.timestamp.type": "LogAppendTime"}
    is_late = kind == "late-records"
    cluster, first = start(new_cluster, {"internal.segment.bytes": "8000"} if is_late else small)
    send(first, KEYS, old=range(20, 120) if is_late else ())
    first.stop()
    index = min(first.partition_directory("t").glob("*.timeindex"))
    if flips:
        flip(index, index.stat().st_size - 10, 1)  # 35 years earlier.
    first.start(40)
    elect_first(cluster)
    cluster.write("t", {0: [b"later"]})
    time.sleep(5)
    first.stop()
    cluster.wait_in_sync()
    assert read(cluster) == [*EXPECTED, (COUNT, None)]


@pytest.mark.parametrize("place", ["control", "epoch", "high-watermark"])
def test_a_diverged_tail_is_truncated_despite_a_corrupt_checkpoint(new_cluster, place):
    cluster = new_cluster(5, QUICK | SHORT_WAITS).start()  # Brokers 4 and 5 keep the quorum.
    cluster.create("t", [[1, 2, 3]])
    cluster.wait_in_sync()
    first, second, third = cluster.servers[:3]
    send(first, KEYS)
    for server in (third, second):
        server.stop()
        cluster.wait_in_sync()
    send(first, [b"uncommitted"], acks=1)
    first.stop()
    second.start(40)
    third.start(40)
    cluster.wait_in_sync(90)
    cluster.write("t", {0: [b"acknowledged"]})
    expected = [*EXPECTED, (COUNT, None)]
    assert read(cluster) == expected
    if place == "epoch":
        new = written_batches(second.partition_directory("t"), COUNT + 1)[-1].leader_epoch
        file = first.partition_directory("t") / "leader-epoch-checkpoint"
        data = file.read_bytes()
        position = data.rindex(b" ") - 1
        bits = data[position] ^ ord(str(new))
        flip(file, position, bits)
    if place == "high-watermark":
        file = first.log_dirs[0] / "replication-offset-checkpoint"
        flip(file, file.read_bytes().index(b"\nt 0 150\n") + 7, 1)
    first.start(40)
    elect_first(cluster)
    assert read(cluster) == expected


@with_control
def test_compaction_notices_a_corrupt_marker_offset_in_the_index(new_cluster, flips):
    cluster, first = start(new_cluster, {"internal.segment.bytes": "1000"})
    transact(cluster, [("x", 900, False), ("a", 5, True), ("b", 5, True)])
    first.stop()
    (index,) = first.partition_directory("t").glob("*01.txnindex")
    assert struct.unpack(">hqqqq", index.read_bytes())[2:4] == (0, 1)
    if flips:
        flip(index, 25, 4)  # The marker seems to be at 5.
    first.start(40)
    elect_first(cluster)
    alter(cluster, COMPACT | {"max.compaction.lag.ms": "500"})
    compact(cluster)
    time.sleep(5)
    assert read(cluster) == [(2, b"a"), (4, b"b")]


@with_control
def test_a_corrupt_last_stable_offset_exposes_no_aborted_record(new_cluster, flips):
    cluster, first = start(new_cluster)
    transact(cluster, [("x", 5, False), ("y", 5, False), ("a", 5, True)])
    first.stop()
    (index,) = first.partition_directory("t").glob("*.txnindex")
    if flips:
        flip(index, 32, 1)
    first.start(40)
    elect_first(cluster)
    assert read(cluster) == [(4, b"a")]


@pytest.mark.parametrize("last", [3, 4], ids=["control", "one-bit-gap"])
@pytest.mark.parametrize("caching", ["true", "false"])
def test_a_gap_from_compaction_is_not_corruption(new_cluster, caching, last):
    """Nothing is corrupt here."""
    cluster = new_cluster(3, QUICK | SHORT_WAITS).start()
    cluster.create("t", [[1]], COMPACT | {"write.caching": caching, "min.insync.replicas": "1"})
    cluster.wait_in_sync()
    send(cluster.servers[0], [b"k"] * (last + 1))
    compact(cluster)
    alter(cluster, {"cleanup.policy": "delete"})
    reassign(cluster, [2, 3])
    for server in cluster.servers[1:]:
        assert [one.base_offset for one in written_batches(server.partition_directory("t"), last + 1)] == [last]
    cluster.crash()
    cluster.start().wait_in_sync(60)
    assert read(cluster) == [(last, b"k")]


@with_control
def test_a_corrupt_epoch_does_not_stop_compaction(new_cluster, flips):
    cluster = new_cluster(1, QUICK).start()
    cluster.create("t", None, COMPACT)
    directory = cluster.servers[0].partition_directory("t")
    transact(cluster, [("x", 5, False), ("a", 5, True), ("a", 5, True)])
    if flips:
        flip(segment_files(directory)[0], partition_batches(directory)[2].position + 15, 1)
    compact(cluster)
    assert read(cluster) == [(4, b"a")]
