"""A corrupt batch reaches neither a consumer that verifies no checksums, as librdkafka by default, nor another copy."""

from pathlib import Path

import pytest

from Support.broker import eventually
from Support.cluster import STEADY_ROLES, logged
from Support.formats.share_wire import call
from Support.formats.wire import FETCH, Connection, batch, fetch_body, frame

COUNT, ONE = 150, batch([b"value"])
NO_SCRUB = {"log.scrub.interval.ms": 0}
# The batch, the byte and the bit. The checksum covers none of these. The last 128 batches need no lookup.
FLIPS = {"offset": (20, 7, 64), "last-offset": (149, 5, 16), "epoch": (149, 13, 16), "length": (140, 9, 16),
         "lowered-epoch": (140, 12, 128)}


def stored(directory):
    return min(directory.glob("*.log")).read_bytes()[:COUNT * len(ONE)]


def write_and_flip(server, topic, directory, index, byte, bit):
    """Returns the segment's intact bytes."""
    with Connection(server.address) as link:
        assert [link.produce(topic, 0, ONE)[0] for _ in range(COUNT)] == [0] * COUNT
    eventually(lambda: stored(directory).count(b"value") == COUNT, 60, what="the write of the segment")
    intact, position = stored(directory), index * len(ONE) + byte
    with min(directory.glob("*.log")).open("r+b") as segment:
        segment.seek(position)
        segment.write(bytes([intact[position] ^ bit]))
    return intact


def test_a_follower_copies_no_corrupt_batch_header(new_cluster):
    cluster = new_cluster(3, NO_SCRUB | STEADY_ROLES).start()
    for name in FLIPS:
        cluster.create(name, [[1, 2, 3]])
    cluster.wait_in_sync()
    leader, _, follower = cluster.servers
    follower.stop()
    intact = {name: write_and_flip(leader, name, leader.partition_directory(name, 0), *FLIPS[name]) for name in FLIPS}
    follower.start()
    cluster.wait_in_sync(90)
    cluster.stop()
    for server in (leader, follower):
        assert [name for name in FLIPS if stored(server.partition_directory(name, 0)) != intact[name]] == []


@pytest.mark.parametrize("name", FLIPS)
def test_a_move_between_directories_stops_at_a_corrupt_batch_header(new_cluster, tmp_path, name):
    directories = [tmp_path / "a", tmp_path / "b"]
    cluster = new_cluster(1, NO_SCRUB | {"log.dirs": ",".join(map(str, directories))}).start()
    cluster.create("t")
    server = cluster.servers[0]
    target, source = sorted(directories, key=lambda path: (path / "t-0").exists())
    write_and_flip(server, "t", source / "t-0", *FLIPS[name])
    call(server, "AlterReplicaLogDirs", 2, dirs=[{"path": str(target), "topics": [{"name": "t", "partitions": [0]}]}])
    eventually(lambda: logged(server, "could not be moved"), 60)
    assert stored(source / "t-0").count(b"value") == COUNT


def test_a_move_of_a_log_that_starts_inside_a_batch_has_a_corrupt_offset_repaired(new_cluster, tmp_path):
    cluster, directories = new_cluster(3, NO_SCRUB | STEADY_ROLES), [tmp_path / "a", tmp_path / "b"]
    server, pair = cluster.servers[0], batch([b"one", b"two"])
    server.properties["log.dirs"] = ",".join(map(str, directories))
    cluster.start().create("t", [[1, 2]])
    cluster.wait_in_sync()
    target, source = sorted(directories, key=lambda path: (path / "t-0").exists())
    with Connection(server.address) as link:
        assert [link.produce("t", 0, pair)[0] for _ in range(2)] == [0, 0]
    trim = {"name": "t", "partitions": [{"partitionIndex": 0, "offset": 1}]}
    call(server, "DeleteRecords", 2, topics=[trim], timeoutMs=30_000)
    eventually(lambda: stored(source / "t-0").count(b"two") == 2, 60, what="the write of the segment")
    with min(source.glob("t-0/*.log")).open("r+b") as segment:
        segment.seek(len(pair) + 6)
        segment.write(b"\x10")
    call(server, "AlterReplicaLogDirs", 2, dirs=[{"path": str(target), "topics": [{"name": "t", "partitions": [0]}]}])
    eventually(lambda: logged(server, "could not be moved") and logged(server, "Repaired corrupt batches"), 60)


def test_a_flipped_bit_in_an_old_segment_is_repaired_before_it_is_served(new_cluster):
    cluster = new_cluster(3).start()
    cluster.create("t", [[1, 2, 3]], {"segment.bytes": str(1 << 20)})
    cluster.wait_in_sync()
    leader, value = cluster.servers[0], b"x" * 50_000
    with Connection(leader.address) as link:
        assert [link.produce("t", 0, batch([value]))[0] for _ in range(50)] == [0] * 50
    with min(leader.partition_directory("t", 0).glob("*.log")).open("r+b") as segment:
        segment.seek(segment.read().index(b"x" * 900, 300_000))
        segment.write(b"y")
    assert cluster.values("t")[0] == [value] * 50
    eventually(lambda: logged(leader, "Repaired corrupt batches"), what="the repair")


def test_a_fetch_that_waits_for_more_bytes_verifies_each_batch_once(new_cluster):
    cluster = new_cluster(1).start()
    cluster.create("t")
    server, one = cluster.servers[0], batch([b"x" * 200])

    def bytes_read():
        return int(Path(f"/proc/{server.pid}/io").read_text().split()[1])

    with Connection(server.address) as writer, Connection(server.address) as reader:
        writer.produce("t", 0, one)
        reader.send(frame(FETCH, 4, fetch_body("t", 0, 0, 1 << 20, 60_000, 1 << 20)))
        before = bytes_read()
        for _ in range(1000):
            writer.produce("t", 0, one)
        # Verifying all of them after each append would read 135 MB.
        assert bytes_read() - before < 40_000_000
