"""Client telemetry (KIP-714), and the list of connected clients."""

import gzip
import json
import os
import struct

import lz4.frame
import pytest
import snappy
import zstandard

from Support.broker import eventually
from Support.clients.http_api import API
from Support.clients.librdkafka import Consumer, Producer
from Support.cluster import Cluster, http_get, logged, metric
from Support.features.monitoring import promtool, samples
from Support.formats import wire
from Support.formats.share_wire import Client, call, error

BYTES_MAX = 100_000


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    properties = {"num.network.threads": 2, "telemetry.max.bytes": BYTES_MAX, "group.initial.rebalance.delay.ms": 0}
    cluster = Cluster(tmp_path_factory.mktemp("telemetry"), properties=properties)
    try:
        cluster.start().create("orders")
        subscribe(cluster, "manual", "--metrics", "test.", "--interval", "1h")
        yield cluster
    finally:
        cluster.close()


def subscribe(cluster, name, *options):
    """Matches the client ids that begin with the subscription's name."""
    cluster.tool("client", "subscription", "set", name, "--match", f"client_id={name}.*", *options)
    eventually(lambda: all(name in str(call(server, "ListConfigResources", 0)) for server in cluster.servers))


def exported(cluster, client_id):
    found = (sample for server in cluster.servers for sample in samples(http_get(server, "/metrics")[1]))
    return {s.name: s for s in found if s.name.startswith("kafka_client_") and s.labels["client_id"] == client_id}


def listed(cluster, client_id):
    rows = map(json.loads, cluster.tool("client", "list", "--json").splitlines())
    return next((row for row in rows if row["clientId"] == client_id), None)


def field(number, data):
    return bytes([number << 3 | 2, len(data) & 127 | 128, len(data) >> 7]) + data


def gauge(name, value, labels=()):
    attributes = b"".join(field(7, field(1, key) + field(2, field(1, text))) for key, text in labels)
    point = field(1, b"\x21" + struct.pack("<d", value) + attributes)
    return field(1, field(2, field(2, field(1, name) + field(5, point))))


class Pusher:
    def __init__(self, cluster, client_id="manual", instance=bytes(16)):
        self.client = Client(cluster.servers[0].address, client_id)
        self.instance = instance
        self.subscription = self.get()
        self.instance = self.subscription["clientInstanceId"]

    def get(self):
        return self.client.call("GetTelemetrySubscriptions", 0, clientInstanceId=self.instance)

    def push(self, metrics=b"", **fields):
        ids = {"clientInstanceId": self.instance, "subscriptionId": self.subscription["subscriptionId"]}
        return error(self.client.call("PushTelemetry", 0, metrics=metrics, **ids | fields))


def test_librdkafka_reports_metrics_and_latency_until_its_subscription_is_deleted(cluster):
    wanted = ["producer.", "consumer.connection."]
    subscribe(
        cluster, "shop", "--metrics", ",".join(f"org.apache.kafka.{name}" for name in wanted), "--interval", "300ms"
    )
    producer = Producer(cluster.client_config({"client.id": "shop-writer"}))
    with Consumer(cluster.client_config({"client.id": "shop-reader", "group.id": "shop"})) as consumer:
        consumer.subscribe(["orders"])

        def with_latency():
            for partition in range(3):
                producer.produce("orders", bytes(1000), partition=partition)
            assert producer.flush(10) == 0
            row = listed(cluster, "shop-writer")
            return row["latencyAvgMs"] and row

        row = eventually(with_latency, 20)
        assert (row["softwareName"], row["brokers"]) == ("confluent-kafka-python", [1, 2, 3])
        created = exported(cluster, "shop-writer")["kafka_client_producer_connection_creation_total"]
        assert (created.labels["principal"], created.value >= 3) == ("User:ANONYMOUS", True)
        read = eventually(lambda: exported(cluster, "shop-reader"))
        assert read["kafka_client_consumer_connection_creation_total"].labels["group_id"] == "shop"
        assert all("_connection_" in name for name in read)
        for server in cluster.servers:
            assert not logged(server, "client telemetry", "shop-")
        cluster.tool("client", "subscription", "delete", "shop")
        eventually(lambda: listed(cluster, "shop-writer")["latencyAvgMs"] is None)


def test_subscriptions_are_validated_listed_and_combined(cluster):
    tool = ("client", "subscription")
    assert "regular expression" in cluster.tool(*tool, "set", "x", "--metrics", "*", "--match", "client_id=(", code=1)
    assert "does not exist" in cluster.tool(*tool, "delete", "x")
    assert Pusher(cluster, "unmatched-manual").subscription["requestedMetrics"] == []
    pusher = Pusher(cluster, "manual-more")
    subscribe(cluster, "manual-more", "--metrics", "more.")
    expected = {"name": "manual-more", "intervalMs": 30_000, "metrics": ["more."], "match": ["client_id=manual-more.*"]}
    assert expected in map(json.loads, cluster.tool(*tool, "list", "--json").splitlines())
    assert pusher.push() == "UNKNOWN_SUBSCRIPTION_ID"
    changed = pusher.get()
    assert (changed["requestedMetrics"], changed["pushIntervalMs"]) == (["more.", "test."], 30_000)


def test_the_last_pattern_of_an_attribute_counts(cluster):
    patterns = ("--match", "client_id=first,client_id=second")
    cluster.tool("client", "subscription", "set", "repeated", "--metrics", "repeated.", *patterns)
    eventually(lambda: Pusher(cluster, "second").subscription["requestedMetrics"] == ["repeated."])
    assert Pusher(cluster, "first").subscription["requestedMetrics"] == []


