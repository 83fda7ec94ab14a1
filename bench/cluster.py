#!/usr/bin/env python3
"""Starts three brokers on this machine, measures them, and prints Markdown tables.

    bench/cluster.py --only throughput --seconds 5
    bench/cluster.py --only rebalance --gigabytes 5

throughput  Produce with 3 replicas, min ISR 2 and acks=all, with and without write.caching.
rebalance   Produce latency while partitions move to a fourth broker, and while it is drained.
many        Memory, idle CPU and failover time with 10,000 partitions.

Run it on an idle machine. `rebalance` and `many` need confluent-kafka.
"""
import argparse
import json
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time

from processes import cpu_seconds, resident_kib

HERE = os.path.dirname(os.path.abspath(__file__))


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


class Cluster:
    def __init__(self, program, directory, caching):
        self.program, self.directory, self.processes, self.pids = program, directory, {}, []
        self.quorum = [free_port() for _ in range(3)]
        self.common = (
            f"process.roles=broker,controller\ncontroller.listener.names=CONTROLLER\ndefault.replication.factor=3\n"
            f"min.insync.replicas=2\nwrite.caching={str(caching).lower()}\n")
        voters = ",".join(f"{number + 1}@127.0.0.1:{port}" for number, port in enumerate(self.quorum))
        files = [self.configure(number + 1, port, f"controller.quorum.voters={voters}\n") for number, port in enumerate(self.quorum)]
        subprocess.run([program, "format", *files], check=True, capture_output=True)
        for number, file in enumerate(files):
            self.launch(number + 1, file)
        self.bootstrap = ",".join(self.ready(number) for number in (1, 2, 3))

    def configure(self, number, quorum_port, more):
        os.makedirs(os.path.join(self.directory, str(number)), exist_ok=True)
        file = os.path.join(self.directory, str(number), "broker.properties")
        with open(file, "w") as out:
            out.write(
                f"node.id={number}\nlisteners=PLAINTEXT://127.0.0.1:{free_port()},CONTROLLER://127.0.0.1:{quorum_port}\n"
                f"http.listener=127.0.0.1:{free_port()}\nlog.dirs={self.directory}/{number}/data\n{self.common}{more}")
        return file

    def launch(self, number, file):
        log = open(os.path.join(self.directory, str(number), "log"), "a")
        self.processes[number] = subprocess.Popen([self.program, "start", file], stdout=subprocess.PIPE, stderr=log, text=True)

    def ready(self, number):
        words = dict(word.split("=", 1) for word in self.processes[number].stdout.readline().split() if "=" in word)
        self.pids.append(words["pid"])
        return words["kafka"]

    def join(self, number):
        """One more broker, without a vote."""
        peers = ",".join(f"127.0.0.1:{port}" for port in self.quorum)
        file = self.configure(number, free_port(), f"controller.quorum.bootstrap.servers={peers}\n")
        with open(f"{self.directory}/1/data/meta.properties") as lines:
            cluster = next(line.split("=", 1)[1].strip() for line in lines if line.startswith("cluster.id="))
        subprocess.run([self.program, "format", file, "--cluster-id", cluster, "--no-initial-voters"], check=True, capture_output=True)
        self.launch(number, file)
        self.ready(number)

    def tool(self, *words):
        done = subprocess.run([self.program, *words, "--bootstrap", self.bootstrap], capture_output=True, text=True)
        if done.returncode:
            raise SystemExit(f"{' '.join(words)}: {done.stdout}{done.stderr}")
        return done.stdout

    def bench(self, *words):
        pids = [word for pid in self.pids for word in ("--broker-pid", pid)]
        return json.loads(self.tool("bench", "produce", *words, *pids, "--json", "-", "--no-progress"))

    def close(self):
        for process in self.processes.values():
            process.send_signal(signal.SIGKILL)
            process.wait()


def latencies(run):
    return " | ".join(f"{run['latencyMs'].get(name, 0):.1f}" for name in ("p50", "p99", "p99.9"))


def throughput(args):
    print("| 3 replicas, min ISR 2, acks=all | MB/s | CPU s/million records, all brokers | p50 ms | p99 ms | p99.9 ms |\n| --- " + "| ---: " * 5 + "|")
    for caching in (True, False):
        directory = tempfile.mkdtemp(prefix="needletail-cluster-", dir=args.dir)
        cluster = Cluster(args.needletail, directory, caching)
        for size in (1024, 100):
            for partitions in (6, 100):
                for batch in ("16KiB", "256KiB"):
                    os.sync()  # What the run before left to be written would be charged to this one.
                    run = cluster.bench(
                        "--create-topic", "--topic", f"load-{size}-{partitions}-{batch}", "--partitions", str(partitions), "--record-size", str(size), "--batch-bytes", batch,
                        "--idempotent", "--duration", f"{args.seconds}s", "--warmup", "1s")
                    print(f"| {size} B, {partitions} partitions, {batch}, write.caching={str(caching).lower()} | {run['mbPerSecond']:.0f} | "
                          f"{run['broker']['cpuSecondsPerMillionRecords']:.1f} | {latencies(run)} |", flush=True)
        cluster.close()
        shutil.rmtree(directory)


