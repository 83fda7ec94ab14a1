"""Loads that read and change the cluster's metadata."""

import itertools
from collections.abc import Iterator

from runner.costs.link import Request, request
from runner.costs.records import fetch
from runner.costs.rig import Load, Rig, list_offsets
from Support.broker import eventually

ANY, TOPIC, LITERAL, READ, ALLOW = 1, 2, 3, 3, 3
PARTITIONS = 10


def topics(rig: Rig) -> Iterator[Load]:
    def alter() -> Request:
        change = {"name": "retention.ms", "value": str(10**9 + next(numbers))}
        return request("IncrementalAlterConfigs", 1,
                       resources=[{"resourceType": TOPIC, "resourceName": names[0], "configs": [change]}])

    def create_and_delete() -> int:
        for _ in range(5):
            rig.delete([rig.topic(PARTITIONS)])
        return 5

    names, numbers = rig.topics(rig.size(30), PARTITIONS), itertools.count()
    named, size = [{"name": name} for name in names], f"{len(names) * PARTITIONS} partitions"
    resources = [{"resourceType": TOPIC, "resourceName": name, "configurationKeys": None} for name in names]
    for case, one, times in (
        ("Metadata of all topics", request("Metadata", 12, topics=None), 200),
        ("Metadata by name", request("Metadata", 12, topics=named), 200),
        ("Metadata of one topic", request("Metadata", 12, topics=named[:1]), 500),
        ("DescribeTopicPartitions", request("DescribeTopicPartitions", 0, topics=named), 50),
        ("ListOffsets", list_offsets(names, PARTITIONS), 50),
        ("Fetch without a session", fetch(names, 0, PARTITIONS), 50),
        ("DescribeConfigs", request("DescribeConfigs", 4, resources=resources), 20),
        ("DescribeLogDirs", request("DescribeLogDirs", 4, topics=None), 20),
    ):
        yield rig.repeat(f"{case}, {size}", one, times)
    yield Load(f"change a topic's config, {size}", "request", lambda: rig.link.run(alter() for _ in range(50)))
    yield Load(f"create and delete a topic, {size}", "topic", create_and_delete)
    rig.delete(names)


def acls(rig: Rig) -> Iterator[Load]:
    def create(count: int) -> Request:
        return request("CreateAcls", 3, creations=[
            {"resourceType": TOPIC, "resourceName": f"shop-{number % 500}", "principal": f"User:u{number // 5}",
             "host": "*", "operation": READ, "permissionType": ALLOW} for number in itertools.islice(numbers, count)])

    def describe(topic: str | None = None, principal: str | None = None) -> Request:
        return request("DescribeAcls", 3, resourceTypeFilter=TOPIC if topic else ANY, resourceNameFilter=topic,
                       patternTypeFilter=LITERAL if topic else ANY, principalFilter=principal, hostFilter=None,
                       operation=ANY, permissionType=ANY)

    numbers, each = itertools.count(), rig.size(100)
    rig.link.run(create(each) for _ in range(20))
    last = describe(principal=f"User:u{(20 * each - 1) // 5}")
    eventually(lambda: rig.link.call(last)["resources"], 60, what="the ACLs")
    for case, one, times in (("one user", last, 50), ("one topic", describe("shop-7"), 50), ("all", describe(), 5)):
        yield rig.repeat(f"DescribeAcls of {case}, {20 * each} ACLs", one, times)
    yield Load(f"add an ACL to {20 * each}", "request", lambda: rig.link.run(create(1) for _ in range(50)))
