"""Sarama and kafka-go: groups, transactions, and the logs that compaction, trimming and tiering leave."""

import itertools

import pytest
from confluent_kafka import TopicPartition

from Support.broker import eventually
from Support.clients.administration import result
from Support.clients.clients import CODECS
from Support.clients.go_clients import Delivery, GoClient, build_driver
from Support.clients.librdkafka import AdminClient, Producer
from Support.cluster import http_get, metric
from Support.features.monitoring import samples
from Support.features.tiering import EARLIEST, LATEST, TIERED, offset, properties, wait_evicted
from Support.formats.segments import partition_batches

SARAMA = ["sarama-default", "sarama-newest"]
sarama_only = pytest.mark.parametrize("library", SARAMA)
COMPACT = {"cleanup.policy": "compact", "segment.ms": 200, "delete.retention.ms": 200, "min.cleanable.dirty.ratio": 0}
DEADLINE = {"max.compaction.lag.ms": 200}
# Enough to read any of these logs a batch at a time, and then to wait for a second.
MAX_FETCHES = 30


@pytest.fixture
def driver():
    return build_driver()


@pytest.fixture(params=["kafka-go", *SARAMA])
def library(request):
    return request.param


@pytest.fixture
def cluster(new_cluster, tmp_path):
    cluster = new_cluster(1, properties(f"file://{tmp_path}/bucket")).start()
    cluster.create("t")
    return cluster


@pytest.fixture
def client(driver, library, cluster):
    return GoClient(driver, library, cluster.servers[0].bootstrap)


def write(cluster, *batches, idempotent=False, topic="t", partition=0, codec="none"):
    """Each batch is a dictionary of keys and values. Each call is a new producer."""
    config = {"enable.idempotence": idempotent, "linger.ms": 1000, "compression.type": codec}
    producer = Producer(cluster.client_config(config))
    producer.list_topics(topic, timeout=10)
    written = []

    def report(error, message):
        assert not error
        written.append(Delivery(partition, message.offset(), message.key().decode(), (message.value() or b"").decode()))

    for batch in batches:
        for key, value in batch.items():
            producer.produce(topic, value, key, partition, on_delivery=report)
        assert producer.flush(30) == 0
    return written


def alter(cluster, config):
    cluster.tool("topic", "alter", "t", *(f"--config={name}={value}" for name, value in config.items()))


def compact(cluster, remaining, config=None):
    """Waits until at most that many records are stored, and returns the record count of each batch."""
    end = offset(cluster, "t", LATEST)
    alter(cluster, COMPACT | (config or {}))

    def counts():
        try:
            batches = partition_batches(cluster.servers[0].partition_directory("t"))
        except FileNotFoundError:
            return None
        found = [batch.record_count for batch in batches]
        return batches and batches[-1].next_offset == end and sum(found) <= remaining and found

    return eventually(counts, 30, what="compaction")


def move_to_bucket(cluster):
    """A compacted topic stays on local disks, so this first turns compaction off."""
    alter(cluster, {"cleanup.policy": "delete", "retention.ms": -1})
    alter(cluster, TIERED)
    wait_evicted(cluster, "t")


def fetches(cluster):
    """The count of Fetch requests since the broker's start, and the seconds that they took."""
    page = samples(http_get(cluster.servers[0], "/metrics")[1])
    found = {sample.name: sample.value for sample in page if sample.labels == {"api": "fetch"}}
    return found.get("broker_request_seconds_count", 0), found.get("broker_request_seconds_sum", 0)


def check_follows(cluster, consumer, records):
    """The consumer delivers the records, waits in long polls, and continues with a later record."""
    consumer.expect(records)
    _, before = fetches(cluster)

    def has_waited_or_spun():
        count, seconds = fetches(cluster)
        consumer.expect(records)
        return seconds - before > 0.7 or count > MAX_FETCHES

    eventually(has_waited_or_spun, 20, 0.25, "long polls")
    assert fetches(cluster)[0] <= MAX_FETCHES, "the idle consumer spins"
    records = records + write(cluster, {"later": "1"})
    consumer.expect(records)
    return records


