"""Counts per request. Each load is a generator that yields the requests and payload bytes of one step."""

import itertools
import os
import random
import socket
import struct
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from runner.counters import LEVELS, Counters
from runner.experiment import experiment
from runner.machine import output
from runner.run import Run, require
from Support.broker import eventually
from Support.cluster import Cluster
from Support.formats import wire
from Support.formats.share_wire import Client, call

Steps = Iterator[tuple[int, int]]
VALUE = os.urandom(1024)
SHOWN = {"system calls", "allocations", "retains and releases", "memcpy bytes/byte", "instructions"}
# A busy machine must not move leaders or shrink the ISR.
PATIENT = {"broker.demotion.enable": "false", "log.dir.slow.sync.ms": 0, "replica.stall.time.max.ms": 0,
           "broker.session.timeout.ms": 60_000}


class Producer:
    """Idempotent, with a connection to each of `servers`. It sends exactly the requests that it is told to."""

    def __init__(self, run: Run, cluster: Cluster, topic: str, servers: Iterable[int]) -> None:
        self._topic, self._sequences = topic, Counter[int]()
        self._id = eventually(lambda: call(cluster.servers[0], "InitProducerId", 1, transactionalId=None,
                                           transactionTimeoutMs=60_000)["producerId"] + 1, 60) - 1
        self._links = [run.enter_context(wire.Connection(cluster.servers[index].address, 60)) for index in servers]
        for link in self._links:
            link.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def request(self, link: int, partitions: Sequence[int], records: int = 1) -> tuple[wire.Connection, bytes]:
        body = struct.pack(">hhii", -1, -1, 20_000, 1) + wire.string(self._topic) + struct.pack(">i", len(partitions))
        batches = {sequence: wire.batch([VALUE] * records, self._id, 0, sequence)
                   for sequence in {self._sequences[partition] for partition in partitions}}
        for partition in partitions:
            batch = batches[self._sequences[partition]]
            body += struct.pack(">ii", partition, len(batch)) + batch
            self._sequences[partition] += records
        return self._links[link], wire.frame(wire.PRODUCE, 7, body)


class Consumer:
    """Reads partition 0 in a fetch session."""

    def __init__(self, cluster: Cluster, topic: str) -> None:
        self._client, self._topic, self._session, self._epoch = Client(cluster.servers[0].address), topic, 0, 0

    def send(self, offset: int) -> None:
        partitions = [{"partition": 0, "fetchOffset": offset, "partitionMaxBytes": 1 << 20}]
        self._client.send("Fetch", 11, maxWaitMs=20_000, minBytes=1, sessionId=self._session, sessionEpoch=self._epoch,
                          topics=[{"topic": self._topic, "partitions": partitions}])

    def receive(self) -> int:
        response = self._client.receive()
        self._session, self._epoch = response["sessionId"], self._epoch + 1
        if response["errorCode"] or not (records := response["responses"][0]["partitions"][0]["records"]):
            raise RuntimeError(f"a fetch returned no records: {response}")
        return len(records)


def exchange(requests: list[tuple[wire.Connection, bytes]]) -> tuple[int, int]:
    for link, group in itertools.groupby(requests, lambda request: request[0]):
        link.send(b"".join(frame for _, frame in group))
    for link, _ in requests:
        response = link.answer()
        partitions = response[10 + int.from_bytes(response[4:6]):-4]
        if errors := [error for (error,) in struct.iter_unpack(">4xh24x", partitions) if error]:
            raise RuntimeError(f"a Produce request failed with the error codes {errors}")
    return len(requests), sum(len(frame) for _, frame in requests)


def create(cluster: Cluster, topic: str, partitions: int, leaders: int = 1) -> None:
    """Each partition gets one record."""
    count = len(cluster.servers)
    cluster.create(topic, [[(p % leaders + k) % count + 1 for k in range(count)] for p in range(partitions)])
    cluster.write(topic, {partition: [VALUE] for partition in range(partitions)})


