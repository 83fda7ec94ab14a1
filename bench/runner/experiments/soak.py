"""Looks for resource leaks."""

import os
import socket
import statistics
import sys
import threading
import time
from collections import Counter
from collections.abc import Sequence
from contextlib import ExitStack, closing
from functools import partial

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic
from kazoo.client import KazooClient

from runner.experiment import experiment
from runner.machine import cpu_seconds, proc_field, repeating
from runner.run import Run
from runner.table import Figures
from Support.clients.administration import result
from Support.clients.http_api import API
from Support.clients.share_workers import poll, settle, share_consumer
from Support.cluster import Cluster, http_get, with_retries
from Support.ensemble import NeedletailServer
from Support.formats import wire

TOPIC = "steady"
# Written by short-lived producers, and moved.
JOB_TOPICS = {
    "compacted": {"cleanup.policy": "compact", "remote.storage.enable": "true"},
    "tiered": {"remote.storage.enable": "true", "local.retention.ms": "30000", "retention.ms": "120000"},
}
SHORT_EXPIRY = {
    "log.retention.ms": 60_000,
    "log.roll.ms": 30_000,
    "log.retention.check.interval.ms": 10_000,
    "log.segment.delete.delay.ms": 1000,
    "log.cleaner.delete.retention.ms": 30_000,
    "offsets.retention.minutes": 1,
    "offsets.retention.check.interval.ms": 10_000,
    "producer.id.expiration.ms": 60_000,
    "transactional.id.expiration.ms": 60_000,
    "metadata.log.max.snapshot.interval.ms": 60_000,
    "remote.log.storage.system.enable": "true",
    "remote.storage.restore.retention.ms": 60_000,
    "remote.storage.upload.interval.ms": 30_000,
    "remote.log.manager.task.interval.ms": 5000,
    "share.coordinator.state.topic.num.partitions": 3,
}
# Seconds between two cycles.
PAUSES = {"records": 1, "connections": 0.5, "topics": 10, "classic": 8, "consumer": 8, "share": 10, "transactions": 8,
          "znodes": 3, "http": 1, "jobs": 1, "moves": 30, "restarts": 300}


