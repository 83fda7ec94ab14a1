"""Writes the bucket in StoredBuckets/ that test_restore.py restores. Never rewrite that of an earlier release.

NEEDLETAIL=BINARY PYTHONPATH=Tests .venv/bin/python Tests/Support/releases/stored_bucket.py
"""

import tarfile
import tempfile
from contextlib import closing
from pathlib import Path

from Support.clients.commands import run
from Support.clients.share_workers import now_ms
from Support.cluster import Cluster
from Support.features.mirroring import transactional_producer
from Support.features.tiering import COMPACTED, TIERED, numbered, properties, wait_restore_point

BUCKETS = Path(__file__).with_name("StoredBuckets")
# One segment each, and enough for a page.
VALUES = numbered(140)
# From level 21. One restore point each, and enough for a page in a pack.
QUIET_PARTITIONS, QUIET_VALUES = 10, numbered(14)


def write(directory: Path) -> None:
    with closing(Cluster(directory / "cluster", 1, properties(f"file://{directory}/bucket"))) as cluster:
        cluster.start().create("t", [[1]], TIERED | {"retention.ms": "-1", "segment.ms": "1"})
        cluster.create("c", [[1]], COMPACTED)
        producer = transactional_producer(cluster, "writer")
        for values, end in (
            (VALUES, producer.commit_transaction),
            ([b"aborted"], producer.abort_transaction),
            ([b"open"], None),
        ):
            producer.begin_transaction()
            for index, value in enumerate(values):
                for name in "t", "c":
                    producer.produce(name, value, value, timestamp=now_ms() + 2 * index)
                producer.flush(30)
            if end:
                end(30)
        cluster.create("quiet", [[1]] * QUIET_PARTITIONS, {"remote.storage.enable": "true", "retention.ms": "-1"})
        for value in QUIET_VALUES:
            cluster.write("quiet", {index: [value] for index in range(QUIET_PARTITIONS)})
            wait_restore_point(cluster)
        cluster.commit("g", "t", 7)
        run("znode", "create", "/app", "setting", "--zookeeper", cluster.hosts)
        wait_restore_point(cluster)
        level = cluster.metadata_version()
    BUCKETS.mkdir(exist_ok=True)
    with tarfile.open(BUCKETS / f"level{level}.tar.xz", "x:xz") as archive:
        archive.add(directory / "bucket", "bucket")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        write(Path(temporary))
