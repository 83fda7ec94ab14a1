#!/usr/bin/env python3
"""Measures tiered storage against MinIO, with a delay added to each request, and prints Markdown.

    .venv/bin/python bench/tiered_storage.py NEEDLETAIL [--only read produce downloads uploads move segments]

Run it on an idle machine. The bucket is in /dev/shm, because a real store does not share the brokers' disk.
"""

import argparse
import base64
import hashlib
import json
import os
import random
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "Tests/Interop"))
from broker import binary, eventually
from cluster import Cluster, metric, write_snapshot
from object_store import Bucket, fault_proxy, s3_server
from share_workers import now_ms
from tiering import EARLIEST_LOCAL, fetch, offset, wait_evicted, wait_restore_point
from wire import Connection, batch

MEMORY = Path("/dev/shm")
KEPT = {"remote.storage.enable": "true"}
EVICTED = KEPT | {"local.retention.bytes": "0", "file.delete.delay.ms": "0"}
RECORDS_PER_GB = 10**9 // 1024


def properties(url: str) -> dict[str, Any]:
    return {
        "remote.log.storage.system.enable": "true",
        "remote.storage.url": url,
        "remote.log.manager.task.interval.ms": 1000,
        "log.retention.check.interval.ms": 1000,
    }


@contextmanager
def on_s3(brokers: int, delay_ms: float) -> Iterator[tuple[Cluster, Bucket]]:
    """The bucket's requests are delayed too."""
    with (
        s3_server(MEMORY) as bucket,
        fault_proxy(bucket, delay_ms / 1000) as proxy,
        tempfile.TemporaryDirectory() as directory,
    ):
        os.environ.update(bucket.environment(proxy))
        with closing(Cluster(Path(directory), brokers, properties(bucket.url("bench")))) as cluster:
            yield cluster.start(), Bucket(proxy.port)


def bench(cluster: Cluster, command: str, topic: str, *options: str) -> dict[str, Any]:
    words = [binary(), "bench", command, "-b", cluster.servers[0].bootstrap, "--topic", topic, "--json=-", *options]
    return dict(json.loads(subprocess.run(words, check=True, capture_output=True).stdout))


def fill(cluster: Cluster, topic: str, gigabytes: float, config: dict[str, str]) -> None:
    cluster.create(topic, [[1]], config)
    bench(
        cluster,
        "produce",
        topic,
        "--record-size=1024",
        "--batch-bytes=128KiB",
        f"--records={int(gigabytes * RECORDS_PER_GB)}",
    )
    time.sleep(2)
    eventually(lambda: metric(cluster.servers[0], "broker_remote_upload_lag_bytes") < 9 << 20, timeout=600, every=1)
    if config == EVICTED:
        wait_evicted(cluster, topic)
    os.sync()


def restart(cluster: Cluster) -> float:
    cluster.stop()
    began = time.monotonic()
    cluster.start()
    return time.monotonic() - began


def measure_read(options: argparse.Namespace) -> None:
    with on_s3(1, options.delay_ms) as (cluster, bucket):
        server, rates = cluster.servers[0], list[tuple[float, float]]()
        fill(cluster, "history", 1, EVICTED)
        keys = [key for key in bucket.list("bench/") if key.endswith(".log")]
        restart(cluster)
        for _ in range(options.rounds):
            began = time.monotonic()
            with ThreadPoolExecutor(16) as pool:
                total = sum(pool.map(lambda key: len(bucket.get(key)), keys * 6))
            direct = total / 1e6 / (time.monotonic() - began)
            rates.append((bench(cluster, "consume", "history", "--duration=10s")["mbPerSecond"], direct))
        consumed, direct = map(statistics.median, zip(*rates, strict=True))
        print(
            f"One consumer: {consumed:.0f} MB/s, {consumed / direct:.0%} of 16 parallel downloads ({direct:.0f} MB/s); "
            f"peak broker memory {server.peak_resident_bytes() / 1e6:.0f} MB."
        )
        waits = []
        for _ in range(15):
            restart(cluster)
            began = time.monotonic()
            if not fetch(server, {("history", 0): random.randrange(RECORDS_PER_GB)})[0]["records"]:
                raise SystemExit("a remote read returned no records")
            waits.append((time.monotonic() - began) * 1000)
        print(
            f"First record at a random offset, with an empty cache: "
            f"median {statistics.median(waits):.0f} ms, maximum {max(waits):.0f} ms."
        )


