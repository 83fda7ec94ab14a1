"""Earlier restore points, single topics, and buckets that have moved or are incomplete."""

import json
import shutil
import time
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from Support.broker import eventually, needletail
from Support.clients.librdkafka import Producer
from Support.clients.share_workers import now_ms
from Support.cluster import metric
from Support.features.backups import points
from Support.features.mirroring import transactional_producer
from Support.features.tiering import (
    COMPACTED,
    EARLIEST,
    EARLIEST_LOCAL,
    LAST_TIERED,
    LATEST,
    RETAINED,
    TIERED,
    contents,
    fetch,
    holds,
    numbered,
    offset,
    properties,
    wait_collection,
    wait_evicted,
    wait_restore_point,
)
from Support.formats.share_wire import call, error


@pytest.fixture
def bucket(tmp_path):
    return tmp_path / "old" / "prod"


@pytest.fixture
def start(new_cluster, bucket):
    return lambda count=1, extra={}, at=bucket: new_cluster(count, properties(f"file://{at}") | extra).start()


def wait_partial_point(cluster, behind=bool):
    """Until one has begun after this call. A point that equals the last is not written, so something must change."""
    since = now_ms()
    cluster.create("changing", [[1]])

    def is_written():
        cluster.tool("topic", "alter", "changing", "--config", f"retention.ms={now_ms()}")
        last = points(cluster)[-1]
        return last["timestamp"] > since and behind(last["partitionsBehind"])

    eventually(is_written, 60, every=0.3, what="a partial restore point")


def test_a_deleted_topic_returns_with_its_committed_records_at_their_offsets(start, bucket):
    cluster = start(2, RETAINED)
    cluster.create("t", config=TIERED | {"retention.ms": "-1"})
    cluster.write("t", {0: numbered(30), 1: [b"other"]})
    producer = transactional_producer(cluster, "writer")
    for value, end in (b"aborted", producer.abort_transaction), (b"kept", producer.commit_transaction), (b"open", None):
        producer.begin_transaction()
        producer.produce("t", value, partition=0)
        assert producer.flush(30) == 0
        if end:
            end(30)
    cluster.tool("topic", "trim", "t", "--partition", 0, "--before", 3, "--yes")
    wait_restore_point(cluster)
    assert "exists" in cluster.tool("topic", "restore", "t", code=1)
    cluster.tool("topic", "delete", "t")
    wait_collection(cluster)
    assert "would restore t" in cluster.tool("topic", "restore", "t", "--dry-run") and "t" not in cluster.topics()
    cluster.tool("topic", "restore", "t")
    cluster.write("t", {1: [b"new"]})
    found = cluster.read("t")
    assert [(m.offset(), m.value()) for m in found[0]] == [*list(enumerate(numbered(30)))[3:], (32, b"kept")]
    assert [m.value() for m in found[1]] == [b"other", b"new"] and offset(cluster, "t", EARLIEST) == 3
    assert "local.retention.ms=1" in cluster.tool("topic", "describe", "t") and not contents(bucket, "*/leases/*")
    assert "No restore point has records of topic u" in cluster.tool("topic", "restore", "u", code=1)


def test_a_topic_is_not_restored_only_to_be_emptied_by_its_retention(start):
    cluster = start(1, RETAINED)
    cluster.create("t", [[1]], TIERED)
    cluster.write("t", {0: [b"value"]})
    wait_restore_point(cluster)
    cluster.tool("topic", "delete", "t")
    cluster.tool("config", "set", "--cluster", "log.retention.ms=1")
    assert "deleted again at once" in cluster.tool("topic", "restore", "t", "--config", "retention.ms=1", code=1)
    assert "t" not in cluster.topics()
    # It keeps the default that it had at the point.
    cluster.tool("topic", "restore", "t")
    assert "retention.ms=604800000" in cluster.tool("topic", "describe", "t")
    assert cluster.values("t") == {0: [b"value"]}


