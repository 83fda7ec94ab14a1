"""A broker that stops just as a follower joins the ISR, or first fetches, loses no acks=1 record."""

import os
import struct
import threading
import time
from contextlib import contextmanager, suppress

import pytest

from Support.broker import eventually
from Support.cluster import STEADY_ROLES
from Support.formats.share_wire import call
from Support.formats.wire import PRODUCE, Connection, batch, frame, string

SETTINGS = STEADY_ROLES | {"replica.fetch.max.bytes": 100_000}
THROTTLED = {"min.insync.replicas": "1", "leader.replication.throttled.replicas": "*"}


@pytest.fixture
def brokers(new_cluster):
    """The cluster, two brokers without a vote, and the two voters that do not lead."""
    cluster = new_cluster(3, SETTINGS).start()
    voters = cluster.followers()
    leader, follower = cluster.add(), cluster.add()
    for server in leader, follower:
        server.properties |= {name: str(value) for name, value in SETTINGS.items()}
        server.start(40)
    cluster.tool("config", "set", "--cluster", "leader.replication.throttled.rate=1000000")
    return cluster, leader, follower, voters


@pytest.fixture
def rejoining(brokers):
    cluster, leader, follower, voters = brokers
    cluster.create("t", [[leader.number, follower.number]], THROTTLED)
    cluster.create("other", [[leader.number]])
    follower.stop()
    write_backlog(leader)
    follower.start(40)
    hold_isr_change(leader, follower, voters)
    return brokers


def write_backlog(leader):
    with Connection(leader.address) as connection:
        for _ in range(60):
            assert connection.produce("t", 0, batch([bytes(50_000)]))[0] == 0


def hold_isr_change(leader, follower, voters):
    """The follower catches up, but its ISR change cannot commit until the voters resume."""
    await_copy(leader, follower, 0.8)
    for voter in voters:
        voter.pause()
    await_copy(leader, follower, 1)
    time.sleep(0.15)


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


def assert_kept(cluster, stopped, values):
    assert stopped.stop() == 0
    stopped.start(40)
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


def test_a_leader_waits_for_a_joining_follower(rejoining):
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


def test_a_leader_takes_no_writes_that_a_joining_follower_would_lack(rejoining):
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


def test_the_target_of_a_move_waits_for_the_records_of_the_only_other_replica(brokers):
    cluster, source, target, voters = brokers
    cluster.create("t", [[source.number]], THROTTLED)
    write_backlog(source)
    cluster.tool("topic", "reassign", "t", "-p", 0, "--replicas", target.number)
    hold_isr_change(source, target, voters)
    target.process.terminate()
    time.sleep(0.2)
    with Connection(source.address) as connection:
        values = acknowledged_by(connection)
    for voter in voters:
        voter.resume()
    target.process.wait(30)
    assert values
    assert_kept(cluster, target, values)


def test_the_leader_of_a_new_partition_waits_for_a_follower_that_has_no_log_yet(new_cluster):
    cluster = new_cluster(3, STEADY_ROLES).start()
    controller, (leader, follower) = cluster.leader(), cluster.followers()

    def create(name, *servers):
        assignment = {"partitionIndex": 0, "brokerIds": [server.number for server in servers]}
        topic = {"name": name, "numPartitions": -1, "replicationFactor": -1, "assignments": [assignment]}
        call(controller, "CreateTopics", 5, topics=[topic], timeoutMs=10_000)

    follower.pause()
    # This ends the follower's metadata fetch, so it later learns of the creation and of its election together.
    create("other", controller)
    create("t", leader, follower, controller)
    with Connection(leader.address) as connection:
        values = eventually(lambda: acknowledged_by(connection, count=1), 10, 0.01)
    leader.process.terminate()
    time.sleep(0.2)
    follower.resume()
    leader.process.wait(30)
    assert_kept(cluster, leader, values)
