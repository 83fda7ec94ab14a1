"""The bucket's copy survives local damage and mistaken commands, and a restore says what it cannot bring back."""

import os
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from Support.broker import binary, eventually, needletail
from Support.clients.librdkafka import Producer
from Support.clients.share_workers import now_ms
from Support.cluster import logged
from Support.features.backups import (
    BACKED_UP,
    COPY_RATE,
    GIVE_UP_BUCKET,
    INTERVAL,
    LARGE,
    elect,
    fill,
    point_files,
    recover,
    stop_uploads,
)
from Support.features.mirroring import transactional_producer
from Support.features.tiering import (
    EARLIEST_LOCAL,
    RETAINED,
    TIERED,
    contents,
    holds,
    numbered,
    offset,
    properties,
    wait_collection,
    wait_evicted,
    wait_restore_point,
)


@pytest.fixture
def bucket(tmp_path):
    return tmp_path / "prod"


@pytest.fixture
def start(new_cluster, bucket):
    return lambda count=1, extra={}, at=bucket: new_cluster(count, properties(f"file://{at}") | extra).start()


def second_segment(cluster):
    return sorted(cluster.servers[0].partition_directory("t").glob("*.log"))[1]


@pytest.mark.parametrize("damage", ["missing", "corrupt"])
def test_a_sole_replica_is_repaired_from_the_bucket_before_tiering_ends(start, damage):
    cluster = fill(start(), BACKED_UP, LARGE)
    cluster.stop()
    path = second_segment(cluster)
    if damage == "missing":
        path.unlink()
        cluster.start()
        eventually(lambda: "OFFLINE" in cluster.tool("cluster", "status", code=None), 30)
        cluster.stop()
        path.with_name(f"{0:020}.log").unlink()
    else:
        path.write_bytes(path.read_bytes().replace(b"15.xxx", b"15.yxx"))
    assert "tiering is off" in cluster.start().tool("topic", "disable-tiering", "t")
    assert cluster.values("t") == {0: LARGE}


@pytest.mark.parametrize("is_replaced", [False, True])
def test_tiering_stays_on_while_a_removed_segment_is_still_readable(start, tmp_path, is_replaced):
    cluster = fill(start(), BACKED_UP, LARGE)
    cluster.tool("topic", "alter", "t", "--config", "remote.storage.download=true")
    wait_restore_point(cluster)
    path = second_segment(cluster)
    moved = path.rename(tmp_path / "moved")
    if is_replaced:
        path.touch()
    eventually(lambda: "a segment file is missing" in cluster.tool("cluster", "status", code=None), 30)
    with ThreadPoolExecutor() as pool:
        command = pool.submit(cluster.tool, "topic", "disable-tiering", "t")
        assert not wait([command], timeout=3).done
        moved.rename(path)
        assert "tiering is off" in command.result()


def test_a_gap_within_an_open_transaction_keeps_the_later_segments(start):
    cluster = fill(start(), BACKED_UP, LARGE[:12])
    producer = transactional_producer(cluster, "writer")
    producer.begin_transaction()
    producer.produce("t", b"open")
    assert producer.flush(30) == 0
    for value in LARGE[12:22]:
        cluster.write("t", {0: [value]})
    stop_uploads(cluster)
    producer.commit_transaction(30)
    eventually(lambda: cluster.values("t")[0][-1] == LARGE[21], 30, what="the marker")
    cluster.stop()
    second_segment(cluster).unlink()
    assert cluster.start().values("t") == {0: LARGE[:10] + LARGE[20:22]}
    assert logged(cluster.servers[0], "the bucket has the records before offset")
    assert logged(cluster.servers[0], "may include transaction markers")
    cluster.tool("topic", "alter", "t", "--config", "remote.storage.download=true")
    eventually(lambda: "only the bucket has offset 10" in cluster.tool("cluster", "status", code=None), 30)


def test_tiering_ends_while_a_sole_replica_is_written(start):
    cluster = fill(start(), BACKED_UP, numbered(5))
    producer = Producer(cluster.client_config())
    with ThreadPoolExecutor() as pool:
        command = pool.submit(cluster.tool, "topic", "disable-tiering", "t")
        while not command.done():
            producer.produce("t", b"more")
            producer.flush(30)
        assert "tiering is off" in command.result()


