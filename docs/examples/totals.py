"""Adds up each customer's orders exactly once, kills some of the workers, and checks the totals.

    python docs/examples/totals.py --bootstrap 127.0.0.1:9092 --orders 20000 --workers 3 --kill 2

A worker reads orders, and commits the new totals and its input offsets in one transaction. A partition's next owner
starts with the committed totals, and with the orders after the committed offset.
"""

import argparse
import random
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

PARTITIONS = 6


def end_offset(consumer: Consumer, topic: str, partition: int) -> int:
    """Retries while a new leader does not know the partition's end offset (KIP-207)."""
    deadline = time.monotonic() + 40
    while True:
        try:
            return consumer.get_watermark_offsets(TopicPartition(topic, partition), timeout=5)[1]
        except KafkaException:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.02)


def read_totals(bootstrap: str, topic: str, partition: int) -> Counter:
    """Returns the committed totals of the customers whose orders are in this partition."""
    config: dict[str, Any] = {"bootstrap.servers": bootstrap, "group.id": "unused", "log_level": 0}
    # Use read_uncommitted, because the marker of a committed transaction may not have reached this partition yet.
    with Consumer(config | {"isolation.level": "read_uncommitted"}) as reader:
        end = end_offset(reader, topic, partition)
    totals: Counter = Counter()
    with Consumer(config | {"isolation.level": "read_committed", "enable.partition.eof": True}) as reader:
        reader.assign([TopicPartition(topic, partition, OFFSET_BEGINNING)])
        while message := reader.poll(30):
            error = message.error()
            if error is None:
                totals[message.key()] = int(message.value() or 0)
            # A new leader's high watermark lags until its followers fetch, so librdkafka can report the end too early.
            elif error.code() == KafkaError._PARTITION_EOF and (message.offset() or 0) >= end:
                return totals
    reason = f"cannot read partition {partition} of {topic} up to offset {end}"
    raise KafkaException(KafkaError(KafkaError._TIMED_OUT, reason))


class Worker:
    def __init__(self, bootstrap: str, orders: str, totals: str, name: str):
        self.bootstrap, self.orders, self.topic = bootstrap, orders, totals
        self.totals: dict[int, Counter] = {}
        self.next_offsets: dict[int, int] = {}
        # Frequent metadata refreshes end librdkafka's stalls after a broker dies (docs/reference/compatibility.md).
        self.consumer = Consumer(
            {
                "bootstrap.servers": bootstrap,
                "group.id": f"totals-of-{orders}",
                "auto.offset.reset": "earliest",
                "enable.auto.commit": False,
                "isolation.level": "read_committed",
                "session.timeout.ms": 6000,
                "heartbeat.interval.ms": 500,
                "log_level": 0,
                "topic.metadata.refresh.interval.ms": 2000,
                "metadata.max.age.ms": 900_000,
            }
        )
        # The next worker with this name aborts a dead worker's open transaction. The last two settings keep
        # librdkafka from waiting forever for a group coordinator that left the metadata; see the same page.
        self.producer = Producer(
            {
                "bootstrap.servers": bootstrap,
                "transactional.id": f"{totals}-{name}",
                "transaction.timeout.ms": 10_000,
                "linger.ms": 0,
                "log_level": 0,
                "metadata.recovery.strategy": "none",
                "connections.max.idle.ms": 3000,
            }
        )
        self.producer.init_transactions(60)
        self.consumer.subscribe([orders], on_assign=self.take_over)

    def take_over(self, consumer: Consumer, partitions: list[TopicPartition]) -> None:
        # Fetch the offsets first: that waits for open transactions, so the totals then match the offsets.
        offsets = consumer.committed(partitions, timeout=60)
        self.totals = {one.partition: read_totals(self.bootstrap, self.topic, one.partition) for one in partitions}
        self.next_offsets = {one.partition: one.offset for one in offsets}
        consumer.assign(offsets)

    def step(self) -> None:
        changed = set()
        for message in self.consumer.consume(200, timeout=0.2):
            partition, offset = message.partition(), message.offset()
            if message.error() or partition is None or offset is None:
                continue
            # librdkafka can deliver records twice after a rebalance, so the worker tracks its own offsets.
            if offset < self.next_offsets[partition]:
                continue
            self.next_offsets[partition] = offset + 1
            self.totals[partition][message.key()] += int(message.value() or 0)
            changed.add((partition, message.key()))
        if not changed:
            return
        self.producer.begin_transaction()
        for partition, customer in changed:
            self.producer.produce(self.topic, str(self.totals[partition][customer]), key=customer, partition=partition)
        offsets = [TopicPartition(self.orders, partition, offset) for partition, offset in self.next_offsets.items()]
        self.producer.send_offsets_to_transaction(offsets, self.consumer.consumer_group_metadata(), 30)
        self.producer.commit_transaction(30)


