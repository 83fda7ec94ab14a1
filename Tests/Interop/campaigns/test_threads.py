"""Connections and replicas keep moving between threads, under faults. The stages tsan and asan add a sanitizer."""

import os
import random
import socket
import struct
import threading
import time
from contextlib import ExitStack, closing, suppress

import pytest
from confluent_kafka import KafkaException, TopicPartition
from kafka.admin import KafkaAdminClient

from Support.broker import binary, eventually
from Support.clients.librdkafka import AdminClient, Consumer, Producer
from Support.cluster import STEADY_ROLES, metric
from Support.faults.sanitizers import SanitizedBrokers, sanitizer_of
from Support.formats.wire import FETCH, Connection, fetch_body, frame

SECONDS = float(os.environ.get("REPLICATION_SECONDS", "25"))
TOPICS = {"durable": {}, "cached": {"write.caching": "true"}, "trimmed": {"retention.bytes": str(2 << 20)}}
KEPT = ["durable", "cached"]
PROPERTIES = STEADY_ROLES | {
    "num.network.threads": 6, "log.retention.check.interval.ms": 1000, "log.segment.delete.delay.ms": 500,
    "log.journal.max.bytes": 8 << 20, "controller.quorum.election.timeout.ms": 3000,
}


class Clients(ExitStack):
    def __init__(self, cluster):
        super().__init__()
        self.acknowledged, self.aborted, self.failures = set(), set(), []
        self._cluster, self._config, self._stopping = cluster, cluster.client_config(), threading.Event()
        for name, task in enumerate([self._write, self._write, self._transact, self._consume, self._fetch_and_reset]):
            thread = threading.Thread(target=self._run, args=[task, random.Random(name), name], daemon=True)
            thread.start()
            self.callback(thread.join)
        self.callback(self._stopping.set)

    def _run(self, task, chance, name):
        try:
            task(chance, name)
        except Exception as error:  # noqa: BLE001 - the test reports it.
            self.failures.append(error)

    def _send(self, producer, chance, key, topic, into):
        size = chance.choices([10, 900, 9000, 70_000, 300_000], [60, 30, 6, 3, 1])[0]
        producer.produce(topic, chance.randbytes(size), key,
                         on_delivery=lambda error, _: error or topic not in KEPT or into.add(key))

    def _write(self, chance, name):
        producer = Producer(self._config | {"enable.idempotence": True, "linger.ms": 20 * name})
        while not self._stopping.wait(0.05):
            if len(producer) < 50:
                key = b"%d-%d" % (name, time.monotonic_ns())
                self._send(producer, chance, key, chance.choice([*TOPICS]), self.acknowledged)
            producer.poll(0)
        assert producer.flush(120) == 0

    def _transact(self, chance, name):
        producer = None
        while not self._stopping.wait(0.2) or not producer:
            keys = {b"%d-%d-%d" % (name, time.monotonic_ns(), index) for index in range(3)}
            try:
                if not producer:
                    producer = Producer(self._config | {"transactional.id": "x"})
                    producer.init_transactions(60)
                producer.begin_transaction()
                for key in keys:
                    self._send(producer, chance, key, chance.choice(KEPT), set())
                producer.flush(60)
                commits = chance.random() < 0.7
                (producer.commit_transaction if commits else producer.abort_transaction)(60)
                (self.acknowledged if commits else self.aborted).update(keys)
            except KafkaException:
                producer = None  # Its successor ends the transaction, either way.

    def _consume(self, _chance, _name):
        config = {"group.id": "g", "auto.offset.reset": "earliest", "check.crcs": True}
        with Consumer(self._config | config) as consumer:
            consumer.subscribe([*TOPICS])
            while not self._stopping.is_set():
                assert not [m for m in consumer.consume(100, 0.3) if m.error() and "BAD_MSG" in m.error().name()]

    def _fetch_and_reset(self, chance, _name):
        """Pipelines fetches, reads some of the responses late, and leaves with a reset."""
        while not self._stopping.wait(0.3):
            with suppress(OSError), Connection(chance.choice(self._cluster.servers).address, 60, 16384) as link:
                link.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                bodies = [fetch_body(chance.choice(KEPT), chance.randrange(3), 0, 7000, 5) for _ in range(10)]
                link.send(b"".join(frame(FETCH, 4, body, number) for number, body in enumerate(bodies)))
                time.sleep(chance.choice([0, 0.3]))
                for number in range(chance.randrange(11)):
                    size, correlation = struct.unpack(">ii", link.read(8))
                    assert correlation == number, "responses are out of order"
                    link.read(size - 4)


