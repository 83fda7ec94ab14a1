"""Share groups request by request, for what a client library hides or never sends."""

import functools
import importlib
import itertools
import sys
import time
import weakref
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from Support import ROOT
from Support.broker import eventually
from Support.clients.share_workers import DELIVER_AT, now_ms
from Support.cluster import Cluster
from Support.ensemble import NeedletailServer

DIALOGUES = ROOT / "Tests/Dialogues"
sys.path.insert(0, str(DIALOGUES))
batches: Any = importlib.import_module("batches")
dialogue: Any = importlib.import_module("dialogue")

Fields = dict[str, Any]
ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4
ERRORS = {int(code): name for code, name, *_ in map(str.split, (DIALOGUES / "errors.tsv").read_text().splitlines()[1:])}
GROUP_RESOURCE = 32
messages = functools.cache(dialogue.read_messages)
_numbers = itertools.count()


def error(fields: Fields, name: str = "errorCode") -> str:
    return ERRORS[fields[name]]


class Client:
    """One connection. It closes with the last reference to this object."""

    def __init__(self, address: tuple[str, int], client_id: str = "share-wire") -> None:
        self.connection = dialogue.Connection(address, client_id, messages())
        weakref.finalize(self, self.connection.socket.close)

    def disconnect(self) -> None:
        self.connection.socket.close()

    def send(self, api: str, version: int, **fields: Any) -> None:
        self.connection.send(api, version, messages()[api + "Request"].encode(fields, version))

    def receive(self) -> Fields:
        return self.connection.receive()[2]

    def call(self, api: str, version: int, **fields: Any) -> Fields:
        self.send(api, version, **fields)
        return self.receive()


def call(server: NeedletailServer, api: str, version: int, **fields: Any) -> Fields:
    return Client(server.address).call(api, version, **fields)


class Task(NamedTuple):
    partition: int
    offset: int
    deliveries: int
    value: bytes | None


def offsets(tasks: Iterable[Task]) -> list[int]:
    return [task.offset for task in tasks]


def deliveries(tasks: Iterable[Task]) -> list[tuple[int, int]]:
    """The offset and the delivery count of each task."""
    return [(task.offset, task.deliveries) for task in tasks]


def records_in(data: bytes) -> list[Fields]:
    return [record for batch in batches.decode_batches(data) for record in batch["records"]]


def tasks_in(response: Fields) -> list[Task]:
    """The acquired records of a ShareFetch response. Each must be in one of its batches, which are uncompressed."""
    tasks = []
    for topic in response["responses"]:
        for part in topic["partitions"]:
            values = {record["offset"]: record["value"] for record in records_in(part["records"])}
            for acquired in part["acquiredRecords"]:
                for offset in range(acquired["firstOffset"], acquired["lastOffset"] + 1):
                    tasks.append(Task(part["partitionIndex"], offset, acquired["deliveryCount"], values[offset]))
    return tasks


def errors_in(response: Fields, name: str = "errorCode") -> set[str]:
    """The errors of a ShareFetch or ShareAcknowledge response and of its partitions."""
    found = {error(part, name) for topic in response["responses"] for part in topic["partitions"]}
    return (found | {error(response)}) - {"NONE"}


def record(value: bytes | None, key: bytes | None = None, due: object = None, **fields: Any) -> Fields:
    headers = [] if due is None else [(DELIVER_AT.encode(), str(due).encode())]
    return {"key": key, "value": value, "headers": headers, "timestamp": now_ms()} | fields


