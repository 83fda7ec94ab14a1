"""A restore point is one moment, and one partition or object does not hold up the rest."""

import re
import subprocess
from contextlib import contextmanager

import pytest

from Support.broker import eventually, needletail
from Support.clients.librdkafka import Producer
from Support.clients.share_workers import now_ms
from Support.cluster import SHORT_WAITS, STEADY_ROLES, metric
from Support.features.backups import BACKED_UP, COPY_RATE, GIVE_UP_BUCKET, INTERVAL, LARGE, fill, point_files, points
from Support.features.mirroring import transactional_producer
from Support.features.tiering import RETAINED, holds, numbered, properties, wait_restore_point

VALUES = numbered(100)
SLOW = b"slow" * 15_000


@pytest.fixture
def bucket(tmp_path):
    return tmp_path / "prod"


@pytest.fixture
def start(new_cluster, bucket):
    return lambda count=1, extra={}, at=bucket: new_cluster(count, properties(f"file://{at}") | extra).start()


def restore(cluster, start, bucket, *options):
    cluster.crash()
    restored = start(at=bucket.with_name("new"))
    restored.tool("cluster", "restore", "--from", f"file://{bucket}", *options)
    return restored


def znode(cluster, *words):
    done = needletail("znode", *words, "--zookeeper", f"127.0.0.1:{cluster.servers[0].client_port}")
    assert done.returncode == 0, done.stderr
    return done.stdout


@contextmanager
def uploading(cluster, bucket):
    """The block runs while a point uploads the topic `slow`, and receives the time. Afterwards there is a new point."""
    for name in ("deleted", "untiered", "trigger"):
        cluster.create(name, [[1]], BACKED_UP)
        cluster.write(name, {0: VALUES})
    cluster.create("slow", [[1]] * 8, BACKED_UP)
    znode(cluster, "create", "/app", "setting")
    wait_restore_point(cluster)
    cluster.tool("config", "set", "--cluster", f"{INTERVAL}=600000", f"{COPY_RATE}=10000")
    producer = Producer(cluster.client_config())
    for partition in range(8):
        producer.produce("slow", SLOW, b"key", partition)
    assert producer.flush(30) == 0
    # A deletion begins a point before the interval has passed.
    cluster.tool("topic", "delete", "trigger", "--skip-backup")
    eventually(lambda: holds(bucket, b"slowslow"), 60)
    before = point_files(bucket)
    yield now_ms()
    assert point_files(bucket) <= before, "the uploads have already ended"
    cluster.tool("config", "unset", "--cluster", COPY_RATE)
    eventually(lambda: point_files(bucket) - before, 90)


def test_a_point_lacks_the_mistakes_that_were_made_during_its_uploads(start, bucket):
    cluster = start(1, RETAINED)
    with uploading(cluster, bucket) as at:
        cluster.tool("topic", "delete", "deleted", "--skip-backup")
        cluster.tool("topic", "alter", "untiered", *GIVE_UP_BUCKET)
        znode(cluster, "delete", "/app")
    restored = restore(cluster, start, bucket, "--at", at)
    assert any(restored.values("slow").values()), "an earlier point was restored"
    assert restored.values("deleted") == restored.values("untiered") == {0: VALUES}
    assert "setting" in znode(restored, "get", "/app")


def test_a_commit_that_waits_for_the_minimum_isr_stops_no_other_backup(start, bucket):
    cluster = start(3, SHORT_WAITS | STEADY_ROLES)
    cluster.create("stuck", [[1, 3]], {"min.insync.replicas": "2"})
    cluster.create("t", [[1, 2]], BACKED_UP)
    producer = transactional_producer(cluster, "writer")
    producer.begin_transaction()
    producer.produce("stuck", b"value")
    assert producer.flush(30) == 0
    cluster.wait_in_sync()
    cluster.servers[2].stop()
    producer.commit_transaction(30)
    cluster.write("t", {0: VALUES})

    def is_backed_up():
        return "would restore" in cluster.tool("topic", "restore", "t", "--as=copy", "--dry-run", code=None)

    eventually(is_backed_up, 90, every=0.5)
    assert points(cluster)[-1]["partitionsBehind"] > 0