@contextmanager
def store_load(bucket: Bucket, megabytes_per_second: int) -> Iterator[None]:
    """Has the store take and serve as much as the brokers would make it, in requests of the same sizes."""
    body, stop = os.urandom(8 << 20), threading.Event()
    digests = {
        "x-amz-content-sha256": hashlib.sha256(body).hexdigest(),
        "content-md5": base64.b64encode(hashlib.md5(body).digest()).decode(),
    }

    def transfer(number: int) -> None:
        key = f"load/{number % 64}"
        bucket.request("PUT", key, body, headers=digests)
        for start in range(0, len(body), 1 << 20):
            bucket.get(key, range(start, start + (1 << 20)))

    def run() -> None:
        with ThreadPoolExecutor(16) as pool:
            number = 0
            while not stop.wait(len(body) / 1e6 / megabytes_per_second):
                number += 1
                pool.submit(transfer, number)
            pool.shutdown(cancel_futures=True)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def measure_produce(options: argparse.Namespace) -> None:
    with on_s3(3, options.delay_ms) as (cluster, bucket), ThreadPoolExecutor() as pool:
        fill(cluster, "history", 1, EVICTED)
        load = [
            "--create-topic",
            "--delete-topic",
            "--topic-config=file.delete.delay.ms=0",
            "--partitions=12",
            "--producers=4",
            "--like-client",
            "--record-size=1024",
            "--warmup=3s",
            "--duration=12s",
        ]
        # At a higher rate the store saturates the cores, and the p99 measures only that.
        rate = int(bench(cluster, "produce", "load", *load)["mbPerSecond"] / 5)
        # Unlimited, the reader and the store would take all the cores that they share with the brokers.
        cluster.tool("config", "set", "--cluster", f"remote.log.manager.fetch.max.bytes.per.second={rate * 10**6}")
        plain, loaded, tiered = list[float](), list[float](), list[float]()
        for _round in range(options.rounds):
            os.sync()
            plain.append(bench(cluster, "produce", "load", *load, f"--rate={rate}MB")["latencyMs"]["p99"])
            os.sync()
            with store_load(bucket, rate):
                loaded.append(bench(cluster, "produce", "load", *load, f"--rate={rate}MB")["latencyMs"]["p99"])
            os.sync()
            reader = pool.submit(bench, cluster, "consume", "history", "--duration=15s")
            result = bench(
                cluster, "produce", "load", *load, f"--rate={rate}MB", "--topic-config=remote.storage.enable=true"
            )
            tiered.append(result["latencyMs"]["p99"])
            read = reader.result()["mbPerSecond"]
        print(
            f"Produce p99 at {rate} MB/s, by round: {plain} ms without tiering, {loaded} ms beside an equally busy "
            f"store, {tiered} ms with uploads and a reader at {read:.0f} MB/s; "
            f"ratio of the last two medians {statistics.median(tiered) / statistics.median(loaded):.2f}."
        )


def measure_downloads(options: argparse.Namespace) -> None:
    """librdkafka reads a topic of four times the cache from its beginning."""
    records = 500_000
    with on_s3(1, options.delay_ms) as (cluster, _):
        for partitions in 1, 32, 256:
            topic = f"history-{partitions}"
            cluster.create(topic, [[1]] * partitions, EVICTED)
            bench(cluster, "produce", topic, "--record-size=1024", "--batch-bytes=16KiB", f"--records={records}")
            wait_evicted(cluster, topic)
            ratios = []
            for fetch_bytes in 16 << 10, 300 << 10, 1 << 20:
                restart(cluster)
                config = {"group.id": "unused", "enable.auto.commit": False, "fetch.queue.backoff.ms": 10}
                with Consumer(cluster.client_config(config | {"max.partition.fetch.bytes": fetch_bytes})) as consumer:
                    consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in range(partitions)])
                    count = 0
                    while count < records:
                        count += len(consumer.consume(10_000, 1))
                downloaded = metric(cluster.servers[0], "broker_remote_downloaded_bytes_total")
                ratios.append(f"{downloaded / (records * 1024):.2f} at {fetch_bytes >> 10} KiB")
            print(f"Bytes downloaded per byte read from {partitions} partitions, by fetch size: {', '.join(ratios)}.")
            cluster.tool("topic", "delete", topic)


