"""Idle logs are closed, stay closed across restarts, and open for clients."""

import shutil

import pytest

from Support.broker import eventually
from Support.clients.librdkafka import Producer
from Support.cluster import Cluster, logged, metric

VALUES = {partition: [b"%d" % number for number in range(30)] for partition in range(3)}


def wait_closed(cluster):
    eventually(lambda: all(metric(s, "broker_logs_closed") >= 3 for s in cluster.running),
               timeout=60, what="closed logs")


@pytest.fixture
def cluster(tmp_path):
    started = Cluster(tmp_path, properties={
        "log.idle.close.min.replicas": 0,
        "log.flush.offset.checkpoint.interval.ms": 100,
        "replica.high.watermark.checkpoint.interval.ms": 50,
        "offsets.topic.num.partitions": 1,
        "transaction.state.log.num.partitions": 1,
    })
    try:
        started.start().create("t")
        started.write("t", VALUES)
        yield started
    finally:
        started.close()


def test_aborted_records_stay_hidden_and_appends_survive_a_crash(cluster):
    producer = Producer(cluster.client_config({"transactional.id": "closing"}))
    producer.init_transactions(30)
    producer.begin_transaction()
    producer.produce("t", b"aborted", partition=0)
    assert producer.flush(30) == 0
    producer.abort_transaction(30)

    def restarts_closed():
        wait_closed(cluster)
        cluster.stop()
        cluster.start()
        return all("closed=0" not in logged(server, "Opened the logs")[-1] for server in cluster.servers)

    eventually(restarts_closed, timeout=90, what="a start that leaves logs closed")
    cluster.wait_in_sync()
    assert cluster.values("t") == VALUES
    wait_closed(cluster)
    cluster.write("t", VALUES)
    cluster.crash()
    cluster.start().wait_in_sync()
    assert cluster.values("t") == {partition: values * 2 for partition, values in VALUES.items()}


def test_a_closed_leader_that_lost_its_files_is_copied_again(cluster):
    cluster.wait_in_sync()
    leader = next(s for s in cluster.servers if s.number == cluster.topics()["t"][0].leader)
    directory = leader.partition_directory("t", 0)
    eventually(lambda: list(directory.glob("*.snapshot")), timeout=30, what="a checkpoint")
    wait_closed(cluster)
    segment = next(directory.glob("*.log"))
    stored = segment.read_bytes()
    shutil.rmtree(directory)
    assert cluster.values("t") == VALUES
    assert logged(leader, "A closed log cannot be opened")
    eventually(lambda: segment.exists() and segment.read_bytes() == stored, timeout=40, what="a new copy")
    cluster.wait_in_sync()


def test_a_start_notices_that_a_closed_segment_was_shortened(cluster):
    cluster.wait_in_sync()
    server = cluster.servers[0]
    directory = server.partition_directory("t", 0)
    eventually(lambda: list(directory.glob("*.snapshot")), timeout=30, what="a checkpoint")
    wait_closed(cluster)
    server.stop()
    segment = next(directory.glob("*.log"))
    stored = segment.read_bytes()
    segment.write_bytes(stored[:-20])
    server.start()
    eventually(lambda: logged(server, "may have lost records", "topic=t", "partition=0"), what="the warning")
    eventually(lambda: segment.exists() and segment.read_bytes() == stored, timeout=40, what="a new copy")
