"""One broker's storage is lost or rolled back during an outage. The cluster loses nothing, and repairs it."""

import os
import shutil
import time

import pytest

from Support.broker import eventually, needletail
from Support.cluster import SHORT_WAITS, logged, metric, refused_start
from Support.faults import volumes
from Support.features.runbooks import wait_for_full_health
from Support.formats.segments import segment_files
from Support.models.contents import Contents

TRUNCATED = "broker_committed_records_truncated_total"


def start_with_one_late(cluster, late):
    """The others run for longer than all of SHORT_WAITS and an election timeout."""
    for server in cluster.servers:
        if server is not late:
            server.launch()
    time.sleep(3)
    late.launch()
    for server in cluster.servers:
        server.wait_ready(40)


def check_repaired(cluster, contents):
    contents.check()
    wait_for_full_health(cluster)
    assert [metric(server, TRUNCATED) for server in cluster.servers] == [0, 0, 0]


def test_an_empty_volume_with_the_original_format_command_loses_nothing(new_cluster):
    cluster = new_cluster(properties=SHORT_WAITS).start()
    contents = Contents(cluster)
    late, _, wiped = cluster.servers
    cluster.crash()
    wiped.wipe()
    cluster.format()
    start_with_one_late(cluster, late)
    check_repaired(cluster, contents)


@pytest.mark.parametrize(("is_live", "min_in_sync"), [(False, 2), (True, 2), (True, 1)])
def test_a_restored_and_a_lagging_broker_wait_for_the_one_that_has_everything(new_cluster, is_live, min_in_sync):
    cluster = new_cluster(properties=SHORT_WAITS | {"min.insync.replicas": min_in_sync}).start()
    contents = Contents(cluster)
    restored, (lagging, late) = cluster.leader(), cluster.followers()
    if not is_live:
        restored.stop()
    backup = volumes.back_up(restored)
    cluster.start().wait_in_sync()
    lagging.kill()
    cluster.wait_in_sync()
    contents.add_round()
    cluster.crash()
    volumes.restore(restored, backup)
    start_with_one_late(cluster, late)
    check_repaired(cluster, contents)


def test_backups_of_all_brokers_restore_the_cluster(new_cluster):
    """No volume is trusted, so there is no healthy broker to repair from."""
    cluster = new_cluster().start()
    contents = Contents(cluster)
    cluster.stop()
    for server in cluster.servers:
        volumes.restore(server, volumes.back_up(server))
    cluster.start()
    check_repaired(cluster, contents)


def test_the_last_broker_to_stop_may_be_restored_from_a_backup(new_cluster):
    """With min.insync.replicas=1 the ISR shrinks as the brokers stop, and there is no ELR."""
    cluster = new_cluster(properties=SHORT_WAITS | {"min.insync.replicas": 1}).start()
    contents = Contents(cluster)
    restored, others = cluster.leader(), cluster.followers()
    backup = volumes.back_up(restored)
    contents.add_round()
    for server in others:
        assert server.stop(30) == 0
    restored.kill()
    volumes.restore(restored, backup)
    cluster.start()
    check_repaired(cluster, contents)


@pytest.mark.parametrize("min_in_sync", [1, 2])
def test_a_block_level_rollback_to_a_live_snapshot_loses_nothing(new_cluster, min_in_sync):
    """Nothing on the volume shows the rollback; only a comparison with the other replicas does."""
    cluster = new_cluster(properties={"min.insync.replicas": min_in_sync}).start()
    contents = Contents(cluster)
    restored, late = cluster.leader(), cluster.followers()[0]
    backup = volumes.back_up(restored)
    contents.add_round()
    cluster.crash()
    volumes.roll_back(restored, backup)
    start_with_one_late(cluster, late)
    check_repaired(cluster, contents)


def test_another_brokers_volume_is_refused_and_is_not_trusted_when_relabelled(new_cluster):
    cluster = new_cluster(properties=SHORT_WAITS).start()
    contents = Contents(cluster)
    source, _, victim = cluster.servers
    backup = volumes.back_up(source)
    contents.add_round()
    cluster.crash()
    data = victim.log_dirs[0]
    identity = (data / "meta.properties").read_text()
    volumes.restore(victim, backup)
    before = volumes.fingerprint(data)
    assert "node.id" in refused_start(victim)
    assert volumes.fingerprint(data) == before

    (data / "meta.properties").write_text(identity)
    cluster.start()
    check_repaired(cluster, contents)


