"""Groups of consumers, with clients that people have: nobody skips a record, whoever dies."""

import asyncio
import json
import random
import subprocess
import threading
import time
import urllib.request
from pathlib import Path

import kafka
import pytest
from confluent_kafka.admin import NewTopic

from examples import workers
from Support.broker import eventually, needletail
from Support.clients.aiokafka_consumer import AIOKafkaConsumer
from Support.clients.librdkafka import AdminClient, Consumer, Producer
from Support.ensemble import is_reference

pytestmark = pytest.mark.skipif(is_reference(), reason="ZooKeeper has no groups")
PROPERTIES = {
    "group.initial.rebalance.delay.ms": 300, "group.consumer.session.timeout.ms": 6000, "group.consumer.heartbeat.interval.ms": 500,
    "group.consumer.assignment.interval.ms": 200, "log.cleaner.backoff.ms": 500,
}


@pytest.fixture
def trio(make_ensemble):
    return make_ensemble(3, properties={
        **PROPERTIES, "default.replication.factor": 3, "min.insync.replicas": 2, "broker.session.timeout.ms": 2000, "broker.heartbeat.interval.ms": 400})


@pytest.fixture
def broker(make_broker):
    return make_broker(**PROPERTIES)


def fill(bootstrap: str, topic: str, count: int, partitions: int = 4) -> set[bytes]:
    admin = AdminClient({"bootstrap.servers": bootstrap})
    admin.create_topics([NewTopic(topic, partitions, -1)])[topic].result(15)
    producer = Producer({"bootstrap.servers": bootstrap, "linger.ms": 5})
    values = {b"%d" % number for number in range(count)}
    for value in values:
        producer.produce(topic, value, key=value)
    assert producer.flush(30) == 0
    return values


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_tasks_are_done_while_workers_and_brokers_die(trio, protocol):
    bootstrap = ",".join(server.bootstrap for server in trio.servers)

    def disturb():
        """Any broker: of three times one is the group's coordinator."""
        victim = random.choice(trio.servers)
        victim.kill()
        time.sleep(0.5)
        victim.start()

    found = workers.run(bootstrap, tasks=30_000, workers=4, kills=3, protocol=protocol, disturb=disturb)
    assert found["done"] == found["tasks"]
    trio.check_alive()


# --- each client, two at a time ---

def with_confluent(bootstrap, topic, protocol="classic"):
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": f"g-{topic}", "auto.offset.reset": "earliest", "group.protocol": protocol})
    consumer.subscribe([topic])

    def read(is_over):
        while not is_over():
            message = consumer.poll(0.2)
            if message and not message.error():
                yield message.value()
        consumer.close()
    return read


def with_confluent_newer(bootstrap, topic):
    return with_confluent(bootstrap, topic, "consumer")


def with_kafka_python(bootstrap, topic):
    consumer = kafka.KafkaConsumer(topic, bootstrap_servers=bootstrap, group_id=f"g-{topic}", auto_offset_reset="earliest")

    def read(is_over):
        while not is_over():
            for messages in consumer.poll(200).values():
                yield from (message.value for message in messages)
        consumer.close()
    return read


def with_aiokafka(bootstrap, topic):
    def read(is_over):
        loop = asyncio.new_event_loop()

        async def start():
            consumer = AIOKafkaConsumer(topic, bootstrap_servers=bootstrap, group_id=f"g-{topic}", auto_offset_reset="earliest")
            await consumer.start()
            return consumer
        consumer = loop.run_until_complete(start())
        while not is_over():
            for messages in loop.run_until_complete(consumer.getmany(timeout_ms=200)).values():
                yield from (message.value for message in messages)
        loop.run_until_complete(consumer.stop())
        loop.close()
    return read


