"""A cluster whose first broker leads every partition and coordinates every group of a load."""

import itertools
import json
import random
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from kafka.record.default_records import DefaultRecordBatchBuilder

from runner.costs.link import Link, Request, errors, request
from runner.target import Target
from Support.broker import eventually
from Support.formats.share_wire import Fields

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
GROUP, TRANSACTION = 0, 1


class Load(NamedTuple):
    case: str
    unit: str
    work: Callable[[], int]
    """Returns the number of units."""


def order(number: int) -> bytes:
    """About 200 bytes of JSON."""
    pick = random.Random(number)
    return json.dumps({
        "id": number, "customer": f"customer-{pick.randrange(10**5)}", "total": pick.randrange(10**5) / 100,
        "paid": number % 3 > 0, "city": pick.choice(["Lisbon", "Osaka", "Quito", "Tartu"]),
        "tags": [f"tag{pick.randrange(50)}" for _ in range(3)], "note": pick.randbytes(24).hex()}).encode()


def batch(count: int, codec: str = "none", timestamp: int = 0) -> bytes:
    builder = DefaultRecordBatchBuilder(2, CODECS.index(codec), False, -1, -1, -1, 1 << 30)
    for index in range(count):
        builder.append(index, timestamp or int(time.time() * 1000), None, order(index), [])
    return bytes(builder.build())


def produce(topic: str, records: bytes, partitions: int = 1, acks: int = -1, **fields: Any) -> Request:
    data = [{"index": index, "records": records} for index in range(partitions)]
    return request("Produce", 9, acks=acks, timeoutMs=60_000, topicData=[{"name": topic, "partitionData": data}],
                   **{"transactionalId": None} | fields)


def list_offsets(topics: Iterable[str], partitions: int, timestamp: int = -1) -> Request:
    wanted = [{"partitionIndex": index, "timestamp": timestamp} for index in range(partitions)]
    return request("ListOffsets", 7, replicaId=-1, topics=[{"name": name, "partitions": wanted} for name in topics])


def commit(group: str, topic: str, partitions: int) -> Request:
    offsets = [{"partitionIndex": index, "committedMetadata": ""} for index in range(partitions)]
    return request("OffsetCommit", 8, groupId=group, topics=[{"name": topic, "partitions": offsets}])


class Rig:
    def __init__(self, target: Target, scale: float) -> None:
        self.target, self.link, self._scale = target, Link(target.server.address), scale
        self._numbers = itertools.count()

    def size(self, usual: int) -> int:
        return max(1, round(usual * self._scale))

    def links(self, count: int) -> list[Link]:
        return [Link(self.target.server.address) for _ in range(count)]

    def succeed(self, one: Request) -> Fields:
        """Repeats the request until its response has no error."""
        def attempt() -> Fields | None:
            response = self.link.call(one)
            return None if any(errors(response)) else response

        return eventually(attempt, 300, 0.02, f"a response to {one.api} without errors")

    def repeat(self, case: str, one: Request, times: int) -> Load:
        return Load(case, "request", lambda: self.link.run([one] * times))

    def topics(self, count: int, partitions: int = 1, config: Mapping[str, object] | None = None) -> list[str]:
        names = [f"topic-{next(self._numbers):05}" for _ in range(count)]
        replicas = [server.number for server in self.target.cluster.servers]
        shape = {"numPartitions": -1, "replicationFactor": -1,
                 "assignments": [{"partitionIndex": index, "brokerIds": replicas} for index in range(partitions)],
                 "configs": [{"name": name, "value": str(value)} for name, value in (config or {}).items()]}
        self.link.run([request("CreateTopics", 7, timeoutMs=120_000, topics=[{"name": n} | shape for n in names])])
        self.link.verify()
        self.succeed(list_offsets(names, partitions))
        return names

    def topic(self, partitions: int = 1, config: Mapping[str, object] | None = None) -> str:
        return self.topics(1, partitions, config)[0]

    def delete(self, topics: Sequence[str]) -> None:
        self.link.run([request("DeleteTopics", 5, topicNames=list(topics), timeoutMs=120_000)])

    def keys(self, count: int, kind: int = GROUP) -> list[str]:
        """New group ids or transactional ids."""
        found: list[str] = []
        while len(found) < count:
            names = [f"service-{next(self._numbers):06}" for _ in range(min(4 * count, 5000))]
            response = self.succeed(request("FindCoordinator", 4, keyType=kind, coordinatorKeys=names))
            found += [one["key"] for one in response["coordinators"] if one["nodeId"] == self.target.server.number]
        if kind == GROUP:  # Their coordinator may still be loading.
            self.succeed(request("OffsetFetch", 8, groups=[{"groupId": name, "topics": []} for name in found[:200]]))
        return found[:count]
