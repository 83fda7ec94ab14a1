"""Replicas that were away while records were deleted."""

import pytest
from confluent_kafka import TopicPartition

from Support.broker import eventually
from Support.clients.administration import result
from Support.clients.librdkafka import AdminClient, Producer
from Support.cluster import logged, metric

EAGER = {"log.cleaner.backoff.ms": 100, "log.retention.check.interval.ms": 200}
COMPACTED = {"cleanup.policy": "compact", "max.compaction.lag.ms": "200", "delete.retention.ms": "200"}


def write_batch(cluster, records):
    producer = Producer(cluster.client_config({"linger.ms": 5000}))
    producer.list_topics("t", timeout=10)
    for key, value in records.items():
        producer.produce("t", value, key, 0)
    assert producer.flush(30) == 0


def contents(cluster):
    return [(message.key(), message.value()) for message in cluster.read("t")[0]]


def return_as_leader(cluster, server):
    server.start()
    cluster.wait_in_sync()
    cluster.tool("topic", "elect", "t")
    eventually(lambda: all(cluster.topics(s)["t"][0].leader == server.number for s in cluster.running), what="election")


@pytest.mark.parametrize("is_too_long", [False, True])
def test_a_key_deleted_during_an_absence_stays_deleted(new_cluster, is_too_long):
    cluster = new_cluster(3, EAGER | ({"log.cleaner.replica.absence.max.ms": 200} if is_too_long else {})).start()
    away = cluster.servers[2]
    cluster.create("t", [[3, 1, 2]], COMPACTED)
    write_batch(cluster, {"deleted": "1", "kept": "1"})
    away.stop()
    write_batch(cluster, {"deleted": None})

    def blocked():
        return {metric(server, "broker_compaction_blocked_partitions") for server in cluster.running}

    if is_too_long:
        eventually(lambda: contents(cluster) == [(b"kept", b"1")], 40, what="removal without the replica")
    else:
        eventually(lambda: blocked() == {1}, 40, what="leader and follower to wait")
        assert contents(cluster) == [(b"kept", b"1"), (b"deleted", None)]
        assert any(logged(server, "wait for replicas", "replicas=3") for server in cluster.running)

    return_as_leader(cluster, away)
    eventually(lambda: contents(cluster) == [(b"kept", b"1")] and blocked() == {0}, 40, what="removal everywhere")
    assert len(logged(away, "copying its log again")) == is_too_long
    eventually(lambda: metric(away, "broker_replica_recopies_total") == is_too_long, what="the counter")


def test_a_follower_logs_why_it_stalls_and_then_starts_inside_a_batch(new_cluster):
    cluster = new_cluster(3).start()
    away = cluster.servers[2]
    cluster.create("t", [[3, 1, 2]])
    away.stop()
    write_batch(cluster, {str(n): "value" for n in range(10)})
    admin = AdminClient(cluster.client_config())
    result(admin.delete_records([TopicPartition("t", 0, 6)]))

    healthy = dict(away.properties)
    away.properties |= {"log.dir.min.free.bytes": 2**60, "log.dir.throttle.free.bytes": 2**60}
    away.start()
    eventually(lambda: logged(away, "makes no progress", "topic=t", "directory is full"), 30, what="the warning")
    away.stop()
    away.properties = healthy
    return_as_leader(cluster, away)
    assert [message.offset() for message in cluster.read("t")[0]] == [6, 7, 8, 9]


def test_a_follower_rejoins_an_idle_partition_whose_log_start_and_end_have_both_moved(new_cluster):
    cluster = new_cluster(3).start()
    away = cluster.servers[2]
    cluster.create("t", [[3, 1, 2]])
    write_batch(cluster, {"deleted": "1"})
    away.stop()
    write_batch(cluster, {"kept": "1"})
    admin = AdminClient(cluster.client_config())
    result(admin.delete_records([TopicPartition("t", 0, 1)]))

    return_as_leader(cluster, away)
    assert contents(cluster) == [(b"kept", b"1")]
