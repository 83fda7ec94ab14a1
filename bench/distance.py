#!/usr/bin/env python3
"""Measures the replication of one partition whose leader is far from its followers, beside plain TCP on the same link.

    sudo .venv/bin/python bench/distance.py [--round-trips 0 20 70] [--seconds 10] [BINARY...]

The producer is next to the leader. Plain TCP is the slower of two simultaneous streams, one to each follower.
"""

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "Tests/Interop"))

from broker import Broker, binary, eventually
from faulty_cluster import FaultyCluster, unavailable_reason
from ports import free_port

WARM_UP_SECONDS = 3
RECEIVER = """
import socket, sys, time
host, port, warm_up, seconds = sys.argv[1], *map(int, sys.argv[2:])
server = socket.create_server((host, port))
print(flush=True)
link, buffer = server.accept()[0], bytearray(1 << 20)
for duration in (warm_up, seconds):
    total, end = 0, time.monotonic() + duration
    while time.monotonic() < end:
        total += link.recv_into(buffer)
print(total / seconds / 1e6)
"""
SENDER = """
import contextlib, socket, sys
link, data = socket.create_connection((sys.argv[1], int(sys.argv[2]))), bytes(1 << 20)
with contextlib.suppress(ConnectionError):
    while True:
        link.sendall(data)
"""


def plain_tcp(cluster: FaultyCluster, seconds: int) -> float:
    leader, *followers = cluster.servers
    receivers, senders = [], []
    for follower in followers:
        address = [follower.host, str(free_port())]
        command = [*follower.prefix, sys.executable, "-c", RECEIVER, *address, str(WARM_UP_SECONDS), str(seconds)]
        receiver = subprocess.Popen(command, stdout=subprocess.PIPE)
        assert receiver.stdout and receiver.stdout.readline()
        receivers.append(receiver)
        senders.append(subprocess.Popen([*leader.prefix, sys.executable, "-c", SENDER, *address]))
    rates = [float(receiver.communicate()[0]) for receiver in receivers]
    for sender in senders:
        sender.wait()
    return min(rates)


def produce(cluster: FaultyCluster, seconds: int, options: str) -> dict[str, Any]:
    words = f"bench produce --topic far --warmup {WARM_UP_SECONDS}s --duration {seconds}s --json - {options}"
    command = [binary(), *words.split(), "--bootstrap", cluster.servers[0].bootstrap]
    result: dict[str, Any] = json.loads(subprocess.run(command, capture_output=True, check=True).stdout)
    return result


def catch_up(cluster: FaultyCluster) -> float:
    """MB/s at which a follower copies the partition again, from its first bytes on."""
    leader, _, follower = cluster.servers

    def stored(server: Broker) -> int:
        return sum(path.stat().st_size for path in server.partition_directory("far").glob("*.log"))

    follower.stop()
    shutil.rmtree(follower.partition_directory("far"))
    follower.start()
    eventually(lambda: stored(follower), timeout=60, what="the first copied bytes")
    began, first, total = time.monotonic(), stored(follower), stored(leader)
    eventually(lambda: stored(follower) >= total, timeout=600, what="the whole copy")
    return (total - first) / (time.monotonic() - began) / 1e6


def measure(program: str, round_trip_ms: int, seconds: int) -> str:
    # With fewer in sync, the result could be that of one follower.
    properties = {"min.insync.replicas": 3}
    with tempfile.TemporaryDirectory() as directory, closing(FaultyCluster(Path(directory), properties)) as cluster:
        for server in cluster.servers:
            server.program = program
        cluster.use_large_packets()
        if round_trip_ms:
            cluster.add_round_trip(cluster.servers[0], round_trip_ms)
        tcp = plain_tcp(cluster, seconds)
        cluster.start().create("far", [[1, 2, 3]])
        quiet = produce(cluster, seconds, "--like-client --producers 10 --linger-ms 0 --rate 200")["latencyMs"]
        rate = produce(cluster, seconds, "--producers 8 --batch-bytes 512KiB")["mbPerSecond"]
        copied = catch_up(cluster)
    return f"{tcp:.0f} | {rate:.0f} | {rate / tcp:.2f} | {quiet['p50']:.1f} | {quiet['p99']:.1f} | {copied:.0f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="*", default=[binary()], metavar="BINARY")
    parser.add_argument("--round-trips", nargs="+", type=int, default=[0, 20, 70], metavar="MS")
    parser.add_argument("--seconds", type=int, default=10)
    options = parser.parse_args()
    if reason := unavailable_reason():
        sys.exit(reason)
    print("| binary | round trip, ms | plain TCP, MB/s | replicated, MB/s | ratio | p50 at 200/s, ms | p99, ms |",
          "catching up, MB/s |")
    print("| --- |" + " ---: |" * 7)
    for round_trip in options.round_trips:
        for program in options.programs:
            print(f"| {program} | {round_trip} | {measure(program, round_trip, options.seconds)} |", flush=True)


if __name__ == "__main__":
    main()