def test_a_time_selects_the_point_for_a_topic_and_for_a_cluster(start, bucket, tmp_path):
    cluster, values = start(1, RETAINED), numbered(20)
    cluster.create("t", [[1]], TIERED)
    cluster.write("t", {0: values})
    wait_restore_point(cluster)
    before = now_ms()
    cluster.tool("topic", "trim", "t", "--before", "end", "--yes")
    cluster.write("t", {0: [b"later"]})
    wait_collection(cluster)
    listed = points(cluster)
    assert listed[0]["timestamp"] < before < listed[-1]["timestamp"] and not any(p["expired"] for p in listed[-2:])
    shown = cluster.tool("cluster", "restore", "--list").splitlines()[-1].split()[0]
    assert shown in cluster.tool("cluster", "restore", "--verify", "--at", shown)
    cluster.tool("topic", "restore", "t", "--at", before, "--as", "copy")
    assert cluster.values("copy") == {0: values} and cluster.values("t") == {0: [b"later"]}
    assert "no restore point of that time" in cluster.tool("topic", "restore", "t", "--at=ago:1d", "--as=x", code=1)

    drill = start(at=tmp_path / "drill")
    drill.tool("cluster", "restore", "--from", f"file://{bucket}", "--at", before)
    cluster.tool("topic", "delete", "copy")
    cluster.tool("config", "set", "--cluster", "remote.storage.restore.retention.ms=0")
    eventually(lambda: len(points(cluster)) == 2, timeout=30, what="only the leased and the newest point")
    assert drill.values("t") == {0: values}


def test_verification_finds_corruption_and_an_interrupted_restore_continues(start, bucket):
    cluster, values = start(1, RETAINED), numbered(60, size=100_000)
    cluster.create("t", [[1]], TIERED)
    cluster.write("t", {0: values})
    wait_restore_point(cluster)
    assert "no damage" in cluster.tool("cluster", "restore", "--verify")
    path, intact = next((p, data) for p, data in contents(bucket, "*/topics/*/*/*.log").items() if values[40] in data)
    path.write_bytes(intact.replace(b"40.xxx", b"40.yxx"))
    result = json.loads(cluster.tool("cluster", "restore", "--verify", "--json", code=1).splitlines()[0])
    assert [(found["partition"], path.name in found["reason"]) for found in result["damage"]] == [("t-0", True)]
    for name in "copy", "rest":
        assert "--force" in cluster.tool("topic", "restore", "t", "--as", name, code=1)
        assert 0 < offset(cluster, name, LATEST) <= 40
    assert "skipped offsets" in cluster.tool("topic", "restore", "t", "--as", "rest", "--force")
    rest = cluster.values("rest")[0]
    assert rest[0] == values[0] and rest[-1] == values[-1] and values[40] not in rest
    path.write_bytes(intact)
    time.sleep(0.6)  # The broker remembers a failed read for half a second.
    assert "restore of topic copy is unfinished" in cluster.tool("cluster", "status", code=1)
    wait_restore_point(cluster)
    assert "No restore point has records" in cluster.tool("topic", "restore", "copy", "--as", "half", code=1)
    assert "continuing" in cluster.tool("topic", "restore", "t", "--as", "copy", "--config", "retention.ms=987654321")
    assert "retention.ms=987654321" in cluster.tool("topic", "describe", "copy")
    assert cluster.values("copy") == {0: values}


def test_a_lagging_copy_of_the_bucket_falls_back_to_the_earlier_point(start, bucket, tmp_path):
    original, values, copy = start(), numbered(20), tmp_path / "copy"
    original.create("t", [[1]], TIERED)
    original.write("t", {0: values})
    wait_restore_point(original)
    earlier = contents(bucket, "*/topics/*/*/*") | contents(bucket, "*/restore/*")
    original.write("t", {0: [b"late"]})
    wait_restore_point(original)
    original.crash()
    later = {path: data for path, data in contents(bucket, "*/*/*/*/*.log").items()} | contents(bucket, "*/restore/*")
    for path, data in (earlier | later).items():
        (copy / path.relative_to(bucket)).parent.mkdir(parents=True, exist_ok=True)
        (copy / path.relative_to(bucket)).write_bytes(data)
    restored = start(at=tmp_path / "new")
    assert "has all its objects: '--at" in restored.tool("cluster", "restore", "--from", f"file://{copy}", code=1)
    assert "from an earlier point" in restored.tool("cluster", "restore", "--from", f"file://{copy}", "--force")
    assert restored.values("t") == {0: values} and offset(restored, "t", LATEST) == 21


