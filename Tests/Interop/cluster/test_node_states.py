"""The nodes' life cycle: maintenance, the replacement of voters, and planned changes under acks=1."""

import json
import struct
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import pytest

from Support.broker import eventually, free_port, needletail
from Support.clients.http_api import API
from Support.clients.librdkafka import Producer
from Support.cluster import SHORT_WAITS, STEADY_ROLES, logged, metric
from Support.formats.share_wire import call
from Support.formats.wire import PRODUCE, Connection, batch, frame, string
from Support.releases.stored_data import CLOSING_LOGS

HEALING = {"balancer.mode": "repair", "balancer.interval.ms": 500, "balancer.broker.timeout.ms": 2000}
SPREAD = [[1, 2, 3], [2, 3, 1], [3, 1, 2]] * 2


def rows(cluster, *words):
    return [json.loads(line) for line in cluster.tool("cluster", *words, "--json").splitlines()]


def states(cluster):
    return {row["id"]: row["state"] for row in rows(cluster, "nodes")}


def actions(cluster):
    return [(row["action"], row["node"]) for row in rows(cluster, "actions")]


def leaders(cluster):
    return [partition.leader for partition in cluster.topics()["t"]]


def replicas(cluster):
    return [partition.replicas for partition in cluster.topics()["t"]]


def prefer(server, order, partitions):
    """Reorders the replicas of "t", and elects the first."""
    moves = [{"partitionIndex": index, "replicas": order} for index in range(partitions)]
    call(server, "AlterPartitionReassignments", 0, topics=[{"name": "t", "partitions": moves}])
    call(server, "ElectLeaders", 2, topicPartitions=[{"topic": "t", "partitions": list(range(partitions))}])


@contextmanager
def losing_nothing(cluster, acks=1):
    """Writes to "t" meanwhile, and then checks that it has every acknowledged record."""
    producer = Producer(cluster.client_config({"acks": acks, "enable.idempotence": False, "linger.ms": 0}))
    acknowledged, done, count = set(), threading.Event(), len(leaders(cluster))

    def delivered(error, message):
        if not error:
            acknowledged.add(message.value())

    def write():
        number = 0
        while not done.wait(0.002):
            for partition in range(count):
                number += 1
                producer.produce("t", str(number), partition=partition, on_delivery=delivered)
            producer.poll(0)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        eventually(lambda: acknowledged, 30)
        yield
    finally:
        done.set()
        writer.join()
    assert producer.flush(60) == 0
    cluster.wait_in_sync()
    eventually(lambda: acknowledged <= {value for values in cluster.values("t").values() for value in values}, 15)


@contextmanager
def paused_behind(server, leader):
    """Pauses a broker, and writes enough to "t" to fill its socket."""
    server.pause()
    try:
        producer = Producer({"bootstrap.servers": leader.bootstrap, "acks": 1, "enable.idempotence": False})
        for _ in range(30):
            producer.produce("t", bytes(500_000))
        assert producer.flush(30) == 0
        yield
    finally:
        server.resume()


def test_a_maintenance_hands_over_keeps_the_replicas_and_returns_the_leaderships(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES | HEALING).start()
    cluster.create("t", SPREAD, {"min.insync.replicas": "2"})
    cluster.add().start(40)
    with losing_nothing(cluster):
        [started] = rows(cluster, "maintenance", "start", 2, "--for", "1h")
        assert started["leads"] == 0 and 3500 < started["until"] / 1000 - time.time() <= 3600
        assert "Node 2 is in maintenance" in cluster.tool("cluster", "maintenance", "start", 3, code=1)
        assert states(cluster) == {1: "active", 2: "maintenance", 3: "active", 4: "active"}
        cluster.servers[1].stop()
        time.sleep(4)  # Twice the timeout.
        assert replicas(cluster) == SPREAD and sorted(cluster.voters()) == [1, 2, 3]
        cluster.servers[1].start(40)
        cluster.wait_in_sync()
        assert 2 not in leaders(cluster)
        assert rows(cluster, "maintenance", "end", 2) == [{"id": 2, "ended": True, "pendingLeaderships": 0}]
        eventually(lambda: leaders(cluster) == [ids[0] for ids in SPREAD])
    assert actions(cluster) == []


