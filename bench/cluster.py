#!/usr/bin/env python3
"""Starts three brokers on this machine, measures them, and prints Markdown tables.

    bench/cluster.py --only throughput --seconds 5
    bench/cluster.py --only rebalance --gigabytes 5

throughput  Produce with 3 replicas, min ISR 2 and acks=all, with and without write.caching.
rebalance   Produce latency while partitions move to a fourth broker, and while it is drained.
many        Creation, memory, idle CPU, failover, restart and shutdown with many partitions.
failover    The longest write stall that a producer sees while the brokers are killed in turn.

Run it on an idle machine. All but `throughput` need confluent-kafka.
"""
import argparse
import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import threading
import time
import urllib.request

from processes import cpu_seconds, resident_kib

HERE = os.path.dirname(os.path.abspath(__file__))


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


class Cluster:
    def __init__(self, program, directory, caching):
        self.program, self.directory, self.processes, self.pids = program, directory, {}, []
        self.addresses, self.consoles = {}, {}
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
        self.addresses[number], self.consoles[number] = words["kafka"], words["http"]
        return words["kafka"]

    def kill(self, number):
        self.processes[number].send_signal(signal.SIGKILL)
        self.processes[number].wait()

    def restart(self, number):
        self.launch(number, os.path.join(self.directory, str(number), "broker.properties"))

    def health(self, number):
        with urllib.request.urlopen(f"http://{self.consoles[number]}/health") as response:
            return json.load(response)

    def controller(self):
        return json.loads(self.tool("cluster", "status", "--json"))["controller"]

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


def led_by(connection, topics):
    """Which of these partitions, listed by topic, a broker serves as leader. Uses ListOffsets v1."""
    body = struct.pack(">hhihii", 2, 1, 0, -1, -1, len(topics))
    for topic, indexes in topics.items():
        body += struct.pack(">h", len(topic)) + topic.encode() + struct.pack(">i", len(indexes))
        body += b"".join(struct.pack(">iq", index, -2) for index in indexes)
    connection.sendall(struct.pack(">i", len(body)) + body)
    with connection.makefile("rb") as stream:
        def read(layout):
            return struct.unpack(layout, stream.read(struct.calcsize(layout)))
        led = set()
        for _ in range(read(">iii")[2]):
            topic = stream.read(read(">h")[0]).decode()
            led |= {(topic, index) for index, error, _, _ in (read(">ihqq") for _ in range(read(">i")[0])) if error == 0}
        return led