# Each of these functions prepares the log, and returns the records that remain.


def final_tombstone(cluster):
    """Without a deadline the last record stays. The removal of the other tombstone shows that both have expired."""
    records = write(cluster, {"a": "1"}, {"b": "1"}, {"c": "1"}, {"d": None}, {"c": None})
    assert compact(cluster, 3)[-1] == 1, "compaction removed the last record"
    return records[:2] + records[-1:]


def empty_tail(cluster):
    records = write(cluster, {"a": "1"}, {"b": "1"}, {"c": "1"}, {"c": None})
    assert compact(cluster, 2, DEADLINE)[-1] == 0
    return records[:2]


def long_empty_tail(cluster):
    tombstones = ({f"{batch}-{key}": None for key in range(1000)} for batch in range(5))
    records = write(cluster, {"a": "1"}, {"b": "1"}, *tombstones)
    assert compact(cluster, 2, DEADLINE)[-1] == 0
    return records[:2]


def shortened_last_batch(cluster):
    records = write(cluster, {"a": "1", "b": "1", "c": None, "d": None})
    assert compact(cluster, 2, DEADLINE) == [2]
    return records[:2]


def shortened_compressed_batches(cluster):
    """One is before two empty batches, and one ends the log. Each has lost its last hundred records."""
    tombstones = {f"key-{number}": None for number in range(100)}
    records = write(cluster, {"a": "x" * 500} | tombstones, codec="gzip")[:1]
    for _ in range(2):
        write(cluster, {"b": "old"}, idempotent=True)
    records += write(cluster, {"b": "x" * 500} | tombstones, codec="gzip")[:1]
    assert compact(cluster, 2, DEADLINE) == [1, 0, 0, 1]
    return records


def emptied(cluster):
    write(cluster, {"a": "1"}, {"b": "1"}, {"a": None}, {"b": None})
    compact(cluster, 0, DEADLINE)
    return []


def empty_batches_of_restarts(cluster):
    """Compaction keeps the header of each leader epoch's first batch."""
    records = write(cluster, {"a": "1"})
    for clean in (True, False, True):
        cluster.servers[0].restart(clean)
        write(cluster, {"b": "old"})
    records += write(cluster, {"b": "new"})
    assert (0, 0) in itertools.pairwise(compact(cluster, 2))
    return records


def empty_batches_of_producers(cluster):
    """Compaction keeps the header of each idempotent producer's last batch, here before and between the records."""
    records = []
    for key in "ab":
        for _ in range(2):
            write(cluster, {key: "old"}, idempotent=True)
        records += write(cluster, {key: "new"})
    assert compact(cluster, 2) == [0, 0, 1, 0, 0, 1]
    return records


def trimmed_within_a_batch(cluster):
    records = write(cluster, dict.fromkeys("abc", "1"), dict.fromkeys("def", "1"))
    admin = AdminClient(cluster.client_config())
    result(admin.delete_records([TopicPartition("t", 0, 4)]))
    assert offset(cluster, "t", EARLIEST) == 4
    return records[4:]


LOGS = [
    empty_tail,
    long_empty_tail,
    shortened_last_batch,
    shortened_compressed_batches,
    emptied,
    empty_batches_of_restarts,
    empty_batches_of_producers,
    trimmed_within_a_batch,
]


@pytest.mark.parametrize("prepare", [*LOGS, final_tombstone])
def test_a_local_log_is_read_once_through_a_restart(cluster, client, prepare):
    records = prepare(cluster)
    with client.consume("t") as consumer:
        records = check_follows(cluster, consumer, records)
        cluster.servers[0].restart()
        consumer.expect(records + write(cluster, {"restarted": "1"}))


