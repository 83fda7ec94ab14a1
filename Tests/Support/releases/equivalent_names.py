"""Writes the archives in StoredData/Names/ with a release that merged equivalent Unicode spellings.

    PYTHONPATH=Tests .venv/bin/python Tests/Support/releases/equivalent_names.py BINARY RELEASE

test_names.py opens them with the current binary.
"""

import struct
import sys
import tarfile
import tempfile
from pathlib import Path

from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource

from Support.clients.administration import result
from Support.clients.coordination import client
from Support.clients.librdkafka import AdminClient, Producer
from Support.cluster import Cluster, write_snapshot
from Support.formats import wire
from Support.releases.stored_data import ARCHIVES, NO_EXPIRY, RECORDED_PORTS, without_owner

NAME_ARCHIVES = ARCHIVES / "Names"
NFC, NFD, KELVIN = "\u00e9", "e\u0301", "\u212a"
# The last two form one grapheme with an adjacent slash.
ZNODES = [NFC, NFD, "K", KELVIN, "\u0301", "\u0600"]
# Spellings meet only if they hash to the same coordinator partition.
PROPERTIES = NO_EXPIRY | {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}
SESSION_TIMEOUT = "consumer.session.timeout.ms"
ADD_PARTITIONS_TO_TXN, END_TXN = 24, 26


def set_session_timeout(cluster: Cluster, group: str, value: str | None) -> None:
    operation = AlterConfigOpType.DELETE if value is None else AlterConfigOpType.SET
    entry = ConfigEntry(SESSION_TIMEOUT, value, incremental_operation=operation)
    admin = AdminClient(cluster.client_config())
    result(admin.incremental_alter_configs([ConfigResource("group", group, incremental_configs=[entry])]))


def initialized(cluster: Cluster, name: str) -> Producer:
    producer = Producer(cluster.client_config({"transactional.id": name}))
    producer.list_topics("K", timeout=10)
    producer.init_transactions(30)
    return producer


def open_transaction(cluster: Cluster, name: str, value: bytes) -> Producer:
    producer = initialized(cluster, name)
    producer.begin_transaction()
    producer.produce("K", value, partition=0)
    assert producer.flush(30) == 0
    return producer


def raw_transaction(cluster: Cluster, name: str, topic: str, value: bytes, commit_as: str | None) -> None:
    """Changes spellings within one transaction, which no client library does."""
    server = cluster.servers[0]
    with wire.Connection((server.host, server.port)) as connection:
        response = connection.ask(wire.INIT_PRODUCER_ID, 0, wire.string(name) + struct.pack(">i", 60_000))
        producer = response[6:]
        partitions = struct.pack(">i", 1) + wire.string(topic) + struct.pack(">ii", 1, 0)
        assert connection.ask(ADD_PARTITIONS_TO_TXN, 0, wire.string(name) + producer + partitions)[-2:] == b"\0\0"
        producer_id, epoch = struct.unpack(">qh", producer)
        batch = wire.batch([value], producer_id, epoch, 0, transactional=True)
        request = wire.produce_body("K", 0, batch, transactional_id=name)
        assert connection.ask(wire.PRODUCE, 7, request)[15:17] == b"\0\0"
        if commit_as:
            assert connection.ask(END_TXN, 0, wire.string(commit_as) + producer + b"\1")[-2:] == b"\0\0"


def write_metadata(cluster: Cluster, prefix: str) -> None:
    set_session_timeout(cluster, prefix + NFC, "50000")
    set_session_timeout(cluster, prefix + NFD, "51000")
    set_session_timeout(cluster, f"{prefix}-removed{NFC}", "52000")
    set_session_timeout(cluster, f"{prefix}-removed{NFD}", None)
    with client(cluster.servers[0].zookeeper) as zk:
        for name in ZNODES:
            zk.create(f"/{prefix}/{name}/{name}", makepath=True)
            zk.set(f"/{prefix}/{name}", name.encode())
        zk.delete(f"/{prefix}/{NFC}", recursive=True)


def populate(cluster: Cluster) -> None:
    cluster.create("K")
    write_metadata(cluster, "snapshot")
    write_snapshot(cluster.servers[0])
    write_metadata(cluster, "log")
    for prefix in ("", "deleted"):
        cluster.commit(prefix + NFC, "K", 1)
        cluster.commit(prefix + NFD, "K", 2)
    assert cluster.committed(NFC, "K") == 2, "this release does not merge spellings"
    admin = AdminClient(cluster.client_config())
    result(admin.delete_consumer_groups(["deleted" + NFD]))
    open_transaction(cluster, NFC, b"fenced")
    open_transaction(cluster, NFD, b"committed").commit_transaction(30)
    raw_transaction(cluster, "respelled" + NFC, "K", b"respelled", commit_as="respelled" + NFD)
    open_transaction(cluster, NFD, b"open")
    raw_transaction(cluster, "kelvin", KELVIN, b"open", commit_as=None)
    cluster.write("K", {0: [b"last"]})


def main(program: str, release: str) -> None:
    with tempfile.TemporaryDirectory(prefix="needletail-stored-", dir="/tmp") as directory:
        cluster = Cluster(Path(directory), 1, PROPERTIES)
        ports = iter(RECORDED_PORTS)
        cluster.change_ports(lambda: next(ports))
        cluster.servers[0].program = str(Path(program).resolve())
        try:
            populate(cluster.start())
            cluster.crash()
        finally:
            cluster.close()
        data = cluster.servers[0].log_dirs[0]
        with tarfile.open(NAME_ARCHIVES / f"{release}.tar.xz", "w:xz") as tar:
            tar.add(data, data.relative_to(directory), filter=without_owner)


if __name__ == "__main__":
    main(*sys.argv[1:])