def test_a_restored_cluster_follows_its_original_to_a_moved_bucket(start, bucket, tmp_path):
    original, values = start(), numbered(20)
    original.create("t", [[1]], TIERED)
    original.write("t", {0: values})
    wait_restore_point(original)
    original.crash()
    restored = start(at=bucket.parent / "prod2")
    restored.tool("cluster", "restore", "--from", f"file://{bucket}")
    wait_restore_point(restored)
    restored.stop()
    shutil.move(bucket.parent, tmp_path / "moved")
    restored.servers[0].properties["remote.storage.url"] = f"file://{tmp_path}/moved/prod2"
    assert restored.start().values("t") == {0: values}
    drill = start(at=tmp_path / "drill")
    drill.tool("cluster", "restore", "--from", f"file://{tmp_path}/moved/prod2")
    assert drill.values("t") == {0: values}
    drill.stop()
    # The restored cluster keeps writing its lease there, which a removal could race with.
    (tmp_path / "moved/prod").rename(tmp_path / "removed")
    drill.start()

    def is_reported():
        fetch(drill.servers[0], {("t", 0): 0})
        return "are no longer at" in drill.tool("cluster", "status", code=None)

    eventually(is_reported, timeout=30)


def test_a_leaderless_partition_holds_back_only_the_partitions_with_transactions(start, bucket, tmp_path):
    original = start(3)
    for name, broker in {"away": 3, "partner": 1, "plain": 1}.items():
        original.create(name, [[broker]], TIERED)
    producer = transactional_producer(original, "writer")

    def transaction(value):
        producer.begin_transaction()
        for name in "away", "partner":
            producer.produce(name, value)
        assert producer.flush(30) == 0

    transaction(b"first")
    producer.commit_transaction(30)
    wait_restore_point(original)
    transaction(b"second")
    original.servers[2].stop()
    producer.commit_transaction(30)
    original.write("plain", {0: [b"later"]})
    wait_partial_point(original)
    eventually(lambda: "newest records of away-0, partner-0" in original.tool("cluster", "status", code=None), 30)
    assert metric(original.running[0], "broker_restore_point_age_seconds") > 2
    assert next(point["partitionsBehind"] for point in points(original) if not point["expired"]) == 0
    original.crash()
    restored = start(at=tmp_path / "new")
    for words in ("cluster", "restore"), ("topic", "restore", "away"):
        assert "--allow-missing-records" in restored.tool(*words, "--from", f"file://{bucket}", code=1)
    said = restored.tool("cluster", "restore", "--from", f"file://{bucket}", "--allow-missing-records")
    assert "away-0: they had no leader" in said and "partner-0: their transactions" in said
    assert restored.values("away") == restored.values("partner") == {0: [b"first"]}
    assert restored.values("plain") == {0: [b"later"]}


def test_a_recovery_from_old_metadata_continues_with_the_newer_manifests(start, bucket):
    cluster, values = start(3), numbered(20)
    cluster.create("t", [[1, 2, 3]], TIERED)
    cluster.write("t", {0: values})
    survivor = cluster.servers[2]
    eventually(lambda: not (survivor.partition_directory("t") / f"{0:020}.log").exists(), 30, what="local retention")
    survivor.stop()
    known = set(contents(bucket, "*/topics/*/*/*.manifest"))
    cluster.write("t", {0: [b"later"]})
    cluster.create("unknown", [[1]], TIERED)
    cluster.write("unknown", {0: [b"value"]})
    wait_restore_point(cluster)
    eventually(lambda: not known & set(contents(bucket)), timeout=30, what="the collection")
    cluster.tool("config", "set", "--cluster", "remote.storage.restore.retention.ms=3600000")
    wait_collection(cluster)
    wait_collection(cluster)
    cluster.crash()
    done = needletail("cluster", "recover", str(survivor.write_properties()), "--yes")
    assert done.returncode == 0 and "newer restore point" in done.stdout, done.stdout + done.stderr
    survivor.start(40)
    assert cluster.values("t") == {0: [*values, b"later"]}
    history = done.stdout.split("--history=")[1][:22]
    cluster.tool("config", "set", "--cluster", "remote.storage.restore.retention.ms=3600000")
    cluster.tool("cluster", "restore", "--original-is-gone", "--force")
    wait_collection(cluster)
    cluster.tool("topic", "restore", "unknown", f"--history={history}")
    assert cluster.values("unknown") == {0: [b"value"]}


