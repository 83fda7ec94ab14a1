"""The exactly-once example survives the librdkafka bugs that docs/reference/compatibility.md lists."""

import threading

from confluent_kafka import TopicPartition

from examples import totals
from Support.broker import eventually
from Support.clients.librdkafka import Producer


def start_worker(cluster):
    """A worker in this process, which has counted an order of 5."""
    for topic in ("orders", "totals"):
        cluster.create(topic, [[server.number for server in cluster.servers]])
    worker = totals.Worker(cluster.client_config()["bootstrap.servers"], "orders", "totals", "worker")
    order(cluster, 5)
    work_until(worker, 5)
    return worker


def order(cluster, amount):
    producer = Producer(cluster.client_config({"enable.idempotence": True}))
    producer.list_topics("orders", timeout=10)
    producer.produce("orders", str(amount), "customer")
    assert producer.flush(30) == 0


def work_until(worker, total):
    """Uses a thread, because a call that hangs inside librdkafka cannot be interrupted."""

    def work():
        while sum(counter.total() for counter in worker.totals.values()) < total:
            worker.step()

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    thread.join(40)
    assert not thread.is_alive(), "the worker hangs"


def test_an_order_that_is_delivered_again_counts_once(new_cluster):
    cluster = new_cluster(1).start()
    worker = start_worker(cluster)
    worker.consumer.seek(TopicPartition("orders", 0, 0))
    order(cluster, 7)
    work_until(worker, 12)
    assert totals.read_totals(worker.bootstrap, "totals", 0) == {b"customer": 12}
    assert cluster.committed("totals-of-orders", "orders") == 2
    worker.consumer.close()


def test_a_worker_commits_after_its_group_coordinator_left_the_metadata(new_cluster):
    cluster = new_cluster(3, {"offsets.topic.num.partitions": 1}).start()
    worker = start_worker(cluster)
    coordinator = cluster.servers[cluster.topics()["__consumer_offsets"][0].leader - 1]
    coordinator.kill()
    eventually(lambda: len(worker.producer.list_topics(timeout=10).brokers) == 2, 30, what="metadata without it")
    cluster.wait_in_sync()
    order(cluster, 7)
    work_until(worker, 12)
    assert totals.read_totals(worker.bootstrap, "totals", 0) == {b"customer": 12}
    worker.consumer.close()


def test_a_worker_joins_after_the_metadata_request_of_its_subscription_is_lost(new_cluster):
    cluster = new_cluster(1).start()
    worker = start_worker(cluster)
    (server,) = cluster.servers
    server.pause()
    worker.consumer.subscribe(["orders", "unknown"], on_assign=worker.take_over)
    worker.consumer.poll(1)
    server.restart()
    order(cluster, 7)
    work_until(worker, 12)
    assert totals.read_totals(worker.bootstrap, "totals", 0) == {b"customer": 12}
    worker.consumer.close()