@pytest.mark.parametrize("client", [with_confluent, with_confluent_newer, with_kafka_python, with_aiokafka])
def test_two_share_a_topic_and_a_third_goes_on(broker, topic, client):
    values = fill(broker.bootstrap, topic, 2000)
    found = [[], []]
    over = threading.Event()

    def run(index):
        found[index].extend(client(broker.bootstrap, topic)(over.is_set))

    threads = [threading.Thread(target=run, args=(index,)) for index in range(2)]
    for thread in threads:
        thread.start()
        time.sleep(0.2)
    try:
        described = eventually(lambda: shared(broker, topic), 30, what="two members with partitions")
        eventually(lambda: needletail("group", "lag", f"g-{topic}", "--json", "-b", broker.bootstrap).stdout and is_read(broker, topic), 30,
                   what="everything committed")
    finally:
        over.set()
        for thread in threads:
            thread.join(30)
    assert set(found[0]) | set(found[1]) == values
    assert {member["client"] for member in described["members"]}
    # Who comes next has nothing left to read.
    start = time.monotonic()
    assert list(client(broker.bootstrap, topic)(lambda: time.monotonic() > start + 5)) == []


def shared(broker, topic):
    done = needletail("group", "describe", f"g-{topic}", "--json", "-b", broker.bootstrap)
    if done.returncode:
        return None
    group = json.loads(done.stdout)
    return group if len(group["members"]) == 2 and all(member["partitions"] for member in group["members"]) else None


def is_read(broker, topic) -> bool:
    lines = needletail("group", "lag", f"g-{topic}", "--json", "-b", broker.bootstrap).stdout.splitlines()
    lags = [json.loads(line) for line in lines]
    return len(lags) == 4 and all(lag["lag"] == 0 for lag in lags)


def test_kcat_reads_in_a_group(broker, topic):
    values = fill(broker.bootstrap, topic, 500)
    kcat = ["kcat", "-b", broker.bootstrap, "-G", f"g-{topic}", "-X", "auto.offset.reset=earliest", "-q", "-u", topic]
    process = subprocess.Popen(kcat, stdout=subprocess.PIPE)
    try:
        assert {process.stdout.readline().strip() for _ in range(500)} == values
    finally:
        process.terminate()
        process.wait(15)


# --- the tool ---

def test_the_tool_shares_a_topic_and_tells_of_groups(broker, topic):
    values = fill(broker.bootstrap, topic, 1000)
    at = ("-b", broker.bootstrap)
    read = needletail("consume", topic, "--group", "crew", *at)
    assert read.returncode == 0 and {line.encode() for line in read.stdout.splitlines()} == values, read.stderr
    assert needletail("consume", topic, "--group", "crew", *at).stdout == ""
    assert "crew" in needletail("group", "list", *at).stdout
    described = needletail("group", "describe", "crew", "--history", *at)
    assert "joined" in described.stdout and "left" in described.stdout
    shown = needletail("group", "reset", "crew", "--to", "earliest", "--dry-run", "--json", *at)
    assert sum(json.loads(line)["from"] - json.loads(line)["to"] for line in shown.stdout.splitlines()) == 1000
    assert needletail("consume", topic, "--group", "crew", *at).stdout == "", "a dry run changes nothing"
    assert needletail("group", "reset", "crew", "--to", "earliest", *at).returncode == 0
    lags = [json.loads(line) for line in needletail("group", "lag", "crew", "--json", *at).stdout.splitlines()]
    assert sum(lag["lag"] for lag in lags) == 1000 and all(0 <= lag["ageMs"] < 120_000 for lag in lags)
    metrics = eventually(lambda: lag_metrics(broker, "crew"), 25, what="lag among the metrics")
    assert sum(metrics["group_lag_records"]) == 1000 and all(0 < age < 120 for age in metrics["group_lag_seconds"])
    assert len(needletail("consume", topic, "--group", "crew", *at).stdout.splitlines()) == 1000
    assert needletail("group", "delete", "crew", *at).returncode == 0
    gone = needletail("group", "describe", "crew", *at)
    assert gone.returncode == 1 and "does not exist" in gone.stderr


def lag_metrics(broker, group) -> dict[str, list[float]] | None:
    text = urllib.request.urlopen(broker.http + "/metrics", timeout=5).read().decode()
    found = {name: [float(line.split()[-1]) for line in text.splitlines() if line.startswith(name + "{") and f'group="{group}"' in line]
             for name in ("group_lag_records", "group_lag_seconds")}
    return found if sum(found["group_lag_records"]) > 0 else None