def work(*arguments: str) -> None:
    """Runs one worker until it is killed. After an error it restarts from the last commit."""
    while True:
        try:
            worker = Worker(*arguments)
            # An abandoned consumer would keep its partitions until max.poll.interval.ms.
            with worker.consumer:
                while True:
                    worker.step()
        except KafkaException as error:
            print(f"restarting after an error: {error}", file=sys.stderr)


def run(
    bootstrap: str,
    orders: int,
    workers: int,
    kills: int,
    timeout: float = 180,
    replicas: int = -1,
    disturb: Callable[[], object] = lambda: None,
) -> tuple[Counter, Counter]:
    """Returns the expected totals and the committed ones. Calls `disturb` after each kill."""
    topic = f"orders-{random.randrange(1 << 32):08x}"
    admin = AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})
    created = admin.create_topics(
        [
            NewTopic(topic, PARTITIONS, replicas),
            NewTopic(f"{topic}-totals", PARTITIONS, replicas, config={"cleanup.policy": "compact"}),
        ]
    )
    for future in created.values():
        future.result(30)

    def start(index: int) -> subprocess.Popen:
        return subprocess.Popen(
            [sys.executable, __file__, "--be-worker", bootstrap, topic, f"{topic}-totals", str(index)],
            stderr=subprocess.DEVNULL,
        )

    processes = [start(index) for index in range(workers)]
    try:
        producer = Producer(
            {"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 5, "log_level": 0}
        )
        wanted: Counter = Counter()
        for number in range(orders):
            customer, amount = f"customer-{random.randrange(100)}".encode(), random.randrange(1, 100)
            wanted[customer] += amount
            producer.produce(topic, str(amount), key=customer)
            producer.poll(0)
            if kills and number % (orders // (kills + 1)) == orders // (kills + 1) - 1:
                producer.flush(60)
                time.sleep(random.uniform(0.5, 2))
                victim = random.choice([index for index, worker in enumerate(processes) if worker.poll() is None])
                processes[victim].kill()
                processes[victim].wait()
                disturb()
                processes[victim] = start(victim)
        assert producer.flush(60) == 0
        deadline = time.monotonic() + timeout
        while True:
            found: Counter = Counter()
            for partition in range(PARTITIONS):
                found.update(read_totals(bootstrap, f"{topic}-totals", partition))
            if found == wanted or time.monotonic() > deadline or found.total() > wanted.total():
                return wanted, found
            time.sleep(0.5)
    finally:
        for worker in processes:
            worker.kill()
            worker.wait()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--bootstrap", default="127.0.0.1:9092")
    parser.add_argument("--orders", type=int, default=20_000)
    parser.add_argument("--workers", type=int, default=3)
    parser.add_argument("--kill", type=int, default=2, help="number of workers to kill")
    parser.add_argument("--be-worker", nargs=4, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.be_worker:
        return work(*options.be_worker)
    wanted, found = run(options.bootstrap, options.orders, options.workers, options.kill)
    wrong = {customer for customer in wanted | found if wanted[customer] != found[customer]}
    print(
        f"{options.orders} orders of {len(wanted)} customers: {found.total()} of {wanted.total()} in all,"
        f" {len(wrong)} totals are wrong; {options.kill} workers were killed"
    )
    sys.exit(bool(wrong))


if __name__ == "__main__":
    main()
