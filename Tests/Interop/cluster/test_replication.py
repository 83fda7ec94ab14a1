"""Partitions with three replicas: what is acknowledged stays, whoever dies."""

import re
import shutil
import threading
import time
from collections import Counter, defaultdict

import pytest
from confluent_kafka import KafkaException, TopicPartition
from confluent_kafka.admin import NewTopic

from Support.broker import eventually, needletail
from Support.clients.end_offsets import end_offset, is_end, offset_range
from Support.clients.librdkafka import AdminClient, Consumer, Producer
from Support.ensemble import is_reference

pytestmark = pytest.mark.skipif(is_reference(), reason="ZooKeeper has no topics")
PARTITIONS = 4


@pytest.fixture
def trio(make_ensemble):
    ensemble = make_ensemble(3, properties={
        "default.replication.factor": 3, "min.insync.replicas": 2, "broker.session.timeout.ms": 2000,
        "broker.heartbeat.interval.ms": 400, "replica.high.watermark.checkpoint.interval.ms": 300})
    create(ensemble, "numbers")
    return ensemble


def bootstrap(ensemble) -> str:
    return ",".join(server.bootstrap for server in ensemble.servers)


def create(ensemble, name: str, partitions: int = PARTITIONS, **config) -> None:
    admin = AdminClient({"bootstrap.servers": bootstrap(ensemble)})
    for future in admin.create_topics([NewTopic(name, partitions, config=config)]).values():
        future.result(15)


def partitions(ensemble, topic: str = "numbers"):
    alive = next(server for server in ensemble.servers if server.is_alive())
    return AdminClient({"bootstrap.servers": alive.bootstrap}).list_topics(topic, timeout=10).topics[topic].partitions.values()


def is_whole(ensemble, topic: str = "numbers", factor: int = 3) -> bool:
    try:
        return all(len(partition.isrs) == factor and partition.leader > 0 for partition in partitions(ensemble, topic))
    except KafkaException:
        return False  # A broker with stale metadata closes its clients' connections.


def test_deleted_records_stay_deleted_with_the_next_leader(trio):
    """Nobody writes meanwhile: the followers are told all the same."""
    producer = Producer({"bootstrap.servers": bootstrap(trio)})
    for number in range(100):
        producer.produce("numbers", b"%d" % number, partition=0)
    assert producer.flush(15) == 0
    admin = AdminClient({"bootstrap.servers": bootstrap(trio)})
    admin.list_topics("numbers", timeout=10)  # A client without metadata may wait for its one-second timer.
    place = TopicPartition("numbers", 0, 100)
    start = time.monotonic()
    assert admin.delete_records([place], request_timeout=10, operation_timeout=8)[place].result(15).low_watermark == 100
    assert time.monotonic() - start < 3
    leader = next(partition.leader for partition in partitions(trio) if partition.id == 0)
    trio.servers[leader - 1].kill()
    consumer = Consumer({"bootstrap.servers": bootstrap(trio), "group.id": "none"})
    eventually(lambda: any(partition.id == 0 and partition.leader not in (leader, -1) for partition in partitions(trio)), 15, what="another leader")
    assert offset_range(consumer, "numbers", 0) == (100, 100)
    consumer.close()


