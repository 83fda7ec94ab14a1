"""A mirror under crashes, a source that loses data, and clusters with authentication and ACLs."""

import shutil
import struct

import pytest
from confluent_kafka import TopicPartition
from kafka.record.util import calc_crc32c

from Support.broker import eventually
from Support.clients.administration import result
from Support.clients.librdkafka import AdminClient, Producer
from Support.features.mirroring import RunningMirror, bounds, mirror, rows
from Support.formats.wire import Connection, batch
from Support.servers.secured import SecuredCluster, sasl_config, write_config

MIRRORED_EPOCH = 0x8D495252


def mirrored_batch(offset, values):
    plain = batch(values)
    return struct.pack(">q", offset) + plain[8:12] + struct.pack(">I", MIRRORED_EPOCH) + plain[16:]


def test_the_copy_is_exact_after_kills_of_the_mirror_and_of_brokers(new_cluster, tmp_path):
    source, target = new_cluster().start(), new_cluster().start()
    source.create("t")
    producer = Producer(
        source.client_config({"enable.idempotence": True, "compression.type": "lz4", "batch.size": 20_000})
    )
    for number in range(30_000):
        producer.produce("t", b"%d" % number * 20, partition=number % 3)
    assert producer.flush(60) == 0

    (tmp_path / "second").mkdir()
    with RunningMirror(source, target, tmp_path, "--max-rate", "20kB") as running:
        for _ in range(3):
            eventually(lambda: running.progress.get("copiedRecords"), 60, what="progress")
            assert running.progress["lag"] > 0
            running.restart()
        target.crash(target.servers[0])
        source.crash(source.servers[1])
        # Two processes compete for the same partitions.
        with RunningMirror(source, target, tmp_path / "second") as second:
            second.wait_for(partitions=3, lag=0, waitingPartitions=0)
            running.kill()
            source.write("t", {index: [b"late"] for index in range(3)})
            target.crash()
            target.start()
            eventually(lambda: '"lag":0' in mirror(source, target, "status", "--json"), 60, what="the copy")
    target.wait_in_sync()
    assert rows(target, "t") == rows(source, "t") and bounds(target, "t") == (0, 10_001)


def test_a_source_with_another_history_is_not_appended(new_cluster, tmp_path):
    source, target = new_cluster(1).start(), new_cluster(1).start()
    for topic in ["restored", "recreated", "outrun"]:
        source.create(topic)
        source.write(topic, {0: [b"a"]})
    (directory,) = source.servers[0].log_dirs
    source.stop()
    shutil.copytree(directory, tmp_path / "backup")
    source.start().write("restored", {0: [b"lost"]})
    mirror(source, target, "--once")

    source.stop()
    shutil.rmtree(directory)
    shutil.copytree(tmp_path / "backup", directory)
    source.start().write("restored", {0: [b"other", b"more"]})
    source.tool("topic", "delete", "recreated")
    source.create("recreated")
    source.write("recreated", {0: [b"x", b"y"]})
    source.write("outrun", {0: [b"b", b"c", b"d"]})
    admin = AdminClient(source.client_config())
    result(admin.delete_records([TopicPartition("outrun", 0, 3)]))

    output = mirror(source, target, "--once", code=1)
    assert "restored-0: the source has another record at offset 1" in output
    assert "topic recreated: it was deleted and re-created" in output
    assert "outrun-0: the source deleted offsets 1 to 2 before they were copied" in output
    assert "nothing was promoted" in mirror(source, target, "promote", "restored", code=1)
    assert target.values("restored") == {0: [b"a", b"lost"]} and target.values("recreated") == {0: [b"a"]}
    assert rows(target, "outrun") == rows(source, "outrun")

    target.tool("topic", "delete", "restored", "recreated")
    mirror(source, target, "--once", "--accept-loss")
    assert all(rows(target, topic) == rows(source, topic) for topic in ["restored", "recreated"])


def test_offsets_beyond_32_bits_are_kept(new_cluster):
    source, target = new_cluster(1).start(), new_cluster().start()
    far = 40_000_000_000
    source.tool("topic", "create", "t", "--config", "mirror.source=elsewhere/")
    with Connection(("127.0.0.1", source.servers[0].port)) as connection:
        eventually(lambda: connection.produce("t", 0, mirrored_batch(5, [b"misplaced"]))[0] == 1, what="the leader")
        for offset in range(0, far, 2_000_000_000):
            # The batch covers offsets that have no record.
            wide = bytearray(mirrored_batch(offset, [b"old"]))
            struct.pack_into(">i", wide, 23, 2_000_000_000 - 1)
            struct.pack_into(">I", wide, 17, calc_crc32c(bytes(wide[21:])))
            assert connection.produce("t", 0, bytes(wide))[0] == 0
        assert connection.produce("t", 0, mirrored_batch(far, [b"new"])) == (0, far)
    admin = AdminClient(source.client_config())
    result(admin.delete_records([TopicPartition("t", 0, far)]))

    mirror(source, target, "--once")
    target.wait_in_sync()
    target.crash()
    target.start().wait_in_sync()
    assert bounds(target, "t") == (far, far + 1) and rows(target, "t") == rows(source, "t")


@pytest.fixture
def secured_pair(tmp_path):
    pair = [SecuredCluster(tmp_path / name) for name in ("source", "target")]
    yield [cluster.start() for cluster in pair]
    for cluster in pair:
        cluster.shut_down()


def test_acls_are_copied_and_choosing_offsets_needs_alter(secured_pair, new_cluster, tmp_path):
    source, target = secured_pair
    source.create("t")
    source.write("t", {0: [b"a"]})
    grant = ["--principal", "User:alice", "--topic", "t"]
    source.tool("acl", "add", *grant, "--operation", "write", "--operation", "describe-configs")
    source.tool("acl", "add", "--principal", "User:bob", "--topic", "t", "--operation", "read", "--deny")
    credentials = ["--from-config", source.admin_config]

    assert "--from-config" in mirror(source, target, "--once", code=1)
    open_target = new_cluster(1).start()
    output = mirror(source, open_target, "--once", *credentials, "--replication-factor", 1, code=1)
    assert "no authorizer" in output and open_target.topics() == {}

    with RunningMirror(source, target, tmp_path, *credentials, "--command-config", target.admin_config) as running:
        running.wait_for(copiedRecords=1)
        assert target.tool("acl", "list") == source.tool("acl", "list")
        source.tool("acl", "remove", "--principal", "User:bob", "--topic", "t", "--operation", "read", "--deny")
        eventually(lambda: "bob" not in target.tool("acl", "list"), what="the revoked ACL")

    source.write("t", {0: [b"b"]})
    alice = write_config(tmp_path / "alice.properties", sasl_config(target.authority, "alice"))
    options = [*credentials, "--command-config", alice, "--no-acls", "--no-groups"]
    with RunningMirror(source, target, tmp_path, *options) as running:
        running.wait_for_error("t-0: the target: TOPIC_AUTHORIZATION_FAILED")
    assert bounds(target, "t") == (0, 1)