def test_disabling_tiering_first_downloads_the_remote_records_to_every_replica(start, bucket):
    cluster, values = start(3), numbered(40, size=100_000)
    cluster.create("t", [[1, 2]], TIERED)
    cluster.write("t", {0: values})
    producer = transactional_producer(cluster, "writer")
    for value, end in (b"aborted", producer.abort_transaction), (b"kept", producer.commit_transaction):
        producer.begin_transaction()
        producer.produce("t", value)
        assert producer.flush(30) == 0
        end(30)
    wait_evicted(cluster, "t")
    cluster.tool("topic", "trim", "t", "--before", 3, "--yes")
    cluster.tool("topic", "reassign", "t", "--replicas", "1,3", "--wait")
    assert "tiering is off" in cluster.tool("topic", "disable-tiering", "t")
    assert "remote.log.delete.on.disable" not in cluster.tool("topic", "describe", "t")
    assert "nothing was changed" in cluster.tool("topic", "disable-tiering", "t")
    cluster.write("t", {0: [b"next"]})
    eventually(lambda: not holds(bucket, values[20]), timeout=60, what="the collection")
    cluster.crash()
    cluster.start().wait_in_sync()
    for replicas in "1,3", "3":
        cluster.tool("topic", "reassign", "t", "--replicas", replicas, "--wait")
        assert cluster.values("t") == {0: [*values[3:], b"kept", b"next"]}
        assert offset(cluster, "t", EARLIEST_LOCAL) == 3 and offset(cluster, "t", LAST_TIERED) == -1


def test_a_move_between_directories_keeps_what_was_downloaded_during_it(start, tmp_path):
    directories, rate = [tmp_path / "a", tmp_path / "b"], "replica.alter.log.dirs.io.max.bytes.per.second"
    cluster, values = start(1, {"log.dirs": ",".join(map(str, directories))}), numbered(80, size=100_000)
    cluster.create("t", [[1]], TIERED)
    cluster.write("t", {0: values[:20]})
    wait_evicted(cluster, "t")
    cluster.tool("topic", "alter", "t", "--config", "local.retention.ms=1h")
    cluster.write("t", {0: values[20:]})
    target, source = sorted(directories, key=lambda directory: (directory / "t-0").exists())
    cluster.tool("config", "set", "--broker", 1, f"{rate}=1")
    move = {"path": str(target), "topics": [{"name": "t", "partitions": [0]}]}
    response = call(cluster.servers[0], "AlterReplicaLogDirs", 2, dirs=[move])
    assert error(response["results"][0]["partitions"][0]) == "NONE"
    eventually(lambda: list(target.glob("t-0/*.log")), 30, what="the start of the move")
    assert "tiering is off" in cluster.tool("topic", "disable-tiering", "t") and (source / "t-0").exists()
    cluster.tool("config", "set", "--broker", 1, f"{rate}=1000000000")
    eventually(lambda: not (source / "t-0").exists(), 60, what="the end of the move")
    assert cluster.values("t") == {0: values}


def test_disabling_tiering_waits_for_a_leader_that_is_still_being_restored(start, bucket, tmp_path):
    original, values = start(), numbered(5)
    original.create("t", [[1]], COMPACTED)
    producer = Producer(original.client_config())
    for value in values:
        producer.produce("t", value, value)
    assert producer.flush(30) == 0
    wait_restore_point(original)
    original.crash()
    segments = contents(bucket, "*/topics/*/*/*.log")
    for path, data in segments.items():
        path.write_bytes(bytes(len(data)))
    restored = start(at=tmp_path / "new")
    restored.tool("cluster", "restore", "--from", f"file://{bucket}")
    with ThreadPoolExecutor() as pool:
        command = pool.submit(restored.tool, "topic", "disable-tiering", "t")
        is_waiting = not wait([command], timeout=3).done
        for path, data in segments.items():
            path.write_bytes(data)
        assert "tiering is off" in command.result() and is_waiting
    assert restored.values("t") == {0: values}
