"""Consumer groups and compaction. Most requests are encoded here, so that one process can be hundreds of members."""

import os
import re
import selectors
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from typing import Any

from confluent_kafka import Consumer

from runner.experiment import experiment
from runner.librdkafka import Sender
from runner.machine import during, timed
from runner.run import Run
from runner.table import Figures, latencies
from runner.target import Target
from Support.broker import eventually
from Support.formats import wire
from Support.formats.share_wire import GROUP_RESOURCE, Client, Fields, call

OFFSET_COMMIT, HEARTBEAT, TOPIC_RESOURCE = 8, 12, 2
SUBSCRIPTION = struct.pack(">hi", 0, 1) + wire.string("work") + struct.pack(">i", -1)


def coordinator(target: Target, group: str) -> tuple[str, int]:
    """Its address, once it has loaded the group."""
    def find() -> tuple[str, int] | None:
        found = call(target.server, "FindCoordinator", 1, key=group)
        address = found["host"], found["port"]
        state = found if found["errorCode"] else Client(address).call("DescribeGroups", 1, groups=[group])["groups"][0]
        return None if state["errorCode"] else address

    return eventually(find, 60, what="a coordinator")


def configure(target: Target, kind: int, resource: str, name: str, value: int) -> None:
    change = {"resourceType": kind, "resourceName": resource, "configs": [{"name": name, "value": str(value)}]}
    if (response := call(target.server, "IncrementalAlterConfigs", 0, resources=[change])["responses"][0])["errorCode"]:
        raise RuntimeError(f"cannot set {name}: {response['errorMessage']}")


def call_all(clients: list[Client], api: str, version: int, requests: list[Fields]) -> list[Fields]:
    for client, fields in zip(clients, requests, strict=True):
        client.send(api, version, **fields)
    return [client.receive() for client in clients]


def commit_offsets(target: Target, seconds: float, clients: int) -> Figures:
    def send(link: wire.Connection) -> None:
        body = wire.string(groups[link]) + struct.pack(">ihhi", -1, 0, -1, 1) + wire.string(topic)
        sent[link] = time.monotonic()
        link.send(wire.frame(OFFSET_COMMIT, 7, body + struct.pack(">iiqih", 1, 0, len(waits), -1, 0)))

    def work() -> int:
        for link in groups:
            selector.register(link.socket, selectors.EVENT_READ, link)
            send(link)
        for key, _ in (event for _ in during(seconds) for event in selector.select(30)):
            if error := int.from_bytes(key.data.answer()[-2:]):
                raise RuntimeError(f"an offset commit failed with the error code {error}")
            waits.append(time.monotonic() - sent[key.data])
            send(key.data)
        return len(waits)

    with target.topic(1) as topic, selectors.DefaultSelector() as selector, ExitStack() as stack:
        names, sent, waits = [f"commits-{n}" for n in range(clients)], dict[wire.Connection, float](), list[float]()
        groups = {stack.enter_context(wire.Connection(coordinator(target, name))): name for name in names}
        return target.cost("commit", work) | latencies(waits)


@experiment(1)
def offset_commits(run: Run, seconds: float = 5, rounds: int = 3) -> None:
    """One broker. Each client commits one offset at a time, for its own group."""
    targets = [run.start(1, side) for side in run.sides()]
    for count in run.cases(1, 16, 64):
        for target in run.alternate(targets, rounds):
            run.table.add(f"clients: {count}", commit_offsets(target, seconds, count), target.name)


def new_members(clients: list[Client], group: str) -> list[Fields]:
    """The JoinGroup request of each. The group waits for all members that have received an id."""
    join: Fields = {"groupId": group, "sessionTimeoutMs": 300_000, "rebalanceTimeoutMs": 30_000,
                    "protocolType": "consumer", "protocols": [{"name": "range", "metadata": SUBSCRIPTION}]}
    return [join | {"memberId": each["memberId"]} for each in call_all(clients, "JoinGroup", 4, [join] * len(clients))]


def join_classic(clients: list[Client], members: list[Fields]) -> list[Fields]:
    syncs = [{"groupId": members[0]["groupId"], "memberId": joined["memberId"], "generationId": joined["generationId"],
              "assignments": [{"memberId": each["memberId"], "assignment": bytes(40)} for each in joined["members"]]}
             for joined in call_all(clients, "JoinGroup", 4, members)]
    if errors := {response["errorCode"] for response in call_all(clients, "SyncGroup", 2, syncs)} - {0}:
        raise RuntimeError(f"SyncGroup failed with the error codes {errors}")
    return syncs


def join_incrementally(clients: list[Client], group: str) -> float:
    """Seconds from the last member's first heartbeat until each has two partitions, with KIP-848."""
    members: list[Fields] = [
        {"groupId": group, "memberId": f"member-{index}", "memberEpoch": 0, "rebalanceTimeoutMs": 30_000,
         "subscribedTopicNames": ["work"], "topicPartitions": []} for index in range(len(clients))]

    def heartbeat(count: int = len(clients)) -> bool:
        responses = call_all(clients[:count], "ConsumerGroupHeartbeat", 0, members[:count])
        for member, response in zip(members, responses, strict=False):
            if response["errorCode"]:
                raise RuntimeError(f"a heartbeat failed: {response}")
            member |= {"memberEpoch": response["memberEpoch"]} | (response["assignment"] or {})
        return all(sum(len(topic["partitions"]) for topic in member["topicPartitions"]) == 2 for member in members)

    heartbeat(len(clients) - 1)
    return timed(eventually, heartbeat, 120, 0.1, "a balanced assignment")