def test_librdkafka_is_asked_for_all_metrics_at_least_every_five_minutes(cluster):
    client = Client(cluster.servers[0].address, "manual")
    client.call("ApiVersions", 3, clientSoftwareName="librdkafka", clientSoftwareVersion="2.5.0")
    response = client.call("GetTelemetrySubscriptions", 0)
    assert (response["requestedMetrics"], response["pushIntervalMs"]) == (["*"], 300_000)


def test_requests_are_paced_and_end_with_a_terminating_push(cluster):
    pusher = Pusher(cluster)
    assert error(pusher.get()) == "THROTTLING_QUOTA_EXCEEDED"
    assert pusher.push(clientInstanceId=bytes(16)) == "INVALID_REQUEST"
    assert pusher.push(compressionType=9) == "UNSUPPORTED_COMPRESSION_TYPE"
    assert error(pusher.get()) == "NONE"
    assert [pusher.push(), pusher.push()] == ["NONE", "THROTTLING_QUOTA_EXCEEDED"]
    assert [pusher.push(terminating=True), pusher.push()] == ["NONE", "INVALID_REQUEST"]


@pytest.mark.parametrize("codec", range(5))
def test_each_codec_is_decoded_within_the_size_limit(cluster, codec):
    compress = [bytes, gzip.compress, snappy.compress, lz4.frame.compress, zstandard.compress][codec]

    def push(data):
        return Pusher(cluster, f"manual-{codec}").push(compress(data), compressionType=codec)

    assert push(bytes(BYTES_MAX + 1)) == push(os.urandom(BYTES_MAX + 1)) == "TELEMETRY_TOO_LARGE"
    assert push(gauge(b"test.value", 7)[:-1]) == "INVALID_RECORD"
    assert push(gauge(b"test.value", 7)) == "NONE"
    assert exported(cluster, f"manual-{codec}")["kafka_client_test_value"].value == 7


def test_a_client_cannot_replace_other_series_or_break_the_scrape(cluster):
    server = cluster.servers[0]
    owner = Pusher(cluster, "manual-owner")
    assert owner.push(gauge(b"test.value", 1)) == "NONE"
    assert Pusher(cluster, "manual-owner", owner.instance).push(gauge(b"test.value", 2)) == "NONE"
    labels = [(b"client_id", b"manual-owner"), (b"", b'"} 1\nbroker_topics 9\\'), (b"1\xff", b"\xff\0\r")]
    odd = gauge(b"test.value", float("-inf"), labels) + gauge(b"test. 1\nbroker_topics", float("nan"))
    assert Pusher(cluster, 'manual-"\\').push(odd + gauge(b"broker_topics", 9)) == "NONE"
    assert exported(cluster, "manual-owner")["kafka_client_test_value"].value == 1
    assert metric(server, "broker_topics") < 9
    for reason in ("duplicate", "unrequested"):
        assert metric(server, f'broker_telemetry_dropped_series_total{{reason="{reason}"}}') == 1
    eventually(lambda: logged(server, "Dropped series", "manual-owner"))
    checked = promtool("check", "metrics", stdin=http_get(server, "/metrics")[1])
    assert checked.returncode in (0, 3), checked.stdout  # 3 is advice about names.


def test_a_client_without_telemetry_is_listed_with_its_traffic_errors_and_throttling(cluster):
    cluster.write("orders", {0: [bytes(200_000)]})
    cluster.tool("quota", "set", "--client-id", "by-hand", "--consumer-byte-rate", 10_000)
    eventually(lambda: call(cluster.servers[0], "DescribeClientQuotas", 1)["entries"])
    last = len(cluster.values("orders")[0]) - 1
    bodies = [wire.fetch_body("orders", partition=9), wire.fetch_body("orders", offset=last)]
    with wire.Connection(cluster.servers[0].address) as connection:
        received = sum(8 + len(connection.ask(wire.FETCH, 4, body)) for body in bodies)
        row = listed(cluster, "by-hand")
        assert row["requestBytes"] == sum(len(wire.frame(wire.FETCH, 4, body)) for body in bodies)
        assert row["responseBytes"] == received > 200_000
        assert (row["errors"], row["lastError"]) == (1, "UNKNOWN_TOPIC_OR_PARTITION")
        assert (row["softwareName"], row["latencyAvgMs"], row["throttledMs"] > 0) == (None, None, True)
        (forwarded,) = API(cluster.servers[1].http_port).items("clients", search="by-hand")
        assert forwarded | {"connectedMs": 0} == row | {"connectedMs": 0}
        assert "1 (UNKNOWN_TOPIC_OR_PARTITION)" in cluster.tool("client", "list")
        limited = call(cluster.servers[0], "ListClients", 0, maxClients=1)
        assert (len(limited["clients"]), limited["omittedConnections"] > 0) == (1, True)


def test_totals_survive_a_move_between_loops_and_end_with_the_connection(cluster):
    cluster.commit("mover", "orders", 0)
    server = cluster.servers[call(cluster.servers[0], "FindCoordinator", 0, key="mover")["nodeId"] - 1]
    moved = metric(server, "broker_connections_moved_total")
    clients = [Client(server.address, "mover") for _ in range(4)]
    for client in clients:
        client.call("ApiVersions", 3, clientSoftwareName="tester", clientSoftwareVersion="1.0")
        for _ in range(8):
            client.call("Heartbeat", 0, groupId="mover", memberId="unknown")
    eventually(lambda: metric(server, "broker_connections_moved_total") > moved)
    row = listed(cluster, "mover")
    assert [row[key] for key in ("connections", "requests", "errors", "softwareVersion")] == [4, 36, 32, "1.0"]
    for client in clients:
        client.disconnect()
    eventually(lambda: listed(cluster, "mover") is None)
