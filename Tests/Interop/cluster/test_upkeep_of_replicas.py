"""Replicas that move, and replicas that rot."""

import json
import threading
import time

import pytest
from kafka.admin import KafkaAdminClient
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError

from Support.broker import eventually, needletail
from Support.clients.librdkafka import AdminClient, Producer
from Support.ensemble import is_reference
from Interop.cluster.test_replication import PARTITIONS, Load, bootstrap, create, is_whole, partitions

pytestmark = pytest.mark.skipif(is_reference(), reason="ZooKeeper has no topics")


@pytest.fixture
def make_cluster(make_ensemble):
    def make(count: int, **properties):
        return make_ensemble(count, properties={
            "default.replication.factor": min(count, 3), "min.insync.replicas": min(count, 2),
            "replica.high.watermark.checkpoint.interval.ms": 300, **{name.replace("_", "."): value for name, value in properties.items()}})
    return make


def run(ensemble, *words) -> str:
    done = needletail("cluster", *words, "--bootstrap", ensemble.servers[0].bootstrap)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_a_broker_is_drained_and_gets_its_share_again_while_records_come(make_cluster):
    cluster = make_cluster(4)
    create(cluster, "numbers")
    with Load(cluster) as load:
        time.sleep(1)
        assert "would move" in run(cluster, "drain", 4, "--dry-run")
        run(cluster, "drain", 4, "--rate", "20MB")
        assert not any(4 in partition.replicas for partition in partitions(cluster))
        create(cluster, "later")
        assert not any(4 in partition.replicas for partition in partitions(cluster, "later"))
        run(cluster, "cordon", 4, "--undo")
        run(cluster, "rebalance")
        held = sum(4 in partition.replicas for topic in ("numbers", "later") for partition in partitions(cluster, topic))
        assert held == 2 * 3 * PARTITIONS // 4
        assert "balanced" in run(cluster, "rebalance")
        # No throttle stays behind.
        described = needletail("topic", "describe", "numbers", "-b", cluster.servers[0].bootstrap).stdout
        assert "throttled" not in described
    eventually(lambda: is_whole(cluster), 20, what="all replicas in sync")
    load.check()


def test_what_rots_is_put_back_from_another_replica(make_cluster):
    cluster = make_cluster(3, log_scrub_interval_ms=500)
    create(cluster, "numbers")
    with Load(cluster) as load:
        # There is something at each of the places below.
        eventually(lambda: next(cluster.servers[0].log_dirs[0].glob("numbers-0/*.log")).stat().st_size > 8000, 20, what="some batches")
    eventually(lambda: is_whole(cluster), 20, what="all replicas in sync")
    for server in cluster.servers:  # One after the other: nobody has all of them whole.
        file = next(server.log_dirs[0].glob("numbers-0/*.log"))
        eventually(lambda: file.stat().st_size > 8000, what="written batches")
        sound = file.read_bytes()
        with open(file, "r+b") as log:
            log.seek(100 + 1000 * server.number)
            log.write(b"rotten")
        eventually(lambda: file.read_bytes().startswith(sound), 20, what="the batch is whole again")
        assert "Found a corrupt batch" in server.log()
    load.check()


def test_a_replica_moves_to_another_log_directory_while_records_come(make_broker, tmp_path):
    broker = make_broker(log_dirs=[tmp_path / "a", tmp_path / "b"])
    producer, numbers = Producer({"bootstrap.servers": broker.bootstrap, "linger.ms": 1, "enable.idempotence": True}), []
    admin = KafkaAdminClient(bootstrap_servers=broker.bootstrap)

    def delivered(error, message):
        assert not error
        numbers.append((message.offset(), int(message.value())))

    is_over = threading.Event()

    def produce():
        number = 0
        while not is_over.is_set():
            producer.produce("moving", str(number).encode() * 20, partition=0, on_delivery=lambda *_: None)
            producer.produce("moving", str(number).encode(), partition=0, on_delivery=delivered)
            number += 1
            producer.poll(0.001)
        assert producer.flush(30) == 0

    needletail("topic", "create", "moving", "-b", broker.bootstrap)
    thread = threading.Thread(target=produce)
    thread.start()
    for directory in ("b", "a", "b"):
        time.sleep(0.7)
        target = tmp_path / directory
        admin.alter_replica_log_dirs({_replica("moving", 0, broker): str(target)})
        eventually(lambda: (target / "moving-0").exists() and not (target / "moving-0" / "incomplete-copy").exists()
                   and not any((tmp_path / other / "moving-0").exists() for other in "ab" if other != directory), 20, what="it has arrived")
    for directory in "ab" * 10:  # Nobody waits for anything.
        admin.alter_replica_log_dirs({_replica("moving", 0, broker): str(tmp_path / directory)})
    eventually(lambda: (tmp_path / "b" / "moving-0").exists() and not (tmp_path / "a" / "moving-0").exists(), 20, what="it has settled")
    is_over.set()
    thread.join()
    assert "failed" not in broker.log()
    broker.kill()
    broker.start()
    done = needletail("consume", "moving", "-b", broker.bootstrap)
    found = done.stdout.splitlines()
    assert all(found[offset] == str(value) for offset, value in numbers)
    assert len(found) == 2 * len(numbers)


def _replica(topic: str, partition: int, broker):
    return (topic, partition, int(broker.properties["node.id"]))


def test_registrations_cannot_be_taken_from_brokers(make_cluster):
    cluster = make_cluster(3)
    client = KazooClient(hosts=",".join(f"{server.host}:{server.client_port}" for server in cluster.servers))
    client.start(10)
    try:
        for path in ("/brokers/ids/2", "/controller"):
            before = json.loads(client.get(path)[0])
            try:
                client.delete(path)
            except NoAuthError:
                pass
            eventually(lambda: client.exists(path), 3, what=f"{path} is there")
            assert json.loads(client.get(path)[0]).keys() == before.keys()
    finally:
        client.stop()
        client.close()
    assert len(AdminClient({"bootstrap.servers": bootstrap(cluster)}).list_topics(timeout=10).brokers) == 3
