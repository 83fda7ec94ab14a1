"""The total of each customer's orders, exactly once: some of the workers are killed in the middle, and the sums are right.

    totals.py --bootstrap 127.0.0.1:9092 --orders 20000 --workers 3 --kill 2

A worker reads orders and writes new totals. The totals, and how far the orders are read, are committed in one transaction: all of it or nothing.
Who takes over from a dead worker begins with the totals that were committed, and with the orders behind them.
"""

import argparse
import random
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

sys.path.append(str(Path(__file__).resolve().parents[1]))
from Support.clients.end_offsets import end_offset, is_end

PARTITIONS = 6


def read_totals(bootstrap: str, topic: str, partition: int) -> Counter:
    """The totals that were committed, of the customers whose orders are in that partition."""
    config = {"bootstrap.servers": bootstrap, "group.id": "unused", "log_level": 0}
    # The end is taken at read_uncommitted, because the marker of a committed transaction may not have reached this partition yet.
    with Consumer(config | {"isolation.level": "read_uncommitted"}) as reader:
        end = end_offset(reader, topic, partition)
    totals = Counter()
    with Consumer(config | {"isolation.level": "read_committed", "enable.partition.eof": True}) as reader:
        reader.assign([TopicPartition(topic, partition, OFFSET_BEGINNING)])
        while message := reader.poll(30):
            if is_end(message, end):
                return totals
            if not message.error():
                totals[message.key()] = int(message.value())
    raise KafkaException(KafkaError(KafkaError._TIMED_OUT, f"cannot read partition {partition} of {topic} up to offset {end}"))


class Worker:
    def __init__(self, bootstrap: str, orders: str, totals: str, name: str):
        self.bootstrap, self.orders, self.topic = bootstrap, orders, totals
        self.totals: dict[int, Counter] = {}
        self.next_offsets: dict[int, int] = {}
        # Frequent metadata refreshes end librdkafka's stalls after a broker dies (docs/reference/compatibility.md).
        self.consumer = Consumer({
            "bootstrap.servers": bootstrap, "group.id": f"totals-of-{orders}", "auto.offset.reset": "earliest", "enable.auto.commit": False,
            "isolation.level": "read_committed", "session.timeout.ms": 6000, "heartbeat.interval.ms": 500, "log_level": 0,
            "topic.metadata.refresh.interval.ms": 2000, "metadata.max.age.ms": 900_000})
        # The next worker with this name aborts a dead worker's open transaction. The last two settings keep librdkafka from
        # waiting forever for a group coordinator that left the metadata (docs/reference/compatibility.md).
        self.producer = Producer({
            "bootstrap.servers": bootstrap, "transactional.id": f"{totals}-{name}", "transaction.timeout.ms": 10_000, "linger.ms": 0, "log_level": 0,
            "metadata.recovery.strategy": "none", "connections.max.idle.ms": 3000})
        self.producer.init_transactions(60)
        self.consumer.subscribe([orders], on_assign=self.take_over)

    def take_over(self, consumer: Consumer, partitions: list[TopicPartition]) -> None:
        # First the place, which waits for transactions that are still open there; then the totals that belong to it.
        places = consumer.committed(partitions, timeout=60)
        self.totals = {one.partition: read_totals(self.bootstrap, self.topic, one.partition) for one in partitions}
        self.next_offsets = {one.partition: one.offset for one in places}
        consumer.assign(places)

    def step(self) -> None:
        changed = set()
        for message in self.consumer.consume(200, timeout=0.2):
            # librdkafka can deliver records twice after a rebalance, so the worker tracks its own offsets.
            if message.error() or message.offset() < self.next_offsets[message.partition()]:
                continue
            self.next_offsets[message.partition()] = message.offset() + 1
            self.totals[message.partition()][message.key()] += int(message.value())
            changed.add((message.partition(), message.key()))
        if not changed:
            return
        self.producer.begin_transaction()
        for partition, customer in changed:
            self.producer.produce(self.topic, str(self.totals[partition][customer]), key=customer, partition=partition)
        offsets = [TopicPartition(self.orders, partition, offset) for partition, offset in self.next_offsets.items()]
        self.producer.send_offsets_to_transaction(offsets, self.consumer.consumer_group_metadata(), 30)
        self.producer.commit_transaction(30)


def work(*place: str) -> None:
    """One worker, until it is killed. After an error it restarts from the last commit."""
    while True:
        try:
            worker = Worker(*place)
            # An abandoned consumer would keep its partitions until max.poll.interval.ms.
            with worker.consumer:
                while True:
                    worker.step()
        except KafkaException as error:
            print(f"restarting after an error: {error}", file=sys.stderr)


def run(bootstrap: str, orders: int, workers: int, kills: int, timeout: float = 180, replicas: int = -1, disturb=lambda: None) -> tuple[Counter, Counter]:
    """Gives the totals as they should be, and as they are."""
    topic = f"orders-{random.randrange(1 << 32):08x}"
    admin = AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})
    made = admin.create_topics([
        NewTopic(topic, PARTITIONS, replicas), NewTopic(f"{topic}-totals", PARTITIONS, replicas, config={"cleanup.policy": "compact"})])
    for future in made.values():
        future.result(30)

    def start(index: int) -> subprocess.Popen:
        return subprocess.Popen([sys.executable, __file__, "--be-worker", bootstrap, topic, f"{topic}-totals", str(index)], stderr=subprocess.DEVNULL)

    crew = [start(index) for index in range(workers)]
    try:
        producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 5, "log_level": 0})
        wanted = Counter()
        for number in range(orders):
            customer, amount = f"customer-{random.randrange(100)}".encode(), random.randrange(1, 100)
            wanted[customer] += amount
            producer.produce(topic, str(amount), key=customer)
            producer.poll(0)
            if kills and number % (orders // (kills + 1)) == orders // (kills + 1) - 1:
                producer.flush(60)
                time.sleep(random.uniform(0.5, 2))
                victim = random.choice([index for index, worker in enumerate(crew) if worker.poll() is None])
                crew[victim].kill()
                crew[victim].wait()
                disturb()
                crew[victim] = start(victim)
        assert producer.flush(60) == 0
        deadline = time.monotonic() + timeout
        while True:
            found = Counter()
            for partition in range(PARTITIONS):
                found.update(read_totals(bootstrap, f"{topic}-totals", partition))
            if found == wanted or time.monotonic() > deadline or found.total() > wanted.total():
                return wanted, found
            time.sleep(0.5)
    finally:
        for worker in crew:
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
    print(f"{options.orders} orders of {len(wanted)} customers: {found.total()} of {wanted.total()} in all, {len(wrong)} totals are wrong;"
          f" {options.kill} workers were killed")
    sys.exit(bool(wrong))


if __name__ == "__main__":
    main()
