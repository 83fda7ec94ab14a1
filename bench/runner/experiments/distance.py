"""Replication over a long link."""

import itertools
import shutil
import sys
import time
from collections.abc import Sequence
from contextlib import closing

from runner.experiment import experiment
from runner.machine import background
from runner.run import Run, Unavailable
from Support.broker import Broker, eventually
from Support.faults.faulty_cluster import FaultyCluster, unavailable_reason
from Support.ports import free_port

RECEIVER = """
import socket, sys, time
host, port, warm_up, seconds = sys.argv[1], int(sys.argv[2]), *map(float, sys.argv[3:])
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


def plain_tcp(run: Run, cluster: FaultyCluster, warm_up: float, seconds: float) -> float:
    (leader, *followers), receivers = cluster.servers, []
    for follower in followers:
        address = follower.host, free_port()
        command = [*follower.prefix, sys.executable, "-Sc", RECEIVER, *address, warm_up, seconds]
        receivers.append(receiver := run.enter_context(background(*command, piped=True)))
        assert receiver.stdout and receiver.stdout.readline()
        run.enter_context(background(*leader.prefix, sys.executable, "-Sc", SENDER, *address))
    return min(float(receiver.communicate()[0]) for receiver in receivers)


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


@experiment(4, {"round_trips": [20]})
def distance(run: Run, round_trips: Sequence[int] = (0, 20, 70), seconds: float = 10) -> None:
    """One partition whose leader and producer are far from both followers.
    Plain TCP is the slower of two simultaneous streams on the same links. Latency is at 200 records/s.
    """
    if reason := unavailable_reason():
        raise Unavailable(reason)
    warm_up = run.pick(3, 0)
    load = "produce --topic=far " + run.pick(f"--warmup={warm_up}s --duration={seconds}s", "--records=20")
    for round_trip, side in itertools.product(round_trips, run.sides()):
        cluster = run.enter_context(closing(FaultyCluster(run.new_directory())))
        cluster.use_large_packets()
        if round_trip:
            cluster.add_round_trip(cluster.servers[0], round_trip)
        figures = {"plain TCP, MB/s": plain_tcp(run, cluster, warm_up, seconds)}
        # With fewer in sync, the result could be that of one follower.
        with run.start(cluster, side, run.steady_roles | {"min.insync.replicas": 3}) as target:
            cluster.create("far", [[1, 2, 3]])
            quiet = target.bench(f"{load} --like-client --producers=10 --linger-ms=0 --rate=200")["latencyMs"]
            figures["replicated, MB/s"] = target.bench(f"{load} --producers=8 --batch-bytes=512KiB")["mbPerSecond"]
            figures |= {"catching up, MB/s": catch_up(cluster), "p50 ms": quiet["p50"], "p99 ms": quiet["p99"]}
        run.table.add(f"round trip of {round_trip} ms", figures, side.name)
