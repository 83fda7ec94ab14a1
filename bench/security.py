#!/usr/bin/env python3
"""Measures what TLS and ACLs cost on one broker, and prints Markdown.

    .venv/bin/python bench/security.py --binary .build-release/release/needletail

throughput  confluent-kafka, idempotent with acks=all, 1 KiB records in 16 KiB batches to 6 partitions: through
            a TLS listener and through a plaintext listener of the same broker, with and without fsync.
            Without compression, librdkafka 2.16 makes two TLS records and two system calls for each of these
            records, which limits the result; with lz4 it writes whole batches. Then `needletail bench produce`
            without fsync, whose prebuilt 256 KiB batches show the broker's limit.
acls        The same with 100 B records and no fsync: one broker with and without 10,000 unrelated ACLs, half of
            them prefixed, and a second broker without an authorizer.
handshakes  The p99 of single records that confluent-kafka produces over TLS every 2 ms, with and without
            500 full handshakes a second. Python's ssl module makes those, in processes of the lowest priority.
idle        The growth of the broker's resident memory per idle TLS connection that has made one request.

The variants alternate. A ratio is the median of the rounds, followed by their range. Run it on an idle machine.
The clients share the broker's cores and encrypt too, so compare the broker's CPU time as well.
"""

import argparse
import json
import multiprocessing
import os
import resource
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from multiprocessing.connection import Connection as Pipe
from pathlib import Path
from typing import Any

import regression
from confluent_kafka import Producer
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ResourcePatternType,
    ResourceType,
)

sys.path.append(str(Path(__file__).resolve().parents[1] / "Tests/Interop"))
from broker import Broker
from certificates import EC_KEY, RSA_KEY, Authority, TLSConnection
from ports import free_port

ACLS = 10_000
HANDSHAKES_PER_SECOND = 500
HANDSHAKERS = 2
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:CN=admin",
}


@dataclass(frozen=True)
class Target(regression.Cluster):
    """One listener of a broker."""

    options: dict[str, str] = field(default_factory=dict)

    @property
    def settings(self) -> dict[str, Any]:
        return super().settings | self.options


@dataclass(frozen=True)
class Server:
    broker: Broker
    authority: Authority
    plaintext: Target
    tls: Target


@contextmanager
def started(options: argparse.Namespace, properties: dict[str, str] | None = None) -> Iterator[Server]:
    """A broker with a TLS listener, on which `Server.tls` is the user CN=admin, and a plaintext listener."""
    with tempfile.TemporaryDirectory(dir=options.directory) as directory:
        authority, broker = Authority(Path(directory) / "ca"), Broker(Path(directory))
        identity = authority.issue("broker", key=RSA_KEY if options.key == "rsa" else EC_KEY)
        plaintext = f"127.0.0.1:{free_port()}"
        broker.program = options.binary
        broker.properties |= authority.broker_properties(identity) | (properties or {})
        broker.properties["listeners"] = f"PLAINTEXT://{plaintext},SSL://{broker.bootstrap}"
        broker.properties["ssl.client.auth"] = "requested"
        broker.start()
        try:
            tls = Target([broker.pid], broker.bootstrap, "", authority.client_config(authority.issue("admin")))
            yield Server(broker, authority, Target([broker.pid], plaintext, ""), tls)
        finally:
            broker.kill()


def alternating(rounds: int, *variants: Callable[[], Any]) -> list[list[Any]]:
    """The results of each variant. Their order is reversed in every other round."""
    results: list[list[Any]] = [[] for _ in variants]
    for number in range(rounds):
        for index in range(len(variants))[:: -1 if number % 2 else 1]:
            results[index].append(variants[index]())
    return results


def ratio(new: list[float], old: list[float]) -> str:
    ratios = [a / b for a, b in zip(new, old, strict=True)]
    return f"{statistics.median(ratios):.3f} ({min(ratios):.3f} to {max(ratios):.3f})"


def row(name: str, base: str, secured: str, result: str, aim: str = "") -> None:
    print(f"| {name} | {base} | {secured} | {result} | {aim} |", flush=True)


