"""A partition whose only replica ends inside a batch is reported, and recovers as the manual says."""

import json
import os

import pytest

from Support.broker import eventually, needletail
from Support.clients.librdkafka import Producer
from Support.cluster import metric
from Support.faults.volumes import fingerprint
from Support.formats.wire import FETCH, Connection, batch, fetch_body
from Support.releases.stored_data import CLOSING_LOGS


@pytest.fixture(params=["at a start", "when a closed log opens"])
def cluster(request, new_cluster):
    cluster = new_cluster(1, CLOSING_LOGS | {"replica.high.watermark.checkpoint.interval.ms": 50}).start()
    (server,) = cluster.servers
    cluster.create("t", [[1], [1]])
    for value in (b"kept", b"lost"):
        cluster.write("t", {0: [value], 1: [value]})
    # The gauges lag, and may still show the logs as they were closed before the last write.
    eventually(lambda: metric(server, "broker_log_bytes") == 4 * len(batch([b"kept"])), what="all four batches")
    eventually(lambda: metric(server, "broker_logs_closed") == 2, timeout=60, what="closed logs")
    assert "all with a leader" in cluster.tool("cluster", "status")
    assert cluster.tool("topic", "describe", "--unavailable") == ""
    assert metric(server, "broker_logs_closed") == 2
    (segment,) = server.partition_directory("t", 0).glob("*.log")
    if request.param == "at a start":
        cluster.stop()
    os.truncate(segment, segment.stat().st_size - 5)
    if request.param == "at a start":
        cluster.start()
    with Connection(server.address) as connection:
        connection.ask(FETCH, 4, fetch_body("t", wait_ms=0))
    eventually(lambda: "KAFKA_STORAGE_ERROR" in cluster.tool("topic", "describe"), what="an offline replica")
    return cluster


def test_status_and_describe_report_it(cluster):
    text = cluster.tool("cluster", "status", code=1)
    assert "1 OFFLINE" in text and "t-0." in text and "all with a leader" not in text
    status = json.loads(cluster.tool("cluster", "status", "--json", code=1))
    assert status["offlineSoleReplicas"] == 1
    assert [problem["code"] for problem in status["problems"]] == ["offline_sole_replicas"]
    line, warning = cluster.tool("topic", "describe", "--unavailable", "--json").splitlines()
    assert [row["partition"] for row in json.loads(line)["partitions"]] == [0]
    assert "KAFKA_STORAGE_ERROR" in warning


def test_log_truncate_recovers_it_and_keeps_what_it_removes(cluster):
    directory = cluster.servers[0].partition_directory("t", 0)
    (segment,) = directory.glob("*.log")
    before = segment.read_bytes()
    assert "stop the broker" in needletail("log", "truncate", directory).stderr
    cluster.stop()
    files = fingerprint(directory.parent)
    assert "offset 1;" in needletail("log", "truncate", directory, "--dry-run").stdout
    assert fingerprint(directory.parent) == files
    assert needletail("log", "truncate", directory).returncode == 0
    (saved,) = directory.parent.glob("t-0.1.*-truncated/*.corrupt")
    assert segment.read_bytes() + saved.read_bytes() == before
    cluster.start().write("t", {0: [b"new"]})
    assert cluster.values("t")[0] == [b"kept", b"new"]
    assert "all with a leader" in cluster.tool("cluster", "status")


def test_a_transaction_that_loses_its_marker_is_named(new_cluster):
    cluster = new_cluster(1).start()
    cluster.create("t", [[1]])
    producer = Producer(cluster.client_config({"transactional.id": "a"}))
    producer.init_transactions(30)
    producer.begin_transaction()
    producer.produce("t", b"aborted")
    producer.flush(30)
    producer.abort_transaction(30)
    directory = cluster.servers[0].partition_directory("t", 0)
    eventually(lambda: "2 batches" in needletail("log", "dump", directory).stdout, what="the marker")
    del producer
    cluster.stop()
    (segment,) = directory.glob("*.log")
    os.truncate(segment, segment.stat().st_size - 5)
    refused = needletail("log", "truncate", directory)
    assert refused.returncode == 1 and "--start-offset 0" in refused.stdout and "--force" in refused.stderr


@pytest.mark.parametrize("place", ["value", "base offset"])
def test_valid_batches_after_the_corruption_need_force_and_can_be_replayed(new_cluster, place):
    cluster = new_cluster(1).start()
    cluster.create("t", [[1]])
    for value in (b"kept", b"corrupt", b"third", b"fourth"):
        cluster.write("t", {0: [value]})
    cluster.stop()
    directory = cluster.servers[0].partition_directory("t", 0)
    (segment,) = directory.glob("*.log")
    corrupt = bytearray(segment.read_bytes())
    corrupt[corrupt.index(b"corrupt") if place == "value" else len(batch([b"kept"])) + 5] ^= 1
    segment.write_bytes(corrupt)
    assert "--force" in needletail("log", "truncate", directory).stderr and segment.read_bytes() == corrupt
    assert needletail("log", "truncate", directory, "--force").returncode == 0
    cluster.start().tool("log", "replay", *directory.parent.glob("t-0.*-truncated"))
    assert cluster.values("t")[0] == [b"kept", b"third", b"fourth"]
