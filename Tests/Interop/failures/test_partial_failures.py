"""One broker is half alive: clients make progress, nothing is lost, and `cluster status` names the broker and cause."""

import json
import re
import resource
import shutil
import socket
import struct
import threading
import time
import urllib.request
from contextlib import ExitStack, closing

import pytest
from confluent_kafka import TopicPartition

from Support.broker import eventually, needletail
from Support.clients.coordination import client
from Support.clients.librdkafka import Consumer, Producer
from Support.cluster import http_get, logged
from Support.faults.faulty_cluster import DAY, FaultyCluster, unavailable_reason
from Support.formats.wire import Connection, batch, fetch_body, frame
from Support.models.steady_writers import RecordWriter, TransactionWriter
from Support.servers.split_cluster import set_roles

SKIP_REASON = unavailable_reason()
pytestmark = pytest.mark.skipif(SKIP_REASON is not None, reason=SKIP_REASON or "")

# Enough for a busy machine, and well below replica.lag.time.max.ms (30 s).
RECOVERY_SECONDS = 20
FREQUENT_RETENTION = {"log.retention.check.interval.ms": 300, "replica.high.watermark.checkpoint.interval.ms": 300}
PROPERTIES = FREQUENT_RETENTION | {
    "num.network.threads": 2,
    "http.api.allow.anonymous": "true",
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
}


@pytest.fixture
def unstarted(tmp_path):
    with closing(FaultyCluster(tmp_path / "cluster", PROPERTIES)) as made:
        yield made
        print(made.tail())  # pytest shows it if the test has failed.
    shutil.rmtree(made.directory)


@pytest.fixture
def cluster(unstarted):
    for server in unstarted.servers:
        server.properties["broker.rack"] = f"rack{server.number}"
    return unstarted.start()


def create_topic(cluster, *partitions):
    """Each argument lists the replicas of a partition, leader first."""
    cluster.create("t", [[server.number for server in replicas] for replicas in partitions])
    cluster.wait_in_sync()


def assert_status_reports(cause, *suspects, via):
    broker = re.compile(rf"\bBroker ({'|'.join(str(server.number) for server in suspects)})\b")
    deadline = time.monotonic() + RECOVERY_SECONDS
    while True:
        done = needletail("cluster", "status", "--bootstrap", via.bootstrap)
        output = done.stdout + done.stderr
        if done.returncode != 0 and any(broker.search(line) and cause in line for line in output.splitlines()):
            return
        assert time.monotonic() < deadline, f"no {broker.pattern} with {cause!r}, exit {done.returncode}:\n{output}"
        time.sleep(0.3)


def test_an_isolated_leader_sends_its_producer_away_and_is_not_ready(cluster):
    controller, victim, other = cluster.roles()
    create_topic(cluster, [victim, other, controller])
    with RecordWriter(cluster, "t") as writer:
        cluster.isolate(victim)
        writer.wait_for_writes(RECOVERY_SECONDS)
        eventually(lambda: http_get(victim, "/ready")[0] == 503, RECOVERY_SECONDS, what="a failing /ready")
        assert_status_reports("reach", victim, via=controller)
        cluster.heal()
        cluster.wait_ready()
    assert writer.lost_records() == 0 and not writer.errors


def test_a_follower_with_a_hung_fsync_blocks_no_writes_and_rejoins_later(cluster):
    controller, victim, other = cluster.roles()
    create_topic(cluster, [other, controller, victim])
    with RecordWriter(cluster, "t") as writer:
        cluster.hang_fsync(victim)
        writer.wait_for_writes(RECOVERY_SECONDS)
        eventually(lambda: victim.number not in cluster.topics(other)["t"][0].isrs, what="a smaller ISR")
        assert_status_reports("disk", victim, via=controller)
        cluster.heal()
        cluster.wait_in_sync(60)
    assert writer.lost_records() == 0 and not writer.errors


