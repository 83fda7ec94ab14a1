"""Reports on the whole cluster name no topic that the caller may not describe."""

import json
import socket
from contextlib import closing

import pytest

from Support.broker import eventually
from Support.clients.http_api import API
from Support.clients.librdkafka import Producer
from Support.cluster import Cluster
from Support.features.tiering import properties
from Support.servers.secured import AUTHORIZER


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Anonymous callers may do everything, except with the topic `secret`, which has had traffic."""
    directory = tmp_path_factory.mktemp("hidden")
    access = {
        "authorizer.class.name": AUTHORIZER,
        "allow.everyone.if.no.acl.found": "true",
        "http.api.allow.anonymous": "true",
    }
    with closing(Cluster(directory, 1, access | properties(f"file://{directory}/bucket"))) as cluster:
        cluster.start()
        producer = Producer(cluster.client_config())
        for topic in "open", "secret":
            cluster.create(topic, [[1]] * 2, {"leader.replication.throttled.replicas": "*"})
            producer.produce(topic, bytes(100_000))
        assert producer.flush(30) == 0
        api = API(cluster.servers[0].http_port)
        eventually(lambda: all(row["producedBytesPerSecond"] for row in api.items("topics", rates="true")), 30)
        assert "secret" in rates(cluster)
        cluster.tool("acl", "add", "--user", "owner", "--topic", "secret", "--operation", "read")
        yield cluster


def rates(cluster):
    """Those of DescribeCluster, which has them in Needletail's tagged fields."""
    body = bytes([0, 1, 0, 2]) + b"\xa8\x46\x01\x01" + b"\xb2\x46\x01\x01"
    request = (60).to_bytes(2) + (2).to_bytes(2) + bytes(4) + b"\xff\xff\x00" + body
    with socket.create_connection((cluster.servers[0].host, cluster.servers[0].port), 10) as connection:
        connection.sendall(len(request).to_bytes(4) + request)
        stream = connection.makefile("rb")
        return stream.read(int.from_bytes(stream.read(4))).decode("latin-1")


def test_the_rates_sum_up_denied_topics_without_their_names(cluster):
    shown = rates(cluster)
    assert "secret" not in shown and "<hidden>" in shown


def test_can_stop_counts_denied_topics_without_naming_them(cluster):
    said = cluster.tool("cluster", "can-stop", 1, code=1)
    assert "1 topic could not be checked" in said and "secret" not in said
    served = API(cluster.servers[0].http_port).get("cluster/can-stop", nodes="1")
    assert not served["canStop"] and "<hidden>-0" in str(served) and "secret" not in str(served)


def test_the_status_names_no_denied_topic(cluster):
    status = json.loads(cluster.tool("cluster", "status", "--json", code=None).splitlines()[0])
    assert status["topicsWithoutBackup"] == ["open"] and "2 topics: open and 1 more" in str(status)
    for report in str(status), str(API(cluster.servers[0].http_port).get("cluster")):
        assert "throttle is set on topic open, topic <hidden>" in report and "secret" not in report
        assert "Restore points do not cover 2 topics" in report