def time_failover(cluster, victim, partitions):
    """Kills a broker, and returns the seconds until the others lead a sample of its partitions.

    The sample has every topic's last one, which takes its role last. A client needs longer to parse all the metadata
    than the failover takes.
    """
    sample = {topic: indexes[::-max(1, len(indexes) // 10)] for topic, indexes in partitions.items() if indexes}
    waiting = {(topic, index) for topic, indexes in sample.items() for index in indexes}
    connections = [socket.create_connection(address.rsplit(":", 1)) for number, address in cluster.addresses.items() if number != victim]
    began = time.monotonic()
    cluster.kill(victim)
    while waiting:
        assert time.monotonic() < began + 60, "no failover"
        time.sleep(0.01)
        for connection in connections:
            waiting -= led_by(connection, sample)
    took = time.monotonic() - began
    for connection in connections:
        connection.close()
    return took


def round_trip(cluster, topic, index):
    """Produces a record with acks=all, and consumes it. Returns the seconds that both took, with the clients' start."""
    from confluent_kafka import Consumer, Producer, TopicPartition
    began, value, offsets = time.monotonic(), os.urandom(100), []
    settings = {"bootstrap.servers": cluster.bootstrap, "log_level": 0}
    producer = Producer({**settings, "acks": "all"})
    producer.produce(topic, value, partition=index, on_delivery=lambda error, message: offsets.append(error or message.offset()))
    producer.flush(60)
    consumer = Consumer({**settings, "group.id": "many", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, index, offsets[0])])
    assert consumer.poll(60).value() == value
    took = time.monotonic() - began
    consumer.close()
    return took


def many(args):
    directory = tempfile.mkdtemp(prefix="needletail-cluster-", dir=args.dir)
    cluster = Cluster(args.needletail, directory, False)
    try:
        measure_many(cluster, args.partitions, args.topics)
    finally:
        cluster.close()
        shutil.rmtree(directory)


def measure_many(cluster, count, topics):
    """What partitions cost that nobody uses, and how long they are without a leader when a broker dies."""
    from confluent_kafka.admin import AdminClient
    pids, names = list(cluster.pids), [f"many-{number}" for number in range(topics)]

    def described():
        listed = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0}).list_topics(timeout=60).topics
        return {name: sorted(listed[name].partitions.values(), key=lambda partition: partition.id) for name in names}

    def until(condition):
        deadline = time.monotonic() + 300
        while not all(condition(number) for number in cluster.processes):
            assert time.monotonic() < deadline, "the cluster did not settle"
            time.sleep(0.1)

    def is_in_sync(number):
        return cluster.health(number)["partitions_under_replicated"] == 0

    def serves_last_topics(number):
        """A broker serves a topic once it has all its logs. It leads one of any three consecutive partitions."""
        last = names[-10:]
        with socket.create_connection(cluster.addresses[number].rsplit(":", 1)) as connection:
            return {topic for topic, _ in led_by(connection, dict.fromkeys(last, range(3)))} == set(last)

    def row(what, value):
        print(f"| {what} | {value} |", flush=True)

    def restart(number, after):
        began = time.monotonic()
        cluster.restart(number)
        cluster.ready(number)
        row(f"restart after {after} until ready, s", f"{time.monotonic() - began:.1f}")
        until(is_in_sync)
        row(f"restart after {after} until every ISR is full, s", f"{time.monotonic() - began:.1f}")

    count = count // topics * topics
    print(f"\n| {count} partitions with three replicas, in {topics} topics | |\n| --- | ---: |")
    before, began = sum(map(resident_kib, pids)), time.monotonic()
    for name in names:
        cluster.tool("topic", "create", name, "--partitions", str(count // topics))
    until(serves_last_topics)
    until(is_in_sync)
    row("creation until every broker serves and every ISR is full, s", f"{time.monotonic() - began:.1f}")
    time.sleep(12)
    used = sum(map(cpu_seconds, pids))
    time.sleep(10)
    row("CPU of all brokers while idle, % of a core", f"{(sum(map(cpu_seconds, pids)) - used) / 10 * 100:.1f}")
    row("memory per idle replica, KiB", f"{(sum(map(resident_kib, pids)) - before) / 3 / count:.2f}")
    controller, partitions = cluster.controller(), described()
    assert all(len(partition.isrs) == 3 for listed in partitions.values() for partition in listed)
    orphans = {name: [partition.id for partition in listed if partition.leader == controller] for name, listed in partitions.items()}
    row("SIGKILL of the controller until new leaders serve, ms", f"{time_failover(cluster, controller, orphans) * 1000:.0f}")
    topic = next(name for name in reversed(names) if orphans[name])
    row("then a new producer and consumer on a moved partition, s", f"{round_trip(cluster, topic, orphans[topic][-1]):.1f}")
    assert all(partition.leader not in (-1, controller) for listed in described().values() for partition in listed)
    restart(controller, "SIGKILL")
    victim, began = cluster.controller(), time.monotonic()
    cluster.processes[victim].terminate()
    assert cluster.processes[victim].wait() == 0 and os.path.exists(f"{cluster.directory}/{victim}/data/.kafka_cleanshutdown")
    row("clean shutdown of the controller, s", f"{time.monotonic() - began:.1f}")
    restart(victim, "a clean shutdown")
    round_trip(cluster, names[0], 0)


def failover(args):
    """Kills the brokers in turn, each 3 s after the previous one is ready again, under a steady acks=all producer."""
    from confluent_kafka import Producer
    directory = tempfile.mkdtemp(prefix="needletail-cluster-", dir=args.dir)
    cluster = Cluster(args.needletail, directory, False)
    stopping, deliveries, failures = threading.Event(), [], []

    def delivered(error, message):
        failures.append(error) if error else deliveries.append((time.monotonic(), message.latency()))

    def produce():
        while not stopping.wait(0.005):
            for partition in range(6):
                producer.produce("steady", bytes(100), partition=partition, on_delivery=delivered)
            producer.poll(0)
        producer.flush(30)

    def produce_with_java():
        command = [
            f"{args.kafka}/bin/kafka-producer-perf-test.sh", "--bootstrap-server", cluster.bootstrap, "--topic", "steady",
            "--num-records", "10000000", "--record-size", "100", "--throughput", "1200", "--reporting-interval", "100", "--command-property",
            "acks=all", "partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner", *args.producer_property]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as tool:
            for line in tool.stdout:
                if stopping.is_set():
                    return tool.kill()
                if line.endswith(" ms max latency.\n"):
                    deliveries.append((time.monotonic(), float(line.split()[-4]) / 1000))

    thread = threading.Thread(target=produce_with_java if args.kafka else produce)
    try:
        cluster.tool("topic", "create", "steady", "--partitions", "6")
        settings = dict(setting.split("=", 1) for setting in args.producer_property)
        if not args.kafka:
            producer = Producer({"bootstrap.servers": cluster.bootstrap, "acks": "all", "enable.idempotence": True, "log_level": 0, **settings})
        thread.start()
        time.sleep(6)
        print("\n| kill | broker | controller | longest write after the kill, ms | after the restart, ms |\n| ---: | ---: | --- | ---: | ---: |")
        stalls = []
        for kill in range(args.kills):
            number = kill % 3 + 1
            was_controller = cluster.controller() == number
            deliveries.clear()
            cluster.kill(number)
            time.sleep(args.down_seconds)
            restarted = time.monotonic()
            cluster.restart(number)
            cluster.ready(number)
            time.sleep(3)
            down = max((latency for end, latency in deliveries if end - latency < restarted), default=float("inf"))
            back = max((latency for end, latency in deliveries if end - latency >= restarted), default=float("inf"))
            stalls.append(max(down, back))
            print(f"| {kill + 1} | {number} | {'yes' if was_controller else 'no'} | {down * 1000:.0f} | {back * 1000:.0f} |", flush=True)
        print(f"\nLongest stall: median {sorted(stalls)[len(stalls) // 2] * 1000:.0f} ms, maximum {max(stalls) * 1000:.0f} ms; "
              f"{sum(stall >= 0.5 for stall in stalls)} of {len(stalls)} at 500 ms or more.")
    finally:
        stopping.set()
        if thread.is_alive():
            thread.join()
        cluster.close()
        shutil.rmtree(directory)
    assert not failures, failures[0]


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--needletail", default=os.path.join(HERE, "..", ".build-release", "release", "needletail"))
    parser.add_argument("--dir", help="parent directory for broker data (default: the temporary directory)")
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--gigabytes", type=float, default=5, help="data size for `rebalance`, counting all replicas")
    parser.add_argument("--rate", help="reassignment throttle per second, such as 100MB (default: none)")
    parser.add_argument("--only", choices=["throughput", "rebalance", "many", "failover"])
    parser.add_argument("--partitions", type=int, default=10_000, help="partition count for `many`")
    parser.add_argument("--topics", type=int, default=20, help="topic count for `many`; one request creates at most 9,999 partitions")
    parser.add_argument("--kills", type=int, default=30, help="number of kills for `failover`")
    parser.add_argument("--down-seconds", type=float, default=1, help="how long a killed broker stays down in `failover`")
    parser.add_argument("--producer-property", action="append", default=[], metavar="NAME=VALUE", help="producer property for `failover`")
    parser.add_argument("--kafka", metavar="DIR", help="a Kafka distribution, whose Java producer `failover` uses instead of librdkafka")
    args = parser.parse_args()
    for name, measure in (("throughput", throughput), ("rebalance", rebalance), ("many", many), ("failover", failover)):
        if args.only in (None, name):
            measure(args)
