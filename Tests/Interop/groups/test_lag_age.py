"""The age of a group's next record, in `group lag` and in the metrics."""

import json

from Support.broker import eventually
from Support.clients.librdkafka import Producer
from Support.cluster import http_get
from Support.features.monitoring import samples


def test_a_marker_at_the_end_of_the_log_has_no_age(new_cluster):
    cluster = new_cluster(1).start()
    cluster.create("orders")
    producer = Producer(cluster.client_config({"transactional.id": "writer"}))
    producer.init_transactions(30)
    producer.begin_transaction()
    producer.produce("orders", b"value")
    producer.commit_transaction(30)
    cluster.commit("behind", "orders", 0)
    cluster.commit("finished", "orders", 1)

    def metric(name):
        found = samples(http_get(cluster.servers[0], "/metrics")[1])
        return {sample.labels["group"]: sample.value for sample in found if sample.name == name}

    eventually(lambda: metric("group_lag_records") == {"behind": 2, "finished": 1}, 30, what="the lag")
    ages = metric("group_lag_seconds")
    assert ages["behind"] > 0 and ages["finished"] == 0
    ages = {row["group"]: row["ageMs"] for row in map(json.loads, cluster.tool("group", "lag", "--json").splitlines())}
    assert ages["behind"] > 0 and not ages["finished"]
