"""Flips bits in broker 1's replica of a topic named t, and makes that broker use the replica."""

import time
from collections.abc import Callable
from pathlib import Path

import pytest
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource

from Support.broker import eventually
from Support.clients.administration import result
from Support.clients.librdkafka import AdminClient
from Support.cluster import Cluster, logged
from Support.ensemble import NeedletailServer
from Support.formats.share_wire import call

COUNT = 150
RECORDS = [(b"k%03d" % number, b"value") for number in range(COUNT)]
EXPECTED = [(offset, key) for offset, (key, _) in enumerate(RECORDS)]
COMPACT = {"cleanup.policy": "compact"}
QUICK = {
    "log.cleaner.backoff.ms": 100,
    "log.retention.check.interval.ms": 200,
    "replica.high.watermark.checkpoint.interval.ms": 100,
    "broker.demotion.enable": "false",
    "replica.stall.time.max.ms": 0,
}
with_control = pytest.mark.parametrize("flips", [False, True], ids=["control", "flipped"])


def start(
    new_cluster: Callable[..., Cluster], config: dict[str, str] | None = None
) -> tuple[Cluster, NeedletailServer]:
    cluster = new_cluster(3, QUICK).start()
    cluster.create("t", [[1, 2, 3]], config)
    cluster.wait_in_sync()
    return cluster, cluster.servers[0]


def flip(path: Path, position: int, bit: int) -> None:
    byte = path.read_bytes()[position]
    with path.open("r+b") as file:
        file.seek(position)
        file.write(bytes([byte ^ bit]))


def elect_first(cluster: Cluster) -> None:
    def leads() -> bool:
        call(cluster.servers[1], "ElectLeaders", 2, topicPartitions=[{"topic": "t", "partitions": [0]}], timeoutMs=5000)
        return all(cluster.topics(server)["t"][0].leader == 1 for server in cluster.servers)

    cluster.wait_in_sync(90)
    eventually(leads, 60, 0.5, "broker 1 as the leader")


def compact(cluster: Cluster, rounds: int = 1) -> None:
    """Waits until broker 1 has compacted the log, has refused to, or has died."""
    server, admin = cluster.servers[0], AdminClient(cluster.client_config())
    names = ["max.compaction.lag.ms", "delete.retention.ms"]
    entries = [ConfigEntry(name, "500", incremental_operation=AlterConfigOpType.SET) for name in names]
    result(admin.incremental_alter_configs([ConfigResource("topic", "t", incremental_configs=entries)]))

    def has_ended() -> object:
        server.check_alive()
        return len(logged(server, "Compacted a log")) >= rounds or logged(server, "could not be compacted")

    eventually(has_ended, 60, 0.2, "compaction")
    if logged(server, "could not be compacted"):
        eventually(lambda: logged(server, "is copied again"), 30, what="the scan")
        time.sleep(2)
        cluster.wait_in_sync(90)


def read(cluster: Cluster) -> list[tuple[int | None, bytes | None]]:
    return [(message.offset(), message.key()) for message in cluster.read("t")[0]]
