#!/usr/bin/env python3
"""Produces with confluent-kafka to one running Kafka-compatible broker, or to two in alternating rounds.

    .venv/bin/python bench/clients.py --a 127.0.0.1:9092 --a-pid 4711 --b 127.0.0.1:9192 --b-pid 4712
    .venv/bin/python bench/clients.py --a 127.0.0.1:9092 --partitions 1,6,30 --processes 4 --seconds 10

Each process runs one idempotent producer with acks=all and otherwise default settings, at the maximum rate. Pass a
broker's process id to measure its CPU time. Prints a Markdown table of medians.
"""
import argparse
import multiprocessing
import os
import statistics
import sys
import time

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from processes import cpu_seconds


def produce(bootstrap, topic, size, seconds, settings, results):
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "acks": "all", **settings})
    value, waits, failed = os.urandom(size), [], 0

    def delivered(error, message):
        nonlocal failed
        if error:
            failed += 1
        elif message.offset() % 16 == 0:  # A sample: reading the time of each record would cost more than sending it.
            waits.append(message.latency())

    sent, end = 0, time.monotonic() + seconds
    while time.monotonic() < end:
        for _ in range(100):
            try:
                producer.produce(topic, value, on_delivery=delivered)
                sent += 1
            except BufferError:
                producer.poll(0.01)
        producer.poll(0)
    left = producer.flush(30)
    results.put((sent - left - failed, failed + left, time.monotonic() - end + seconds, waits))


def run(bootstrap, pid, partitions, args):
    """One round: MB/s, CPU seconds per million records, p50 and p99 in ms, records that failed."""
    topic = f"clients-{time.time_ns()}"
    admin = AdminClient({"bootstrap.servers": bootstrap})
    admin.create_topics([NewTopic(topic, partitions, 1)])[topic].result(30)
    settings = dict(pair.split("=", 1) for pair in args.set)
    os.sync()  # What the run before left to be written would be charged to this one.
    results, before = multiprocessing.Queue(), cpu_seconds(pid)
    workers = [
        multiprocessing.Process(target=produce, args=(bootstrap, topic, args.size, args.seconds, settings, results))
        for _ in range(args.processes)]
    for worker in workers:
        worker.start()
    outcomes = [results.get() for _ in workers]
    for worker in workers:
        worker.join()
    used = cpu_seconds(pid) - before
    admin.delete_topics([topic])[topic].result(30)
    records = sum(outcome[0] for outcome in outcomes)
    waits = sorted(wait * 1000 for outcome in outcomes for wait in outcome[3])
    rate = sum(outcome[0] * args.size / outcome[2] / 1e6 for outcome in outcomes)
    return (rate, used / max(records, 1) * 1e6, waits[len(waits) // 2], waits[len(waits) * 99 // 100],
            sum(outcome[1] for outcome in outcomes))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--a", required=True, metavar="HOST:PORT")
    parser.add_argument("--b", metavar="HOST:PORT")
    parser.add_argument("--a-pid", type=int)
    parser.add_argument("--b-pid", type=int)
    parser.add_argument("--partitions", default="1,6,30")
    parser.add_argument("--processes", type=int, default=2)
    parser.add_argument("--size", type=int, default=1024, help="record size in bytes")
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="a client property, such as batch.size=16384; repeatable")
    args = parser.parse_args()
    brokers = [("a", args.a, args.a_pid)] + ([("b", args.b, args.b_pid)] if args.b else [])
    print("| partitions | broker | MB/s | CPU s/million records | p50 ms | p99 ms |\n| ---: | --- | ---: | ---: | ---: | ---: |")
    for partitions in map(int, args.partitions.split(",")):
        rounds = {name: [] for name, _, _ in brokers}
        for _ in range(args.rounds):
            for name, bootstrap, pid in brokers:
                rounds[name].append(run(bootstrap, pid, partitions, args))
        for name, _, _ in brokers:
            middle = [statistics.median(values) for values in zip(*rounds[name])]
            print(f"| {partitions} | {name} | {middle[0]:.0f} | {middle[1]:.2f} | {middle[2]:.1f} | {middle[3]:.1f} |", flush=True)
            if middle[4]:
                sys.exit(f"{name}: {middle[4]:.0f} records were not delivered")


if __name__ == "__main__":
    main()