def compare(name: str, old: list[regression.Sample], new: list[regression.Sample], aim: str) -> None:
    rates = [[sample.per_second for sample in samples] for samples in (old, new)]
    cpu = [[sample.cpu_microseconds for sample in samples] for samples in (old, new)]
    for unit, (base, secured), digits, goal in [("records/s", rates, 0, aim), ("broker µs/record", cpu, 2, "")]:
        medians = [f"{statistics.median(values):,.{digits}f}" for values in (base, secured)]
        row(f"{name}, {unit}", medians[0], medians[1], ratio(secured, base), goal)


def load_generator(options: argparse.Namespace, target: Target) -> regression.Sample:
    with target.topic(caching=True) as topic, tempfile.NamedTemporaryFile("w") as config:
        config.writelines(f"{name}={value}\n" for name, value in target.options.items())
        config.flush()
        command = [options.binary, "bench", "produce", "-b", target.bootstrap, "--command-config", config.name]
        command += ["--topic", topic, "--duration", f"{round(options.seconds * 1000)}ms"]
        command += ["--json", "-", "--no-progress", f"--broker-pid={target.pids[0]}"]
        os.sync()
        result = json.loads(subprocess.check_output(command))
        return regression.Sample(result["recordsPerSecond"], result["broker"]["cpuSecondsPerMillionRecords"])


def throughput(options: argparse.Namespace) -> None:
    with started(options) as server:

        def measure(caching: bool, codec: str) -> list[list[Any]]:
            plaintext, tls = (
                replace(target, options=target.options | {"compression.type": codec})
                for target in (server.plaintext, server.tls)
            )
            return alternating(
                options.rounds,
                lambda: regression.produce(plaintext, options.seconds, 1024, caching),
                lambda: regression.produce(tls, options.seconds, 1024, caching),
            )

        for codec in ("lz4", "none"):
            for name, caching in [("TLS produce", False), ("TLS produce without fsync", True)]:
                plaintext, tls = measure(caching, codec)
                compare(f"{name}, compression {codec}", plaintext, tls, "at least 0.8")
        plaintext, tls = alternating(
            options.rounds,
            lambda: load_generator(options, server.plaintext),
            lambda: load_generator(options, server.tls),
        )
        compare("TLS produce without fsync, needletail bench", plaintext, tls, "at least 0.8")


def allow(admin: AdminClient, principal: str, topics: list[tuple[str, ResourcePatternType]]) -> None:
    permission = (AclOperation.ALL, AclPermissionType.ALLOW)
    for first in range(0, len(topics), 1000):
        batch = [AclBinding(ResourceType.TOPIC, *topic, principal, "*", *permission) for topic in topics[first:][:1000]]
        for future in admin.create_acls(batch).values():
            future.result(60)


def acls(options: argparse.Namespace) -> None:
    with started(options, AUTHORIZER) as server, started(options) as unprotected:
        admin = AdminClient(server.tls.settings)
        allow(admin, "User:ANONYMOUS", [("regression-", ResourcePatternType.PREFIXED)])
        patterns = [ResourcePatternType.LITERAL, ResourcePatternType.PREFIXED]
        # The names share a prefix with the topic, so that a lookup by prefix cannot dismiss them at once.
        unrelated = [(f"regression-x{index}", patterns[index % 2]) for index in range(ACLS)]

        def produce(target: Target) -> regression.Sample:
            return regression.produce(target, options.seconds, 100, caching=True)

        def with_acls() -> regression.Sample:
            allow(admin, "User:other", unrelated)
            sample = produce(server.plaintext)
            anything: Any = None
            others = (ResourcePatternType.ANY, "User:other", anything, AclOperation.ANY, AclPermissionType.ANY)
            (deletion,) = admin.delete_acls([AclBindingFilter(ResourceType.TOPIC, anything, *others)]).values()
            assert len(deletion.result(60)) == ACLS
            return sample

        none, one, many = alternating(
            options.rounds, lambda: produce(unprotected.plaintext), lambda: produce(server.plaintext), with_acls
        )
        compare(f"{ACLS:,} ACLs against one", one, many, "at least 0.98")
        compare(f"{ACLS:,} ACLs against no authorizer", none, many, "at least 0.98")