def halve(path):
    """Returns whether the file had anything to lose."""
    size = len(path.read_bytes().rstrip(b"\0"))
    os.truncate(path, size // 2)
    return size > 0


def remove_segments(data):
    """The first, a middle and the last segment, each of another partition."""
    for partition, position in enumerate([0, 1, -1]):
        segments = segment_files(data / f"records-{partition}")
        assert len(segments) >= 3
        for path in segments[position].parent.glob(segments[position].stem + ".*"):
            path.unlink()


def shorten_all_logs(data):
    shortened = {path.parent.name for path in data.glob("*/*.log") if halve(path)}
    assert shortened >= {"records-0", "records-1", "records-2"}


def remove_journal_and_checkpoints(data):
    (journal,) = data.glob("journal-*")
    assert (data / "checkpoint-journal").exists()
    for path in [journal, *data.glob("*checkpoint*"), data / "__cluster_metadata-0/quorum-state"]:
        path.unlink()
    for partition in range(3):
        # The last segment that is not empty.
        assert any(map(halve, reversed(segment_files(data / f"records-{partition}"))))


def remove_metadata_log(data):
    shutil.rmtree(data / "__cluster_metadata-0")


@pytest.mark.parametrize("outage", ["stop", "crash"])
def test_missing_and_shortened_files_are_repaired_from_the_other_brokers(new_cluster, outage):
    cluster = new_cluster(properties=SHORT_WAITS).start()
    contents = Contents(cluster, {"segment.bytes": str(1 << 20)}, padding=45_000)
    damages = [remove_segments, shorten_all_logs, remove_journal_and_checkpoints, remove_metadata_log]
    for damage in damages if outage == "crash" else damages[:2]:
        print(damage.__name__)
        victim = cluster.leader()
        getattr(cluster, outage)()
        damage(victim.log_dirs[0])
        cluster.start()
        contents.check()
        wait_for_full_health(cluster)


def test_truncation_after_an_unclean_election_is_logged_counted_and_saved(new_cluster):
    cluster = new_cluster(properties=SHORT_WAITS | {"min.insync.replicas": 1}).start()
    complete, stale = cluster.followers()
    cluster.create("pair", [[complete.number, stale.number]])
    cluster.write("pair", {0: [b"kept"] * 10})
    stale.stop()
    cluster.write("pair", {0: [b"given up"] * 15})
    complete.stop()
    stale.start(40)
    eventually(lambda: cluster.topics(stale)["pair"][0].leader == -1, what="no leader")
    assert "--unclean" in cluster.tool("cluster", "status", code=1)
    cluster.tool("topic", "elect", "pair", "--unclean")
    cluster.start().wait_in_sync()

    assert cluster.values("pair") == {0: [b"kept"] * 10}
    assert logged(complete, "error", "Truncated committed", "topic=pair", "from.offset=25", "to.offset=10")
    eventually(lambda: metric(complete, TRUNCATED) == 15, what="15 truncated records in the metric")
    saved = b"".join(path.read_bytes() for path in complete.log_dirs[0].glob("pair-0*-truncated/*.log"))
    assert saved.count(b"given up") == 15


@pytest.mark.parametrize("is_mounted_again", [True, False])
def test_a_sole_replica_waits_for_its_unmounted_volume(new_cluster, is_mounted_again):
    """The mount point is formatted again, which repeats the volume's directory id."""
    cluster = new_cluster(properties=SHORT_WAITS | {"min.insync.replicas": 1}).start()
    victim = cluster.followers()[0]
    cluster.create("alone", [[victim.number]])
    cluster.write("alone", {0: [b"kept"]})
    victim.stop()
    mount_point, directory_id = victim.log_dirs[0], volumes.directory_id(victim)
    volume = mount_point.rename(mount_point.with_name("volume"))
    cluster.format_as_initial_voter(victim)
    assert volumes.directory_id(victim) == directory_id
    for _ in range(2):
        victim.start(40)
        assert cluster.topics(victim)["alone"][0].leader == -1 and not (mount_point / "alone-0").exists()
        victim.stop()
    if is_mounted_again:
        shutil.rmtree(mount_point)
        volume.rename(mount_point)
    victim.start(40)
    if not is_mounted_again:
        cluster.tool("topic", "elect", "alone", "--unclean")
    cluster.write("alone", {0: [b"new"]})
    assert cluster.values("alone") == {0: [b"kept"] * is_mounted_again + [b"new"]}


def test_a_corrupt_compacted_follower_is_copied_again(new_cluster):
    cluster = new_cluster(properties={"log.scrub.interval.ms": 1000}).start()
    follower = cluster.servers[1]
    cluster.create("t", [[1, 2, 3]], {"cleanup.policy": "compact"})
    assert needletail("produce", "t", "-K", ":", "-b", follower.bootstrap, stdin="key:intact\n").returncode == 0
    (segment,) = segment_files(follower.partition_directory("t"))
    eventually(lambda: b"intact" in segment.read_bytes(), what="the segment's write")
    with open(segment, "r+b") as file:
        file.seek(segment.read_bytes().index(b"intact"))
        file.write(b"BROKEN")
    eventually(lambda: logged(follower, "Re-creating a corrupt replica"), 30, what="the repair")
    eventually(lambda: segment.exists() and b"intact" in segment.read_bytes(), 30, what="the new copy")
    (saved,) = follower.log_dirs[0].glob("t-0.*-truncated/*.log")
    assert b"BROKEN" in saved.read_bytes()
    cluster.wait_in_sync()


def test_giving_up_a_sole_replica_is_an_unclean_election(new_cluster):
    cluster = new_cluster(properties=SHORT_WAITS | {"min.insync.replicas": 1}).start()
    controller, victim = cluster.leader(), cluster.followers()[0]
    cluster.create("alone", [[victim.number]])
    cluster.write("alone", {0: [b"given up"]})
    victim.stop()
    victim.wipe()
    cluster.format_to_join(victim)
    victim.start(40)
    elections = "cluster_unclean_leader_elections_total"
    assert metric(controller, elections) == 0

    cluster.tool("topic", "elect", "alone", "--unclean")
    eventually(lambda: metric(controller, elections) == 1, what="the election in the metric")
    eventually(lambda: any(logged(s, "Unclean leader", "topic=alone") for s in cluster.servers), what="a warning")
