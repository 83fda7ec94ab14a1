"""Groups, transactions and admin requests through one round-robin address, also while brokers are killed."""

import itertools
import json
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from functools import partial

import kafka
import pytest
from confluent_kafka import (
    Consumer,
    ConsumerGroupTopicPartitions,
    IsolationLevel,
    KafkaException,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewPartitions,
    OffsetSpec,
)

import totals
import workers
from administration import result
from broker import eventually, needletail
from cluster import http_get, logged, metric, with_retries
from test_forwarding import behind_a_balancer
from test_groups import PROPERTIES, fill, with_aiokafka, with_confluent, with_confluent_newer, with_kafka_python

TIMEOUTS = {"broker.session.timeout.ms": 2000, "broker.heartbeat.interval.ms": 400}
SHARDS = {"offsets.topic.num.partitions": 6, "transaction.state.log.num.partitions": 6, "num.network.threads": 3}


@pytest.fixture
def cluster(new_cluster):
    cluster = new_cluster(properties=PROPERTIES | TIMEOUTS | SHARDS)
    balancer = behind_a_balancer(cluster)
    cluster.bootstrap = f"127.0.0.1:{balancer.listener.getsockname()[1]}"
    cluster.wait_ready()
    yield cluster
    balancer.close()
    cluster.check_alive()
    assert sum(metric(server, "broker_forwarded_requests_total") for server in cluster.servers) > 0


def restarts_in_turn(cluster):
    """Three calls kill every broker once, so each coordinator and leader is among them."""
    victims = itertools.cycle(cluster.servers)

    def restart():
        victim = next(victims)
        victim.check_alive()
        victim.kill()
        time.sleep(0.5)
        victim.start()

    return restart


def tool_rows(cluster, *words):
    done = needletail(*words, "--json", "-b", cluster.bootstrap)
    assert done.returncode == 0, done.stdout + done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()]


def test_every_group_of_every_client_receives_its_records(cluster):
    clients = [with_confluent, with_confluent_newer, with_kafka_python, with_aiokafka] * 2
    wanted = [fill(cluster.bootstrap, f"t{index}", 200) for index in range(len(clients))]
    deadline = time.monotonic() + 40

    def consume(index):
        found = set()
        read = clients[index](cluster.bootstrap, f"t{index}")
        for value in read(lambda: found == wanted[index] or time.monotonic() > deadline):
            found.add(value)
        return found

    with ThreadPoolExecutor(len(clients)) as pool:
        assert list(pool.map(consume, range(len(clients)))) == wanted
    assert [row["group"] for row in tool_rows(cluster, "group", "list")] == [f"g-t{i}" for i in range(len(clients))]


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_group_skips_nothing_while_members_and_brokers_are_killed(cluster, protocol):
    restart = restarts_in_turn(cluster)
    found = workers.run(cluster.bootstrap, 8000, workers=3, kills=3, protocol=protocol, disturb=restart)
    assert found["done"] == found["tasks"]


def test_transactions_count_exactly_once_while_workers_and_brokers_are_killed(cluster):
    wanted, found = totals.run(cluster.bootstrap, orders=6000, workers=3, kills=3, disturb=restarts_in_turn(cluster))
    assert found == wanted


def alter_offset(admin, group):
    """librdkafka returns NOT_COORDINATOR in the partition's result, without a retry or an exception."""
    (partition,) = result(admin.alter_consumer_group_offsets([group])).topic_partitions
    if partition.error:
        raise KafkaException(partition.error)


@pytest.fixture
def new_admin(cluster):
    """Closes its clients before the brokers stop: one with a cached coordinator can crash when they disappear."""
    with ExitStack() as clients:
        yield lambda: clients.enter_context(AdminClient({"bootstrap.servers": cluster.bootstrap}))


def test_admin_requests_work_through_any_connection(cluster, new_admin):
    fill(cluster.bootstrap, "orders", 300, partitions=3)
    partitions = [TopicPartition("orders", index) for index in range(3)]
    for step in range(1, 4):
        admin = new_admin()
        for future in admin.delete_records([TopicPartition("orders", index, step) for index in range(3)]).values():
            assert future.result(15).low_watermark == step
        earliest = admin.list_offsets(
            dict.fromkeys(partitions, OffsetSpec.earliest()), isolation_level=IsolationLevel.READ_COMMITTED
        )
        assert [future.result(15).offset for future in earliest.values()] == [step] * 3
        result(admin.create_partitions([NewPartitions("orders", 3 + step)]))

        broker = ConfigResource("broker", str(step))
        change = ConfigEntry("log.retention.ms", f"{step}000000", incremental_operation=AlterConfigOpType.SET)
        result(admin.incremental_alter_configs([ConfigResource("broker", str(step), incremental_configs=[change])]))
        configs = result(admin.describe_configs([broker]))
        assert (configs["node.id"].value, configs["log.retention.ms"].value) == (str(step), f"{step}000000")

        group = ConsumerGroupTopicPartitions(f"group-{step}", [TopicPartition("orders", 0, 10 + step)])
        with_retries(partial(alter_offset, admin, group))
        offsets = result(admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group.group_id)]))
        assert [partition.offset for partition in offsets.topic_partitions] == [10 + step]
        listed = with_retries(lambda admin=admin: result(admin.list_consumer_groups()))
        assert {entry.group_id for entry in listed.valid} == {f"group-{n}" for n in range(1, step + 1)}

        producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": f"writer-{step}"})
        producer.init_transactions(30)
    listed = tool_rows(cluster, "transaction", "list")
    assert [row["transactionalId"] for row in listed] == ["writer-1", "writer-2", "writer-3"]
    eventually(lambda: needletail("cluster", "status", "-b", cluster.bootstrap).returncode == 0, what="no problems")

    with pytest.raises(Exception, match="GROUP_ID_NOT_FOUND"):
        result(admin.delete_consumer_groups(["unknown"]))
    series = 'broker_request_errors_total{api="deleteGroups",error="GROUP_ID_NOT_FOUND"} 1'
    eventually(lambda: any(series in http_get(s, "/metrics")[1] for s in cluster.servers), what="the error count")