def make_handshakes(address: tuple[str, int], parent: Pipe) -> None:
    """Runs until the parent sends a message, and answers with the rate that it reached."""
    # Real clients run on other machines, so this one gives way to every other thread at once.
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    # The first choice of Java and of OpenSSL, unless the system prefers a slower curve.
    context.set_ecdh_curve("X25519")
    parent.send(None)
    parent.recv()
    start, count = time.monotonic(), 0
    while not parent.poll():
        time.sleep(max(0.0, start + count * HANDSHAKERS / HANDSHAKES_PER_SECOND - time.monotonic()))
        context.wrap_socket(socket.create_connection(address)).close()
        count += 1
    parent.send(count / (time.monotonic() - start))


def handshakes(options: argparse.Namespace) -> None:
    with started(options) as server, server.tls.topic(caching=True) as topic:
        producer = Producer(server.tls.settings | {"linger.ms": 0, "socket.nagle.disable": True})
        rates: list[float] = []

        def p99() -> float:
            latencies, end = [], time.monotonic() + options.seconds
            while (start := time.monotonic()) < end:
                producer.produce(topic, b"x" * 100, partition=0)
                if not producer.poll(30):
                    raise SystemExit("A record was not delivered.")
                latencies.append(time.monotonic() - start)
                time.sleep(0.002)
            return statistics.quantiles(latencies, n=100, method="inclusive")[98] * 1000

        def disturbed() -> float:
            spawn = multiprocessing.get_context("spawn")
            pipes = [spawn.Pipe() for _ in range(HANDSHAKERS)]
            address = server.broker.address
            processes = [spawn.Process(target=make_handshakes, args=(address, far), daemon=True) for _, far in pipes]
            for process in processes:
                process.start()
            for near, far in pipes:
                far.close()
                near.recv()
            for near, _ in pipes:
                near.send(None)
            result = p99()
            for near, _ in pipes:
                near.send(None)
            rates.append(sum(near.recv() for near, _ in pipes))
            for process in processes:
                process.join()
            return result

        p99()  # Connects, and warms up.
        quiet, busy = alternating(options.rounds, p99, disturbed)
        medians = [f"{statistics.median(values):.2f}" for values in (quiet, busy)]
        name = f"p99 beside {statistics.median(rates):.0f} handshakes/s ({options.key.upper()}), ms"
        row(name, medians[0], medians[1], ratio(busy, quiet), f"under 2 at {HANDSHAKES_PER_SECOND}/s")


def idle(options: argparse.Namespace) -> None:
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    with started(options) as server, ExitStack() as stack:
        context = server.authority.context(server.authority.issue("alice"))

        def connect(count: int) -> int:
            for _ in range(count):
                stack.enter_context(TLSConnection(server.broker.address, context)).is_served()
            return server.broker.resident_bytes()

        before = connect(20)  # Pays for the threads' buffers and OpenSSL's tables.
        each = (connect(options.connections) - before) / options.connections / 1024
        name = f"one of {options.connections:,} idle connections with client certificates, KiB"
        row(name, "", "", f"{each:.1f}", "under 40")


def main() -> None:
    workloads = {workload.__name__: workload for workload in (throughput, acls, handshakes, idle)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", default=".build-release/release/needletail")
    parser.add_argument("--only", action="append", choices=workloads, help="may be repeated (default: all)")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--seconds", type=float, default=3, help="length of one measurement (default: 3)")
    parser.add_argument("--connections", type=int, default=2000, help="for idle (default: 2000)")
    parser.add_argument("--key", choices=["rsa", "ec"], default="rsa", help="the broker's key: RSA-2048 or P-256")
    parser.add_argument("--directory", help="where the brokers keep their data (default: the temporary directory)")
    options = parser.parse_args()
    print("| measurement | without | with | result | aim |\n| --- | --- | --- | --- | --- |")
    for name in options.only or workloads:
        workloads[name](options)


if __name__ == "__main__":
    main()
