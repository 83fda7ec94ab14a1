"""What tells an operator why a cluster is slow: the phases of Produce, rates, lag history and diagnostics."""

import json
import tarfile
import time
from contextlib import closing

import pytest

from Support.broker import eventually
from Support.clients.commands import objects
from Support.clients.http_api import API
from Support.clients.librdkafka import Producer
from Support.cluster import STEADY_ROLES, Cluster, http_get, metric
from Support.features.monitoring import samples

SECRETS = {"ssl.key.password": "secret-4711", "sasl.oauthbearer.jwks.endpoint.url": "https://u:secret-4711@127.0.0.1"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with closing(Cluster(tmp_path_factory.mktemp("slowness"), properties=SECRETS | STEADY_ROLES)) as cluster:
        cluster.start().create("orders", [[1, 2, 3]])
        cluster.write("orders", {0: [b"content-4711"] * 10})
        cluster.commit("billing", "orders", 3)
        cluster.tool("queue", "reset", "workers", "--topic", "orders", "--to", "earliest")
        yield cluster


@pytest.fixture
def api(cluster):
    return API(cluster.servers[1].http_port)


def phase(server, name):
    return metric(server, f'broker_produce_phase_seconds_total{{phase="{name}"}}')


def follower_wait(server, follower):
    found = samples(http_get(server, "/metrics")[1])
    return sum(each.value for each in found if each.labels == {"follower": str(follower.number)})


@pytest.mark.parametrize(("size", "caching"), [(1, "false"), (900_000, "false"), (1, "true")])
def test_a_paused_follower_is_named_and_counts_as_replication(cluster, api, topic, size, caching):
    leader = cluster.leader()
    slow = next(server for server in cluster.servers if server is not leader)
    cluster.create(topic, [[leader.number, slow.number]], {"write.caching": caching})
    producer = Producer(cluster.client_config())
    producer.produce(topic, b"first")
    assert producer.flush(30) == 0
    replication, waited = phase(leader, "replication"), follower_wait(leader, slow)
    since = int(time.time()) * 1000
    slow.pause()
    try:
        producer.produce(topic, b"x" * size)
        eventually(lambda: follower_wait(leader, slow) >= waited + 0.7, every=0.2)
    finally:
        slow.resume()
    assert producer.flush(30) == 0
    eventually(lambda: phase(leader, "replication") >= replication + 0.3, every=0.2)

    def adds_up():
        total = metric(leader, 'broker_request_seconds_sum{api="produce"}')
        return sum(phase(leader, name) for name in ("queue", "fsync", "replication")) == pytest.approx(total)

    def is_in_traffic():
        points = [point for point in api.get("traffic")["points"] if point["time"] >= since]
        awaited = {wait["broker"] for point in points for wait in point["followerWaits"]}
        return slow.number in awaited and any(point["replicationMs"] for point in points)

    eventually(adds_up, every=0.2)
    eventually(is_in_traffic, 30, every=0.5)


def test_a_quota_counts_as_throttling(cluster, topic):
    cluster.tool("quota", "set", "--client-id", topic, "--producer-byte-rate", "1kB")
    cluster.create(topic, [[1]])
    assert phase(cluster.servers[0], "throttle") == 0
    producer = Producer(cluster.client_config({"client.id": topic}))
    producer.produce(topic, b"x" * 50_000)
    assert producer.flush(30) == 0
    eventually(lambda: phase(cluster.servers[0], "throttle") > 1, every=0.2)


def test_lists_put_the_busiest_first(cluster, api):
    cluster.create("z-busy", [[1], [3]])
    producer = Producer(cluster.client_config())

    def first(*words):
        return objects(cluster.tool(*words, "--sort", "produced", "--json"))[0]

    def busiest():
        producer.produce("z-busy", b"x" * 1000, partition=1)
        assert producer.flush(30) == 0
        return api.get("topics", sort="produced", limit=1)["items"][0]["name"] == "z-busy" and [
            api.get("topics/z-busy/partitions", sort="produced")["items"][0]["partition"],
            max(api.get("cluster")["brokers"], key=lambda each: each["producedBytesPerSecond"] or 0)["id"],
            first("topic", "list")["topic"],
            first("topic", "describe", "z-busy")["partitions"][0]["partition"],
            first("cluster", "brokers")["id"],
        ]

    eventually(lambda: busiest() == [1, 3, "z-busy", 1, 3], 30, every=1)
    assert cluster.tool("topic", "list", "--rates").split()[:3] == ["topic", "produced", "consumed"]
    assert "z-busy" in cluster.tool("topic", "list").splitlines()


@pytest.mark.parametrize(("path", "waiting"), [("groups/billing", 7), ("queues/workers", 10)])
def test_the_brokers_keep_the_history_of_lag(api, path, waiting):
    history = eventually(lambda: api.get(path, history="true")["history"], 30, every=0.5)
    assert history[-1]["waiting"] == waiting
    assert "history" not in api.get(path)


def test_browsing_the_console_counts_no_errors(api):
    for path in ("groups", "groups/billing/members", "queues", "topics/missing"):
        api.send("GET", path)
    assert {each["errors"] for each in api.items("clients", search="needletail-http")} == {0}


def test_diagnostics_hold_the_state_but_no_secrets_or_records(cluster, tmp_path):
    path, (alive, _, dead) = tmp_path / "report.tar.gz", cluster.servers
    dead.stop()
    apis = [API(server.http_port) for server in cluster.running]
    eventually(lambda: all("fenced_broker" in [p["code"] for p in api.get("cluster")["problems"]] for api in apis), 30)
    # Waits for the group's next coordinator.
    assert cluster.committed("billing", "orders") == 3
    listeners = [f"--http={server.host}:{server.http_port}" for server in (alive, dead)]
    assert "metrics-2.txt may be incomplete" in cluster.tool("cluster", "diagnostics", "-o", path, *listeners)
    assert "exists" in cluster.tool("cluster", "diagnostics", "-o", path, code=1)
    assert "only host:port" in cluster.tool("cluster", "diagnostics", f"{listeners[0]}/?token=x", code=None)
    assert list(tmp_path.iterdir()) == [path]
    with tarfile.open(path) as archive:
        files = {each.name.removeprefix("diagnostics/"): archive.extractfile(each).read().decode() for each in archive}
    assert json.loads(files["status.json"])["fencedBrokers"] == [3]
    assert "orders" in [each["topic"] for each in objects(files["topics.jsonl"])]
    assert "billing" in files["lag.jsonl"] and "fsyncMs" in files["broker-1/traffic.jsonl"]
    assert "broker_ready" in files["metrics-1.txt"] and str(dead.http_port) in files["report.txt"]
    configs = {each["name"]: each["value"] for each in objects(files["broker-2/config.jsonl"])}
    assert configs["node.id"] == "2" and {configs[name] for name in SECRETS} == {"(hidden)"}
    assert [name for name, text in files.items() if "secret-4711" in text or "content-4711" in text] == []
