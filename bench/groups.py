#!/usr/bin/env python3
"""Starts one broker on ports 25092 and 25080, measures consumer groups and compaction, and prints Markdown.

    bench/groups.py --broker .build-release/release/needletail --only commits,members

commits     Offset commit throughput and latency.
members     Rebalance time of a group with 500 members.
joining     Time until a new member receives its first partition.
groups      Memory and heartbeat CPU of 1,000 groups.
compaction  Compaction speed, and its effect on produce latency.

`joining` and `compaction` need confluent-kafka. The others encode requests directly, so that one process can act as
hundreds of members.
"""
import argparse
import asyncio
import os
import re
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from processes import cpu_seconds, resident_kib

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "Tests" / "Dialogues"))
import dialogue  # noqa: E402

MESSAGES = dialogue.read_messages()


class Broker:
    def __init__(self, binary, directory, settings):
        properties = {
            "node.id": 1, "listeners": "PLAINTEXT://127.0.0.1:25092", "http.listener": "127.0.0.1:25080", "log.dirs": f"{directory}/data",
            "group.initial.rebalance.delay.ms": 0, "log.cleaner.backoff.ms": 1000, **settings}
        file = Path(directory) / "broker.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
        self.log = open(f"{directory}/log", "w")
        self.process = subprocess.Popen([binary, "start", file], stdout=subprocess.PIPE, stderr=self.log, text=True)
        assert "ready" in self.process.stdout.readline()
        self.address, self.directory = ("127.0.0.1", 25092), directory

    def cpu(self):
        return cpu_seconds(self.process.pid)

    def memory(self):
        return resident_kib(self.process.pid) / 1000

    def stop(self):
        self.process.terminate()
        self.process.wait()
        self.log.close()


class Client:
    """One connection, one request at a time."""

    def __init__(self):
        self.correlation = 0

    async def connect(self, address):
        self.reader, self.writer = await asyncio.open_connection(*address)
        return self

    def frame(self, api, version, values):
        request = MESSAGES[api + "Request"]
        body = request.encode(values, version)
        name, flexible = b"bench", version in request.flexible
        header = request.api.to_bytes(2, "big") + version.to_bytes(2, "big") + bytes(4) + len(name).to_bytes(2, "big") + name + (b"\0" if flexible else b"")
        return (len(header) + len(body)).to_bytes(4, "big") + header + body

    async def send(self, frame):
        self.writer.write(frame)
        return await self.reader.readexactly(int.from_bytes(await self.reader.readexactly(4), "big"))

    async def ask(self, api, version, **values):
        answer = await self.send(self.frame(api, version, values))
        response = MESSAGES[api + "Response"]
        return response.decode(answer[5 if version in response.flexible else 4:], version)


async def make(client, topic, partitions, **configs):
    configs = [dict(name=name.replace("_", "."), value=str(value)) for name, value in configs.items()]
    await client.ask("CreateTopics", 5, timeoutMs=10000, topics=[dict(name=topic, numPartitions=partitions, replicationFactor=1, configs=configs)])


async def ready(client, group):
    """Waits until the group's coordinator has read what it must."""
    while (await client.ask("FindCoordinator", 1, key=group))["errorCode"] or (await client.ask("DescribeGroups", 1, groups=[group]))["groups"][0]["errorCode"]:
        await asyncio.sleep(0.05)


def percentile(values, share):
    return sorted(values)[min(len(values) - 1, int(len(values) * share))] * 1000


async def commits(broker, seconds):
    """Offsets committed one after the other by each client, for a group of its own."""
    print("\n| clients | commits/s | p50 ms | p99 ms | broker CPU, us/commit |\n| ---: | ---: | ---: | ---: | ---: |")
    first = await Client().connect(broker.address)
    await make(first, "work", 10)
    await ready(first, "commits-0")
    for count in (1, 16, 64):
        clients = [await Client().connect(broker.address) for _ in range(count)]
        waits = []

        async def run(index, client, end):
            offset = 0
            while time.monotonic() < end:
                offset += 1
                topics = [dict(name="work", partitions=[dict(partitionIndex=index % 10, committedOffset=offset)])]
                frame = client.frame("OffsetCommit", 7, dict(groupId=f"commits-{index}", topics=topics))
                start = time.monotonic()
                answer = await client.send(frame)
                waits.append(time.monotonic() - start)
                assert answer[-2:] == b"\0\0", answer

        cpu, begun = broker.cpu(), time.monotonic()
        await asyncio.gather(*(run(index, client, begun + seconds) for index, client in enumerate(clients)))
        took = time.monotonic() - begun
        print(f"| {count} | {len(waits) / took:,.0f} | {percentile(waits, .5):.2f} | {percentile(waits, .99):.2f} | {(broker.cpu() - cpu) / len(waits) * 1e6:.0f} |", flush=True)


SUBSCRIPTION = MESSAGES["ConsumerProtocolSubscription"].encode(dict(topics=["work"]), 0)