@experiment(1, {"members": 3})
def group_rebalance(run: Run, members: int = 500) -> None:
    """A rebalance of a large group with two partitions per member. KIP-848 members send a heartbeat every 100 ms."""
    for side in run.sides():
        with run.start(1, side) as target:
            target.create("work", 2 * members)
            clients = [Client(address) for address in [coordinator(target, "classic")] * members]
            run.table.add("classic", {"s": timed(join_classic, clients, new_members(clients, "classic"))}, side.name)
            for interval in run.cases(100, 1000):
                coordinator(target, group := f"interval-{interval}")
                configure(target, GROUP_RESOURCE, group, "consumer.assignment.interval.ms", interval)
                seconds = join_incrementally(clients, group)
                run.table.add(f"KIP-848, assignment interval {interval} ms", {"s": seconds}, side.name)


@experiment(3)
def group_joining(run: Run) -> None:
    """A new KIP-848 member's wait for its first partition, as nine librdkafka consumers join one by one."""
    target, members = run.start(), list[Consumer]()
    target.create("work", 12)

    def poll() -> Any:
        for member in members:
            member.poll(0)
        return members[-1].assignment()

    for case, interval in run.cases(("adaptive heartbeats", 0), ("heartbeats every 5 s", 5000)):
        coordinator(target, group := f"interval-{interval}")
        if interval:
            configure(target, GROUP_RESOURCE, group, "consumer.heartbeat.interval.ms", interval)
        for _ in range(run.pick(9, 1)):
            settings = target.settings | {"group.id": group, "group.protocol": "consumer"}
            members.append(run.enter_context(closing(Consumer(settings))))
            members[-1].subscribe(["work"])
            run.table.add(case, {"s": (wait := timed(eventually, poll, 60, 0.01))})
            for _ in during(run.pick(7.3, 0) - wait):  # Not a multiple of the interval, so that the phase varies.
                poll()
                time.sleep(0.05)


def send_heartbeats(link: wire.Connection, frames: list[bytes], period: float) -> None:
    end = time.monotonic() + period
    for chunk in (frames[first:first + 500] for first in range(0, len(frames), 500)):
        link.send(b"".join(chunk))
        if errors := {int.from_bytes(link.answer()[-2:]) for _ in chunk} - {0}:
            raise RuntimeError(f"heartbeats failed with the error codes {errors}")
    time.sleep(max(0, end - time.monotonic()))


@experiment(1, {"groups": 2})
def group_heartbeats(run: Run, groups: int = 1000, rounds: int = 5) -> None:
    """One broker with many classic groups of 10 members, each of which sends a heartbeat every 3 s."""
    loads, case = [], f"{groups:,} groups"
    for side in run.sides():
        target, frames = run.start(1, side), []
        clients, before = [Client(coordinator(target, "first")) for _ in range(10)], target.memory_mb()
        for group in (f"group-{number}" for number in range(groups)):
            coordinator(target, group)
            for member in join_classic(clients, new_members(clients, group)):
                body = wire.string(group) + member["generationId"].to_bytes(4) + wire.string(member["memberId"])
                frames.append(wire.frame(HEARTBEAT, 3, body + wire.string(None)))
        run.table.add(case, {"additional MB": target.memory_mb() - before}, side.name)
        loads.append((target, run.enter_context(wire.Connection(target.server.address)), frames))
    for target, link, frames in run.alternate(loads, rounds):
        load = target.cpu_percent(send_heartbeats, link, frames, run.pick(3, 0))
        run.table.add(case, {"% of a core": load}, target.name)


@experiment(2, {"keys": 2000})
def compaction(run: Run, keys: int = 1_000_000) -> None:
    """Compacts a log with two records of 950 B for each key, while another topic receives 5,000 records/s."""
    target, value = run.start(properties={"log.cleaner.backoff.ms": 100}), os.urandom(950)
    target.create("keys", 1, {"cleanup.policy": "compact", "segment.bytes": max(1 << 20, 100 * keys),
                              "min.compaction.lag.ms": 1 << 40, "max.compaction.lag.ms": 1 << 50})
    Sender(target.settings, "keys").send_all((value, b"%d" % (n * 7919 % keys), 0) for n in range(2 * keys))
    load = f"produce --create-topic --rate=5000 --records={run.pick(100_000, 100)}"
    other, began = run.enter_context(ThreadPoolExecutor(1)).submit(target.bench, load), time.monotonic()
    target.reset_peak_memory()
    configure(target, TOPIC_RESOURCE, "keys", "min.compaction.lag.ms", 0)
    found = eventually(lambda: re.search(r"bytes.after=(\d+) bytes.before=(\d+).*topic=keys", target.server.log()), 300)
    run.table.add(f"{int(found[2]) / 1e6:,.0f} MB to {int(found[1]) / 1e6:,.0f} MB", {
        "s": time.monotonic() - began, "peak MB": target.memory_mb("VmHWM"),
        "produce p99 ms": other.result()["latencyMs"]["p99"]})