def test_a_maintenance_moves_the_controller_expires_and_refuses_mistakes(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    cluster.create("t", SPREAD)
    controller = cluster.leader().number
    cluster.create("single", [[controller]])
    start = ["cluster", "maintenance", "start"]
    assert "no node 9" in cluster.tool(*start, 9, code=1)
    assert "30 days" in cluster.tool(*start, controller, "--for", "31d", "--force", code=1)
    assert "single-0" in cluster.tool(*start, controller, code=1)
    assert "was not in maintenance" in cluster.tool("cluster", "maintenance", "end", controller)
    cluster.tool(*start, controller, "--accept-unavoidable")
    eventually(lambda: cluster.leader().number != controller, 30)
    assert "node_in_maintenance" in cluster.tool("cluster", "status", "--json")
    assert "units" in cluster.tool(*start, controller, "--for", "4", code=64)
    cluster.tool(*start, controller, "--for", "1s")
    eventually(lambda: leaders(cluster) == [ids[0] for ids in SPREAD], 30)
    eventually(lambda: actions(cluster) == [("maintenance_expired", controller)])


def test_shutdowns_elections_and_drains_lose_no_acks_1_record(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    cluster.create("t", SPREAD)
    cluster.add().start(40)
    with losing_nothing(cluster):
        for server in cluster.servers[:3]:
            server.stop()
            server.start(40)
            cluster.wait_in_sync()
            cluster.tool("topic", "elect", "t")
        cluster.tool("cluster", "drain", 2)
    assert states(cluster)[2] == "draining"


def test_leader_changes_in_quick_succession_lose_no_acks_1_record(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    cluster.create("t", [[1, 2, 3]] * 4)
    with losing_nothing(cluster):
        for number in range(150):
            prefer(cluster.servers[0], [(number + k) % 3 + 1 for k in range(3)], 4)
            time.sleep(number % 5 / 100)


def test_a_successor_that_pauses_is_waited_for(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    old, (successor, other) = cluster.leader(), cluster.followers()
    cluster.create("t", [[old.number, successor.number, other.number]])
    with losing_nothing(cluster):
        with paused_behind(successor, old):
            prefer(old, [successor.number, old.number, other.number], 1)
            time.sleep(2)
        eventually(lambda: leaders(cluster) == [successor.number])


def test_an_election_whose_target_hangs_is_abandoned_and_writes_continue(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | {"broker.session.timeout.ms": 4000}).start()
    old, (successor, other) = cluster.leader(), cluster.followers()
    cluster.create("t", [[old.number, successor.number, other.number]])
    with losing_nothing(cluster), paused_behind(successor, old):
        prefer(old, [successor.number, old.number, other.number], 1)
        eventually(lambda: successor.number not in cluster.topics(old)["t"][0].isrs)
        with Connection(old.address) as link:
            eventually(lambda: link.produce("t", 0, batch([b"later"]))[0] == 0)
    assert leaders(cluster) == [old.number]


def test_an_election_on_a_new_partition_loses_no_acks_1_record(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    old, (successor, other) = cluster.leader(), cluster.followers()
    order = [old.number, successor.number, other.number]
    successor.pause()
    try:
        topic = {"name": "t", "numPartitions": -1, "replicationFactor": -1}
        assignments = [{"partitionIndex": 0, "brokerIds": order}]
        call(old, "CreateTopics", 5, topics=[topic | {"assignments": assignments}], timeoutMs=10_000)
        with Connection(old.address) as link:
            assert link.produce("t", 0, batch([b"first"]), acks=1) == (0, 0)
        prefer(old, [successor.number, old.number, other.number], 1)
    finally:
        successor.resume()
    eventually(lambda: leaders(cluster) == [successor.number] and cluster.values("t") == {0: [b"first"]})


def test_a_follower_that_misses_a_leader_and_leads_next_has_every_record(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    first, (second, third) = cluster.leader(), cluster.followers()
    cluster.create("t", [[first.number, second.number, third.number]])
    with losing_nothing(cluster), paused_behind(third, first):
        prefer(first, [second.number, first.number, third.number], 1)
        time.sleep(2.2)
        prefer(first, [third.number, first.number, second.number], 1)


def test_a_leader_that_is_moved_away_and_added_again_still_hands_over(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    old, successor = cluster.leader(), cluster.followers()[0]
    cluster.create("t", [[old.number, successor.number]], {"min.insync.replicas": "1"})
    with losing_nothing(cluster), paused_behind(successor, old):
        for order in [successor.number], [successor.number, old.number]:
            prefer(old, order, 1)
            time.sleep(0.3)


def test_a_successor_that_is_fenced_during_the_handover_still_gets_every_record(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES | {"broker.session.timeout.ms": 4000}).start()
    old, successor = cluster.leader(), cluster.followers()[0]
    cluster.create("t", [[old.number, successor.number]], {"min.insync.replicas": "1"})
    with losing_nothing(cluster), paused_behind(successor, old):
        prefer(old, [successor.number], 1)
        time.sleep(4.5)


def test_elections_during_log_moves_lose_no_acks_1_record(new_cluster, tmp_path):
    cluster, directories = new_cluster(3, SHORT_WAITS | STEADY_ROLES), [str(tmp_path / name) for name in "ab"]
    server, topics = cluster.servers[0], [{"name": "t", "partitions": list(range(8))}]
    server.properties["log.dirs"] = ",".join(directories)
    cluster.start().create("t", [[1, 2, 3]] * 8)
    with losing_nothing(cluster):
        for number in range(8):
            call(server, "AlterReplicaLogDirs", 2, dirs=[{"path": directories[number % 2], "topics": topics}])
            time.sleep(number / 50)
            for order in [2, 1, 3], [1, 2, 3]:
                prefer(server, order, 8)
                time.sleep(0.5)


def test_a_leader_that_stops_without_a_controller_lets_its_follower_catch_up(new_cluster):
    cluster = new_cluster(3, STEADY_ROLES | {"broker.session.timeout.ms": 20000}).start()
    controller, (old, successor) = cluster.leader(), cluster.followers()
    cluster.create("t", [[old.number, successor.number]], {"min.insync.replicas": "1"})
    with losing_nothing(cluster):
        stopping = threading.Thread(target=old.stop)
        with paused_behind(controller, old):
            with paused_behind(successor, old):
                stopping.start()
                time.sleep(2.5)
            stopping.join()
        old.start(40)


@pytest.mark.parametrize("has_stale_metadata", [False, True])
def test_a_stopping_leader_waits_for_a_follower_that_is_gaining(new_cluster, has_stale_metadata):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES | {"replica.fetch.max.bytes": 100_000}).start()
    cluster.create("t", [[1, 2]], {"min.insync.replicas": "2", "leader.replication.throttled.replicas": "*"})
    cluster.tool("config", "set", "--cluster", "leader.replication.throttled.rate=1000000")
    leader, follower = cluster.servers[:2]
    follower.stop()
    producer = Producer({"bootstrap.servers": leader.bootstrap, "acks": 1, "batch.size": 50_000})
    for _ in range(600):
        producer.produce("t", bytes(10_000))
    assert producer.flush(30) == 0
    if has_stale_metadata:
        leader.pause()
    follower.start(40)
    leader.process.terminate()
    leader.resume()
    leader.process.wait(30)
    assert leader.stop() == 0
    eventually(lambda: leaders(cluster) == [2], 30)
    # The follower may have got the records without joining the ISR. They are then committed only with a second replica.
    leader.start(40)
    assert len(cluster.values("t")[0]) == 600


def test_the_last_broker_to_stop_warns_of_records_that_only_it_has(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    cluster.create("t", [[1, 2]], {"min.insync.replicas": "2"})
    first, last = cluster.servers[:2]
    with losing_nothing(cluster):
        first.stop()
        time.sleep(2)
        last.stop()
        assert logged(last, "Start it first") and not logged(first, "Start it first")
        last.start(40), first.start(40)


def test_a_leader_also_warns_of_records_that_it_inherited(new_cluster):
    cluster = new_cluster(5, SHORT_WAITS | STEADY_ROLES).start()
    cluster.create("t", [[1, 2, 3]], {"min.insync.replicas": "3"})
    first, second, third = cluster.servers[:3]
    third.stop()
    producer = Producer({"bootstrap.servers": first.bootstrap, "acks": 1})
    producer.produce("t", b"uncommitted")
    assert producer.flush(30) == 0
    first.stop()
    eventually(lambda: leaders(cluster) == [2], 30)
    second.stop(60)
    assert logged(second, "Start it first")


def test_acks_0_writes_follow_a_leader_change(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    cluster.create("t", [[1, 2, 3]])
    producer, sent = Producer(cluster.client_config({"acks": 0, "enable.idempotence": False})), []
    for order in [1, 2, 3], [2, 1, 3], [1, 2, 3], [3, 2]:
        prefer(cluster.servers[0], order, 1)
        eventually(lambda first=order[0]: leaders(cluster) == [first] and cluster.values("t").get(0, []) == sent)
        for _ in range(10):
            sent.append(b"%d" % len(sent))
            producer.produce("t", sent[-1])
            assert producer.flush(30) == 0
        eventually(lambda: cluster.values("t").get(0) == sent)


def test_acks_0_writes_wait_for_a_leader_that_is_busy_creating_topics(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    cluster.create("t", [[1, 2, 3]])
    with losing_nothing(cluster, acks=0):
        for number in range(4):
            prefer(cluster.servers[0], [2, 1, 3], 1)
            eventually(lambda: leaders(cluster) == [2], 30)
            topic = {"name": f"large{number}", "numPartitions": 500, "replicationFactor": 3}
            call(cluster.servers[0], "CreateTopics", 5, topics=[topic], timeoutMs=0)
            prefer(cluster.servers[0], [1, 2, 3], 1)
            eventually(lambda: leaders(cluster) == [1], 30)


def test_a_rolling_restart_loses_no_acks_0_record(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    cluster.create("t", SPREAD)
    with losing_nothing(cluster, acks=0):
        for server in cluster.servers:
            server.stop()
            assert not logged(server, "producers that still send")
            server.start(40)
            cluster.wait_in_sync()


def test_a_stopping_leader_reads_a_throttled_acks_0_producer_to_its_end(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    cluster.create("t", [[1, 2, 3]])
    cluster.tool("quota", "set", "--client-id", "slow", "--producer-byte-rate", "10KB")
    settings = {"acks": 0, "enable.idempotence": False, "client.id": "slow", "batch.size": 16384}
    producer, sent = Producer(cluster.client_config(settings)), [b"%1000d" % number for number in range(300)]
    for value in sent:
        producer.produce("t", value)
    assert producer.flush(30) == 0
    eventually(lambda: cluster.values("t").get(0))
    assert len(cluster.values("t")[0]) < len(sent)
    cluster.servers[0].stop()
    eventually(lambda: sorted(cluster.values("t").get(0, [])) == sent)


def send_without_acks(link, value, partitions=(0,)):
    records = batch([value])
    parts = b"".join(struct.pack(">ii", index, len(records)) + records for index in partitions)
    head = struct.pack(">hhii", -1, 0, 30_000, 1) + string("t") + struct.pack(">i", len(partitions))
    link.send(frame(PRODUCE, 7, head + parts))


def test_a_first_acks_0_write_to_the_former_leader_is_forwarded(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    cluster.create("t", [[1, 2, 3]])
    cluster.tool("cluster", "maintenance", "start", 1)
    with Connection(cluster.servers[0].address) as link:
        send_without_acks(link, b"value")
        eventually(lambda: cluster.values("t") == {0: [b"value"]})


def test_an_acks_0_write_to_a_restarted_leader_is_forwarded(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    cluster.create("t", [[1, 2, 3]])
    cluster.servers[0].stop()
    cluster.servers[0].start(40)
    cluster.wait_in_sync()
    assert leaders(cluster) != [1]
    with Connection(cluster.servers[0].address) as link:
        send_without_acks(link, b"value")
        eventually(lambda: cluster.values("t") == {0: [b"value"]})


def test_a_producer_that_reconnects_does_not_delay_a_stop(new_cluster):
    cluster = new_cluster(1).start()
    cluster.create("t", [[1]])
    server = cluster.servers[0]
    with ThreadPoolExecutor() as pool, Connection(server.address) as first:
        send_without_acks(first, b"value")
        eventually(lambda: cluster.values("t") == {0: [b"value"]})
        stopped = pool.submit(server.stop)
        while not stopped.done():
            with suppress(OSError), Connection(server.address) as link:
                send_without_acks(link, b"again")
                link.socket.recv(1)
        stopped.result()
    assert not logged(server, "producers that still send")


def test_an_acks_0_request_waits_for_the_longest_handover_of_its_partitions(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    old, (slow, fast) = cluster.leader(), cluster.followers()
    cluster.create("t", [[old.number, slow.number], [old.number, fast.number]], {"min.insync.replicas": "1"})
    with Connection(old.address) as link:
        slow.pause()
        try:
            assert link.produce("t", 0, batch([b"first"]), acks=1) == (0, 0)
            call(old, "AlterMaintenance", 0, nodeId=old.number, durationMs=600_000)
            eventually(lambda: [p.leader for p in cluster.topics(old)["t"]] == [old.number, fast.number])
            send_without_acks(link, b"held", (0, 1))
            link.socket.close()
            time.sleep(1)
        finally:
            slow.resume()
        eventually(lambda: cluster.values("t") == {0: [b"first", b"held"], 1: [b"held"]})


def test_acks_0_writes_that_are_being_forwarded_survive_the_leaders_return(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    first, (second, third) = cluster.leader(), cluster.followers()
    cluster.create("t", [[first.number, second.number, third.number]])
    cluster.tool("cluster", "maintenance", "start", first.number)
    with Connection(first.address) as link:
        send_without_acks(link, b"forwarded")
        eventually(lambda: cluster.values("t") == {0: [b"forwarded"]})
        second.pause()
        try:
            send_without_acks(link, b"under way")
            call(first, "AlterMaintenance", 0, nodeId=first.number, ends=True)
            time.sleep(0.5)
            send_without_acks(link, b"later")
        finally:
            second.resume()
        eventually(lambda: cluster.topics(first)["t"][0].leader == first.number)
        eventually(lambda: sorted(cluster.values("t")[0]) == [b"forwarded", b"later", b"under way"])
        assert not link.is_closed_within(0.2)


def test_a_maintenance_starts_only_once_the_successor_has_every_record(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    old, successor = cluster.leader(), cluster.followers()[0]
    cluster.create("t", [[old.number, successor.number]])
    command = ["cluster", "maintenance", "start", old.number, "--force", "--bootstrap", old.bootstrap]
    with ThreadPoolExecutor() as pool:
        with paused_behind(successor, old):
            done = pool.submit(needletail, *command)
            time.sleep(3)
            assert not done.done() and cluster.topics(old)["t"][0].leader == old.number
            described = call(old, "DescribeCluster", 0, includeStatistics=True)
            assert [problem["code"] for problem in described["featureProblems"]] == ["handover_running"]
        assert done.result().returncode == 0, done.result().stderr


def test_a_handover_is_reported_from_the_start_of_a_maintenance(new_cluster):
    """An operator without ACLs on topics cannot see that the leaders have yet to change."""
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    old, (successor, other) = cluster.leader(), cluster.followers()
    cluster.create("t", [[old.number, successor.number, other.number]])
    with paused_behind(successor, old):
        call(old, "AlterMaintenance", 0, nodeId=old.number, durationMs=60_000)
        for _ in range(20):
            described = call(old, "DescribeCluster", 0, includeStatistics=True)
            assert [problem["code"] for problem in described["featureProblems"]] == ["handover_running"]
            time.sleep(0.05)


def test_an_idle_partition_with_a_closed_log_changes_its_leader_at_once(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES | CLOSING_LOGS).start()
    cluster.create("t", [[1, 2, 3]])
    cluster.write("t", {0: [b"before"]})
    eventually(lambda: all(metric(server, "broker_logs_closed") for server in cluster.servers), 90, 0.5)
    prefer(cluster.servers[0], [2, 1, 3], 1)
    topics = [{"name": "t", "partitions": [{"partitionIndex": 0, "timestamp": -1}]}]

    def has_role():
        response = call(cluster.servers[1], "ListOffsets", 7, replicaId=-1, topics=topics)
        return response["topics"][0]["partitions"][0]["errorCode"] == 0

    began = time.monotonic()
    eventually(has_role)
    assert time.monotonic() - began < 4


def test_a_successor_that_hangs_delays_a_handover_briefly_and_is_reported(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES).start()
    successor, old = cluster.followers()[0], cluster.leader()
    cluster.create("t", [[old.number, successor.number]], {"min.insync.replicas": "1"})
    producer = Producer({"bootstrap.servers": old.bootstrap, "acks": 1, "enable.idempotence": False})
    successor.pause()
    try:
        producer.produce("t", b"only on the leader")
        assert producer.flush(30) == 0
        old.stop()
    finally:
        successor.resume()
    assert logged(old, "Start it first")


def test_lost_voters_are_replaced_one_after_the_other(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | HEALING | {"http.api.allow.anonymous": "true"}).start()
    for server in [cluster.add() for _ in range(2)]:
        server.properties |= HEALING
        server.start(40)
    cluster.create("t", SPREAD)
    eventually(lambda: all(row["mayVote"] for row in rows(cluster, "nodes")))
    for lost, voters in (2, [1, 3, 4]), (3, [1, 4, 5]):
        cluster.servers[lost - 1].kill()
        eventually(lambda expected=voters: sorted(cluster.voters()) == expected, 60)
        eventually(lambda gone=lost: all(gone not in ids for ids in replicas(cluster)), 60)
    cluster.write("t", {partition: [b"with three of five"] for partition in range(6)})
    assert states(cluster) == {1: "active", 2: "lost", 3: "lost", 4: "active", 5: "active"}
    eventually(lambda: ("voter_added", 5) in actions(cluster))
    assert [row for row in actions(cluster) if row[1] and "demot" not in row[0]] == [
        ("node_lost", 2), ("voter_removed", 2), ("voter_added", 4),
        ("node_lost", 3), ("voter_removed", 3), ("voter_added", 5),
    ]
    [plan] = eventually(lambda: [plan for plan in rows(cluster, "plan") if not plan["moves"]], 30)
    api = API(cluster.servers[0].http_port)
    assert api.get("cluster/nodes")["items"] == rows(cluster, "nodes") and api.get("cluster/plan") == plan
    assert api.get("cluster/actions")["items"] == rows(cluster, "actions")

    cluster.servers[1].start(40)
    cluster.tool("cluster", "unregister", 3)
    eventually(lambda: states(cluster) == {1: "active", 2: "active", 3: "retired", 4: "active", 5: "active"})
    assert sorted(cluster.voters()) == [1, 4, 5]


def test_a_node_with_an_unreachable_controller_listener_gets_no_vote(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES | HEALING).start()
    hidden = cluster.add()
    listeners = f"PLAINTEXT://{hidden.bootstrap},CONTROLLER://{hidden.host}:{free_port()}"
    hidden.properties["advertised.listeners"] = listeners
    hidden.start(40)
    cluster.followers()[0].stop()
    eventually(lambda: any(logged(server, "cannot become a voter") for server in cluster.running), 30)
    assert sorted(cluster.voters()) == [1, 2, 3]
    assert "no_voter_candidate" in cluster.tool("cluster", "status", "--json", code=1)
    cluster.add().start(40)
    eventually(lambda: 5 in cluster.voters() and len(cluster.voters()) == 3, 30)


def test_an_unregistered_voters_seat_is_filled_but_not_a_removed_one(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES | {"balancer.mode": "repair"}).start()
    cluster.servers[2].stop()
    cluster.tool("cluster", "unregister", 3)
    cluster.add().start(40)
    eventually(lambda: sorted(cluster.voters()) == [1, 2, 4], 30)
    cluster.tool("cluster", "remove-voter", 4)
    eventually(lambda: rows(cluster, "nodes")[3]["mayVote"])
    time.sleep(4)
    assert sorted(cluster.voters()) == [1, 2]


def test_a_repair_shows_in_the_plan_and_is_cancelled_when_the_broker_returns(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | STEADY_ROLES | HEALING | {"balancer.max.bytes.per.second": 1}).start()
    cluster.create("t", [[3, 1]], {"min.insync.replicas": "1"})
    cluster.write("t", {0: [bytes(500_000)] * 60})
    cluster.servers[2].stop()
    [move] = eventually(lambda: [move for move in rows(cluster, "plan")[0]["moves"] if move["started"]], 30)
    assert (move["from"], move["to"], move["reason"]) == ([3, 1], [2, 1], "to restore the replica count")
    assert "moving" in cluster.tool("cluster", "plan")
    cluster.servers[2].start(40)
    eventually(lambda: replicas(cluster) == [[3, 1]], 30)
    eventually(lambda: "the lost broker has returned" in cluster.tool("cluster", "actions"))
