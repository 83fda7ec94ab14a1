"""Random changes to a mirror's source, and a reading of everything that a promotion must carry over.

Both use single requests to a cluster of one broker, so a change is complete when its method returns.
"""

import random
import re
import time
from collections.abc import Iterator
from typing import Any

from kafka.record.default_records import DefaultRecordBatchBuilder

from Support.broker import eventually
from Support.cluster import Cluster
from Support.features.mirroring import rows
from Support.formats.share_wire import ERRORS, GROUP_RESOURCE, Fields, call

TOPIC_RESOURCE = 2
GROUPS, SHARE_GROUPS = ["group-a", "group-b"], ["queue-a", "queue-b"]
# The mirror sets these on the target even where the source has the default.
ALWAYS_SET = {"cleanup.policy": "delete", "retention.ms": "604800000", "retention.bytes": "-1"}
COMPACTED = {"cleanup.policy": "compact", "max.compaction.lag.ms": "100", "min.cleanable.dirty.ratio": "0.01"}
TRANSIENT = re.compile(r".*(COORDINATOR|LEADER|CONCURRENT_TRANSACTIONS|UNKNOWN_TOPIC|OFFSET_NOT_AVAILABLE).*")
# The kind of fact, the name by which a message would refer to it, and details.
Fact = tuple[Any, ...]


def _errors(value: object) -> Iterator[str]:
    if isinstance(value, dict):
        yield from (ERRORS[code] for name, code in value.items() if name.lower().endswith("errorcode") and code)
    if isinstance(value, dict | list):
        for child in value.values() if isinstance(value, dict) else value:
            yield from _errors(child)


def request(cluster: Cluster, api: str, version: int, **fields: Any) -> Fields:
    """Retries while a leader or a coordinator loads."""
    deadline = time.monotonic() + 60
    while errors := set(_errors(response := call(cluster.servers[0], api, version, **fields))) - {"GROUP_ID_NOT_FOUND"}:
        assert all(map(TRANSIENT.fullmatch, errors)) and time.monotonic() < deadline, (api, fields, errors)
        time.sleep(0.02)
    return response


def partition_counts(cluster: Cluster) -> dict[str, int]:
    topics = request(cluster, "Metadata", 4, topics=None)["topics"]
    return {topic["name"]: len(topic["partitions"]) for topic in topics if not topic["name"].startswith("__")}


def log_offset(cluster: Cluster, topic: str, partition: int, timestamp: int) -> int:
    topics = [{"name": topic, "partitions": [{"partitionIndex": partition, "timestamp": timestamp}]}]
    return int(request(cluster, "ListOffsets", 1, replicaId=-1, topics=topics)["topics"][0]["partitions"][0]["offset"])


def own_configs(cluster: Cluster, kind: int, name: str) -> dict[str, str]:
    resources = [{"resourceType": kind, "resourceName": name, "configurationKeys": None}]
    configs = request(cluster, "DescribeConfigs", 4, resources=resources)["results"][0]["configs"]
    return {c["name"]: c["value"] for c in configs if c["configSource"] in (1, 8)}


def facts(cluster: Cluster, starts: dict[tuple[str, int], int]) -> dict[Fact, object]:
    """`starts` are the source's log start offsets. A position before one is as good as that offset."""
    found: dict[Fact, object] = {}
    for topic, count in partition_counts(cluster).items():
        configs = ALWAYS_SET | own_configs(cluster, TOPIC_RESOURCE, topic)
        found["partitions", topic] = count
        found["configs", topic] = {name: value for name, value in configs.items() if not name.startswith("mirror.")}
        for partition, all_rows in rows(cluster, topic).items():
            kept = [row for row in all_rows if row[0] >= starts.get((topic, partition), 0)]
            # Each cluster compacts in its own time.
            if kept:
                is_compacted = configs["cleanup.policy"] == "compact"
                found["records", topic, partition] = {row[2]: row for row in kept} if is_compacted else kept
    request(cluster, "FindCoordinator", 3, key=GROUPS[0])
    for group in GROUPS:
        for entry in request(cluster, "OffsetFetch", 7, groupId=group, topics=None)["topics"]:
            for part in entry["partitions"]:
                place = entry["name"], part["partitionIndex"]
                found["offset", group, place] = part["committedOffset"], part["metadata"]
    for group in SHARE_GROUPS:
        wanted = [{"groupId": group, "topics": None}]
        for entry in request(cluster, "DescribeShareGroupOffsets", 1, groups=wanted)["groups"][0]["topics"]:
            for part in entry["partitions"]:
                place = entry["topicName"], part["partitionIndex"]
                if part["startOffset"] >= 0:
                    found["position", group, place] = max(part["startOffset"], starts.get(place, 0))
    for group in GROUPS + SHARE_GROUPS:
        found["group configs", group] = own_configs(cluster, GROUP_RESOURCE, group)
    for entry in request(cluster, "DescribeClientQuotas", 1)["entries"]:
        found["quota", entry["entity"][0]["entityName"]] = entry["values"]
    anything = {"resourceNameFilter": None, "principalFilter": None, "hostFilter": None}
    anything_else = dict.fromkeys(["resourceTypeFilter", "patternTypeFilter", "operation", "permissionType"], 1)
    for resource in request(cluster, "DescribeAcls", 3, **anything, **anything_else)["resources"]:
        found |= {("acl", acl["principal"]): acl for acl in resource["acls"]}
    return found


