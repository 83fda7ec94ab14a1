"""Quiet partitions, whose uploads share one object for each restore point."""

import pytest

from Support.broker import eventually
from Support.cluster import metric
from Support.features.backups import point_files, points
from Support.features.tiering import PACKS, RETAINED, contents, holds, properties, wait_restore_point

PARTITIONS = 40
BACKED_UP = {"remote.storage.enable": "true"}
# Late points would make the partitions upload by themselves. Points follow a deletion within 2 s.
OFTEN = {"remote.storage.upload.interval.ms": 2000}


@pytest.fixture
def bucket(tmp_path):
    return tmp_path / "original"


@pytest.fixture
def start(new_cluster, bucket):
    return lambda extra={}, at=bucket: new_cluster(1, properties(f"file://{at}") | OFTEN | extra).start()


def write_round(cluster, number, topics=("t",)):
    for topic in topics:
        cluster.write(topic, {index: [f"{topic}-value-{number}.".encode()] for index in range(PARTITIONS)})
    wait_restore_point(cluster)


def expected(rounds, topic="t"):
    return {index: [f"{topic}-value-{number}.".encode() for number in rounds] for index in range(PARTITIONS)}


def test_packed_records_are_verified_restored_and_taken_over(start, bucket, tmp_path):
    cluster = start()
    cluster.create("t", [[1]] * PARTITIONS, BACKED_UP)
    for number in range(3):
        write_round(cluster, number)
    assert len(contents(bucket, PACKS)) >= 3 and len(contents(bucket)) < PARTITIONS
    cluster.tool("cluster", "restore", "--verify")
    cluster.tool("topic", "restore", "t", "--as", "copy", "--config", "remote.storage.enable=false")
    assert cluster.values("copy") == expected(range(3))
    cluster.crash()

    restored = start(at=tmp_path / "restored")
    restored.tool("cluster", "restore", "--from", f"file://{bucket}")
    write_round(restored, 3)
    restored.tool("cluster", "restore", "--original-is-gone", "--force")
    eventually(lambda: not contents(bucket, PACKS), 60)
    restored.crash()
    assert restored.start().values("t") == expected(range(4))
    restored.tool("cluster", "restore", "--verify")


@pytest.mark.parametrize("deletion", [
    "topic delete gone",
    "topic trim gone --before 2 --yes",
    "topic alter gone --config retention.ms=1",
    "topic alter gone --config remote.storage.enable=false --config remote.log.delete.on.disable=true",
])
def test_deleted_records_leave_the_packs_that_other_topics_use(start, bucket, deletion):
    cluster = start()
    for topic in "t", "gone":
        cluster.create(topic, [[1]] * PARTITIONS, BACKED_UP)
    for number in range(2):
        write_round(cluster, number, ("t", "gone"))
    assert any(b"t-value" in pack and b"gone-value" in pack for pack in contents(bucket, PACKS).values())
    cluster.tool(*deletion.split())
    eventually(lambda: not holds(bucket, b"gone-value"), 40, every=0.3)
    cluster.tool("topic", "restore", "t", "--as", "copy")
    assert cluster.values("copy") == expected(range(2))


def test_retention_adds_no_requests_for_each_partition(start, bucket):
    cluster = start()
    cluster.create("t", [[1]] * 300, BACKED_UP | {"retention.ms": "8000"})
    cluster.write("t", {index: [b"first"] for index in range(300)})
    counts = []
    while len(counts) < 4:
        cluster.write("t", {index: [b"later"] for index in range(300)})
        wait_restore_point(cluster)
        if not holds(bucket, b"first"):
            counts.append(metric(cluster.servers[0], "broker_remote_requests_total"))
    assert (counts[-1] - counts[0]) / 3 / 300 < 0.5


def test_a_missing_pack_fails_the_verification_and_the_restore(start, bucket, tmp_path):
    cluster = start()
    cluster.create("t", [[1]] * PARTITIONS, BACKED_UP)
    for number in range(2):
        write_round(cluster, number)
    oldest = min(contents(bucket, PACKS))
    oldest.unlink()
    assert oldest.name in cluster.tool("cluster", "restore", "--verify", code=1)
    restored = start(at=tmp_path / "restored")
    assert oldest.name in restored.tool("cluster", "restore", "--from", f"file://{bucket}", "--dry-run", code=1)


def test_a_list_and_a_search_read_only_the_points_that_they_need(start, bucket):
    cluster = start(RETAINED | {"remote.storage.upload.interval.ms": 500})
    for topic in "t", "gone":
        cluster.create(topic, [[1]] * PARTITIONS, BACKED_UP)
    write_round(cluster, 0, ("t", "gone"))
    wanted = points(cluster)[-1]["timestamp"]
    cluster.tool("topic", "delete", "gone")
    for number in range(1, 6):
        write_round(cluster, number)
    cluster.tool("config", "set", "--cluster", "remote.storage.upload.interval.ms=1h")
    listed = points(cluster)
    later = [point for point in listed if point["timestamp"] > wanted]
    for path in sorted(point_files(bucket))[1 - len(later):-2]:
        path.write_bytes(b"unreadable")
    assert len(later) >= 4
    assert "Skipped" not in cluster.tool("cluster", "restore", "--list")
    for options in [], ["--at", wanted]:
        output = cluster.tool("topic", "restore", "gone", "--dry-run", *options)
        assert "would restore gone" in output and "Skipped" not in output