async def classic(broker, count):
    """From the last member's JoinGroup until all have their assignment."""
    clients = [await Client().connect(broker.address) for _ in range(count)]
    protocols = [dict(name="range", metadata=b"\0\0" + SUBSCRIPTION)]
    wish = dict(groupId="many-classic", sessionTimeoutMs=30000, rebalanceTimeoutMs=30000, protocolType="consumer", protocols=protocols)
    ids = [(await client.ask("JoinGroup", 4, **wish))["memberId"] for client in clients]

    async def member(client, name):
        joined = await client.ask("JoinGroup", 4, **wish, memberId=name)
        assignments = [dict(memberId=one["memberId"], assignment=b"x" * 40) for one in joined["members"]]
        synced = await client.ask("SyncGroup", 2, groupId="many-classic", memberId=name, generationId=joined["generationId"], assignments=assignments)
        return synced["errorCode"], joined["generationId"]

    start = time.monotonic()
    answers = await asyncio.gather(*map(member, clients, ids))
    # All joined at once: those that came while others were told have one round more.
    while len(set(answers)) > 1 or answers[0][0]:
        answers = await asyncio.gather(*map(member, clients, ids))
    return time.monotonic() - start


async def newer(broker, count, interval):
    """From the last member's first heartbeat until each has what is meant for it, with heartbeats every 100 ms."""
    clients = [await Client().connect(broker.address) for _ in range(count)]
    group, topic = f"many-{interval}", None
    configs = [dict(name="consumer.assignment.interval.ms", value=str(interval))]
    await clients[0].ask("IncrementalAlterConfigs", 0, resources=[dict(resourceType=32, resourceName=group, configs=configs)])
    owned = [[] for _ in clients]
    epochs = [0] * count

    async def beat(index):
        body = dict(groupId=group, memberId=f"member-{index}", memberEpoch=epochs[index], rebalanceTimeoutMs=30000, subscribedTopicNames=["work"],
                    topicPartitions=[dict(topicId=topic, partitions=owned[index])] if owned[index] else [])
        answer = await clients[index].ask("ConsumerGroupHeartbeat", 0, **body)
        assert not answer["errorCode"], answer
        epochs[index] = answer["memberEpoch"]
        given = (answer["assignment"] or {}).get("topicPartitions", [])
        if answer["assignment"] is not None:
            owned[index] = given[0]["partitions"] if given else []
        return given[0]["topicId"] if given else None

    for index in range(count - 1):
        topic = await beat(index) or topic
    start = time.monotonic()
    while True:
        await asyncio.gather(*map(beat, range(count)))
        if len(set(epochs)) == 1 and sorted(sum(owned, [])) == list(range(1000)) and max(map(len, owned)) - min(map(len, owned)) <= 1:
            return time.monotonic() - start
        await asyncio.sleep(0.1)


async def members(broker):
    first = await Client().connect(broker.address)
    await make(first, "work", 1000)
    await ready(first, "many-classic")
    for interval in (1000, 100):
        await ready(first, f"many-{interval}")
    runs = [("classic", lambda: classic(broker, 500))] + [
        (f"consumer, assignment interval {interval} ms", lambda interval=interval: newer(broker, 500, interval)) for interval in (1000, 100)]
    for name, run in runs:
        cpu = broker.cpu()
        took = await run()
        print(f"\n500 members, 1,000 partitions, protocol {name}: {took * 1000:.0f} ms from the last join until all members have their assignments; broker CPU {broker.cpu() - cpu:.2f} s in total", flush=True)


def follow(group, topic, stop):
    """A member, at its client's defaults, until `stop` is set. Returns how many seconds it waited for its first partition."""
    from confluent_kafka import Consumer
    consumer = Consumer({"bootstrap.servers": "127.0.0.1:25092", "group.id": group, "group.protocol": "consumer"})
    wanted, had = time.monotonic(), []
    consumer.subscribe([topic], on_assign=lambda _, partitions: had.append(time.monotonic()) if partitions else None)
    while not stop.is_set():
        consumer.poll(0.05)
    consumer.close()
    return had[0] - wanted


async def joining(broker):
    """Members that come one after another to a group of the newer protocol, a topic of 12 partitions."""
    client = await Client().connect(broker.address)
    await make(client, "shared", 12)
    rows = []
    for group, interval in (("as-it-is", None), ("as-kafka", 5000)):
        await ready(client, group)
        if interval:
            await client.ask("IncrementalAlterConfigs", 1, resources=[dict(resourceType=32, resourceName=group, configs=[dict(name="consumer.heartbeat.interval.ms", value=str(interval))])])
        stop, members, threads = threading.Event(), [], ThreadPoolExecutor(9)
        for _ in range(9):
            members.append(asyncio.get_running_loop().run_in_executor(threads, follow, group, "shared", stop))
            await asyncio.sleep(7.3)
        stop.set()
        waits = await asyncio.gather(*members)
        rows.append(f"| {interval or 'adaptive (default)'} | {percentile(waits, 0.5):.0f} | {percentile(waits, 1):.0f} |")
    print("\nFrom joining to the first partition, ms:\n\n| heartbeat interval, ms | median | max |\n| ---: | ---: | ---: |\n" + "\n".join(rows), flush=True)