class Churn:
    """Each public method is one cycle of a kind of churn. Its argument makes the names unique."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        # Held by a restart, and by what needs all three brokers.
        self._all_running = threading.Lock()
        self._config = cluster.client_config()
        self._admin = AdminClient(self._config)
        self._producer = Producer(self._config | {"enable.idempotence": True})

    def records(self, cycle: int) -> None:
        self._producer.produce(TOPIC, bytes(100), partition=cycle % 3)
        assert self._producer.flush(30) == 0, "a record was not acknowledged"

    def connections(self, cycle: int) -> None:
        frame = wire.frame(wire.API_VERSIONS, 0, client=f"client-{cycle}")
        with socket.create_connection(self._server(cycle).address, 30) as connection:
            connection.sendall(frame)
            assert connection.recv(65536), "no ApiVersions response"
            if cycle % 2:
                connection.sendall(frame[:8])  # A client that dies in the middle of a request.

    def topics(self, cycle: int) -> None:
        name = f"topic-{cycle}"
        with self._all_running:
            result(self._admin.create_topics([NewTopic(name, 2, 3)]))
        try:
            self._cluster.write(name, {0: [b"a"], 1: [b"b"]})
            self._cluster.read(name)
        finally:
            result(self._admin.delete_topics([name]))

    def jobs(self, cycle: int) -> None:
        producer = Producer(self._config | {"enable.idempotence": True})
        for topic in JOB_TOPICS:
            producer.produce(topic, bytes(100) if cycle % 7 else None, key=str(cycle % 100))
        assert producer.flush(30) == 0, "a record was not acknowledged"

    def moves(self, cycle: int) -> None:
        replicas = f"{cycle % 3 + 1},{(cycle + 1) % 3 + 1}"
        with self._all_running:
            for topic in JOB_TOPICS:
                self._cluster.tool("topic", "reassign", topic, "--partition", 0, "--replicas", replicas)

    def restarts(self, cycle: int) -> None:
        """Of the third broker only, because a restart hides a leak."""
        if cycle > 2:  # Each period of churn begins with a cycle of every kind.
            with self._all_running:
                self._cluster.servers[2].restart(clean=True)

    def classic(self, cycle: int) -> None:
        self._consume("classic", cycle)

    def consumer(self, cycle: int) -> None:
        self._consume("consumer", cycle)

    def share(self, cycle: int) -> None:
        group = f"share-{cycle}"
        try:
            with closing(share_consumer(self._config, group, TOPIC)) as consumer:
                settle(consumer, poll(consumer))
        finally:
            result(self._admin.delete_consumer_groups([group]))  # Share groups do not expire.

    def transactions(self, cycle: int) -> None:
        name = f"transaction-{cycle}"
        producer = Producer(self._config | {"transactional.id": name})
        producer.init_transactions(30)
        producer.list_topics(TOPIC, 30)
        producer.begin_transaction()
        producer.produce(TOPIC, bytes(100), partition=cycle % 3)
        with Consumer(self._config | {"group.id": name}) as consumer:
            producer.send_offsets_to_transaction([TopicPartition(TOPIC, 0, 0)], consumer.consumer_group_metadata(), 30)
        producer.flush(30)
        if cycle % 4:
            producer.commit_transaction(30)
        else:
            producer.abort_transaction(30)

    def znodes(self, cycle: int) -> None:
        with closing(KazooClient(self._server(cycle).zookeeper)) as client:
            client.start()
            try:
                path = client.create(f"/ephemeral-{cycle}", ephemeral=True)
                client.get(path, watch=lambda _: None)
                client.exists(f"/absent-{cycle}", watch=lambda _: None)
                client.set(path, bytes(100))
            finally:
                client.stop()

    def http(self, cycle: int) -> None:
        server = self._server(cycle)
        resources = ["cluster", "traffic", "topics", "groups", "queues", "transactions", f"topics/{TOPIC}/records"]
        paths = ["/metrics", "/ready", "/", *(f"/api/v1/{resource}" for resource in resources)]
        path = paths[cycle % len(paths)]
        status, body = http_get(server, path)
        assert status == 200, f"{path}: {status} {body}"
        if cycle % len(paths) == 0:
            api = API(server.http_port)
            api.send("GET", f"topics/absent-{cycle}")
            with api.tail(TOPIC):
                api.call("POST", f"topics/{TOPIC}/records", {"value": "http"})

    def _server(self, cycle: int) -> NeedletailServer:
        return self._cluster.servers[cycle % 2]

    def _consume(self, protocol: str, cycle: int) -> None:
        name = f"{protocol}-{cycle}"
        config = {"group.id": name, "client.id": name, "group.protocol": protocol, "auto.offset.reset": "earliest"}
        with Consumer(self._config | config) as consumer:
            consumer.subscribe([TOPIC])
            assert consumer.poll(30) is not None, "no record was delivered"
            with_retries(lambda: consumer.commit(asynchronous=False))


def sample(server: NeedletailServer) -> Figures:
    server.check_alive()
    status = partial(proc_field, f"{server.pid}/status")
    files = [name for _, _, names in os.walk(server.log_dirs[0]) for name in names]
    return {"anonymous KiB": status("RssAnon") + status("VmSwap"), "descriptors": server.open_descriptors(),
            "threads": status("Threads"), "files": len(files),
            "producer snapshots": sum(name.endswith(".snapshot") for name in files)}


def add_slopes(run: Run, history: dict[float, list[Figures]]) -> None:
    """`history` has the sample of each broker, by seconds since the start."""
    times = list(history)[(len(history) - 1) // 2:]
    for start, *samples in zip(*(history[at] for at in [min(history), *times]), strict=True) if len(times) > 1 else ():
        for name in samples[0]:
            values = [each[name] for each in samples]
            slope = statistics.linear_regression(times, values).slope * 3600
            row = {"start": start[name], "halfway": values[0], "end": values[-1], "growth per hour": slope}
            run.table.add(name, row)


@experiment(120, {"minutes": 0.005}, churn=PAUSES)
def soak(run: Run, minutes: float = 120, interval: float = 60, churn: Sequence[str] = tuple(PAUSES),
         speed: float = 1) -> None:
    """The resources of two brokers under light, steady churn, while a third restarts every five minutes.
    Every name is used once, and is deleted or expires within minutes. A compacted and a tiered topic keep moving.
    The start is after a tenth of the run. There and at the end, the churn pauses for the idle CPU to be measured.
    Growth is that of the run's second half. SIGINT ends the run early, with a report.
    """
    properties = SHORT_EXPIRY | {"remote.storage.url": f"file://{run.directory}/bucket"} | run.steady_roles
    cluster = run.start(Cluster(run.directory), properties=properties).cluster
    cluster.create(TOPIC)
    for topic, config in JOB_TOPICS.items():
        cluster.create(topic, [[1, 2]], config | {"min.insync.replicas": "1"})
    cluster.wait_ready()
    load, cycles, failures, history = Churn(cluster), Counter[str](), Counter[str](), dict[float, list[Figures]]()

    def cycle(kind: str) -> None:
        cycles[kind] += 1
        try:
            getattr(load, kind)(cycles[kind])
        except Exception as error:  # noqa: BLE001 - one timeout must not end a run of hours.
            failures[kind] += 1
            print(f"{kind} cycle {cycles[kind]} failed: {error!r}", file=sys.stderr)

    def churning() -> ExitStack:
        stack = ExitStack()
        for kind in dict.fromkeys(["records", *churn]):  # The consumers need records until they have stopped.
            stack.enter_context(repeating(partial(cycle, kind), PAUSES[kind] / speed))
        return stack

    def measure_idle(moment: str) -> None:
        seconds, before = min(30, minutes * 6), [cpu_seconds(server.pid) for server in measured]
        time.sleep(seconds)
        for server, used in zip(measured, before, strict=True):
            run.table.add("idle CPU, % of a core", {moment: 100 * (cpu_seconds(server.pid) - used) / seconds})

    measured, began, elapsed = cluster.servers[:2], time.monotonic(), 0.0
    with churning():
        time.sleep(minutes * 6)
    measure_idle("start")
    with churning() as stack:
        stack.callback(add_slopes, run, history)
        while elapsed < minutes * 60 or len(history) < 2:
            elapsed = time.monotonic() - began
            history[elapsed] = [sample(server) for server in measured]
            print(f"{elapsed / 60:6.1f} min:", *history[elapsed], file=sys.stderr)
            time.sleep(max(0, min(interval, minutes * 60 - elapsed)))
    measure_idle("end")
    if failing := [kind for kind in failures if failures[kind] * 100 > cycles[kind]]:
        raise RuntimeError(f"more than 1% of the cycles of {', '.join(failing)} failed, which may hide a leak")
