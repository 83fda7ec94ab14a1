#!/usr/bin/env python3
"""Measures transaction commits and read_committed consumption on a running Kafka-compatible broker.

    .venv/bin/python bench/transactions.py --bootstrap 127.0.0.1:9092 --pid 4711 --seconds 5

One producer commits transactions of 1, 10 and 100 records over 1, 6 and 100 partitions. As a baseline, it then sends
the same records with a flush in place of each commit. Needs confluent-kafka. Prints Markdown tables.
"""
import argparse
import os
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from processes import cpu_seconds


def percentile(values, share):
    return sorted(values)[min(len(values) - 1, int(len(values) * share))] * 1000


def make(args, partitions):
    topic = f"transactions-{time.time_ns()}"
    admin = AdminClient({"bootstrap.servers": args.bootstrap})
    admin.create_topics([NewTopic(topic, partitions, -1)])[topic].result(30)
    return topic


def write(args, records, partitions, is_transactional):
    """Rounds a second, what the end of one takes at p50 and p99 in ms, and the broker's CPU time for one in microseconds."""
    topic, value = make(args, partitions), os.urandom(100)
    settings = {"transactional.id": topic} if is_transactional else {"enable.idempotence": True}
    producer = Producer({"bootstrap.servers": args.bootstrap, "linger.ms": 0, **settings})
    if is_transactional:
        producer.init_transactions(30)
    waits, next_partition = [], 0

    def one_round():
        nonlocal next_partition
        if is_transactional:
            producer.begin_transaction()
        for _ in range(records):
            producer.produce(topic, value, partition=next_partition)
            next_partition = (next_partition + 1) % partitions
        start = time.monotonic()
        if is_transactional:
            producer.commit_transaction(30)
        else:
            assert producer.flush(30) == 0
        waits.append(time.monotonic() - start)

    for _ in range(5):
        one_round()
    waits.clear()
    cpu, begun = cpu_seconds(args.pid), time.monotonic()
    while time.monotonic() < begun + args.seconds:
        one_round()
    took = time.monotonic() - begun
    return len(waits) / took, percentile(waits, .5), percentile(waits, .99), (cpu_seconds(args.pid) - cpu) / len(waits) * 1e6


def read(args, count):
    """Records a second with and without `read_committed`, of a topic that transactions of 100 records have filled; one in ten was aborted."""
    topic, value = make(args, 1), os.urandom(100)
    producer = Producer({"bootstrap.servers": args.bootstrap, "transactional.id": topic})
    producer.init_transactions(30)
    for number in range(count // 100):
        producer.begin_transaction()
        for _ in range(100):
            producer.produce(topic, value, partition=0)
        producer.abort_transaction(30) if number % 10 == 9 else producer.commit_transaction(30)
    for isolation in ("read_uncommitted", "read_committed", "read_uncommitted", "read_committed"):
        reader = Consumer({"bootstrap.servers": args.bootstrap, "group.id": "unused", "isolation.level": isolation, "enable.partition.eof": True})
        reader.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
        found, cpu, begun, is_over = 0, cpu_seconds(args.pid), time.monotonic(), False
        while not is_over:
            for message in reader.consume(10_000, timeout=1):
                found, is_over = found + (message.error() is None), is_over or message.error() is not None
        took = time.monotonic() - begun
        reader.close()
        print(f"| {isolation} | {found:,} | {found / took:,.0f} | {(cpu_seconds(args.pid) - cpu) / found * 1e6:.2f} |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--bootstrap", default="127.0.0.1:9092")
    parser.add_argument("--pid", type=int, default=0, help="process id of the broker, to measure its CPU time")
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--records", type=int, default=200_000, help="record count for the consume test")
    args = parser.parse_args()
    print("| records | partitions | transactions/s | commit p50 ms | p99 ms | CPU us | no transaction: flushes/s | p50 ms | p99 ms | CPU us |")
    print("|" + " ---: |" * 10)
    for records in (1, 10, 100):
        for partitions in (1, 6, 100):
            if partitions > records and partitions != 1:
                continue
            cells = [f"{cell:,.0f}" if index in (0, 3) else f"{cell:.2f}" for kind in (True, False)
                     for index, cell in enumerate(write(args, records, partitions, kind))]
            print(f"| {records} | {partitions} | " + " | ".join(cells) + " |", flush=True)
    print("\n| isolation | records | records/s | CPU us/record |\n| --- | ---: | ---: | ---: |")
    read(args, args.records)


if __name__ == "__main__":
    main()
