"""A leader that stops while its only follower returns to the ISR loses no acks=1 record."""

import os
import struct
import threading
import time
from contextlib import contextmanager, suppress

import pytest

from Support.broker import eventually
from Support.cluster import STEADY_ROLES
from Support.formats.wire import PRODUCE, Connection, batch, frame, string

SETTINGS = STEADY_ROLES | {"replica.fetch.max.bytes": 100_000}


@pytest.fixture
def rejoining(new_cluster):
    """The follower of "t" has caught up, but its ISR change cannot commit until the two returned voters resume."""
    cluster = new_cluster(3, SETTINGS).start()
    voters = cluster.followers()
    leader, follower = cluster.add(), cluster.add()
    for server in leader, follower:
        server.properties |= {name: str(value) for name, value in SETTINGS.items()}
        server.start(40)
    cluster.create("t", [[leader.number, follower.number]],
                   {"min.insync.replicas": "1", "leader.replication.throttled.replicas": "*"})
    cluster.create("other", [[leader.number]])
    cluster.tool("config", "set", "--cluster", "leader.replication.throttled.rate=1000000")
    follower.stop()
    with Connection(leader.address) as connection:
        for _ in range(60):
            assert connection.produce("t", 0, batch([bytes(50_000)]))[0] == 0
    follower.start(40)
    await_copy(leader, follower, 0.8)
    for voter in voters:
        voter.pause()
    await_copy(leader, follower, 1)
    time.sleep(0.15)
    return cluster, leader, follower, voters


def await_copy(leader, follower, fraction):
    def size(server):
        return sum(file.stat().st_size for file in server.log_dirs[0].glob("t-0/*.log"))

    eventually(lambda: size(follower) >= fraction * size(leader), 30, 0.005)


def acknowledged_by(connection, count=20):
    """Writes more than a paused follower's fetch can take, by default."""
    values = set()
    with suppress(OSError):  # The leader may have exited.
        for _ in range(count):
            value = os.urandom(50_000)
            if connection.produce("t", 0, batch([value]), acks=1)[0] == 0:
                values.add(value)
    return values


def assert_kept(cluster, leader, values):
    assert leader.stop() == 0
    leader.start(40)
    cluster.wait_in_sync()
    eventually(lambda: values <= set(cluster.values("t")[0]), 15)


@contextmanager
def delaying_exit(leader):
    """A broker that stops keeps serving for up to 5 s while a producer writes with acks=0."""
    done, records = threading.Event(), batch([b"x"])
    partition = string("other") + struct.pack(">iii", 1, 0, len(records)) + records
    request = frame(PRODUCE, 7, struct.pack(">hhii", -1, 0, 30_000, 1) + partition)

    def write():
        with Connection(leader.address) as connection, suppress(OSError):
            while not done.wait(0.02):
                connection.send(request)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        done.set()
        writer.join()


def test_the_leader_waits_for_the_follower(rejoining):
    cluster, leader, follower, voters = rejoining
    follower.pause()
    with Connection(leader.address) as connection:
        values = acknowledged_by(connection)
    leader.process.terminate()
    time.sleep(0.3)
    for server in *voters, follower:
        server.resume()
    leader.process.wait(30)
    assert len(values) == 20
    assert_kept(cluster, leader, values)


def test_the_leader_takes_no_writes_that_the_follower_would_lack(rejoining):
    cluster, leader, follower, voters = rejoining
    with Connection(leader.address) as connection, delaying_exit(leader):
        values = acknowledged_by(connection, count=1)
        time.sleep(0.1)
        leader.process.terminate()
        time.sleep(0.1)
        for voter in voters:
            voter.resume()
        time.sleep(0.3)
        follower.pause()
        values |= acknowledged_by(connection)
    time.sleep(0.5)
    follower.resume()
    leader.process.wait(30)
    assert values
    assert_kept(cluster, leader, values)
