"""The age of a group's next record, in `group lag` and in the metrics."""

import json

from Support.broker import eventually
from Support.clients.commands import Commands
from Support.clients.librdkafka import Consumer, Producer
from Support.cluster import http_get
from Support.features.monitoring import samples


def metric(cluster, name):
    found = samples(http_get(cluster.servers[0], "/metrics")[1])
    return {sample.labels["group"]: sample.value for sample in found if sample.name == name}


def test_a_marker_and_an_aborted_transaction_have_no_age(new_cluster):
    cluster = new_cluster(1).start()
    cluster.create("orders")
    producer = Producer(cluster.client_config({"transactional.id": "writer"}))
    producer.init_transactions(30)
    producer.begin_transaction()
    producer.produce("orders", b"value")
    producer.commit_transaction(30)
    cluster.commit("behind", "orders", 0)
    cluster.commit("finished", "orders", 1)

    eventually(lambda: metric(cluster, "group_lag_records") == {"behind": 2, "finished": 1}, 30, what="the lag")
    ages = metric(cluster, "group_lag_seconds")
    assert ages["behind"] > 0 and ages["finished"] == 0
    ages = {row["group"]: row["ageMs"] for row in map(json.loads, cluster.tool("group", "lag", "--json").splitlines())}
    assert ages["behind"] > 0 and not ages["finished"]
    producer.begin_transaction()
    producer.produce("orders", b"aborted")
    producer.flush(30)
    eventually(lambda: metric(cluster, "group_lag_records")["finished"] == 2, 30, what="the open transaction")
    producer.abort_transaction(30)
    eventually(lambda: metric(cluster, "group_lag_records")["finished"] == 3, 30, what="the abort")
    assert metric(cluster, "group_lag_seconds")["finished"] == 0


def test_large_aborted_transactions_have_no_age_on_any_leader(new_cluster):
    def ages():
        rows = map(json.loads, cluster.tool("group", "lag", "reader", "--json").splitlines())
        return [row["ageMs"] or 0 for row in rows]

    def series(name):
        pages = [samples(http_get(server, "/metrics")[1]) for server in cluster.servers]
        return [sample.value for page in pages for sample in page if sample.name == name]

    def write(end):
        producer.begin_transaction()
        for number in range(3 * 1100):
            producer.produce("orders", b"x" * 100, partition=number % 3)
        producer.flush(30)
        end(30)

    cluster = new_cluster(3).start()
    cluster.tool("topic", "create", "orders", "--partitions", "3")
    cluster.tool("group", "reset", "reader", "--topic", "orders", "--to", "earliest")
    producer = Producer(cluster.client_config({"transactional.id": "writer", "batch.size": 4000}))
    producer.init_transactions(30)
    write(producer.abort_transaction)
    write(producer.abort_transaction)
    eventually(lambda: series("group_lag_records") == [2202] * 3, 60, what="the lag")
    assert series("group_lag_seconds") == ages() == [0] * 3
    write(producer.commit_transaction)
    eventually(lambda: all(series("group_lag_seconds")), 60, what="the age")
    assert all(ages())


def test_a_commit_beyond_the_end_is_reported(new_cluster):
    cluster = new_cluster(1).start()
    cluster.create("orders")
    cluster.commit("ahead", "orders", 7)
    result = Commands(cluster.servers[0].bootstrap)("group", "lag")
    assert "has committed offset 7, but the log ends at 0" in result.stderr


def test_without_an_offset_only_records_since_the_join_have_an_age(new_cluster):
    cluster = new_cluster(1).start()
    cluster.create("orders")
    cluster.create("former")
    cli = Commands(cluster.servers[0].bootstrap)
    cli("produce", "orders", stdin="old\n")
    cluster.commit("late", "former", 0)
    config = {"group.id": "late", "enable.auto.commit": False, "auto.offset.reset": "latest"}
    consumer = Consumer(cluster.client_config(config))
    consumer.subscribe(["orders"])
    eventually(lambda: consumer.poll(0.1) or consumer.assignment(), 30, what="the assignment")
    assert "deleted 1 offset" in cluster.tool("group", "delete-offsets", "late", "--topic", "former")
    assert "former" not in cluster.tool("group", "lag")
    eventually(lambda: metric(cluster, "group_lag_records") == {"late": 1}, 30, what="the lag")
    assert metric(cluster, "group_lag_seconds") == {"late": 0}
    cli("produce", "orders", stdin="new\n")
    eventually(lambda: metric(cluster, "group_lag_seconds")["late"] > 0, 30, what="the age")
    consumer.close()