def test_a_waiter_on_a_broker_with_a_hung_fsync_gets_a_released_lock(cluster):
    controller, victim, other = cluster.roles()
    with (
        client(controller.zookeeper) as holder,
        client(f"{victim.zookeeper},{other.zookeeper}", randomize_hosts=False) as waiter,
    ):
        held, wanted = holder.Lock("/lock"), waiter.Lock("/lock")
        held.acquire()
        threading.Thread(target=wanted.acquire, daemon=True).start()
        eventually(lambda: len(held.contenders()) == 2, what="a waiter")
        cluster.hang_fsync(victim)
        for _ in range(100):  # More appends than the Raft leader sends without an acknowledgement.
            holder.set("/lock", b"")
        held.release()
        try:
            cluster.wait_for_stalled_call(victim)
            eventually(lambda: wanted.is_acquired, RECOVERY_SECONDS, what="the lock")
        finally:
            cluster.heal()


@pytest.mark.parametrize("has_metadata_directory", [False, True])
def test_a_leader_whose_writes_hang_loses_its_producer(unstarted, has_metadata_directory):
    for server in unstarted.servers:
        server.properties["log.tail.max.bytes"] = 0  # So that every append writes its segment.
        if has_metadata_directory:
            server.properties["metadata.log.dir"] = server.directory / "metadata"
    cluster = unstarted.start()
    controller, victim, other = cluster.roles()
    create_topic(cluster, [victim, other, controller])
    with RecordWriter(cluster, "t") as writer:
        cluster.hang_writes(victim)
        writer.wait_for_writes(RECOVERY_SECONDS)
        cluster.wait_for_stalled_call(victim)
        if has_metadata_directory:
            # The metadata directory hangs too, and with it the quorum loop.
            assert logged(victim, "is blocked") == logged(victim, "is blocked", "thread=quorum")
        else:
            eventually(lambda: logged(victim, "is blocked"), RECOVERY_SECONDS, what="the watchdog")
        cluster.heal()
    assert writer.lost_records() == 0 and not writer.errors


@pytest.mark.parametrize("blocked", [0, 1])
def test_one_blocked_loop_keeps_no_consumer_on_the_other(cluster, blocked):
    controller, victim, other = cluster.roles()
    create_topic(cluster, [victim, other, controller])
    # Connections are dealt to the two loops in turn.
    with Connection(victim.address) as first, Connection(victim.address) as second:
        writer, reader = (first, second) if blocked else (second, first)

        def is_sent_away():
            try:
                return struct.unpack_from(">h", reader.ask(1, 4, fetch_body("t", 0, 1, wait_ms=0)), 19)[0] != 0
            except ConnectionError:
                return True

        # Large enough to bypass the journal, and so to be read with sendfile.
        assert writer.produce("t", 0, batch([bytes(900_000)])) == (0, 0)
        assert not is_sent_away()
        cluster.hang_writes(victim)
        try:
            writer.send(frame(1, 4, fetch_body("t")))
            eventually(is_sent_away, RECOVERY_SECONDS, 0.2, "an error or a closed connection")
            eventually(lambda: logged(victim, "is blocked"), RECOVERY_SECONDS, what="the watchdog")
            # No new connection waits in the mailbox of the blocked loop either.
            for _ in range(2):
                with Connection(victim.address) as reader:
                    eventually(is_sent_away, RECOVERY_SECONDS, 0.2, "an error or a closed connection")
            sample = f'cluster_node_fault{{node_id="{victim.number}",cause="stall"}} 1'
            eventually(lambda: sample in http_get(victim, "/metrics")[1], RECOVERY_SECONDS, what="the metric")
        finally:
            cluster.heal()


