"""Fetches of several lagging partitions, whose checksums the broker verifies in more than one pass."""

import struct
import time
from pathlib import Path

import pytest

from Support.broker import eventually
from Support.cluster import Cluster
from Support.formats.wire import Connection, batch, string

MIB = 1 << 20
# These push the earlier batches out of the log's tail, which is served without verification.
PADDING = [batch([b"small"])] * 130


class Client(Connection):
    session = 0

    def fill(self, topic, partitions, batches):
        for index in partitions:
            eventually(lambda: self.produce(topic, index, batches[0])[0] == 0, 30)  # noqa: B023
        for data in batches[1:]:
            head = string(None) + struct.pack(">hii", -1, 30000, 1) + string(topic) + struct.pack(">i", len(partitions))
            self.ask(0, 7, head + b"".join(struct.pack(">ii", index, len(data)) + data for index in partitions))

    def base_offsets(self, topic, offsets, max_bytes=50 * MIB, min_bytes=1, epoch=-1):
        """Fetch v7. The result has the partitions with records."""
        body = struct.pack(">iiiibiii", -1, 500, min_bytes, max_bytes, 0, self.session, epoch, 1) + string(topic)
        body += struct.pack(">i", len(offsets)) + b"".join(struct.pack(">iqqi", *at, -1, MIB) for at in offsets.items())
        response, at, found = self.ask(1, 7, body + bytes(4)), 20 + len(topic), {}
        (self.session,) = struct.unpack_from(">i", response, 6)
        while at < len(response):
            index, error, *_, size = struct.unpack_from(">ihqqqii", response, at)
            assert error == 0
            at, end = at + 38, at + 38 + size
            while at < end:
                offset, length = struct.unpack_from(">qi", response, at)
                found.setdefault(index, []).append(offset)
                at += 12 + length
        return found


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    properties = {"log.scrub.interval.ms": 0, "request.forwarding": "always", "min.insync.replicas": 1}
    started = Cluster(tmp_path_factory.mktemp("backlog"), 2, properties)
    try:
        yield started.start()
    finally:
        started.close()


@pytest.fixture
def client(cluster):
    with Client(cluster.servers[0].address, 60) as connection:
        yield connection


def test_a_later_pass_does_not_accept_a_lowered_offset(cluster, client):
    cluster.create("lowered", [[1], [1]])
    data = batch([bytes(10_000)])
    client.fill("lowered", [0, 1], [data] * 89 + [batch([b"the last"]), *PADDING])
    segment = min(cluster.servers[0].partition_directory("lowered", 1).glob("*.log"))
    eventually(lambda: b"the last" in segment.read_bytes(), 60)
    with segment.open("r+b") as file:
        file.seek(70 * len(data))
        file.write(struct.pack(">q", 66))
    assert client.base_offsets("lowered", {0: 0, 1: 0})[1] == list(range(70))
    assert client.base_offsets("lowered", {1: 0}, min_bytes=2 * MIB)[1] == list(range(70))


def test_recent_records_do_not_take_the_room_of_earlier_partitions(cluster, client):
    cluster.create("order", [[1]] * 8)
    client.fill("order", range(8), [batch([bytes(100_000)])] * 11)
    client.fill("order", range(4), PADDING)
    assert list(client.base_offsets("order", dict.fromkeys(range(8), 0), 4_050_000)) == [0, 1, 2, 3]


def test_batches_that_cannot_fit_are_not_read(cluster, client):
    def bytes_read():
        return int(Path(f"/proc/{cluster.servers[0].pid}/io").read_text().split()[1])

    cluster.create("large", [[1]] * 4, {"max.message.bytes": "8000000"})
    client.fill("large", range(4), [batch([bytes(5 * MIB)]), *PADDING])
    before = bytes_read()
    assert client.base_offsets("large", dict.fromkeys(range(4), 0)) == {0: [0]}
    assert bytes_read() - before < 15 * MIB  # Once for the checksum, and once by sendfile.


def test_an_idle_forwarded_partition_changes_neither_turns_nor_waits(cluster, client):
    cluster.create("forwarded", [[1], [1], [2]])
    client.fill("forwarded", [0, 1, 2], [batch([bytes(200_000)])] * 20 + PADDING)
    began = time.monotonic()
    assert list(client.base_offsets("forwarded", {0: 17, 1: 17, 2: 150}, min_bytes=5 * MIB)) == [0, 1]
    assert time.monotonic() - began > 0.4
    offsets, turns = {0: 0, 1: 0, 2: 150}, []
    for epoch in range(4):
        found = client.base_offsets("forwarded", offsets, MIB, epoch=epoch)
        offsets = {index: bases[-1] + 1 for index, bases in found.items()}
        turns += found
    assert turns == [0, 1, 0, 1]
