"""A partition's only replica loses records while its broker is stopped. Readers skip none of the new ones."""

import shutil

import pytest

from Support.broker import eventually, needletail
from Support.cluster import logged
from Support.formats.segments import segment_files
from Support.formats.share_wire import Group, Session, Topic, call

FILLER = b"x" * 600_000


def remove_directory(directory, _backup):
    shutil.rmtree(directory)


def restore_older_copy(directory, backup):
    shutil.rmtree(directory)
    backup.rename(directory)


def remove_last_segment(directory, _backup):
    (_, last) = segment_files(directory)
    last.unlink()


def end_of_epoch(topic, epoch):
    topics = [{"topic": topic.name, "partitions": [{"partition": 0, "leaderEpoch": epoch}]}]
    response = call(topic.leader(), "OffsetForLeaderEpoch", 4, replicaId=-1, topics=topics)
    return response["topics"][0]["partitions"][0]["endOffset"]


@pytest.mark.parametrize("brokers", [1, 3])
def test_a_log_that_restarts_at_a_lower_offset_skips_no_new_task(new_cluster, tmp_path, brokers):
    cluster = new_cluster(brokers, {"share.coordinator.state.topic.num.partitions": 1}).start()
    server = cluster.servers[0]
    config = {"segment.bytes": 1 << 20, "min.insync.replicas": 1}
    # How many of its three records each topic keeps.
    kept = {remove_directory: 0, restore_older_copy: 1, remove_last_segment: 1}
    topics = {damage: Topic(cluster, config=config) for damage in kept}
    working, reset = Group(cluster), Group(cluster)
    epochs = {}
    for damage, topic in topics.items():
        directory = server.partition_directory(topic.name)
        topic.put(FILLER)
        shutil.copytree(directory, tmp_path / topic.name)
        topic.put(FILLER, b"old")
        session = Session(working, topic)
        session.settle(session.take(3))
        session.leave()
        reset.reset(topic, {0: 3})
        epochs[damage] = topic.state(server)["leaderEpoch"]

    server.stop()
    for damage, topic in topics.items():
        damage(server.partition_directory(topic.name), tmp_path / topic.name)
    server.start(40)

    new = [b"new %d" % number for number in range(5)]
    for damage, topic in topics.items():
        assert logged(server, "error", "lost committed records", f"topic={topic.name}"), damage
        topic.put(*new)
        assert end_of_epoch(topic, epochs[damage]) == kept[damage], damage
        for group in (working, reset):
            session = Session(group, topic)
            assert [task.value for task in session.take(5)] == new, damage
            session.leave()


def test_a_sole_broker_reports_a_restored_log_directory(make_broker, tmp_path):
    first, second, backup = (tmp_path / name for name in ("first", "second", "backup"))
    broker = make_broker(log_dirs=[first, second])
    assert needletail("topic", "create", "t", "--partitions", "2", "-b", broker.bootstrap).returncode == 0
    eventually(lambda: list(second.glob("t-*")), what="a partition in the second directory")
    broker.stop()
    shutil.copytree(second, backup)
    broker.start()
    dump = ("log", "dump", "--records", first / "__cluster_metadata-0")
    eventually(lambda: needletail(*dump).stdout.count("storageEpochSet") == 4, what="new storage epochs")
    broker.stop()
    assert not logged(broker, "one replica")
    shutil.rmtree(second)
    backup.rename(second)
    assert logged(broker.start(), "error", "one replica", f"log.dir={second}", "topics=t")
