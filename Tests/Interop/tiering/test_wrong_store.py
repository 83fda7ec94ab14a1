"""Operator mistakes with the bucket lose no local records, and are reported."""

import json
import shutil

import pytest

from Support.broker import eventually, needletail
from Support.clients.librdkafka import Producer
from Support.cluster import logged
from Support.features.tiering import (
    COMPACTED,
    EARLIEST,
    EARLIEST_LOCAL,
    TIERED,
    contents,
    numbered,
    offset,
    properties,
    wait_evicted,
    wait_restore_point,
)


@pytest.fixture
def bucket(tmp_path):
    return tmp_path / "bucket"


@pytest.fixture
def start(new_cluster, bucket):
    return lambda count=1, extra={}: new_cluster(count, properties(bucket.as_uri()) | extra).start()


def wait_problems(cluster, *codes):
    def has_them():
        done = needletail("cluster", "status", "--json", "--bootstrap", cluster.servers[0].bootstrap)
        found = {problem["code"] for problem in json.loads(done.stdout)["problems"]}
        return done.returncode == bool(codes) and found >= set(codes)

    eventually(has_them, timeout=60, every=0.3, what=f"the problems {codes}")


def reconfigure(server, changes):
    server.stop()
    server.properties = server.properties | changes
    server.start()


def test_a_broker_with_another_url_keeps_its_records(start, bucket, tmp_path):
    cluster = start(2)
    second = cluster.servers[1]
    cluster.create("t", [[2]], TIERED)
    wait_restore_point(cluster)
    reconfigure(second, {"remote.storage.url": (tmp_path / "typo").as_uri()})
    cluster.write("t", {0: numbered(5)})
    wait_problems(cluster, "wrong_object_store", "old_restore_point")
    eventually(lambda: logged(second, "Cannot upload"), timeout=30)
    assert offset(cluster, "t", EARLIEST_LOCAL) == 0 and not (tmp_path / "typo").exists()
    assert "is not lost" in needletail("cluster", "reset-bucket", "--yes", "--bootstrap", second.bootstrap).stderr

    reconfigure(second, {"remote.storage.url": bucket.as_uri()})
    wait_evicted(cluster, "t")
    assert cluster.values("t") == {0: numbered(5)}
    reconfigure(second, {"remote.log.storage.system.enable": "false"})
    wait_problems(cluster, "no_object_store")


def test_a_mount_that_returns_has_all_records(start, bucket, tmp_path):
    cluster = start()
    cluster.create("t", [[1]], TIERED)
    wait_restore_point(cluster)
    bucket.rename(tmp_path / "unmounted")
    cluster.write("t", {0: numbered(5)})
    wait_problems(cluster, "wrong_object_store", "old_restore_point")
    shutil.rmtree(bucket, ignore_errors=True)
    (tmp_path / "unmounted").rename(bucket)
    wait_evicted(cluster, "t")
    wait_problems(cluster)
    assert cluster.values("t") == {0: numbered(5)}


def test_an_idle_cluster_notices_an_emptied_bucket_and_can_fill_it_again(start, bucket, tmp_path):
    cluster = start(1, {"remote.storage.restore.lease.ms": 4000})
    for name, config in {"evicted": TIERED, "local": {"remote.storage.enable": "true"}}.items():
        cluster.create(name, [[1]], config)
        cluster.write(name, {0: numbered(5)})
    cluster.commit("g", "local", 3)
    wait_evicted(cluster, "evicted")
    wait_restore_point(cluster)
    bucket.rename(tmp_path / "lost")
    wait_problems(cluster, "wrong_object_store", "old_restore_point")
    assert "--yes" in cluster.tool("cluster", "reset-bucket", code=64)
    cluster.tool("cluster", "reset-bucket", "--yes")
    wait_restore_point(cluster)
    assert offset(cluster, "evicted", EARLIEST) == 5 and logged(cluster.servers[0], "were given up")
    restored = start()
    restored.tool("cluster", "restore", "--from", bucket.as_uri())
    assert restored.values("local") == {0: numbered(5)} and restored.committed("g", "local") == 3
    assert "heartbeat" in restored.tool("cluster", "restore", "--original-is-gone", code=1)


def test_a_restore_names_missing_objects_and_needs_force(start, bucket):
    original = start()
    producer = Producer(original.client_config())
    for name, config in {"whole": TIERED, "no-segment": TIERED, "no-manifest": TIERED, "table": COMPACTED}.items():
        original.create(name, [[1]], config)
        producer.produce(name, name, "key")
    assert producer.flush(30) == 0
    wait_restore_point(original)
    original.crash()
    for path, data in contents(bucket, "*/topics/*/*/*.log").items():
        if b"whole" not in data:
            for lost in path.parent.glob("*.manifest" if b"no-manifest" in data else "*.log"):
                lost.unlink()

    restored, command = start(), ("cluster", "restore", "--from", bucket.as_uri())
    for options in ["--dry-run"], []:
        assert "Partitions affected: 3" in restored.tool(*command, *options, code=1)
    assert not restored.topics()
    output = restored.tool(*command, "--force")
    assert all(loss in output for loss in ("no-segment-0 loses some", "no-manifest-0 loses all", "table-0 loses all"))
    restored.write("no-manifest", {0: [b"new"]})
    assert restored.values("no-manifest") == {0: [b"new"]} and offset(restored, "table", EARLIEST) == 1
    assert restored.values("whole") == {0: [b"whole"]}
