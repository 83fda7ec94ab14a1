"""Sizes and warnings of tiered topics in the CLI, the HTTP API and the console."""

import json
import re
from contextlib import nullcontext

import pytest
from playwright.sync_api import expect

from Support.broker import eventually
from Support.clients.browser import Console, chromium
from Support.clients.http_api import API
from Support.cluster import metric
from Support.faults.isolation import HAS_NAMESPACES, private_network
from Support.servers.secured import AUTHORIZER

SIZES = ("localBytes", "remoteBytes", "uploadLagBytes")


@pytest.fixture(scope="module", autouse=True)
def network():
    """Chromium aborts its requests whenever another test creates an interface."""
    with private_network() if HAS_NAMESPACES else nullcontext():
        yield


@pytest.fixture
def start(new_cluster, tmp_path):
    """Starts a cluster in which each broker has uploaded one partition of the topic "tiered"."""

    def start(brokers=1, properties=None):
        store = {
            "log.remote.storage.enable": "false",
            "remote.storage.url": (tmp_path / "bucket").as_uri(),
            "remote.storage.upload.interval.ms": 1000,
            "remote.log.manager.task.interval.ms": 100,
        }
        (tmp_path / "bucket").mkdir()
        cluster = new_cluster(brokers, store | (properties or {})).start()
        cluster.create("plain")
        cluster.create("tiered", [[server.number] for server in cluster.servers], {"remote.storage.enable": "true"})
        cluster.write("tiered", {index: [bytes(500)] for index in range(brokers)})
        if not properties:  # With an authorizer, /metrics needs credentials.
            eventually(lambda: all(metric(s, "broker_remote_log_bytes") for s in cluster.servers), 30, what="uploads")
        return cluster

    return start


def partitions(cluster, topic):
    return json.loads(cluster.tool("topic", "describe", topic, "--json").splitlines()[0])["partitions"]


def test_describe_and_the_api_show_sizes_only_for_tiered_topics(start):
    cluster = start()
    api = API(cluster.servers[0].http_port)
    cluster.tool("topic", "alter", "tiered", "--config", "remote.log.copy.disable=true")
    for _ in range(2):  # The lag is an estimate, which is exact for batches of equal size.
        cluster.write("tiered", {0: [bytes(500)]})
    assert [partitions(cluster, "tiered")[0][name] for name in SIZES] == [1710, 570, 1140]
    assert re.search(r"local +remote +upload lag\n.*1.7 kB +570 B +1.1 kB", cluster.tool("topic", "describe", "tiered"))
    for row in api.get("topics/tiered"), *api.items("topics/tiered/partitions"):
        assert (row["sizeBytes"], row["remoteBytes"], row["uploadLagBytes"]) == (1710, 570, 1140)

    assert partitions(cluster, "plain")[0].keys().isdisjoint(SIZES)
    assert "upload lag" not in cluster.tool("topic", "describe", "plain")
    for row in api.get("topics/plain"), *api.items("topics/plain/partitions"):
        assert (row["sizeBytes"], row["remoteBytes"], row["uploadLagBytes"]) == (0, None, None)


def test_the_console_shows_sizes(start):
    cluster = start()
    with chromium() as browser:
        console = Console(browser, cluster.servers[0].http)
        console.open("topics/tiered/partitions")
        console.expect_row("Partitions", {"Local size": "570 B", "Remote size": "570 B", "Upload lag": "0 B"})
        expect(console.figure("Remote size")).to_have_text("570 B")
        console.open("topics/plain/partitions")
        console.expect_row("Partitions", {"Size": "0 B"})
        assert console.errors == []


def test_a_dead_broker_hides_only_its_own_sizes(start):
    cluster = start(3)
    cluster.crash(cluster.servers[2])
    eventually(lambda: cluster.topics()["tiered"][2].leader == -1, 30, what="a leaderless partition")
    assert [row["remoteBytes"] for row in partitions(cluster, "tiered")] == [570, 570, None]
    rows = API(cluster.servers[0].http_port).items("topics/tiered/partitions")
    assert [row["remoteBytes"] for row in rows] == [570, 570, None]


def test_describe_omits_sizes_without_permission(start):
    cluster = start(1, {"authorizer.class.name": AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})
    before = partitions(cluster, "tiered")[0]
    cluster.tool("acl", "add", "--user", "admin", "--cluster", "--operation", "describe")
    after = partitions(cluster, "tiered")[0]
    assert after["end"] == 1
    assert before.keys() - after.keys() == set(SIZES)


def test_turning_tiering_off_warns_but_a_local_retention_does_not(start):
    cluster = start()
    cluster.commit("readers", "tiered", 0)
    assert "warning" not in cluster.tool("topic", "alter", "tiered", "-c", "local.retention.ms=1")
    off = ("-c", "remote.storage.enable=false", "-c", "remote.log.delete.on.disable=true")
    assert "only in remote storage" in cluster.tool("topic", "alter", "tiered", *off)


def test_a_move_plan_says_that_its_sizes_are_upper_limits(start):
    cluster = start(3)
    assert "upper limits" in cluster.tool("topic", "alter", "tiered", "--replication-factor", 2, "--dry-run")