@pytest.mark.parametrize("prepare", LOGS)
def test_a_log_in_the_bucket_is_read_once(cluster, client, prepare):
    records = prepare(cluster)
    move_to_bucket(cluster)
    server = cluster.servers[0].restart()
    before = metric(server, "broker_remote_downloaded_bytes_total")
    with client.consume("t") as consumer:
        check_follows(cluster, consumer, records)
    assert metric(server, "broker_remote_downloaded_bytes_total") > before


def test_a_read_committed_group_resumes_within_an_empty_tail(cluster, client):
    long_empty_tail(cluster)
    cluster.commit("g", "t", 2500)
    with client.consume("t", group="g", committed=True) as consumer:
        (later,) = check_follows(cluster, consumer, [])
        assert consumer.stop() == [later]
    assert cluster.committed("g", "t") == later.offset + 1


def test_records_of_every_codec_are_read_back(cluster, client):
    values = []
    for codec in CODECS:
        lines = [f"{codec}-{number}" * 20 for number in range(50)]
        client.run("produce", "t", lines, codec=codec)
        values += lines
    assert cluster.values("t") == {0: [value.encode() for value in values]}
    with client.consume("t") as consumer:
        consumer.expect([Delivery(0, index, value, value) for index, value in enumerate(values)])


def test_a_group_delivers_each_record_once_through_rebalances_and_a_restart(cluster, client):
    cluster.create("shared", [[1], [1]])
    admin, records = AdminClient(cluster.client_config()), []

    def shares():
        members = result(admin.describe_consumer_groups(["g"])).members
        return [len(member.assignment.topic_partitions) for member in members]

    def write_and_await_commits():
        for partition in range(2):
            records.extend(write(cluster, dict.fromkeys("abc", "1"), topic="shared", partition=partition))
        end = len(records) // 2
        eventually(lambda: all(cluster.committed("g", "shared", p) == end for p in range(2)), 40, 0.2, "commits")

    with client.consume("shared", group="g") as first:
        write_and_await_commits()
        with client.consume("shared", group="g") as second:
            eventually(lambda: shares() == [1, 1], 30, what="a partition for each member")
            write_and_await_commits()
            assert len(first.stop()) == 9
            eventually(lambda: shares() == [2], 30, what="both partitions for the remaining member")
            write_and_await_commits()
            cluster.servers[0].restart()
            cluster.wait_ready()
            write_and_await_commits()
            delivered = first.delivered() + second.stop()
    assert all(record in delivered for record in records) and all(record in records for record in delivered)
    # A commit on a connection that the restart has closed fails, and kafka-go then reads those records again.
    assert all(delivered.count(record) == 1 for record in records if record.offset < 9)


# kafka-go has no transactional producer.
@sarama_only
@pytest.mark.parametrize("place", ["local", "compacted", "bucket"])
def test_only_committed_transactions_take_effect(cluster, client, place):
    client.run("transact", "t", ["commit 1 a", "abort 2 b"], group="g")
    cluster.servers[0].restart()
    assert cluster.committed("g", "t") == 1
    client.run("transact", "t", ["commit 3 c", "abort 4 d"], group="g")
    assert cluster.committed("g", "t") == 3
    eventually(lambda: offset(cluster, "t", LATEST) >= 8, what="the last marker")
    records = [Delivery(0, m.offset(), m.key().decode(), m.value().decode()) for m in cluster.read("t")[0]]
    assert [record.value for record in records] == ["a", "c"]
    if place == "compacted":
        compact(cluster, 5, DEADLINE)
    elif place == "bucket":
        move_to_bucket(cluster)
    cluster.servers[0].restart()
    with client.consume("t", committed=True) as consumer:
        check_follows(cluster, consumer, records)


@sarama_only
def test_a_reset_to_the_oldest_offset_rewinds_a_group(cluster, client):
    """Sarama commits its constant for the oldest offset, -2."""
    records = write(cluster, dict.fromkeys("abc", "1"))
    cluster.commit("g", "t", 3)
    client.run("rewind", "t", group="g")
    cluster.servers[0].restart()
    assert cluster.committed("g", "t") < 0
    with client.consume("t", group="g") as consumer:
        check_follows(cluster, consumer, records)