@pytest.mark.parametrize("byte", [6, 100], ids=["offset", "value"])
def test_a_corrupt_recent_batch_is_repaired_before_tiering_ends(start, byte):
    values = numbered(10, size=100)
    cluster = fill(start(), BACKED_UP, values)
    [path] = cluster.servers[0].partition_directory("t").glob("*.log")
    eventually(lambda: b"9.xxx" in path.read_bytes(), 40)
    with path.open("r+b") as file:
        file.seek(path.stat().st_size // 2 + byte)
        file.write(b"y")
    assert "tiering is off" in cluster.tool("topic", "disable-tiering", "t")
    cluster.stop()
    assert cluster.start().values("t") == {0: values}


def test_a_partly_uploaded_gap_keeps_a_compacted_log_offline_until_its_backup_is_given_up(start, bucket, tmp_path):
    cluster = fill(start(), BACKED_UP | {"cleanup.policy": "compact"}, LARGE[:18])
    cluster.stop()
    bucket.rename(tmp_path / "away")
    bucket.touch()
    producer = Producer(cluster.start().client_config({"batch.num.messages": 1}))
    for value in LARGE[18:25]:
        producer.produce("t", value, value[:3])
    assert producer.flush(30) == 0
    cluster.stop()
    bucket.unlink()
    (tmp_path / "away").rename(bucket)
    second_segment(cluster).unlink()
    cluster.start()
    eventually(lambda: "OFFLINE" in cluster.tool("cluster", "status", code=None), 30)
    cluster.tool("topic", "restore", "t", "--as", "copy", "--allow-missing-records")
    assert cluster.values("copy") == {0: LARGE[:18]}
    cluster.tool("topic", "alter", "t", *GIVE_UP_BUCKET)
    cluster.stop()
    assert cluster.start().values("t") == {0: LARGE[:10] + LARGE[20:25]}


def flip_tenth_offset(cluster):
    with min(cluster.servers[0].partition_directory("t").glob("*.log")).open("r+b") as file:
        file.seek(9 * (12 + int.from_bytes(file.read(12)[8:])) + 7)
        assert file.peek(1)[0] == 9
        file.write(bytes([9 + 16]))


def test_a_queue_skips_no_task_after_a_flipped_offset(start):
    cluster = fill(start(2), {"segment.bytes": str(1 << 20)}, numbered(40, size=1000) + LARGE[:12])
    cluster.stop()
    flip_tenth_offset(cluster)
    elect(cluster.start(), 1, 2)
    words = (
        "queue",
        "work",
        "t",
        "-b",
        cluster.servers[0].bootstrap,
        "-c",
        "40",
        "--",
        "printenv",
        "NEEDLETAIL_TASK_OFFSET",
    )
    assert {int(word) for word in needletail(*words).stdout.split()} >= set(range(30))


def test_a_restore_names_a_partition_whose_uploads_never_began(start, bucket, tmp_path):
    fill(start(), BACKED_UP | {"remote.log.copy.disable": "true"}, [b"value"]).crash()
    restored, command = start(at=tmp_path / "new"), ("cluster", "restore", "--from", f"file://{bucket}")
    assert "Records of t would be missing" in restored.tool(*command, code=1)
    assert "no records of t-0" in restored.tool(*command, "--allow-missing-records")


def test_a_topic_restore_does_not_continue_after_records_that_a_cluster_restore_has_lost(start, bucket, tmp_path):
    old = tmp_path / "old"
    fill(start(at=old), BACKED_UP, LARGE).stop()
    last = next(path for path, data in contents(old).items() if LARGE[-1] in data)
    last.rename(tmp_path / "held")
    cluster, restore = start(), ("topic", "restore", "t", "--from", f"file://{old}")
    cluster.tool(*restore, "--config=remote.storage.enable=false", code=1)
    wait_restore_point(cluster)
    cluster.crash()
    (tmp_path / "held").rename(last)
    # Another cluster that restores the same topic releases only its own lease.
    [lease] = old.glob("*/leases/*")
    start(at=tmp_path / "other").tool(*restore)
    assert lease.exists()
    restored = start(at=tmp_path / "new")
    restored.tool("cluster", "restore", "--from", f"file://{bucket}", "--allow-missing-records")
    assert "an earlier run had copied" in restored.tool(*restore, code=1)


@pytest.mark.parametrize("is_restarted", [False, True])
def test_a_flipped_offset_at_the_end_of_a_segment_is_not_uploaded_as_a_gap(start, is_restarted):
    cluster = fill(start(3), {"segment.bytes": str(1 << 20)}, LARGE)
    if is_restarted:
        cluster.stop()
        elect(cluster.start(), 1, 2, 3)
    flip_tenth_offset(cluster)
    cluster.tool("topic", "alter", "t", "--config=remote.storage.enable=true", "--config=local.retention.ms=1")
    wait_evicted(cluster, "t")
    assert cluster.values("t") == {0: LARGE}


def test_tiering_does_not_end_while_a_follower_has_a_gap(start):
    cluster = start(2, {"follower.fetch.last.tiered.offset.enable": "true"})
    cluster.create("t", [[1]], TIERED | {"local.retention.ms": "3600000"})
    # The open transaction keeps the restart from dropping the segments before the gap.
    producer = transactional_producer(cluster, "writer")
    producer.begin_transaction()
    for value in LARGE:
        producer.produce("t", value)
        assert producer.flush(30) == 0
    wait_restore_point(cluster)
    cluster.stop()
    second_segment(cluster).unlink()
    cluster.start()
    producer.commit_transaction(30)
    wait_restore_point(cluster)
    elect(cluster, 2, 1)
    cluster.tool("topic", "alter", "t", "--config=remote.storage.download=true")
    eventually(lambda: "only the bucket has offset 10" in cluster.tool("cluster", "status", code=None), 30)


def test_a_removal_that_deletes_the_remote_records_needs_confirmation(start):
    cluster = fill(start(), TIERED | {"remote.log.delete.on.disable": "true"}, LARGE[:1])
    removal = ("topic", "alter", "t", "--delete-config", "remote.storage.enable")
    assert "only in remote storage" in cluster.tool(*removal, code=1)
    cluster.tool(*removal, "--yes")


def test_a_default_cannot_turn_on_compaction_for_a_tiered_topic(start):
    cluster, change = fill(start(), TIERED, LARGE[:1]), ("config", "set", "--cluster", "log.cleanup.policy=compact")
    assert "the tiered topic t" in cluster.tool(*change, code=1)
    cluster.tool("topic", "alter", "t", "--config", "cleanup.policy=delete")
    cluster.tool(*change)


def test_a_recovery_names_a_topic_that_left_tiering_without_the_survivor(start):
    cluster = fill(start(3), TIERED, LARGE[:1])
    cluster.servers[2].stop()
    cluster.tool("topic", "alter", "t", *GIVE_UP_BUCKET)
    wait_restore_point(cluster)
    cluster.crash()
    assert "Tiering of t was turned off" in recover(cluster.servers[2]).stdout


def test_a_compacted_sole_replica_with_a_gap_does_not_replace_its_backup(start, tmp_path):
    cluster = fill(start(), BACKED_UP | {"cleanup.policy": "compact"}, LARGE)
    producer = transactional_producer(cluster, "writer")
    producer.begin_transaction()
    producer.produce("t", b"open", b"key")
    assert producer.flush(30) == 0
    wait_restore_point(cluster)
    cluster.stop()
    second_segment(cluster).unlink()
    cluster.start()
    eventually(lambda: "OFFLINE" in cluster.tool("cluster", "status", code=None), 30)
    cluster.stop()
    shutil.move(cluster.servers[0].partition_directory("t"), tmp_path / "saved")
    cluster.start()
    assert offset(cluster, "t", EARLIEST_LOCAL) == 0 and cluster.values("t") == {0: LARGE}
    assert logged(cluster.servers[0], "may have lost their markers", "[40]")


def test_a_crash_after_a_download_does_not_replay_the_evicted_segments(start):
    cluster, values = start(extra={"replica.high.watermark.checkpoint.interval.ms": 60_000}), numbered(3)
    cluster.create("t", [[1]], TIERED)
    for value in values:
        cluster.write("t", {0: [value]})
        wait_evicted(cluster, "t")
    cluster.tool("topic", "disable-tiering", "t")
    cluster.crash()
    assert cluster.start().values("t") == {0: values}


def test_a_topic_that_was_once_compacted_can_leave_tiering(start):
    config = {"cleanup.policy": "compact", "max.compaction.lag.ms": "500", "segment.bytes": str(1 << 20)}
    replaced = [LARGE[index] for index in (0, 9, 10, 19, 20, 29, 30)]
    cluster = fill(start(), config, LARGE, key=lambda value: b"39." if value in replaced else value[:3])
    kept = {0: [value for value in LARGE if value not in replaced]}
    eventually(lambda: cluster.values("t") == kept, 40, what="compaction")
    for setting in "cleanup.policy=delete", "remote.storage.enable=true", "local.retention.bytes=1500000":
        cluster.tool("topic", "alter", "t", "--config", setting)
    eventually(lambda: offset(cluster, "t", EARLIEST_LOCAL) > 1, 40, what="local retention")
    assert "tiering is off" in cluster.tool("topic", "disable-tiering", "t") and cluster.values("t") == kept


def test_a_topic_is_restored_past_a_corrupt_point_with_all_its_replicas(start, bucket):
    cluster, before = fill(start(3, RETAINED), TIERED, [b"value"]), now_ms()
    cluster.tool("topic", "delete", "t")
    cluster.servers[2].stop()
    wait_collection(cluster)
    path, data = list(contents(bucket, "*/restore/*").items())[-1]
    path.write_bytes(data[:-9])
    cluster.tool("topic", "restore", "t", "--at", before)
    assert cluster.values("t") == {0: [b"value"]} and len(cluster.topics()["t"][0].replicas) == 3


def test_a_cluster_restore_warns_of_expired_records_and_can_keep_them(start, bucket, tmp_path):
    fill(start(), TIERED | {"retention.ms": "12000"}, [b"value"]).crash()
    restored, command = start(at=tmp_path / "new"), ("cluster", "restore", "--from", f"file://{bucket}")
    eventually(lambda: "--keep-expired" in restored.tool(*command, "--dry-run"), 30, every=1)
    assert "Nothing was restored" in restored.tool(*command, code=1)
    assert "retention.ms is set to -1 on t" in restored.tool(*command, "--keep-expired")
    wait_restore_point(restored)
    assert restored.values("t") == {0: [b"value"]}


def test_a_recovery_needs_the_bucket_and_takes_the_newer_retention(start, bucket, tmp_path):
    cluster = fill(start(3), TIERED | {"retention.ms": "1000"}, [])
    cluster.create("local", [[1, 2, 3]])
    cluster.wait_in_sync()
    survivor = cluster.servers[2]
    survivor.stop()
    cluster.tool("topic", "alter", "t", "--config", "retention.ms=-1")
    for topic in "t", "local":
        cluster.write(topic, {0: [b"value"]})
    settings = "cleanup.policy=compact", "min.compaction.lag.ms=987654321", "deletion.protection.enable=true"
    cluster.tool("topic", "alter", "local", *(f"--config={setting}" for setting in settings))
    wait_restore_point(cluster)
    cluster.crash()
    bucket.rename(tmp_path / "unmounted")
    bucket.mkdir()
    assert recover(survivor).returncode == 1
    (tmp_path / "unmounted").rename(bucket)
    assert "past the end of local" in recover(survivor).stdout
    survivor.start(40)
    assert all(setting in cluster.tool("topic", "describe", "local") for setting in settings)
    wait_restore_point(cluster)
    assert cluster.values("t") == {0: [b"value"]}


def test_a_recovered_drill_does_not_take_over_production(start, bucket, tmp_path):
    fill(start(), TIERED, [b"value"])
    drill = start(at=tmp_path / "drill")
    drill.tool("cluster", "restore", "--from", f"file://{bucket}")
    wait_restore_point(drill)
    drill.crash()
    assert recover(drill.servers[0]).returncode == 0
    assert "may still run" in drill.start().tool("cluster", "restore", "--original-is-gone", "--force", code=1)


def test_neither_a_returning_original_nor_a_reset_deletes_restored_records(start, bucket, tmp_path):
    lease = {"remote.storage.restore.lease.ms": 4000}
    original = fill(start(1, lease), TIERED, [b"value"])
    original.crash()
    restored = start(1, lease | RETAINED, at=tmp_path / "new")
    restored.tool("cluster", "restore", "--from", f"file://{bucket}")
    restored.tool("cluster", "restore", "--original-is-gone", "--force")
    restored.write("t", {0: [b"new"]})
    wait_collection(restored)
    restored.stop()
    time.sleep(4)
    original.start().tool("topic", "delete", "t")
    eventually(lambda: "taken this one for gone" in original.tool("cluster", "status", code=None), 30)
    shutil.rmtree(tmp_path / "new")
    (tmp_path / "new").mkdir()
    assert "Then add --force" in restored.start().tool("cluster", "reset-bucket", "--yes", code=1)
    assert holds(bucket, b"value")


@pytest.mark.parametrize("is_recovered", [False, True])
def test_a_first_partial_point_keeps_the_transactions_of_the_original(start, bucket, tmp_path, is_recovered):
    cluster, slowed = start(), {INTERVAL: 600_000, COPY_RATE: 1000}
    for topic in "t", "slow":
        cluster.create(topic, [[1]], BACKED_UP)
    producer = transactional_producer(cluster, "writer")
    producer.begin_transaction()
    producer.produce("t", b"value")
    producer.commit_transaction(30)
    wait_restore_point(cluster)
    cluster.stop()
    if is_recovered:
        cluster.servers[0].properties |= slowed
        cluster.start()
    else:
        before, cluster = point_files(bucket), start(1, slowed)
        eventually(lambda: point_files(bucket) - before, 30)
        cluster.tool("cluster", "restore", "--from", f"file://{bucket}")
        transactional_producer(cluster, "writer")
    cluster.write("slow", {0: LARGE})
    cluster.stop()
    cluster.servers[0].properties[INTERVAL] = 1000
    if is_recovered:
        assert recover(cluster.servers[0]).returncode == 0
    before = point_files(bucket)
    cluster.start()
    history = eventually(lambda: point_files(bucket) - before, 30).pop().parents[1].name
    cluster.crash()
    restored = start(at=tmp_path / "new")
    restored.tool("cluster", "restore", "--from", f"file://{bucket}", f"--history={history}", "--allow-missing-records")
    assert restored.values("t") == {0: [b"value"]}


def test_a_trial_restore_deletes_no_uploads_of_a_recovered_cluster(start, bucket, tmp_path):
    cluster = start(1, {INTERVAL: 600_000})
    history = eventually(lambda: point_files(bucket), 30).pop().parents[1].name
    cluster.create("t", [[1]], TIERED)
    cluster.write("t", {0: [b"value"]})
    wait_evicted(cluster, "t")
    cluster.stop()
    cluster.servers[0].properties[INTERVAL] = 1000
    assert recover(cluster.servers[0]).returncode == 0
    trial = start(at=tmp_path / "trial")
    trial.tool("cluster", "restore", "--from", f"file://{bucket}", f"--history={history}")
    trial.tool("cluster", "restore", "--original-is-gone", "--force")
    wait_collection(trial)
    assert holds(bucket, b"value")


def test_a_drill_on_a_copy_of_the_bucket_does_not_take_over_the_real_objects(start, bucket, tmp_path):
    fill(start(), TIERED, [b"value"]).crash()
    production = start(at=tmp_path / "new")
    production.tool("cluster", "restore", "--from", f"file://{bucket}")
    production.tool("cluster", "restore", "--original-is-gone", "--force")
    wait_restore_point(production)
    production.stop()
    for name in "prod", "new":
        shutil.copytree(tmp_path / name, tmp_path / "copy" / name)
    drill = start(at=tmp_path / "drill")
    drill.tool("cluster", "restore", "--from", f"file://{tmp_path}/copy/new")
    command = "cluster", "restore", "--original-is-gone", "--force"
    assert "is a copy" in drill.tool(*command, code=1)
    drill.tool(*command, f"--history={next(bucket.glob('*/topics')).parent.name}")


def test_a_point_does_not_promise_a_topic_that_was_tiered_during_its_uploads(start, bucket, tmp_path):
    cluster = start(1, {INTERVAL: 8000, COPY_RATE: 100_000})
    cluster.create("slow", [[1]] * 4, BACKED_UP)
    cluster.create("t", [[1]])
    cluster.write("t", {0: [b"value"]})
    eventually(lambda: point_files(bucket), 30)
    cluster.write("slow", {partition: [b"slow" * 15_000] for partition in range(4)})
    eventually(lambda: holds(bucket, b"slowslow"), 30, every=0.05)
    cluster.tool("topic", "alter", "t", "--config=remote.storage.enable=true")
    before = point_files(bucket)
    eventually(lambda: point_files(bucket) - before, 30)
    cluster.crash()
    restored = start(at=tmp_path / "new")
    address = restored.servers[0].bootstrap
    result = needletail("cluster", "restore", "--from", f"file://{bucket}", "--allow-missing-records", "-b", address)
    is_reported = "t-0" in result.stderr or "not tiered" in result.stdout
    assert is_reported or restored.values("t") == {0: [b"value"]}


def test_a_drill_whose_copy_is_removed_deletes_nothing_of_production(start, bucket, tmp_path):
    fill(start(), TIERED, [b"value"]).stop()
    copy = shutil.copytree(bucket, tmp_path / "copy" / bucket.name)
    drill = start(at=tmp_path / "drill")
    drill.tool("cluster", "restore", "--from", f"file://{copy}")
    drill.tool("cluster", "restore", "--original-is-gone", "--force")
    drill.stop()
    shutil.rmtree(copy)
    drill.start().tool("topic", "delete", "t")
    wait_collection(drill)
    assert holds(bucket, b"value") and point_files(bucket)


def test_a_recovered_cluster_notices_that_its_bucket_is_lost(start, bucket):
    cluster = fill(start(), BACKED_UP, [b"value"])
    cluster.stop()
    assert recover(cluster.servers[0]).returncode == 0
    shutil.rmtree(bucket)
    bucket.mkdir()
    cluster.start()
    eventually(lambda: "reset-bucket" in cluster.tool("cluster", "status", code=None), 15, every=0.5)
    cluster.tool("cluster", "reset-bucket", "--yes")
    eventually(lambda: holds(bucket, b"value"), 30)


def test_no_record_is_evicted_while_the_bucket_is_missing(start, bucket):
    cluster = fill(start(), BACKED_UP, [b"value"])
    cluster.stop()
    shutil.rmtree(bucket)
    bucket.mkdir()
    cluster.start()
    eventually(lambda: "reset-bucket" in cluster.tool("cluster", "status", code=None), 15, every=0.5)
    cluster.tool("topic", "alter", "t", "--config", "local.retention.ms=1")
    time.sleep(2)
    cluster.tool("cluster", "reset-bucket", "--yes")
    assert cluster.values("t") == {0: [b"value"]}


@pytest.mark.parametrize("is_object_lost", [False, True])
def test_a_replica_that_is_behind_the_bucket_keeps_its_log(start, bucket, tmp_path, is_object_lost):
    cluster = fill(start(), BACKED_UP, [b"older"])
    cluster.stop()
    directory = cluster.servers[0].partition_directory("t")
    behind = shutil.copytree(directory, tmp_path / "behind")
    cluster.start().write("t", {0: [b"newer"]})
    wait_restore_point(cluster)
    cluster.stop()
    shutil.rmtree(directory)
    behind.rename(directory)
    if is_object_lost:
        max(bucket.glob("*/topics/*/*/*.log")).unlink()
    cluster.start().write("t", {0: [b"after"]})
    assert offset(cluster, "t", EARLIEST_LOCAL) == (2 if is_object_lost else 0)
    assert any(b"older" in path.read_bytes() for path in directory.parent.glob("t-0*/*.log"))
    if not is_object_lost:
        cluster.tool("topic", "alter", "t", *GIVE_UP_BUCKET)
        assert cluster.values("t") == {0: [b"older", b"newer", b"after"]}


def test_a_failed_recovery_leaves_no_claim(start, bucket):
    cluster = fill(start(), BACKED_UP, [b"value"])
    cluster.stop()
    server = cluster.servers[0]
    (server.partition_directory("__cluster_metadata") / "quorum-state.tmp").mkdir()
    assert "cannot be written" in recover(server).stderr
    assert not list(bucket.glob("*/claims/*"))


def test_a_disk_from_before_the_end_of_tiering_deletes_no_downloaded_records(start, tmp_path):
    cluster = fill(start(3), BACKED_UP | {"local.retention.bytes": "100000"}, LARGE[:15])
    server = cluster.servers[2]
    eventually(lambda: not (server.partition_directory("t") / f"{0:020}.log").exists(), 20)
    server.stop()
    shutil.copytree(server.log_dirs[0], tmp_path / "backup")
    server.start(40)
    cluster.tool("topic", "disable-tiering", "t")
    server.stop()
    shutil.rmtree(server.log_dirs[0])
    shutil.copytree(tmp_path / "backup", server.log_dirs[0])
    server.start(40)
    elect(cluster, 3, 1, 2)
    assert cluster.values("t")[0] == LARGE[:15]


@pytest.mark.parametrize("other_replica", ["running", "stopped", "killed"])
def test_an_eligible_leader_on_an_older_snapshot_deletes_no_downloaded_records(start, tmp_path, other_replica):
    cluster = start(3)
    other, _, server = cluster.servers
    # With write caching, a crash leaves no eligible leader, and the election compares two logs with the same end.
    caching = str(other_replica == "killed").lower()
    cluster.create("t", [[3, 1]], BACKED_UP | {"local.retention.bytes": "100000", "write.caching": caching})
    for value in LARGE[:15]:
        cluster.write("t", {0: [value]})
    eventually(lambda: not (server.partition_directory("t") / f"{0:020}.log").exists(), 20)
    root, snapshot = server.log_dirs[0], tmp_path / "snapshot"
    server.pause()
    shutil.copytree(root, snapshot, ignore=shutil.ignore_patterns("storage-epoch"))
    # A snapshot of the block device keeps the inode and the birth time.
    os.link(root / "storage-epoch", snapshot / "storage-epoch")
    server.resume()
    cluster.tool("topic", "disable-tiering", "t")
    cluster.crash() if other_replica == "killed" else server.stop()
    if other_replica == "stopped":
        other.stop()
    shutil.rmtree(root)
    snapshot.rename(root)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda stopped: stopped.start(40), [s for s in cluster.servers if s not in cluster.running]))
    elect(cluster, 3, 1)
    assert logged(server, "its storage epoch is")
    assert cluster.values("t")[0] == LARGE[:15]