class Group:
    """A share group. Unless `settings` say otherwise, it has Kafka's defaults, but starts at the earliest offset."""

    def __init__(self, cluster: Cluster, settings: Fields | None = None, name: str | None = None) -> None:
        self.cluster, self.name = cluster, name or f"group{next(_numbers)}"
        own = {"share.auto.offset.reset": "earliest"}
        if cluster.metadata_version() >= 23:
            own["share.defaults"] = "kafka"
        self.set(own | (settings or {}))

    def set(self, settings: Fields) -> None:
        """Returns once every running broker has the settings."""
        resource = {"resourceType": GROUP_RESOURCE, "resourceName": self.name}
        configs = [{"name": name, "value": str(value)} for name, value in settings.items()]
        changes = [resource | {"configs": configs}]
        (result,) = call(self.cluster.running[0], "IncrementalAlterConfigs", 1, resources=changes)["responses"]
        assert error(result) == "NONE", result

        def is_known(server: NeedletailServer) -> bool:
            wanted = [resource | {"configurationKeys": list(settings)}]
            (known,) = call(server, "DescribeConfigs", 4, resources=wanted)["results"]
            return {c["name"]: c["value"] for c in known["configs"]} == {c["name"]: c["value"] for c in configs}

        eventually(lambda: all(map(is_known, self.cluster.running)), what="the group's settings")

    def call(self, api: str, version: int, each: str | None = None, **fields: Any) -> Fields:
        """Asks the group's coordinator. `each` names the array that has the group's result."""

        def attempt() -> Fields | None:
            found = call(self.cluster.running[0], "FindCoordinator", 3, key=self.name)
            for server in self.cluster.running:
                if error(found) == "NONE" and server.number == found["nodeId"]:
                    response = call(server, api, version, **fields)
                    result = response[each][0] if each else response
                    return None if dialogue.PASSING.fullmatch(error(result)) else result
            return None

        return eventually(attempt, 40, 0.02, f"a coordinator for {api}")

    def heartbeat(self, member: str, epoch: int, topics: list[str] | None = None, **fields: Any) -> Fields:
        own = {"groupId": self.name, "memberId": member, "memberEpoch": epoch, "subscribedTopicNames": topics}
        response = self.call("ShareGroupHeartbeat", 1, None, **own, **fields)
        assert error(response) == "NONE", response
        return response

    def describe(self) -> Fields:
        return self.call("ShareGroupDescribe", 1, "groups", groupIds=[self.name])

    def offsets(self, topics: list[Fields] | None = None) -> dict[tuple[str, int], Fields]:
        """By topic and partition, with the counts by state."""
        wanted = [{"groupId": self.name, "topics": topics}]
        result = self.call("DescribeShareGroupOffsets", 1, "groups", groups=wanted, includeCounts=True)
        assert error(result) == "NONE", result
        return {(t["topicName"], part["partitionIndex"]): part for t in result["topics"] for part in t["partitions"]}

    def wait_for(self, topic: "Topic", **expected: int) -> None:
        """Waits until these fields of DescribeShareGroupOffsets, summed over the partitions, have these values."""
        deadline = time.monotonic() + 20
        while True:
            parts = [part for (name, _), part in self.offsets().items() if name == topic.name]
            found = {name: sum(part[name] for part in parts) for name in expected}
            if parts and found == expected:
                return
            assert time.monotonic() < deadline, f"expected {expected}, found {parts}"
            time.sleep(0.02)

    def reset(self, topic: "Topic", starts: dict[int, int]) -> Fields:
        parts = [{"partitionIndex": index, "startOffset": offset} for index, offset in starts.items()]
        topics = [{"topicName": topic.name, "partitions": parts}]
        return self.call("AlterShareGroupOffsets", 0, groupId=self.name, topics=topics)

    def tasks(self, topic: "Topic", dead: bool = False) -> list[Fields]:
        """The tasks that the group has read in partition 0."""
        own = {"groupId": self.name, "topicName": topic.name, "listsDead": dead, "countMax": 10_000}
        response = call(topic.leader(), "ListShareTasks", 0, **own)
        assert error(response) == "NONE", response
        return response["tasks"]

    def alter_tasks(self, topic: "Topic", offsets: list[int], redrives: bool = False) -> list[int]:
        """Cancels or redrives tasks of partition 0, and returns those that were refused."""
        own = {"groupId": self.name, "topicName": topic.name, "redrives": redrives, "offsets": offsets}
        response = call(topic.leader(), "AlterShareTasks", 0, **own)
        assert error(response) == "NONE", response
        return [refusal["offset"] for refusal in response["refusals"]]

    def delete_offsets(self, *topics: "Topic") -> Fields:
        names = [{"topicName": topic.name} for topic in topics]
        return self.call("DeleteShareGroupOffsets", 0, groupId=self.name, topics=names)

    def delete(self) -> str:
        return error(self.call("DeleteGroups", 2, "results", groupsNames=[self.name]))