def with_admin(cluster, call):
    """Repeats a call that meets a dead broker.

    Uses kafka-python, because librdkafka's admin client keeps a removed broker in its coordinator cache, and hangs.
    """
    deadline = time.monotonic() + 40
    while True:
        try:
            with kafka.KafkaAdminClient(bootstrap_servers=cluster.bootstrap, request_timeout_ms=5000) as admin:
                return call(admin)
        except kafka.errors.KafkaError as error:
            if not error.retriable or time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def test_admin_changes_take_effect_while_a_broker_is_dead(cluster):
    fill(cluster.bootstrap, "orders", 300, partitions=3)
    partitions = [kafka.TopicPartition("orders", index) for index in range(3)]

    def change(step, admin):
        with suppress(kafka.errors.TopicAlreadyExistsError):  # An earlier attempt may have created it.
            admin.create_topics([kafka.admin.NewTopic(f"t{step}", 1, 2)])
        resource = kafka.admin.ConfigResource("TOPIC", "orders", {"retention.ms": f"{step}000000"})
        assert admin.alter_configs([resource], raise_on_unknown=False)["topic"]["orders"] == "OK"
        deleted = admin.delete_records(dict.fromkeys(partitions, step))
        assert [found["low_watermark"] for found in deleted.values()] == [step] * 3
        for group in "abcdef":
            offsets = {partitions[0]: kafka.OffsetAndMetadata(10 + step, "", -1)}
            (error,) = admin.alter_group_offsets(group, offsets).values()
            if error is not kafka.errors.NoError:
                raise error

    for step, victim in enumerate(cluster.servers, 1):
        victim.kill()
        with_admin(cluster, partial(change, step))
        victim.start()
        cluster.wait_in_sync()
        assert f"t{step}" in cluster.topics(victim)
        assert f"retention.ms={step}000000" in "".join(cluster.tool("topic", "describe", "orders").split())
        assert [cluster.committed(group, "orders") for group in "abcdef"] == [10 + step] * 6
        assert sum(map(len, cluster.values("orders").values())) == 300 - 3 * step


def test_connections_move_to_their_coordinators_loop_without_a_failed_commit(cluster):
    fill(cluster.bootstrap, "orders", 0, partitions=1)

    def commit(group):
        with Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group}) as consumer:
            with_retries(lambda: consumer.commit(offsets=[TopicPartition("orders", 0, 0)], asynchronous=False))
            for offset in range(1, 41):
                consumer.commit(offsets=[TopicPartition("orders", 0, offset)], asynchronous=False)
            return consumer.committed([TopicPartition("orders", 0)], 10)[0].offset

    def total(name):
        return sum(metric(server, name) for server in cluster.servers)

    with ThreadPoolExecutor(18) as pool:
        assert list(pool.map(commit, [f"group-{index}" for index in range(18)])) == [40] * 18
    eventually(lambda: total("broker_connections_moved_total") > 0, what="a moved connection")
    assert total("broker_connections_refused_total") == 0


def test_records_without_acks_are_stored_although_their_producer_closes_at_once(cluster):
    fill(cluster.bootstrap, "events", 0, partitions=3)
    # A leader rejects writes until it has opened the partition, and acks=0 is not retried.
    cluster.write("events", {partition: [b"first"] for partition in range(3)})
    for index in range(18):
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "acks": 0})
        producer.list_topics("events", 10)
        producer.produce("events", b"x", partition=index // 6)
        assert producer.flush(10) == 0
        del producer
    eventually(lambda: sum(map(len, cluster.values("events").values())) == 3 + 18, what="all records")


def test_brokers_warn_if_they_share_an_address_and_never_forward(new_cluster):
    cluster = new_cluster(properties={"request.forwarding": "never"})
    balancer = behind_a_balancer(cluster)
    eventually(lambda: all(logged(s, "request.forwarding is never") for s in cluster.servers), what="the warning")
    cluster.wait_ready()
    for name in "abc":
        cluster.tool("topic", "create", name)
    balancer.close()