class Workload:
    """The methods named in `CHANGES` each make one random change."""

    CHANGES = (
        *["produce", "commit_offset", "move_share_group", "transact"] * 3,
        *["create_topic", "recreate_topic", "add_partition", "set_topic_config", "delete_records"],
        *["set_group_config", "set_quota", "add_acl", "remove_acl"],
    )

    def __init__(self, cluster: Cluster, chance: random.Random) -> None:
        self._cluster, self._chance = cluster, chance
        self._topics: dict[str, int] = {}
        self._acls: list[str] = []
        self._transaction: Fields | None = None
        self._number = 0
        request(cluster, "FindCoordinator", 3, key=GROUPS[0])
        self._create("plain-0")
        self._create("compacted-0")

    def log_starts(self) -> dict[tuple[str, int], int]:
        places = [(topic, index) for topic, count in self._topics.items() for index in range(count)]
        return {place: log_offset(self._cluster, *place, -2) for place in places}

    def _request(self, api: str, version: int, **fields: Any) -> Fields:
        return request(self._cluster, api, version, **fields)

    def _next(self) -> int:
        self._number += 1
        return self._number

    def _place(self, prefix: str = "") -> tuple[str, int]:
        topic = self._chance.choice([name for name in self._topics if name.startswith(prefix)])
        return topic, self._chance.randrange(self._topics[topic])

    def _offset(self, topic: str, partition: int) -> int:
        start, end = (log_offset(self._cluster, topic, partition, timestamp) for timestamp in (-2, -1))
        return start + int(self._chance.random() * (end - start + 1))

    # --- records ---

    def _append(self, topic: str, partition: int, transaction: Fields | None = None) -> None:
        producer = (transaction["producerId"], transaction["producerEpoch"], 0) if transaction else (-1, -1, -1)
        builder = DefaultRecordBatchBuilder(2, self._chance.randrange(2), bool(transaction), *producer, 1 << 20)
        for index in range(self._chance.randint(1, 6)):
            value = None if self._chance.random() < 0.2 else b"%d" % self._next() * 30
            builder.append(index, int(time.time() * 1000), b"k%d" % self._chance.randrange(5), value, [("h", value)])
        data = [{"name": topic, "partitionData": [{"index": partition, "records": bytes(builder.build())}]}]
        name = transaction["transactionalId"] if transaction else None
        self._request("Produce", 7, transactionalId=name, acks=-1, timeoutMs=30_000, topicData=data)

    def produce(self) -> None:
        self._append(*self._place())

    def transact(self) -> None:
        """Ends the open transaction, or starts one."""
        if self._transaction:
            return self.end_transaction()
        self._request("FindCoordinator", 3, key="writer", keyType=1)
        ids = self._request("InitProducerId", 1, transactionalId="writer", transactionTimeoutMs=600_000)
        own = {"transactionalId": "writer", "producerId": ids["producerId"], "producerEpoch": ids["producerEpoch"]}
        for topic, partition in sorted({self._place(), self._place()}):
            topics = [{"name": topic, "partitions": [partition]}]
            fields = {"v3AndBelow" + name[0].upper() + name[1:]: value for name, value in own.items()}
            self._request("AddPartitionsToTxn", 3, v3AndBelowTopics=topics, **fields)
            self._append(topic, partition, own)
        self._transaction = own

    def end_transaction(self, is_committed: bool = False) -> None:
        if self._transaction:
            self._request("EndTxn", 3, committed=is_committed or self._chance.random() < 0.6, **self._transaction)
            # This waits for the markers.
            self._request("InitProducerId", 1, transactionalId="writer", transactionTimeoutMs=600_000)
        self._transaction = None

    def delete_records(self) -> None:
        topic, partition = self._place("plain")
        parts = [{"partitionIndex": partition, "offset": self._offset(topic, partition)}]
        self._request("DeleteRecords", 2, topics=[{"name": topic, "partitions": parts}], timeoutMs=30_000)

    # --- topics ---

    def _create(self, topic: str) -> None:
        configs = [{"name": name, "value": value} for name, value in COMPACTED.items() if topic.startswith("compacted")]
        self._topics[topic] = count = self._chance.randint(1, 2)
        topics = [{"name": topic, "numPartitions": count, "replicationFactor": 1, "configs": configs}]
        self._request("CreateTopics", 5, topics=topics, timeoutMs=30_000)
        self._await_topics()

    def _await_topics(self) -> None:
        eventually(lambda: partition_counts(self._cluster) == self._topics, 60, 0.01, "the source's topics")

    def create_topic(self) -> None:
        self._create(f"{self._chance.choice(['plain', 'compacted'])}-{self._next()}")

    def recreate_topic(self) -> None:
        topic = self._place()[0]
        self._request("DeleteTopics", 4, topicNames=[topic], timeoutMs=30_000)
        del self._topics[topic]
        self._await_topics()
        self._create(topic)
        self._append(topic, 0)

    def add_partition(self) -> None:
        topic = self._place()[0]
        self._topics[topic] += 1
        topics = [{"name": topic, "count": self._topics[topic], "assignments": None}]
        self._request("CreatePartitions", 2, topics=topics, timeoutMs=30_000)
        self._await_topics()
        self._append(topic, self._topics[topic] - 1)

    def _set_config(self, kind: int, resource: str, name: str, value: str | None) -> None:
        configs = [{"name": name, "value": value, "configOperation": int(value is None)}]
        resources = [{"resourceType": kind, "resourceName": resource, "configs": configs}]
        self._request("IncrementalAlterConfigs", 1, resources=resources)
        eventually(lambda: own_configs(self._cluster, kind, resource).get(name) == value, 60, 0.01, name)

    def set_topic_config(self) -> None:
        value = None if self._chance.random() < 0.3 else str(10**9 + self._next())
        self._set_config(TOPIC_RESOURCE, self._place()[0], self._chance.choice(["retention.ms", "segment.ms"]), value)

    # --- groups ---

    def commit_offset(self) -> None:
        topic, index = self._place()
        offset, metadata = self._offset(topic, index), f"m{self._next()}"
        parts = [{"partitionIndex": index, "committedOffset": offset, "committedMetadata": metadata}]
        self._request(
            "OffsetCommit", 8, groupId=self._chance.choice(GROUPS), topics=[{"name": topic, "partitions": parts}]
        )

    def move_share_group(self) -> None:
        topic, index = self._place()
        parts = [{"partitionIndex": index, "startOffset": self._offset(topic, index)}]
        topics = [{"topicName": topic, "partitions": parts}]
        self._request("AlterShareGroupOffsets", 0, groupId=self._chance.choice(SHARE_GROUPS), topics=topics)

    def set_group_config(self) -> None:
        group, limit = self._chance.choice(SHARE_GROUPS), self._chance.randint(2, 9)
        self._set_config(GROUP_RESOURCE, group, "share.delivery.count.limit", str(limit))

    # --- security ---

    def set_quota(self) -> None:
        entity = [{"entityType": "user", "entityName": f"user-{self._chance.randrange(3)}"}]
        ops = [{"key": "producer_byte_rate", "value": 1000.0 + self._next()}]
        self._request("AlterClientQuotas", 1, entries=[{"entity": entity, "ops": ops}])

    def add_acl(self) -> None:
        self._acls.append(f"User:u{self._next():03}")
        acl = {"resourceType": 2, "resourceName": self._place()[0], "principal": self._acls[-1], "host": "*"}
        self._request("CreateAcls", 3, creations=[acl | {"operation": 3, "permissionType": self._chance.randint(2, 3)}])

    def remove_acl(self) -> None:
        if self._acls:
            wanted = {"principalFilter": self._acls.pop(0), "resourceNameFilter": None, "hostFilter": None}
            others = {"resourceTypeFilter": 1, "operation": 1, "permissionType": 1}
            self._request("DeleteAcls", 3, filters=[wanted | others])