class DefaultGroup(Group):
    """A share group that has only these settings."""

    def __init__(self, cluster: Cluster, settings: Fields | None = None) -> None:
        self.cluster, self.name = cluster, f"group{next(_numbers)}"
        if settings:
            self.set(settings)


class Topic:
    """A new topic. By default its partitions are on the first broker alone."""

    def __init__(
        self,
        cluster: Cluster,
        partitions: int | list[list[int]] = 1,
        config: Fields | None = None,
        name: str | None = None,
    ) -> None:
        self.cluster, self.name = cluster, name or f"topic{next(_numbers)}"
        replicas = [[1]] * partitions if isinstance(partitions, int) else partitions
        self.partitions = list(range(len(replicas)))
        topic = {
            "name": self.name,
            "numPartitions": -1,
            "replicationFactor": -1,
            "assignments": [{"partitionIndex": index, "brokerIds": ids} for index, ids in enumerate(replicas)],
            "configs": [{"name": name, "value": str(value)} for name, value in (config or {}).items()],
        }
        (created,) = call(cluster.running[0], "CreateTopics", 7, topics=[topic], timeoutMs=10_000)["topics"]
        assert error(created) == "NONE", created
        self.id: bytes = created["topicId"]
        eventually(lambda: all(self._metadata(s)["topicId"] == self.id for s in cluster.running), what="the topic")
        for partition in self.partitions:
            self.wait_until_open(partition)

    def wait_until_open(self, partition: int) -> None:
        eventually(lambda: error(self._fetch(partition)) == "NONE", what="an open partition")

    def _fetch(self, partition: int) -> Fields:
        topics = [{"topic": self.name, "partitions": [{"partition": partition, "partitionMaxBytes": 1 << 24}]}]
        return call(self.leader(partition), "Fetch", 12, topics=topics)["responses"][0]["partitions"][0]

    def _metadata(self, server: NeedletailServer) -> Fields:
        return call(server, "Metadata", 12, topics=[{"name": self.name}], allowAutoTopicCreation=False)["topics"][0]

    def state(self, server: NeedletailServer) -> Fields:
        """Partition 0 in this broker's Metadata response."""
        return min(self._metadata(server)["partitions"], key=lambda part: part["partitionIndex"])

    def leader(self, partition: int = 0) -> NeedletailServer:
        def find() -> NeedletailServer | None:
            parts = self._metadata(self.cluster.running[0])["partitions"]
            ids = [part["leaderId"] for part in parts if part["partitionIndex"] == partition]
            return next((server for server in self.cluster.running if server.number in ids), None)

        return eventually(find, 30, what="a leader")

    def put(self, *records: bytes | Fields, partition: int = 0) -> None:
        """Writes one batch."""
        batch = batches.encode_batch({"records": [record(one) if isinstance(one, bytes) else one for one in records]})
        data = [{"name": self.name, "partitionData": [{"index": partition, "records": batch}]}]

        def is_written() -> bool:
            response = call(self.leader(partition), "Produce", 9, acks=-1, timeoutMs=10_000, topicData=data)
            result = response["responses"][0]["partitionResponses"][0]
            assert error(result) in ("NONE", "NOT_LEADER_OR_FOLLOWER"), result
            return error(result) == "NONE"

        eventually(is_written, what="the write")

    def fill(self, count: int, partition: int = 0) -> None:
        self.put(*(b"%d" % number for number in range(count)), partition=partition)

    def read(self) -> list[Fields]:
        """The records in the first segment of partition 0, which must start at offset 0."""
        part = self._fetch(0)
        assert error(part) == "NONE", part
        return records_in(part["records"])

    def delete_records(self, before: int) -> None:
        topics = [{"name": self.name, "partitions": [{"partitionIndex": 0, "offset": before}]}]
        response = call(self.leader(), "DeleteRecords", 2, topics=topics, timeoutMs=10_000)
        assert error(response["topics"][0]["partitions"][0]) == "NONE", response

    def delete(self) -> None:
        response = call(self.cluster.running[0], "DeleteTopics", 5, topicNames=[self.name], timeoutMs=10_000)
        assert error(response["responses"][0]) == "NONE", response


