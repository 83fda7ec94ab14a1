"""Outages that combine with a dead broker, an in-place restore, corruption or a second survivor."""

import shutil
import time

from Support.broker import eventually, needletail
from Support.cluster import SHORT_WAITS, logged
from Support.formats.segments import segment_files, written_batches

RECORDS = {0: [b"record"] * 20}


def test_a_broker_that_stays_dead_after_a_full_outage_blocks_no_partition(new_cluster):
    cluster = new_cluster(properties=SHORT_WAITS | {"min.insync.replicas": 1}).start()
    cluster.create("t", [[1, 2, 3]])
    cluster.write("t", RECORDS)
    cluster.crash()
    for server in cluster.servers[1:]:
        server.launch()
    for server in cluster.servers[1:]:
        server.wait_ready(40)
    cluster.wait_in_sync()
    assert cluster.values("t") == RECORDS


def test_a_live_backup_copied_over_the_files_is_recognized(new_cluster, tmp_path):
    cluster = new_cluster(properties=SHORT_WAITS).start()
    restored, lagging, late = cluster.servers
    cluster.create("t", [[1, 2, 3]])
    restored.pause()
    shutil.copytree(restored.log_dirs[0], tmp_path / "backup")
    restored.resume()
    lagging.kill()
    cluster.wait_in_sync()
    cluster.write("t", RECORDS)
    files = [directory / "storage-epoch" for directory in (restored.log_dirs[0], tmp_path / "backup")]
    eventually(lambda: files[0].read_bytes() != files[1].read_bytes(), what="a new epoch file")
    cluster.crash()
    shutil.copytree(tmp_path / "backup", restored.log_dirs[0], dirs_exist_ok=True)
    restored.launch()
    lagging.launch()
    time.sleep(3)
    late.launch()
    for server in cluster.servers:
        server.wait_ready(40)
    cluster.wait_in_sync()
    assert cluster.values("t") == RECORDS


def test_an_unclean_election_restarts_a_partition_whose_only_disk_was_replaced(new_cluster):
    cluster = new_cluster().start()
    replaced = cluster.followers()[0]
    cluster.create("t", [[replaced.number]])
    cluster.write("t", {0: [b"lost"]})
    replaced.stop()
    replaced.wipe()
    cluster.format_to_join(replaced)
    replaced.start(40)
    assert cluster.topics(replaced)["t"][0].leader == -1
    cluster.tool("topic", "elect", "t", "--unclean")
    cluster.write("t", RECORDS)
    assert cluster.values("t") == RECORDS


def test_a_corrupt_compacted_leader_hands_over_and_is_copied_again(new_cluster):
    cluster = new_cluster(properties={"log.scrub.interval.ms": 1000}).start()
    leader = cluster.servers[0]
    cluster.create("t", [[1, 2, 3]])
    cluster.write("t", RECORDS)
    cluster.tool("topic", "alter", "t", "--config", "cleanup.policy=compact")
    time.sleep(0.5)  # The broker that responded need not be the leader.
    written_batches(leader.log_dirs[0] / "t-0", len(RECORDS[0]))
    with segment_files(leader.log_dirs[0] / "t-0")[0].open("r+b") as segment:
        segment.seek(segment.read().index(b"record"))
        segment.write(b"R")
    eventually(lambda: logged(leader, "Re-creating a corrupt replica", "topic=t"), 20, what="a new copy")
    cluster.wait_in_sync()
    assert cluster.values("t") == RECORDS


def test_recovery_waits_for_a_named_survivor_that_has_more_records(new_cluster, tmp_path):
    cluster = new_cluster(properties=SHORT_WAITS | {"min.insync.replicas": 1}).start()
    recovered, survivor, _ = cluster.servers
    cluster.create("t", [[2, 1]])
    recovered.stop()
    cluster.write("t", RECORDS)
    survivor.stop()
    recovered.start(40)
    cluster.crash()
    done = needletail("cluster", "recover", str(recovered.write_properties()), "--survivor", "2", "--yes")
    assert done.returncode == 0, done.stderr
    recovered.start(40)
    time.sleep(1.5)
    shutil.move(survivor.log_dirs[0] / "__cluster_metadata-0", tmp_path / "old-metadata")
    survivor.start(40)
    cluster.wait_in_sync()
    assert cluster.values("t") == RECORDS