class Load:
    """An idempotent producer that numbers its records, and remembers what was acknowledged, and where."""

    def __init__(self, ensemble, topic: str = "numbers"):
        self.topic, self.bootstrap = topic, bootstrap(ensemble)
        self.acknowledged: dict[int, list[tuple[int, int]]] = defaultdict(list)
        self.failed: Counter = Counter()
        self.last, self.silence = time.monotonic(), 0.0
        self.is_over = False
        self.thread = threading.Thread(target=self.run)

    def __enter__(self) -> "Load":
        self.thread.start()
        return self

    def __exit__(self, *_) -> None:
        self.is_over = True
        self.thread.join()

    def run(self) -> None:
        """With confluent-kafka; who inherits uses another client."""
        producer = Producer({
            "bootstrap.servers": self.bootstrap, "enable.idempotence": True, "linger.ms": 2, "message.timeout.ms": 120_000,
            "request.timeout.ms": 3000, "socket.timeout.ms": 3000, "retry.backoff.ms": 20, "retry.backoff.max.ms": 100,
            "reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 100, "log_level": 0})
        number = 0
        while not self.is_over:
            for _ in range(20):
                try:
                    producer.produce(self.topic, str(number).encode(), partition=number % PARTITIONS, on_delivery=self.delivered)
                    number += 1
                except BufferError:
                    break
            producer.poll(0.005)
        assert producer.flush(120) == 0

    def delivered(self, error, message) -> None:
        if error:
            self.failed[error.name()] += 1
        else:
            self.take(message.partition(), message.offset(), int(message.value()))

    def take(self, partition: int, offset: int, number: int) -> None:
        now = time.monotonic()
        self.silence, self.last = max(self.silence, now - self.last), now
        self.acknowledged[partition].append((offset, number))

    def count(self) -> int:
        return sum(map(len, self.acknowledged.values()))

    def check(self) -> None:
        """Everything acknowledged is there, where it was said to be; nothing twice; all in the order in which it was sent.

        Of a batch whose own answer was an error, and which a later answer shows to be written, librdkafka tells no offset."""
        found = read(self.bootstrap, self.topic)
        counts = {index: (len(self.acknowledged.get(index, [])), len(records)) for index, records in found.items()}
        assert not self.failed, f"acknowledged and stored, by partition: {counts}"
        for index, records in self.acknowledged.items():
            values = [found[index][offset] for offset in sorted(found[index])]
            written = set(values)
            lost = [(offset, value) for offset, value in records
                    if (value not in written if offset is None else found[index].get(offset) != value)]
            assert not lost, f"partition {index} lost or changed {len(lost)} of {len(records)}: {lost[:5]}"
            assert values == sorted(set(values)), f"partition {index} has records twice, or in another order"


def read(servers: str, topic: str) -> dict[int, dict[int, int]]:
    consumer = Consumer({
        "bootstrap.servers": servers, "group.id": "none", "auto.offset.reset": "earliest", "enable.partition.eof": True,
        "enable.auto.commit": False, "log_level": 0})
    ends = [end_offset(consumer, topic, index) for index in range(PARTITIONS)]
    consumer.assign([TopicPartition(topic, index, 0) for index in range(PARTITIONS)])
    found: dict[int, dict[int, int]] = defaultdict(dict)
    ended: set[int] = set()
    deadline = time.monotonic() + 60
    while len(ended) < PARTITIONS:
        assert time.monotonic() < deadline, "the topic cannot be read to its end"
        message = consumer.poll(1)
        if message is None:
            continue
        if message.error():
            if is_end(message, ends[message.partition()]):
                ended.add(message.partition())
            continue
        ended.discard(message.partition())
        found[message.partition()][message.offset()] = int(message.value())
    consumer.close()
    return found


def test_replicas_have_the_same_bytes(trio):
    with Load(trio) as load:
        time.sleep(2)
    load.check()
    eventually(lambda: is_whole(trio), 10, what="all replicas in sync")

    def logs() -> set[tuple[bytes, ...]]:
        return {
            tuple(file.read_bytes().rstrip(b"\0") for file in sorted(server.log_dirs[0].glob("numbers-*/*.log")))
            for server in trio.servers}

    eventually(lambda: len(logs()) == 1, 10, what="equal files")


def test_a_killed_leader_is_replaced_at_once(trio):
    with Load(trio) as load:
        time.sleep(1)
        victim = next(server for server in trio.servers if server.number == next(iter(partitions(trio))).leader)
        victim.kill()
        time.sleep(3)
        silence = load.silence
        victim.start()
        eventually(lambda: is_whole(trio), 20, what="its replicas in sync")
    load.check()
    assert silence < 2.0, f"nothing was acknowledged for {silence:.2f} s"


def test_a_clean_restart_of_each_broker_is_invisible(trio):
    with Load(trio) as load:
        for server in trio.servers:
            time.sleep(0.5)
            assert server.stop() == 0
            server.start()
            eventually(lambda: is_whole(trio), 20, what="its replicas in sync")
    load.check()


def test_all_killed_at_once_come_back_with_everything(trio):
    with Load(trio) as load:
        for _ in range(2):
            time.sleep(1.5)
            for server in trio.servers:
                server.process.kill()
            for server in trio.servers:
                server.kill()
            trio.start()
            eventually(lambda: is_whole(trio), 30, what="all replicas in sync")
    load.check()


def test_a_replica_that_lost_its_log_gets_it_back_and_harms_nobody(trio):
    """Its directory is gone when all start anew: it must not lead with nothing and have the others cut theirs."""
    with Load(trio) as load:
        time.sleep(1)
    for server in trio.servers:
        server.kill()
    for index, server in enumerate(trio.servers):
        shutil.rmtree(server.log_dirs[0] / f"numbers-{index}")
    trio.start()
    eventually(lambda: is_whole(trio), 30, what="all replicas in sync")
    load.check()


def test_what_nobody_has_any_more_waits_for_a_word_and_then_goes_on(trio):
    """All copies of one partition are gone: nobody takes that for an empty partition, until an operator does."""
    with Load(trio):
        time.sleep(0.5)
    for server in trio.servers:
        server.kill()
    for server in trio.servers:
        shutil.rmtree(server.log_dirs[0] / "numbers-0")
    trio.start()

    def leaders() -> list[int]:
        return [partition.leader for partition in sorted(partitions(trio), key=lambda partition: partition.id)]

    eventually(lambda: all(leader > 0 for leader in leaders()[1:]), 30, what="leaders of the others")
    time.sleep(1)
    assert leaders()[0] == -1
    done = needletail("topic", "elect", "numbers", "--unclean", "-b", trio.servers[0].bootstrap)
    assert done.returncode == 0, done.stdout + done.stderr
    eventually(lambda: is_whole(trio), 30, what="all replicas in sync")
    producer = Producer({"bootstrap.servers": bootstrap(trio)})
    producer.produce("numbers", b"anew", partition=0)
    assert producer.flush(15) == 0


def test_a_replaced_disk_gets_its_replicas_back(trio):
    with Load(trio) as load:
        time.sleep(1)
        victim = trio.followers()[0]
        victim.kill()
        kept = (trio.leader().log_dirs[0] / "meta.properties").read_text()
        cluster = re.search(r"^cluster\.id=(.*)$", kept, re.M).group(1)
        victim.wipe()
        done = needletail("format", victim.write_properties(), "--cluster-id", cluster, "--no-initial-voters")
        assert done.returncode == 0, done.stdout + done.stderr
        victim.start(30)
        eventually(lambda: is_whole(trio), 30, what="all replicas in sync")
    load.check()


def test_partitions_move_while_they_are_written(trio):
    create(trio, "moving", 1)
    with Load(trio) as load:
        time.sleep(0.5)
        for target in ([1], [2, 3], [3, 1], [1, 2, 3]):
            done = reassign(trio, "numbers", target)
            assert done, target
    load.check()


def reassign(ensemble, topic: str, brokers: list[int]) -> bool:
    done = needletail("topic", "reassign", topic, "--replicas", ",".join(map(str, brokers)), "--wait", "-b", ensemble.servers[0].bootstrap)
    assert done.returncode == 0, done.stdout + done.stderr
    return all(sorted(partition.replicas) == sorted(brokers) for partition in partitions(ensemble, topic))