def test_the_balancer_keeps_the_longest_replica_until_a_lost_bucket_is_filled_again(start, bucket, tmp_path):
    def drain_is_held():
        command = [binary(), "cluster", "drain", "1", "-b", cluster.servers[0].bootstrap]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
            is_held = any("the bucket lacks its records" in line for line in process.stderr)
            process.kill()
        return is_held and cluster.topics()["t"][0].replicas == [1, 2]

    cluster = start(3, {"follower.fetch.last.tiered.offset.enable": "true"})
    cluster.create("t", [[1]], BACKED_UP | {"local.retention.ms": "86400000"})
    cluster.write("t", {0: LARGE[:25]})
    wait_restore_point(cluster)
    elect(cluster, 1, 2)
    cluster.tool("config", "set", "--cluster", f"{COPY_RATE}=50000")
    bucket.rename(tmp_path / "lost")
    bucket.mkdir()
    assert drain_is_held()
    cluster.tool("cluster", "reset-bucket", "--yes")
    assert drain_is_held()
    cluster.tool("config", "set", "--cluster", f"{COPY_RATE}=50000000")
    wait_restore_point(cluster)
    eventually(lambda: "would move" in cluster.tool("cluster", "drain", 1, "--dry-run", code=None), 30, every=0.3)
    cluster.tool("cluster", "drain", 1)
    assert cluster.values("t")[0] == LARGE[:25]
