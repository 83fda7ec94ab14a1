"""One flipped bit that no checksum covers, on one of three replicas, must not change what consumers read."""

import time

import pytest
from confluent_kafka import TopicPartition
from kafka.record.default_records import DefaultRecordBatchBuilder

from Support.broker import eventually
from Support.clients.librdkafka import AdminClient, Producer
from Support.cluster import logged, with_retries
from Support.faults.bit_flips import (
    COMPACT,
    COUNT,
    EXPECTED,
    RECORDS,
    compact,
    elect_first,
    flip,
    read,
    start,
    with_control,
)
from Support.formats.segments import partition_batches, segment_files, written_batches
from Support.formats.wire import Connection


def write(cluster, records):
    """One batch for each record."""
    with Connection(cluster.servers[0].address) as link:
        for offset, (key, value) in enumerate(records):
            builder = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 20)
            builder.append(0, int(time.time() * 1000), key, value, [])
            assert link.produce("t", 0, bytes(builder.build())) == (0, offset)
    for server in cluster.servers:
        written_batches(server.partition_directory("t"), len(records))


def write_transactions(cluster):
    producer = Producer(cluster.client_config({"transactional.id": "p"}))
    with_retries(lambda: producer.init_transactions(30))
    for keys in ["a", "b", "xyz"]:
        producer.begin_transaction()
        for key in keys:
            producer.produce("t", b"value", key)
        assert producer.flush(30) == 0
        (producer.abort_transaction if keys == "xyz" else producer.commit_transaction)(30)
    for server in cluster.servers:
        written_batches(server.partition_directory("t"), 8)
    assert read(cluster) == [(0, b"a"), (2, b"b")]


def flip_header(server, offset, byte, bit):
    directory = server.partition_directory("t")
    (segment,) = segment_files(directory)
    (found,) = (one for one in partition_batches(directory) if one.base_offset == offset)
    flip(segment, found.position + byte, bit)


@with_control
def test_a_corrupt_start_offset_deletes_nothing_on_other_replicas(new_cluster, flips):
    cluster, first = start(new_cluster)
    write(cluster, RECORDS)
    admin = AdminClient(cluster.client_config())
    for future in admin.delete_records([TopicPartition("t", 0, 10)]).values():
        future.result(30)
    first.stop()
    file = first.log_dirs[0] / "log-start-offset-checkpoint"
    position = file.read_bytes().index(b"\nt 0 10\n") + 5
    if flips:
        flip(file, position, 8)  # 10 becomes 90.
    first.start(40)
    elect_first(cluster)
    time.sleep(3)
    first.stop()
    cluster.wait_in_sync()
    assert read(cluster) == EXPECTED[10:]


@with_control
def test_a_follower_with_a_corrupt_last_offset_keeps_the_record(new_cluster, flips):
    cluster, first = start(new_cluster)
    write(cluster, RECORDS)
    first.stop()
    if flips:
        flip_header(first, COUNT - 1, 6, 16)  # 149 becomes 4245.
    cluster.wait_in_sync()
    cluster.write("t", {0: [b"later"]})
    first.start(40)
    elect_first(cluster)
    assert read(cluster) == [*EXPECTED, (COUNT, None)]


@with_control
def test_a_corrupt_last_offset_does_not_spread_after_all_brokers_crash(new_cluster, flips):
    cluster, first = start(new_cluster, {"write.caching": "true"})
    write(cluster, RECORDS)
    cluster.crash()
    if flips:
        flip_header(first, COUNT - 1, 6, 16)
    cluster.start().wait_in_sync(90)
    cluster.write("t", {0: [b"later"]})
    cluster.stop()
    ends = [[one.base_offset for one in partition_batches(s.partition_directory("t"))][148:] for s in cluster.servers]
    assert ends == [[148, 149, 150]] * 3


@pytest.mark.parametrize("place", ["control", "txnindex", "offset"])
def test_compaction_keeps_committed_records(new_cluster, place):
    cluster, first = start(new_cluster, COMPACT)
    write_transactions(cluster)
    first.stop()
    (index,) = first.partition_directory("t").glob("*.txnindex")
    assert index.read_bytes()[17] == 4
    if place == "txnindex":
        flip(index, 17, 4)  # The aborted transaction seems to begin at 0.
    first.start(40)
    elect_first(cluster)
    if place == "offset":
        flip_header(first, 2, 7, 4)  # 2 becomes 6, which is inside the aborted transaction.
    compact(cluster)
    assert read(cluster) == [(0, b"a"), (2, b"b")]


@with_control
def test_compaction_does_not_revive_a_deleted_key(new_cluster, flips):
    cluster, first = start(new_cluster, COMPACT)
    special = {20: (b"deleted", b"value"), 30: (b"deleted", None)}
    write(cluster, [special.get(offset, (b"kept", b"value")) for offset in range(COUNT)])
    if flips:
        flip_header(first, 20, 7, 64)  # 20 becomes 84, which is after the tombstone.
    compact(cluster, rounds=2)
    state = {message.key(): message.value() for message in cluster.read("t")[0]}
    assert [key for key, value in state.items() if value] == [b"kept"]


@with_control
def test_compaction_survives_a_corrupt_batch_length(new_cluster, flips):
    cluster, first = start(new_cluster, COMPACT)
    write(cluster, RECORDS)
    if flips:
        flip_header(first, 20, 9, 16)  # One MiB more.
    compact(cluster)
    assert read(cluster) == EXPECTED


def test_the_scan_reports_a_corrupt_transaction_index_and_its_remedy_works(new_cluster):
    cluster = new_cluster(1, {"log.scrub.interval.ms": 1000}).start()
    cluster.create("t")
    server = cluster.servers[0]
    write_transactions(cluster)
    server.stop()
    (index,) = server.partition_directory("t").glob("*.txnindex")
    flip(index, 17, 1)  # The aborted transaction seems to begin at 5.
    server.start()
    eventually(lambda: logged(server, "A transaction index is corrupt"), 60)
    server.stop()
    index.unlink()
    server.start()
    assert read(cluster) == [(0, b"a"), (2, b"b")]