async def groups(broker):
    """A thousand groups of ten members each, that are heard of every three seconds."""
    client = await Client().connect(broker.address)
    await make(client, "work", 10)
    await ready(client, "g-0")
    before = broker.memory()
    protocols = [dict(name="range", metadata=b"\0\0" + SUBSCRIPTION)]
    beats = []
    for group in range(1000):
        connections = [await Client().connect(broker.address) for _ in range(10)] if group == 0 else connections
        wish = dict(groupId=f"g-{group}", sessionTimeoutMs=30000, rebalanceTimeoutMs=30000, protocolType="consumer", protocols=protocols)
        ids = [(await one.ask("JoinGroup", 4, **wish))["memberId"] for one in connections]
        joined = await asyncio.gather(*(one.ask("JoinGroup", 4, **wish, memberId=name) for one, name in zip(connections, ids)))
        generation = max(one["generationId"] for one in joined)
        beats += [client.frame("Heartbeat", 3, dict(groupId=f"g-{group}", memberId=one, generationId=generation)) for one in ids]
    print(f"\n1,000 groups of 10 members: {broker.memory() - before:.1f} MB of additional memory", flush=True)
    cpu, start = broker.cpu(), time.monotonic()
    for round in range(4):
        for at in range(0, len(beats), 500):
            client.writer.write(b"".join(beats[at:at + 500]))
            for _ in beats[at:at + 500]:
                await client.reader.readexactly(int.from_bytes(await client.reader.readexactly(4), "big"))
        await asyncio.sleep(max(0, start + 3 * (round + 1) - time.monotonic()))
    print(f"10,000 members with a heartbeat every 3 s: {(broker.cpu() - cpu) / (time.monotonic() - start) * 100:.1f} % of a core", flush=True)


async def compaction(broker, binary):
    """2 GB with a million keys, each written twice, into a compacted topic, and what a producer at a fixed rate notices of it."""
    client = await Client().connect(broker.address)
    await make(client, "keys", 1, cleanup_policy="compact", segment_bytes=100 << 20, min_compaction_lag_ms=1 << 40, max_compaction_lag_ms=1 << 50)
    from confluent_kafka import Producer
    producer = Producer({"bootstrap.servers": "127.0.0.1:25092", "linger.ms": 20, "batch.size": 1 << 18, "queue.buffering.max.messages": 200000})
    value = os.urandom(950)
    for number in range(2_000_000):
        while True:
            try:
                producer.produce("keys", value, key=str(number * 7919 % 1_000_000))
                break
            except BufferError:
                producer.poll(0.05)
    producer.flush()
    load = subprocess.Popen([binary, "bench", "produce", "--bootstrap", "127.0.0.1:25092", "--topic", "other", "--create-topic", "--rate", "5000", "--duration", "20s"],
                            stdout=subprocess.PIPE, text=True)
    await client.ask("IncrementalAlterConfigs", 0, resources=[dict(resourceType=2, resourceName="keys", configs=[dict(name="min.compaction.lag.ms", value="0")])])
    start, cpu, peak = time.monotonic(), broker.cpu(), 0
    log = Path(broker.directory) / "log"
    while not (found := re.search(r"Compacted a log.*bytes.after=(\d+) bytes.before=(\d+).*topic=keys", log.read_text())) and time.monotonic() < start + 300:
        peak = max(peak, broker.memory())
        await asyncio.sleep(0.1)
    took = time.monotonic() - start
    after, before = map(int, found.groups())
    print(f"\nCompaction: {before / 1e6:,.0f} MB to {after / 1e6:,.0f} in {took:.1f} s ({before / 1e6 / took:.0f} MB/s), {peak:.0f} MB peak resident memory, broker CPU {broker.cpu() - cpu:.1f} s including the producer load")
    print("\nMeanwhile, 5,000 records/s to another topic:\n\n```\n" + load.communicate()[0].strip() + "\n```")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--broker", default=".build-release/release/needletail")
    parser.add_argument("--only", default="commits,members,joining,groups,compaction")
    parser.add_argument("--seconds", type=float, default=5)
    args = parser.parse_args()
    for name in args.only.split(","):
        with tempfile.TemporaryDirectory() as directory:
            broker = Broker(args.broker, directory, {"group.consumer.assignment.interval.ms": 1000})
            try:
                asyncio.run({"commits": lambda: commits(broker, args.seconds), "members": lambda: members(broker), "joining": lambda: joining(broker), "groups": lambda: groups(broker),
                             "compaction": lambda: compaction(broker, args.broker)}[name]())
            finally:
                broker.stop()


if __name__ == "__main__":
    main()