def one_broker(directory: Path, properties: Fields | None = None) -> Iterator[Cluster]:
    """The body of a module's fixture."""
    own = {"group.share.min.record.lock.duration.ms": 1000, "share.coordinator.state.topic.num.partitions": 3}
    cluster = Cluster(directory, 1, own | (properties or {}))
    try:
        yield cluster.start()
        cluster.check_alive()
    finally:
        cluster.close()


def dead_letter_topic(group: Group, name: str | None = None, **config: object) -> Topic:
    """Creates a topic, and makes the group copy its failed records there."""
    own = {"errors.deadletterqueue.group.enable": "true", "min.insync.replicas": 1}
    topic = Topic(group.cluster, config=own | config, name=name)
    group.set({"errors.deadletterqueue.topic.name": topic.name, "errors.deadletterqueue.copy.record.enable": "true"})
    return topic


class Session(Client):
    """A member that joins its group, and has one share session on its own connection."""

    def __init__(
        self,
        group: Group,
        topic: Topic,
        member: str | None = None,
        server: NeedletailServer | None = None,
        client_id: str = "share-wire",
    ) -> None:
        super().__init__((server or topic.leader()).address, client_id)
        self.group, self.topic, self.epoch = group, topic, 0
        self.member = member or f"member{next(_numbers)}"
        self.member_epoch = group.heartbeat(self.member, 0, [topic.name])["memberEpoch"]

    def _send(self, api: str, **fields: Any) -> None:
        own = {"groupId": self.group.name, "memberId": self.member, "shareSessionEpoch": self.epoch}
        self.send(api, 2, **own | fields)
        self.epoch += 1

    def start_fetch(self, count: int = 500, wait_ms: int = 0, **fields: Any) -> None:
        parts = [{"partitionIndex": index} for index in self.topic.partitions]
        topics = [{"topicId": self.topic.id, "partitions": parts}]
        self._send("ShareFetch", **{"maxRecords": count, "maxWaitMs": wait_ms, "topics": topics} | fields)

    def fetch(self, count: int = 500, wait_ms: int = 0, **fields: Any) -> Fields:
        self.start_fetch(count, wait_ms, **fields)
        return self.receive()

    def poll(self, count: int = 500, wait_ms: int = 0, **fields: Any) -> list[Task]:
        """One fetch, which must have no errors."""
        response = self.fetch(count, wait_ms, **fields)
        assert not errors_in(response), response
        return tasks_in(response)

    def take(self, count: int, **fields: Any) -> list[Task]:
        """Fetches until it has so many tasks."""
        tasks: list[Task] = []
        deadline = time.monotonic() + 20
        while len(tasks) < count:
            response = self.fetch(count - len(tasks), 1000, **fields)
            assert errors_in(response) <= {"NOT_LEADER_OR_FOLLOWER"}, response
            tasks += tasks_in(response)
            assert time.monotonic() < deadline, f"received {len(tasks)} of {count} tasks: {tasks[:20]}"
        assert len(tasks) == count
        return tasks

    def verdicts(self, tasks: Iterable[Task], verdict: int) -> list[Fields]:
        """The `topics` of a request that acknowledges these tasks."""
        ranges: dict[int, list[Fields]] = {}
        for task in sorted(tasks):
            batch = {"firstOffset": task.offset, "lastOffset": task.offset, "acknowledgeTypes": [verdict]}
            ranges.setdefault(task.partition, []).append(batch)
        parts = [{"partitionIndex": index, "acknowledgementBatches": found} for index, found in ranges.items()]
        return [{"topicId": self.topic.id, "partitions": parts}]

    def acknowledge(self, topics: list[Fields], **fields: Any) -> set[str]:
        """Returns the errors."""
        self._send("ShareAcknowledge", topics=topics, **fields)
        return errors_in(self.receive())

    def settle(self, tasks: Iterable[Task], verdict: int = ACCEPT) -> None:
        errors = self.acknowledge(self.verdicts(tasks, verdict), isRenewAck=verdict == RENEW)
        assert not errors, errors

    def close(self) -> None:
        """Ends the session, but keeps the connection and the membership."""
        errors = self.acknowledge([], shareSessionEpoch=-1)
        assert not errors, errors
        self.epoch = 0

    def leave(self) -> None:
        if self.epoch:
            self.close()
        self.group.heartbeat(self.member, -1)