def measure_uploads(options: argparse.Namespace) -> None:
    with on_s3(1, options.delay_ms) as (cluster, _):
        server = cluster.servers[0]
        cluster.tool("config", "set", "--cluster", "remote.storage.upload.interval.ms=4000")
        retained = KEPT | {"segment.bytes": str(4 << 20), "retention.bytes": str(40 << 20)}
        for policy in "delete", "compact,delete":
            # Compaction's own output does not count.
            cluster.create("t", [[1]], retained | {"cleanup.policy": policy, "min.compaction.lag.ms": "3600000"})
            before = metric(server, "broker_remote_uploaded_bytes_total")
            bench(cluster, "produce", "t", "--record-size=1024", "--records=200000", "--rate=10MB", "--keys=200000")
            wait_restore_point(cluster)
            ratio = (metric(server, "broker_remote_uploaded_bytes_total") - before) / (200_000 * 1024)
            print(f"Bytes uploaded per byte produced, with cleanup.policy={policy}: {ratio:.2f}.")
            cluster.tool("topic", "delete", "t")
        partitions, points = 200, 8
        cluster.create("slow", [[1]] * partitions, KEPT)
        # The first collection lists every partition once.
        counts = []
        for _point in range(points + 3):
            cluster.write("slow", {index: [b"value"] for index in range(partitions)})
            wait_restore_point(cluster)
            counts.append(metric(server, "broker_remote_requests_total"))
        cost = (counts[-1] - counts[2]) / partitions / points
        print(f"Requests per slowly written partition and restore point, with {partitions} partitions: {cost:.2f}.")


def measure_move(options: argparse.Namespace) -> None:
    with on_s3(2, options.delay_ms) as (cluster, _):
        for topic, config in ("tiered", EVICTED), ("plain", {}):
            fill(cluster, topic, 5, config)
            began = time.monotonic()
            cluster.tool("topic", "reassign", topic, "--replicas", 2)
            while cluster.topics()[topic][0].replicas != [2]:
                time.sleep(0.02)
            print(f"Moving a {topic} partition of 5 GB: {time.monotonic() - began:.2f} s.")


def measure_segments(options: argparse.Namespace) -> None:
    """Each record rolls a segment. The store is a directory, since the delay only makes filling it slower."""
    partitions, step = 10, 100
    count, first = options.segments // partitions, now_ms() - 3_600_000
    with tempfile.TemporaryDirectory(dir=MEMORY) as directory:
        often = {"log.retention.check.interval.ms": 100, "replica.high.watermark.checkpoint.interval.ms": 100}
        with closing(Cluster(Path(directory), 1, properties(f"file://{directory}/bucket") | often)) as cluster:
            server = cluster.start().servers[0]
            cluster.create("t", [[1]] * partitions, EVICTED | {"segment.ms": "1"})
            empty = statistics.median(restart(cluster) for _ in range(9))
            with Connection(server.address, timeout=60) as connection:
                for number in range(count):
                    records = batch([b"value"], timestamp=first + 2 * number)
                    if any(connection.produce("t", partition, records, acks=1)[0] for partition in range(partitions)):
                        raise SystemExit("a record was refused")
                    while number % step == 0 and offset(cluster, "t", EARLIEST_LOCAL) < number - 3 * step:
                        time.sleep(0.05)
            wait_evicted(cluster, "t")
            replaying = restart(cluster)
            print(f"Replaying the metadata log: {replaying * 1000:.0f} ms, {server.resident_bytes() / 1e6:.0f} MB.")
            write_snapshot(server)
            full = statistics.median(restart(cluster) for _ in range(9))
            started = server.resident_bytes()
            for _ in range(10_000):
                fetch(server, {("t", random.randrange(partitions)): random.randrange(count)})
            print(
                f"{metric(server, 'broker_remote_log_segments'):,.0f} remote segments: "
                f"a start takes {full * 1000:.0f} ms "
                f"({empty * 1000:.0f} ms without) and {started / 1e6:.0f} MB, "
                f"at most {server.peak_resident_bytes() / 1e6:.0f} MB "
                "after 10,000 random reads."
            )


def main() -> None:
    parts = {
        "read": measure_read,
        "produce": measure_produce,
        "downloads": measure_downloads,
        "uploads": measure_uploads,
        "move": measure_move,
        "segments": measure_segments,
    }
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("needletail", type=Path, help="a release build")
    parser.add_argument("--only", nargs="+", choices=parts, default=list(parts))
    parser.add_argument("--delay-ms", type=float, default=30)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--segments", type=int, default=1_000_000)
    options = parser.parse_args()
    os.environ["NEEDLETAIL"] = str(options.needletail.resolve())
    for name in options.only:
        parts[name](options)


if __name__ == "__main__":
    main()
