"""Steps with a topic named t, whose records are both on local disks and in the bucket."""

import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

from Support.broker import eventually, needletail
from Support.clients.commands import objects
from Support.clients.librdkafka import Producer
from Support.cluster import Cluster
from Support.ensemble import NeedletailServer
from Support.features.tiering import TIERED, leader, numbered, wait_restore_point

HOUR = 3_600_000
BACKED_UP = TIERED | {"local.retention.ms": "-2"}
# Ten fill a segment.
LARGE = numbered(40, size=100_000)
INTERVAL, COPY_RATE = "remote.storage.upload.interval.ms", "remote.log.manager.copy.max.bytes.per.second"
GIVE_UP_BUCKET = ["--config=remote.storage.enable=false", "--config=remote.log.delete.on.disable=true"]


def fill(
    cluster: Cluster,
    config: dict[str, str],
    values: list[bytes],
    key: Callable[[bytes], bytes | None] = lambda value: value[:3],
) -> Cluster:
    cluster.create("t", [[server.number for server in cluster.servers]], config)
    producer = Producer(cluster.client_config({"batch.num.messages": 1}))
    for value in values:
        producer.produce("t", value, key(value))
    assert producer.flush(30) == 0
    wait_restore_point(cluster)
    return cluster


def elect(cluster: Cluster, *replicas: int) -> None:
    cluster.tool("topic", "reassign", "t", "--replicas", ",".join(map(str, replicas)), "--wait")
    cluster.wait_in_sync()
    # A disk that was slow gets no leaderships for 30 s.
    eventually(
        lambda: cluster.tool("topic", "elect", "t", code=None) and leader(cluster, "t").number == replicas[0], 60
    )


def stop_uploads(cluster: Cluster) -> None:
    wait_restore_point(cluster)
    cluster.tool("topic", "alter", "t", "--config", "remote.log.copy.disable=true")
    wait_restore_point(cluster)


def point_files(bucket: Path) -> set[Path]:
    return set(bucket.glob("*/restore/0*"))


def recover(server: NeedletailServer) -> subprocess.CompletedProcess[str]:
    return needletail("cluster", "recover", str(server.write_properties()), "--yes")


def write_at(cluster: Cluster, timestamp: int, values: list[bytes]) -> None:
    producer = Producer(cluster.client_config({"batch.num.messages": 1}))
    for value in values:
        producer.produce("t", value, timestamp=timestamp)
    assert producer.flush(30) == 0
    wait_restore_point(cluster)


def points(cluster: Cluster, *options: object) -> list[dict[str, Any]]:
    return objects(cluster.tool("cluster", "restore", "--list", "--json", *options))
