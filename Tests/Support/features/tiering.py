"""What the tests of tiered storage share."""

import time
from pathlib import Path
from typing import Any

from Support.broker import eventually
from Support.cluster import Cluster, metric
from Support.ensemble import NeedletailServer
from Support.formats.share_wire import Fields, call

EARLIEST, LATEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LAST_TIERED, FIRST_PENDING = -2, -1, -3, -4, -5, -6
TIERED = {"remote.storage.enable": "true", "local.retention.ms": "1", "segment.bytes": str(1 << 20)}
PACKS = "*/topics/packs/*"
RETAINED = {"remote.storage.restore.retention.ms": 3_600_000}
COMPACTED = {
    "remote.storage.enable": "true",
    "cleanup.policy": "compact",
    "max.compaction.lag.ms": "500",
    "delete.retention.ms": "500",
}


def properties(url: str) -> dict[str, Any]:
    """Topics opt in, and deleted records leave the bucket at once."""
    return bucket_properties(url) | {
        "remote.log.storage.system.enable": "true",
        "log.remote.storage.enable": "false",
        "remote.storage.restore.retention.ms": 0,
    }


def bucket_properties(url: str) -> dict[str, Any]:
    """The defaults for backups, with short intervals."""
    return {
        "remote.storage.url": url,
        "remote.log.manager.task.interval.ms": 200,
        "remote.storage.upload.interval.ms": 1000,
        "log.retention.check.interval.ms": 100,
        "replica.high.watermark.checkpoint.interval.ms": 100,
        "log.cleaner.backoff.ms": 200,
        "log.segment.delete.delay.ms": 100,
        "offsets.topic.num.partitions": 2,
        "transaction.state.log.num.partitions": 2,
        "share.coordinator.state.topic.num.partitions": 1,
    }


def numbered(count: int, first: int = 0, size: int = 0) -> list[bytes]:
    return [(b"%d." % number).ljust(size, b"x") for number in range(first, first + count)]


def leader(cluster: Cluster, topic: str, partition: int = 0) -> NeedletailServer:
    def find() -> NeedletailServer | None:
        number = cluster.topics()[topic][partition].leader
        return next((server for server in cluster.running if server.number == number), None)

    return eventually(find, timeout=40, what="a leader")


def offset(cluster: Cluster, topic: str, timestamp: int, partition: int = 0) -> int:
    def find() -> Fields | None:
        wanted = [{"name": topic, "partitions": [{"partitionIndex": partition, "timestamp": timestamp}]}]
        response = call(leader(cluster, topic, partition), "ListOffsets", 11, replicaId=-1, topics=wanted)
        result = response["topics"][0]["partitions"][0]
        return None if result["errorCode"] else result

    return eventually(find, timeout=40, what="an offset")["offset"]


def fetch(server: NeedletailServer, positions: dict[tuple[str, int], int], wait_ms: int = 0) -> list[Fields]:
    topics = [
        {"topic": topic, "partitions": [{"partition": index, "fetchOffset": at, "partitionMaxBytes": 1 << 20}]}
        for (topic, index), at in positions.items()
    ]
    response = call(server, "Fetch", 12, maxWaitMs=wait_ms, minBytes=1, topics=topics)
    return [partition for topic in response["responses"] for partition in topic["partitions"]]


def wait_evicted(cluster: Cluster, topic: str) -> None:
    """Until the leaders have all records in the bucket only."""
    partitions = range(len(cluster.topics()[topic]))
    eventually(
        lambda: all(offset(cluster, topic, EARLIEST_LOCAL, p) == offset(cluster, topic, LATEST, p) for p in partitions),
        timeout=60,
        every=0.2,
        what="local retention",
    )


def wait_restore_point(cluster: Cluster) -> None:
    """Until one has begun after this call, and is complete. The gauge can be a task interval old."""
    since = time.monotonic() + 1
    eventually(
        lambda: time.monotonic() - metric(cluster.running[0], "broker_restore_point_age_seconds") > since,
        timeout=60,
        every=0.2,
        what="a restore point",
    )


def wait_collection(cluster: Cluster) -> None:
    """A collection follows a point that has changed, after two task intervals."""
    name = f"filler-{time.time_ns()}"
    cluster.create(name, [[cluster.running[0].number]])
    wait_restore_point(cluster)
    time.sleep(1)


def contents(bucket: Path, pattern: str = "*/topics/*/*/*") -> dict[Path, bytes]:
    """Of a file store in which brokers may be deleting."""
    while True:
        try:
            return {path: path.read_bytes() for path in sorted(bucket.glob(pattern)) if not path.name.startswith(".")}
        except FileNotFoundError:
            continue


def holds(bucket: Path, text: bytes) -> bool:
    return any(text in data for data in (contents(bucket) | contents(bucket, PACKS)).values())