def test_a_partial_point_keeps_purged_transactions_whole(start, bucket):
    cluster = start(1, RETAINED)
    names = ("emptied", "trimmed", "kept")
    for name in (*names, "slow"):
        cluster.create(name, [[1]], BACKED_UP)
    producer = transactional_producer(cluster, "writer")
    producer.begin_transaction()
    for name in names:
        for value in VALUES:
            producer.produce(name, value)
    producer.commit_transaction(30)
    wait_restore_point(cluster)
    cluster.tool("config", "set", "--cluster", f"{COPY_RATE}=10000")
    cluster.write("slow", {0: LARGE})
    eventually(lambda: points(cluster)[-1]["partitionsBehind"], 60, every=0.3)
    for name, before in ("emptied", 101), ("trimmed", 50):
        cluster.tool("topic", "trim", name, "--before", before, "--yes")
    at = now_ms()
    eventually(lambda: points(cluster)[-1]["timestamp"] > at, 60, every=0.3)
    restored = restore(cluster, start, bucket, "--allow-missing-records")
    assert [restored.values(name) for name in names] == [{0: VALUES}] * 3


def test_a_partial_point_names_the_purged_input_which_the_complete_point_keeps(start, bucket):
    cluster = start()
    for name in ("input", "kept", "slow"):
        cluster.create(name, [[1]], BACKED_UP)
        cluster.write(name, {0: VALUES})
    wait_restore_point(cluster)
    cluster.tool("config", "set", "--cluster", f"{COPY_RATE}=10000")
    cluster.write("slow", {0: LARGE})
    eventually(lambda: points(cluster)[-1]["partitionsBehind"], 60, every=0.3)
    cluster.tool("topic", "trim", "input", "--before", 100, "--yes")
    at = now_ms()
    eventually(lambda: points(cluster)[-1]["timestamp"] > at, 60, every=0.3)
    complete = max(point["timestamp"] for point in points(cluster) if not point["partitionsBehind"])
    cluster.crash()
    restored, source = start(at=bucket.with_name("new")), f"--from=file://{bucket}"
    said = restored.tool("cluster", "restore", source, "--allow-missing-records", code=None)
    assert "Records of input were deleted" in said
    restored.tool("topic", "restore", "input", "--as=old", source, "--at", complete)
    assert restored.values("old") == {0: VALUES}


def test_a_topic_restore_does_not_choose_between_a_deleted_topic_and_its_namesake(start):
    cluster = start(1, RETAINED)
    cluster.create("t", [[1]], BACKED_UP)
    cluster.write("t", {0: VALUES})
    wait_restore_point(cluster)
    cluster.tool("topic", "delete", "t")
    cluster.create("t", [[1]], BACKED_UP)
    cluster.write("t", {0: [b"new"]})
    wait_restore_point(cluster)
    words = ("topic", "restore", "t", "--as=old")
    earlier, later = re.findall(r"add --at (\d+)", cluster.tool(*words, code=1))
    assert "old" not in cluster.topics()
    words += ("--at", earlier)
    said = cluster.tool(*words, "--dry-run", "--config=retention.bytes=1", code=None)
    assert "--config retention.bytes=-1" in said
    assert "retension.ms" in cluster.tool(*words, "--dry-run", "--config=retension.ms=-1", code=1)
    cluster.tool(*words)
    cluster.tool("topic", "restore", "t", "--as=new", "--at", later)
    assert (cluster.values("old"), cluster.values("new")) == ({0: VALUES}, {0: [b"new"]})


def test_a_trim_does_not_upload_a_compacted_log_again(start, bucket):
    config = BACKED_UP | {"cleanup.policy": "compact,delete", "min.compaction.lag.ms": "3600000"}
    cluster = fill(start(), config, LARGE)
    for before in (1, 2, 13):
        cluster.tool("topic", "trim", "t", "--before", before, "--yes")
        wait_restore_point(cluster)
    assert metric(cluster.servers[0], "broker_remote_uploaded_bytes_total") < 1.2 * sum(map(len, LARGE))
    assert restore(cluster, start, bucket).values("t") == {0: LARGE[13:]}


def test_objects_that_cannot_be_deleted_do_not_keep_those_of_other_partitions(start, bucket):
    cluster = start()
    cluster.create("t", [[1]] * 24, BACKED_UP | {"retention.bytes": "1000000"})  # Too small for packs.
    cluster.write("t", {partition: [b"personal" if partition else b"locked"] for partition in range(24)})
    wait_restore_point(cluster)
    locked = next(path for path in bucket.glob("*/topics/*/0/*.log") if b"locked" in path.read_bytes())
    if subprocess.run(["chattr", "+i", locked], check=False).returncode:
        pytest.skip("needs immutable files")
    try:
        cluster.tool("topic", "delete", "t")
        eventually(lambda: not holds(bucket, b"personal"), 60)
        eventually(lambda: "not permitted" in cluster.tool("cluster", "status", code=None), 60, every=0.5)
    finally:
        subprocess.run(["chattr", "-i", locked], check=True)
    eventually(lambda: not locked.exists(), 90)
