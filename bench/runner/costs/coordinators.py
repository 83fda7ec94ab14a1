"""Loads of groups and transactions."""

import itertools
import uuid
from collections.abc import Iterator

from runner.costs.link import Request, request
from runner.costs.rig import TRANSACTION, Load, Rig, commit, produce
from Support.formats import wire

TIMEOUT_MS = 600_000


def offsets(rig: Rig) -> Iterator[Load]:
    partitions, (group,) = rig.size(30), rig.keys(1)
    topic = rig.topic(partitions)
    yield rig.repeat(f"OffsetCommit of {partitions} partitions", commit(group, topic, partitions), 200)
    for case, topics in ("named", [{"name": topic, "partitionIndexes": list(range(partitions))}]), ("all", None):
        yield rig.repeat(f"OffsetFetch of {case} {partitions} partitions".replace("named ", ""),
                         request("OffsetFetch", 8, groups=[{"groupId": group, "topics": topics}]), 500)


def many_groups(rig: Rig) -> Iterator[Load]:
    topic, groups = rig.topic(), rig.keys(rig.size(1000))
    commits = [commit(group, topic, 1) for group in groups]
    rig.link.run(commits, 50)
    yield Load(f"OffsetCommit of one partition, {len(groups)} groups", "request", lambda: rig.link.run(commits[:200]))
    yield rig.repeat(f"ListGroups of {len(groups)}", request("ListGroups", 4), 30)
    some = groups[:rig.size(100)]
    yield rig.repeat(f"DescribeGroups of {len(some)}", request("DescribeGroups", 5, groups=some), 50)


def classic_groups(rig: Rig) -> Iterator[Load]:
    def join(member: str) -> Request:
        subscription = bytes(2) + (1).to_bytes(4) + wire.string("orders") + (4).to_bytes(4) + next(numbers).to_bytes(4)
        return request("JoinGroup", 7, groupId=group, memberId=member, sessionTimeoutMs=TIMEOUT_MS,
                       rebalanceTimeoutMs=TIMEOUT_MS, protocolType="consumer",
                       protocols=[{"name": "range", "metadata": subscription}])

    def rebalance() -> int:
        for link, member in zip(links, members, strict=True):
            link.send((last := join(member)).frame)
        joined = [last.decode(link.answer()) for link in links]
        plan = [{"memberId": member, "assignment": bytes(10)} for member in members]
        heartbeats.clear()
        for link, member, response in zip(links, members, joined, strict=True):
            own = {"groupId": group, "memberId": member, "generationId": response["generationId"]}
            link.send(request("SyncGroup", 4, assignments=plan if response["leader"] == member else [], **own).frame)
            heartbeats.append(request("Heartbeat", 4, **own))
        for link in links:
            link.answer()
        rig.link.run(heartbeats[:1])  # It fails unless the rebalance has succeeded.
        return len(links)

    (group,), links, numbers, heartbeats = rig.keys(1), rig.links(rig.size(50)), itertools.count(), list[Request]()
    members = [link.call(join(""))["memberId"] for link in links]
    yield Load(f"classic rebalance of {len(links)} members", "member", rebalance)
    yield Load(f"classic heartbeat, {len(links)} members", "request",
               lambda: rig.link.run(itertools.islice(itertools.cycle(heartbeats), 1000), 10))
    for link in links:
        link.socket.close()


def consumer_groups(rig: Rig) -> Iterator[Load]:
    count, (group,) = rig.size(30), rig.keys(1)
    joining = {"rebalanceTimeoutMs": TIMEOUT_MS, "subscribedTopicNames": [rig.topic(count)], "topicPartitions": []}
    members = [str(uuid.UUID(int=number)) for number in range(count)]
    requests = [request("ConsumerGroupHeartbeat", 1, groupId=group, memberId=member, memberEpoch=epoch, **fields)
                for epoch, fields in ((0, joining), (-1, {})) for member in members]
    yield Load(f"{count} members of the protocol `consumer` join and leave", "request", lambda: rig.link.run(requests))


def transactions(rig: Rig) -> Iterator[Load]:
    def transact() -> int:
        for sequence in itertools.islice(sequences, 10):
            rig.succeed(add)  # The markers of the last transaction may still be on their way.
            records = wire.batch([bytes(100)], identifier, epoch, sequence, transactional=True)
            rig.link.run([produce(topic, records, partitions, transactionalId=name), end])
        return 10

    partitions, (name,), sequences = rig.size(3), rig.keys(1, TRANSACTION), itertools.count()
    topic = rig.topic(partitions)
    begun = rig.succeed(request("InitProducerId", 2, transactionalId=name, transactionTimeoutMs=TIMEOUT_MS))
    identifier, epoch = begun["producerId"], begun["producerEpoch"]
    add = request("AddPartitionsToTxn", 3, v3AndBelowTransactionalId=name, v3AndBelowProducerId=identifier,
                  v3AndBelowProducerEpoch=epoch,
                  v3AndBelowTopics=[{"name": topic, "partitions": list(range(partitions))}])
    end = request("EndTxn", 3, transactionalId=name, producerId=identifier, producerEpoch=epoch, committed=True)
    yield Load(f"transaction over {partitions} partitions", "commit", transact)