def test_a_leader_without_file_descriptors_loses_its_producer(cluster):
    controller, victim, other = cluster.roles()
    # Open files keep working, so only a roll meets the limit.
    cluster.create("t", [[victim.number, other.number, controller.number]], {"segment.ms": "1000"})
    cluster.wait_in_sync()
    with RecordWriter(cluster, "t") as writer:
        limits = resource.prlimit(victim.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(victim.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        try:
            eventually(lambda: logged(victim, "file descriptors"), RECOVERY_SECONDS, what="the shortage")
            writer.wait_for_writes(RECOVERY_SECONDS)
        finally:
            resource.prlimit(victim.pid, resource.RLIMIT_NOFILE, limits)
    assert writer.lost_records() == 0 and not writer.errors


def test_a_consumer_leaves_the_follower_in_its_rack_when_that_leaves_the_isr(cluster):
    controller, victim, other = cluster.roles()
    create_topic(cluster, [controller, victim, other])
    config = {"group.id": "g", "enable.auto.commit": False, "client.rack": f"rack{victim.number}"}
    with Consumer(cluster.default_client_config() | config) as consumer:
        consumer.assign([TopicPartition("t", 0, 0)])
        cluster.write("t", {0: [b"before"]})
        assert consumer.poll(RECOVERY_SECONDS).value() == b"before"
        cluster.block_kafka_port(controller, senders=[victim])
        cluster.block_kafka_port(other, senders=[victim])
        cluster.write("t", {0: [b"after"]})
        assert consumer.poll(RECOVERY_SECONDS).value() == b"after"
        cluster.wait_for_dropped_packet()


@pytest.mark.parametrize("limit", [{"max.connections": 60}, {"max.connection.creation.rate": 5}], ids=["count", "rate"])
def test_a_broker_at_its_connection_limit_is_not_demoted(unstarted, limit):
    for server in unstarted.servers:
        server.properties |= limit
    controller, full, other = unstarted.start().roles()
    create_topic(unstarted, [controller, full, other], [full, controller, other])
    time.sleep(4)  # Until the probe connections of the start are closed.
    with ExitStack() as stack, Connection(controller.address) as link:
        for _ in range(120):
            stack.enter_context(socket.create_connection(full.address))
        # A late follower makes the leader probe all its peers, within 1.35 s. The session timeout is 3 s.
        other.pause()
        threading.Timer(2, other.resume).start()
        link.produce("t", 0, batch([b"x"]))
        time.sleep(4)
    assert logged(controller, "Cannot reach", f"broker.id={full.number}")
    assert not logged(controller, "demoted a faulty", f"broker.id={full.number}")


def test_a_controller_is_elected_while_all_disks_are_slow(cluster):
    controller, one, other = cluster.roles()
    create_topic(cluster, [controller, one, other])
    with RecordWriter(cluster, "t") as writer:
        for server in cluster.servers:
            cluster.slow_fsync(server, 300)
        controller.kill()
        writer.wait_for_writes(RECOVERY_SECONDS)
        cluster.wait_for_stalled_call(one)
        cluster.heal()
    assert writer.lost_records() == 0 and not writer.errors


def test_a_broker_that_cannot_start_threads_continues_with_fewer(cluster):
    victim = cluster.roles()[1]
    cluster.refuse_threads(victim)
    create_topic(cluster, *[[victim]] * 8)
    values = {partition: [bytes(300_000)] * 3 for partition in range(8)}
    cluster.write("t", values)
    assert cluster.values("t") == values
    eventually(lambda: logged(victim, "Cannot start a thread"), what="the error")
    assert victim.stop(30) == 0


def test_a_leader_that_its_followers_cannot_reach_is_replaced(cluster):
    controller, victim, other = cluster.roles()
    create_topic(cluster, [victim, other, controller])
    with RecordWriter(cluster, "t") as writer:
        cluster.block_kafka_port(victim)
        writer.wait_for_writes(RECOVERY_SECONDS)
        assert cluster.topics(controller)["t"][0].leader != victim.number
        assert_status_reports("reach", victim, via=controller)
    assert writer.lost_records() == 0 and not writer.errors


def test_an_eligible_replica_relieves_a_leader_that_nobody_reaches_after_a_full_restart(cluster):
    first, second, victim = cluster.servers
    create_topic(cluster, [victim, second, first])
    with RecordWriter(cluster, "t") as writer:
        writer.wait_for_writes(RECOVERY_SECONDS)
    for server in first, second:
        server.stop()
        eventually(lambda n=server.number: n not in cluster.topics(victim)["t"][0].isrs, what="a smaller ISR")
    victim.stop()
    cluster.block_kafka_port(victim)
    cluster.start()
    cluster.wait_for_dropped_packet()
    eventually(lambda: len(cluster.topics(first)["t"][0].isrs) > 1, RECOVERY_SECONDS, what="a second replica in sync")
    assert cluster.topics(first)["t"][0].leader == second.number
    assert writer.lost_records() == 0 and not writer.errors
    with RecordWriter(cluster, "t") as later:
        later.wait_for_writes(RECOVERY_SECONDS)


def test_transactions_continue_when_two_brokers_reach_only_the_third(cluster):
    controller, one, other = cluster.roles()
    create_topic(cluster, [one, other, controller], [other, controller, one], [controller, one, other])
    with TransactionWriter(cluster, "t") as writer:
        cluster.cut(one, other)
        # A commit returns before its markers are written, so only the next one shows that they have arrived.
        for _ in range(2):
            writer.wait_for_writes(RECOVERY_SECONDS)
        assert_status_reports("reach", one, other, via=controller)
    eventually(lambda: writer.lost_records() == 0, RECOVERY_SECONDS, what="every committed record")


def test_a_delayed_commit_marker_does_not_commit_the_next_transaction(cluster):
    producer = Producer(cluster.client_config({"transactional.id": "x"}))
    producer.init_transactions(RECOVERY_SECONDS)
    coordinator = cluster.topics()["__transaction_state"][ord("x") % 3].leader
    leader = next(server for server in cluster.servers if server.number != coordinator)
    create_topic(cluster, [leader])

    def write(value):
        producer.begin_transaction()
        producer.produce("t", value, partition=0)
        assert producer.flush(RECOVERY_SECONDS) == 0

    write(b"opens the marker connection")
    producer.commit_transaction(RECOVERY_SECONDS)
    write(b"committed")
    # TCP retransmits after about 3.3 s and 6.6 s, so a retry on a new connection would overtake the first marker.
    cluster.block_kafka_port(leader)
    blocked = time.monotonic()
    producer.commit_transaction(RECOVERY_SECONDS)
    time.sleep(3.6)
    cluster.wait_for_dropped_packet()
    cluster.heal()
    write(b"aborted")
    time.sleep(max(0, blocked + 8 - time.monotonic()))
    producer.abort_transaction(RECOVERY_SECONDS)
    assert cluster.values("t")[0][1:] == [b"committed"]


def test_a_wrong_clock_deletes_nothing_on_a_leader_or_a_follower(cluster):
    controller, victim, other = cluster.roles()
    create_topic(cluster, [victim, other, controller], [other, victim, controller])
    values = {partition: [b"%d" % number for number in range(100)] for partition in range(2)}
    cluster.write("t", values)
    cluster.shift_clock(victim, 30 * DAY)
    time.sleep(4)  # Many retention checks.
    assert cluster.deleted_records("t") == 0
    assert_status_reports("clock", victim, via=controller)
    url = f"http://{victim.host}:{victim.http_port}/api/v1/topics/t/records"
    request = urllib.request.Request(url, b'{"value":"v"}', {"Content-Type": "application/json"})
    with urllib.request.urlopen(request) as response:
        assert abs(json.load(response)["items"][0]["timestamp"] / 1000 - time.time()) < 60
    with RecordWriter(cluster, "t"):
        cluster.heal()
    assert cluster.deleted_records("t") == 0
    assert {partition: found[:100] for partition, found in cluster.values("t").items()} == values


def test_a_sole_voter_that_starts_with_a_wrong_clock_waits_for_the_other_brokers(unstarted):
    voter, *others = unstarted.servers
    for server in unstarted.servers:
        server.properties["controller.quorum.voters"] = f"1@{voter.host}:{voter.quorum_port}"
        set_roles(server, "broker,controller" if server is voter else "broker")
        unstarted._format(server, "--ignore-formatted")
    unstarted.formatted = True
    create_topic(unstarted.start(), unstarted.servers)
    unstarted.write("t", {0: [b"kept"]})
    for server in *others, voter:
        server.stop(30)
    unstarted.shift_clock(voter, 30 * DAY)
    voter.launch()
    eventually(lambda: logged(voter, "paused until another node confirms"), 30, what="the warning")
    time.sleep(1)  # Several retention checks.
    for server in others:
        server.launch()
    for server in unstarted.servers:
        server.wait_ready(40)
    unstarted.wait_in_sync()
    assert unstarted.values("t") == {0: [b"kept"]}