def test_a_group_that_has_committed_nothing_has_a_lag(broker, topic):
    fill(broker.bootstrap, topic, 500)
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "stuck", "enable.auto.commit": False, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    assert consumer.poll(15) is not None
    lags = [json.loads(line) for line in needletail("group", "lag", "stuck", "--json", "-b", broker.bootstrap).stdout.splitlines()]
    assert sum(lag["lag"] for lag in lags) == 500 and all(lag["committed"] is None for lag in lags)
    consumer.close()


def test_numbers_of_each_partition(broker, topic):
    fill(broker.bootstrap, topic, 300)
    text = urllib.request.urlopen(broker.http + "/metrics", timeout=5).read().decode()
    found = {name: [float(line.split()[-1]) for line in text.splitlines() if line.startswith(name + "{") and f'topic="{topic}"' in line]
             for name in ("partition_end_offset", "partition_start_offset", "partition_log_bytes")}
    assert sum(found["partition_end_offset"]) == 300 and not any(found["partition_start_offset"]) and sum(found["partition_log_bytes"]) > 300


def test_a_group_in_use_is_not_reset(broker, topic):
    fill(broker.bootstrap, topic, 10)
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "busy", "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    try:
        eventually(lambda: consumer.poll(0.1), 20, what="a record")
        refused = needletail("group", "reset", "busy", "--topic", topic, "--to", "earliest", "-b", broker.bootstrap)
        assert refused.returncode == 1 and "has active members" in refused.stderr
        assert "has active members" in needletail("group", "delete", "busy", "-b", broker.bootstrap).stderr
    finally:
        consumer.close()


# --- what stands on groups ---

@pytest.mark.parametrize("processor", ["quix", "faust"])
def test_stream_processors_do_their_work(broker, streams, processor, tmp_path):
    """Each squares 300 numbers; once it is killed in the middle."""
    program = [streams, Path(__file__).parents[2] / "Support/clients/streams.py", processor, broker.bootstrap, tmp_path]
    producer = Producer({"bootstrap.servers": broker.bootstrap})
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    for future in admin.create_topics([NewTopic("numbers", 4, 1), NewTopic("squares", 1, 1)]).values():
        future.result(15)
    for number in range(300):
        producer.produce("numbers", json.dumps({"number": number}), key=str(number))
    assert producer.flush(15) == 0
    results = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "results", "auto.offset.reset": "earliest"})
    results.subscribe(["squares"])
    found: set[int] = set()
    log = (tmp_path / "log").open("w")
    process = subprocess.Popen(program, stdout=log, stderr=log)
    try:
        deadline = time.monotonic() + 90
        was_killed = False
        while len(found) < 600 and time.monotonic() < deadline:
            message = results.poll(0.2)
            if message and not message.error():
                found.add(json.loads(message.value())["square"])
            if len(found) >= 300 and not was_killed:
                process.kill()
                process.wait()
                was_killed = True
                for number in range(300, 600):
                    producer.produce("numbers", json.dumps({"number": number}), key=str(number))
                producer.flush(15)
                process = subprocess.Popen(program, stdout=log, stderr=log)
        assert found == {number * number for number in range(600)}, (tmp_path / "log").read_text()[-3000:]
    finally:
        process.kill()
        process.wait()
        results.close()


def test_lag_counts_partitions_that_nobody_has_read(make_broker):
    broker = make_broker(**PROPERTIES)
    at = ("-b", broker.bootstrap)
    assert needletail("topic", "create", "halves", "--partitions", "2", *at).returncode == 0
    producer = Producer({"bootstrap.servers": broker.bootstrap})
    for number in range(30):
        producer.produce("halves", b"%d" % number, partition=number % 3 and 1)
    assert producer.flush(15) == 0
    assert needletail("group", "reset", "half", "--topic", "halves", "--partition", "0", "--to", "end", *at).returncode == 0
    lags = [json.loads(line) for line in needletail("group", "lag", "half", "--json", *at).stdout.splitlines()]
    assert [(one["committed"], one["lag"]) for one in lags] == [(10, 0), (None, 20)]
