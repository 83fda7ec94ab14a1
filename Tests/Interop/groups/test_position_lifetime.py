"""A group that pauses for a month continues where it stopped."""

import shutil

import pytest

from Support.broker import eventually
from Support.clients.librdkafka import Consumer
from Support.cluster import http_get, logged
from Support.faults.faulty_cluster import DAY, preload_faults, set_fault
from Support.features.monitoring import samples

pytestmark = pytest.mark.skipif(not shutil.which("cc"), reason="no C compiler for the fault library")
# The broker takes a restart with a later clock for elapsed time.
PROPERTIES = {"clock.jump.trust.ms": 365 * DAY * 1000, "offsets.retention.check.interval.ms": 200}


def consume(cluster, group, protocol, count, reset):
    settings = {"group.id": group, "group.protocol": protocol, "auto.offset.reset": reset}
    consumer = Consumer(cluster.client_config(settings))
    consumer.subscribe(["orders"])
    values = []

    def has_all():
        values.extend(record.value() for record in consumer.consume(count - len(values), 0.5) if not record.error())
        return len(values) == count

    try:
        eventually(has_all, 60, what=f"the records of {group}")
    finally:
        consumer.close()
    return values


def groups_with_lag(server):
    found = samples(http_get(server, "/metrics")[1])
    return {sample.labels["group"] for sample in found if sample.name == "group_lag_seconds"}


def test_a_position_lasts_as_long_as_its_records_and_raises_no_alert(new_cluster):
    cluster = new_cluster(1, PROPERTIES)
    server = cluster.servers[0]
    preload_faults(cluster.directory, [server])
    cluster.start()
    cluster.create("orders", config={"retention.ms": "-1"})
    values = [b"%d" % number for number in range(20)]
    cluster.write("orders", {0: values[:10]})
    for protocol in ("classic", "consumer"):
        assert consume(cluster, protocol, protocol, 10, "earliest") == values[:10]
    cluster.commit("overtaken", "orders", 4)
    cluster.write("orders", {0: values[10:]})
    cluster.tool("topic", "trim", "orders", "--before", 10, "--yes")

    server.stop()
    set_fault(server, clock_seconds=30 * DAY)
    server.start()
    cluster.commit("stopped", "orders", 12)
    eventually(lambda: logged(server, "WARN", "expired", "group=overtaken"), 60, what="the expiry")
    eventually(lambda: groups_with_lag(server) == {"stopped"}, 30, what="the lag of the recent group alone")
    assert cluster.committed("overtaken", "orders") < 0
    for protocol in ("classic", "consumer"):
        assert consume(cluster, protocol, protocol, 10, "latest") == values[10:]
