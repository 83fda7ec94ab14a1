"""Clients that fill a single broker's memory with new names, and established clients that must not notice."""

import resource
import socket
import struct
import time
from collections import Counter
from contextlib import ExitStack, closing
from typing import Any

from Support.clients.librdkafka import Consumer, Producer
from Support.clients.share_workers import drain, share_consumer
from Support.cluster import Cluster, http_get
from Support.ensemble import NeedletailServer
from Support.formats import wire
from Support.formats.share_wire import Client, Fields, Group, Topic

KINDS = ("producers", "groups", "members", "transactions", "queues", "connections")
PLACEHOLDER = "a-name-0000000000000000"
STEP = 200


def by_purpose(server: NeedletailServer, name: str) -> dict[str, float]:
    lines = (line for line in http_get(server, "/metrics")[1].splitlines() if line.startswith(name + "{"))
    return {line.split('"')[1]: float(line.split()[1]) for line in lines}


class Flood(ExitStack):
    """Each method that is named in KINDS tries some new names, and returns how many were accepted."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__()
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        self.attempts = Counter[str]()
        self.fitting: dict[str, int] = {}
        self._address = cluster.servers[0].address
        self._wide, self._narrow = Topic(cluster, 50), Topic(cluster, 4)
        self._narrow.fill(1)
        self._client = Client(self._address)
        self._raw = self.enter_context(wire.Connection(self._address, 60))

    def run(self, factor: float) -> None:
        """Until each kind has tried `factor` times as many as it had at its first refusal."""
        while kinds := [k for k in KINDS if k not in self.fitting or self.attempts[k] < factor * self.fitting[k]]:
            for kind in kinds:
                first = self.attempts[kind]
                assert kind in self.fitting or first < 10_000_000, f"{kind} have no limit"
                if (accepted := getattr(self, kind)(range(first, first + STEP))) < STEP:
                    self.fitting.setdefault(kind, first + accepted)
                self.attempts[kind] += STEP

    def producers(self, numbers: range) -> int:
        """Each writes to 50 partitions."""
        head = struct.pack(">hhii", -1, 1, 30_000, 1) + wire.string(self._wide.name) + struct.pack(">i", 50)
        accepted = 0
        for number in numbers:
            batch = wire.batch([b""], (1 << 40) + number, 0, 0)
            parts = (struct.pack(">ii", index, len(batch)) + batch for index in self._wide.partitions)
            response = self._raw.ask(wire.PRODUCE, 3, head + b"".join(parts))[10 + len(self._wide.name):-4]
            accepted += not any(code for _, code, _, _ in struct.iter_unpack(">ihqq", response))
        return accepted

    def groups(self, numbers: range) -> int:
        topics = [{"name": self._narrow.name, "partitions": [{"partitionIndex": 0}]}]
        responses = self._each("g", numbers, ("OffsetCommit", 8, {"groupId": PLACEHOLDER, "topics": topics}))
        return sum(not response["topics"][0]["partitions"][0]["errorCode"] for response in responses)

    def members(self, numbers: range) -> int:
        join = {"groupId": PLACEHOLDER, "memberId": PLACEHOLDER, "rebalanceTimeoutMs": 60_000,
                "subscribedTopicNames": [self._narrow.name], "topicPartitions": []}
        return sum(not one["errorCode"] for one in self._each("m", numbers, ("ConsumerGroupHeartbeat", 1, join)))

    def transactions(self, numbers: range) -> int:
        start = {"transactionalId": PLACEHOLDER, "transactionTimeoutMs": 60_000}
        # A coordinator that waits for producer ids responds with another error.
        return sum(one["errorCode"] != 15 for one in self._each("t", numbers, ("InitProducerId", 2, start)))

    def queues(self, numbers: range) -> int:
        """Each is a share group that fetches from four partitions once."""
        parts = [{"partitionIndex": index} for index in self._narrow.partitions]
        create = {"groupId": PLACEHOLDER, "topics": [{"topicName": self._narrow.name, "partitions": parts}]}
        member = {"groupId": PLACEHOLDER, "memberId": "worker"}
        topics = [{"topicId": self._narrow.id, "partitions": parts}]
        fetch = member | {"maxRecords": 1, "batchSize": 1, "topics": topics}
        created = self._each("q", numbers, ("AlterShareGroupOffsets", 0, create))
        accepted = [number for number, response in zip(numbers, created, strict=True) if not response["errorCode"]]
        self._each("q", accepted, ("ShareFetch", 1, fetch), ("ShareAcknowledge", 1, member | {"shareSessionEpoch": -1}))
        return len(accepted)

    def connections(self, numbers: range) -> int:
        accepted = 0
        for _ in numbers:
            with ExitStack() as stack:
                try:
                    connection = stack.enter_context(wire.Connection(self._address, 60))
                    connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                    connection.ask(wire.METADATA, 1, wire.metadata_body(self._narrow.name))
                except ConnectionError:
                    continue
                self.enter_context(stack.pop_all())
                accepted += 1
        return accepted

    def _each(self, prefix: str, numbers: range | list[int], *requests: tuple[str, int, Any]) -> list[Fields]:
        connection = self._client.connection
        bodies = [(api, v, connection.messages[api + "Request"].encode(fields, v)) for api, v, fields in requests]
        for number in numbers:
            name = f"{prefix}{number:0{len(PLACEHOLDER) - 1}}".encode()
            for api, version, body in bodies:
                connection.send(api, version, body.replace(PLACEHOLDER.encode(), name))
        return [self._client.receive() for _ in range(len(numbers) * len(bodies))]


class EstablishedClients(ExitStack):
    """A transactional producer, a consumer group and a queue worker, on librdkafka."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__()
        config, self._topic = cluster.client_config(), Topic(cluster).name
        self._producer = Producer(config | {"transactional.id": "established", "linger.ms": 0})
        self._producer.init_transactions(60)
        self._consumer = self.enter_context(
            closing(Consumer(config | {"group.id": "established", "auto.offset.reset": "earliest"})))
        self._consumer.subscribe([self._topic])
        self._worker = self.enter_context(closing(share_consumer(config, Group(cluster).name, self._topic)))
        self.seconds: list[float] = []
        self.pass_record()
        self.seconds.clear()

    def pass_record(self) -> None:
        began, value = time.monotonic(), str(time.time_ns()).encode()
        self._producer.begin_transaction()
        self._producer.produce(self._topic, value)
        self._producer.commit_transaction(30)
        message = self._consumer.poll(30)
        assert message and message.value() == value, "the group did not receive the record"
        self._consumer.commit(asynchronous=False)
        assert drain(self._worker, 1)[0].value() == value, "the worker received another record"
        self.seconds.append(time.monotonic() - began)