def produce_steadily(bootstrap, goes_on):
    """2,000 records a second with confluent-kafka, which goes where leaders go. How long each waited, in ms, sorted."""
    from confluent_kafka import Producer
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 2, "retry.backoff.ms": 20, "log_level": 0})
    value, waits, failed = os.urandom(1024), [], []

    def delivered(error, message):
        failed.append(error) if error else waits.append(message.latency() * 1000)

    producer.produce("steady", value)
    producer.flush(10)  # The connections are made.
    due = time.monotonic()
    while goes_on():
        for _ in range(20):
            producer.produce("steady", value, on_delivery=delivered)
        due += 0.01
        producer.poll(max(0, due - time.monotonic()))
        time.sleep(max(0, due - time.monotonic()))
    producer.flush(60)
    assert not failed, failed[0]
    return sorted(waits)


def rebalance(args):
    directory = tempfile.mkdtemp(prefix="needletail-cluster-", dir=args.dir)
    cluster = Cluster(args.needletail, directory, False)
    cluster.tool("topic", "create", "steady", "--partitions", "6")
    records = str(int(args.gigabytes * 1e9 / 3 / 1024))
    cluster.bench("--create-topic", "--topic", "bulk", "--partitions", "100", "--records", records)
    cluster.join(4)
    time.sleep(5)
    print(f"\n| 2,000 records/s of 1 KiB, while 100 partitions with {args.gigabytes} GB move | duration | p50 ms | p99 ms | p99.9 ms |\n| --- " + "| ---: " * 4 + "|")

    def steady(label, *command):
        began = time.monotonic()
        moving = subprocess.Popen([args.needletail, *command, "--bootstrap", cluster.bootstrap], stdout=subprocess.PIPE, stderr=subprocess.STDOUT) if command else None
        waits = produce_steadily(cluster.bootstrap, lambda: moving.poll() is None if moving else time.monotonic() < began + 10)
        if moving and moving.returncode:
            raise SystemExit(moving.stdout.read().decode())
        took = f"{time.monotonic() - began:.0f} s" if moving else ""
        cells = " | ".join(f"{waits[int(len(waits) * part)]:.1f}" for part in (0.5, 0.99, 0.999))
        print(f"| {label} | {took} | {cells} |", flush=True)

    rate = ["--rate", args.rate] if args.rate else []
    steady("before")
    steady("rebalancing onto a fourth broker", "cluster", "rebalance", *rate)
    steady("after the rebalance")
    steady("draining the fourth broker", "cluster", "drain", "4", *rate)
    steady("after the drain")
    cluster.close()
    shutil.rmtree(directory)


def many(args):
    """What partitions cost that nobody uses, and how long they are without a leader when a broker dies."""
    from confluent_kafka.admin import AdminClient
    directory = tempfile.mkdtemp(prefix="needletail-cluster-", dir=args.dir)
    cluster = Cluster(args.needletail, directory, False)
    pids = list(cluster.pids)
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})

    def until(condition):
        began = time.monotonic()
        while True:
            partitions = [partition for topic in admin.list_topics(timeout=30).topics.values() for partition in topic.partitions.values()]
            if partitions and all(condition(partition) for partition in partitions):
                return len(partitions), time.monotonic() - began

    def row(what, value):
        print(f"| {what} | {value} |", flush=True)

    print(f"\n| {args.partitions} partitions with three replicas | |\n| --- | ---: |")
    before, began = [resident_kib(pid) for pid in pids], time.monotonic()
    for number in range(10):
        cluster.tool("topic", "create", f"many-{number}", "--partitions", str(args.partitions // 10))
    count, _ = until(lambda partition: len(partition.isrs) == 3)
    row("creation until every ISR is full, s", f"{time.monotonic() - began:.1f}")
    row("memory per replica, KiB", f"{sum(resident_kib(pid) - old for pid, old in zip(pids, before)) / 3 / count:.1f}")
    time.sleep(10)
    used = sum(map(cpu_seconds, pids))
    time.sleep(20)
    row("CPU of all brokers while idle, % of a core", f"{(sum(map(cpu_seconds, pids)) - used) / 20 * 100:.1f}")
    controller = json.loads(cluster.tool("cluster", "status", "--json"))["controller"]
    cluster.processes[controller].send_signal(signal.SIGKILL)
    cluster.processes[controller].wait()
    row("SIGKILL of the controller until every partition has a leader, ms", f"{until(lambda partition: partition.leader not in (-1, controller))[1] * 1000:.0f}")
    began = time.monotonic()
    cluster.launch(controller, os.path.join(directory, str(controller), "broker.properties"))
    cluster.ready(controller)
    row("restart until ready, s", f"{time.monotonic() - began:.2f}")
    until(lambda partition: len(partition.isrs) == 3)
    row("restart until every ISR is full, s", f"{time.monotonic() - began:.1f}")
    cluster.close()
    shutil.rmtree(directory)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--needletail", default=os.path.join(HERE, "..", ".build-release", "release", "needletail"))
    parser.add_argument("--dir", help="parent directory for broker data (default: the temporary directory)")
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--gigabytes", type=float, default=5, help="data size for `rebalance`, counting all replicas")
    parser.add_argument("--rate", help="reassignment throttle per second, such as 100MB (default: none)")
    parser.add_argument("--only", choices=["throughput", "rebalance", "many"])
    parser.add_argument("--partitions", type=int, default=10_000, help="partition count for `many`")
    args = parser.parse_args()
    for name, measure in (("throughput", throughput), ("rebalance", rebalance), ("many", many)):
        if args.only in (None, name):
            measure(args)