def single(run: Run, cluster: Cluster) -> Steps:
    create(cluster, "single", 1)
    producer, consumers = Producer(run, cluster, "single", [0, 0]), [Consumer(cluster, "single") for _ in range(2)]
    # The counts depend on the loops that the connections land on, so all four pairs take turns.
    for offset, (link, consumer) in enumerate(itertools.cycle(itertools.product((0, 1), consumers)), 1):
        consumer.send(offset)
        time.sleep(0.0005)
        step = exchange([producer.request(link, [0])])
        consumer.receive()
        time.sleep(0.0005)
        yield step


def keyed(run: Run, cluster: Cluster) -> Steps:
    count, chance = len(cluster.servers), random.Random(1)
    create(cluster, "keyed", 100, leaders=count)
    producers = [Producer(run, cluster, "keyed", range(count)) for _ in range(50)]
    while True:
        picks = zip(chance.sample(producers, 4), chance.choices(range(100), k=4), strict=True)
        yield exchange([producer.request(partition % count, [partition]) for producer, partition in picks])


def wide(run: Run, cluster: Cluster) -> Steps:
    create(cluster, "wide", 16)
    producer = Producer(run, cluster, "wide", [0, 0])
    return (exchange([producer.request(link, range(16))]) for link in itertools.cycle((0, 1)))


def batches(run: Run, cluster: Cluster, topic: str = "batches") -> Steps:
    create(cluster, topic, 1)
    producer = Producer(run, cluster, topic, [0, 0])
    return (exchange([producer.request(link, [0], 15) for _ in range(5)]) for link in itertools.cycle((0, 1)))


def consume(run: Run, cluster: Cluster) -> Steps:
    list(itertools.islice(batches(run, cluster, "consume"), 90))
    consumer = Consumer(cluster, "consume")
    for offset in itertools.cycle(range(1, 4000, 1005)):
        consumer.send(offset)
        yield 1, consumer.receive()


LOADS = {"single": single, "keyed": keyed, "wide": wide, "batches": batches, "consume": consume}


@experiment(1, {"loads": ["single"], "loops": [2], "steps": 4, "brokers": 1}, loads=LOADS, count=LEVELS)
def request_cost(run: Run, loads: Sequence[str] = tuple(LOADS), loops: Sequence[int] = (2, 16), brokers: int = 3,
                 steps: int = 200, count: str = "runtime", slowdown: int = 50) -> None:
    """Counts per request, summed over the brokers. They repeat within about 10%, unless the machine is overloaded.
    Records have 1 KiB. `single` sends one at a time to a waiting consumer. `keyed` sends four requests at a time, from
    50 producers to 100 partitions. `wide` has one record for each of 16 partitions in a request. `batches` sends five
    of 16 KiB at a time, and `consume` fetches 1 MiB from the page cache. The brokers' clocks run slower, which leaves
    periodic work out. `--count instructions` runs the brokers under Valgrind, where they wait in epoll, and counts
    those in user space.
    """
    require("cc", "nm", *(["valgrind"] if count == "instructions" else []))
    first: dict[tuple[str, str], float] = {}
    for threads, side in itertools.product(loops, run.sides()):
        cluster = Cluster(run.new_directory(), brokers)
        if count == "instructions":  # Valgrind 3.19 cannot read DWARF 5.
            output("objcopy", "--strip-all", side.program, cluster.directory / "needletail")
            side = replace(side, program=cluster.directory / "needletail")
        counters = Counters(cluster, side.program, count, slowdown)
        with run.start(cluster, side, PATIENT | {"num.network.threads": threads}):
            running = {name: LOADS[name](run, cluster) for name in loads}
            for load in running.values():
                next(load)
            time.sleep(run.pick(1.2, 0))  # Followers forget a slow write after a second.
            counters.slow_clocks()
            for name, load in running.items():
                list(itertools.islice(load, 19))
                before, done = counters.read(), list(itertools.islice(load, steps))
                used = {key: value - before[key] for key, value in counters.read().items()}
                requests, payload = (sum(step[index] for step in done) for index in (0, 1))
                figures = {key: value / requests for key, value in used.items() if "bytes" not in key}
                figures |= {f"{key}/byte": value / payload for key, value in used.items() if "bytes" in key}
                if len(loops) > 1 and (calls := figures.get("system calls")):
                    figures[f"calls, ratio to {loops[0]} loops"] = calls / first.setdefault((name, side.name), calls)
                run.table.add(f"{name}, {threads} loops", figures, side.name, figures.keys() - SHOWN)