def disturb(cluster, action, chance):
    server, topic = chance.choice(cluster.servers), chance.choice([*TOPICS])
    if action == "move":
        replicas = ",".join(map(str, chance.sample([1, 2, 3], chance.choice([2, 3]))))
        cluster.tool("topic", "reassign", topic, "--partition", chance.randrange(3), "--replicas", replicas, code=None)
    elif action == "elect":
        cluster.tool("topic", "elect", topic, code=None)
    elif action == "trim":
        admin = AdminClient(cluster.client_config())
        for future in admin.delete_records([TopicPartition("trimmed", chance.randrange(3), -1)]).values():
            with suppress(KafkaException):
                future.result(60)
    elif action == "move-log":
        server = cluster.servers[0]
        with closing(KafkaAdminClient(bootstrap_servers=server.bootstrap)) as admin:
            admin.alter_replica_log_dirs({(topic, index, 1): str(chance.choice(server.log_dirs)) for index in range(3)})
    elif action == "pause":
        server.pause()
        time.sleep(chance.uniform(0.3, 2))
        server.resume()
    else:
        server.stop(60) if action == "stop" else server.kill()
        server.start(90)


def test_records_survive_while_connections_and_replicas_change_threads(new_cluster):
    cluster, chance = new_cluster(3, PROPERTIES), random.Random(1)
    first, second, _ = cluster.servers
    # With one directory, the loops write files themselves.
    first.log_dirs.append(first.directory / "second")
    first.properties["log.dirs"] = ",".join(map(str, first.log_dirs))
    second.properties["io.uring.enable"] = "false"
    brokers = SanitizedBrokers(cluster.directory, cluster.servers)
    cluster.start(90)
    for topic, config in TOPICS.items():
        cluster.create(topic, config=config | {"segment.bytes": str(1 << 20)})
    moved, actions, end = 0, [], time.monotonic() + SECONDS
    with Clients(cluster) as clients:
        eventually(lambda: len(clients.acknowledged) > 20, 60, what="the first writes")
        while actions or time.monotonic() < end:
            actions = actions or chance.sample(["move", "elect", "trim", "move-log", "pause", "stop", "kill"], 7)
            time.sleep(chance.uniform(1, 4))
            moved = max(moved, *(metric(server, "broker_connections_moved_total") for server in cluster.servers))
            disturb(cluster, actions.pop(), chance)
        cluster.wait_in_sync(120)
    keys = [message.key() for topic in KEPT for messages in cluster.read(topic).values() for message in messages]
    cluster.stop()
    assert not brokers.reports(), brokers.reports()[:20_000]
    assert not clients.failures and moved > 0
    assert len(keys) == len(set(keys)) and clients.acknowledged <= set(keys) and clients.aborted.isdisjoint(keys)


def test_the_sanitizer_reports_a_planted_bug(new_cluster):
    expected = {"thread": "data race", "address": "heap-use-after-free"}.get(sanitizer_of(binary()))
    if not expected:
        pytest.skip("the binary has no sanitizer")
    cluster = new_cluster(1, PROPERTIES)
    brokers = SanitizedBrokers(cluster.directory, cluster.servers, "NEEDLETAIL_PLANT_MEMORY_BUG=1")
    cluster.servers[0].launch()
    eventually(lambda: expected in brokers.reports() and "PlantedMemoryBug" in brokers.reports(), 60, what="a report")
