"""A broker on a modelled volume whose bandwidth cannot carry the records twice."""

import json
import random
import time
from contextlib import ExitStack, contextmanager
from urllib.request import urlopen

import pytest
from confluent_kafka import OFFSET_BEGINNING, TopicPartition

from Support.broker import eventually, needletail
from Support.clients.clients import create_topic
from Support.clients.librdkafka import Consumer, Producer
from Support.cluster import SHORT_WAITS
from Support.faults.isolation import copied_mounts
from Support.faults.modelled_volume import Profile, VolumeUnavailable, modelled_volume

# Small enough for a busy machine to saturate it.
NARROW = Profile(16_000_000, 3000, 0.0012)
PARTITIONS = 6
RECORD_BYTES = 8000
SMALL = {"log.dir.min.free.bytes": 8 << 20, "log.dir.throttle.free.bytes": 8 << 20, "log.journal.max.bytes": 16 << 20}


def enter_volume(stack, file_system):
    try:
        return stack.enter_context(modelled_volume(NARROW, 2 << 30, file_system))
    except VolumeUnavailable as reason:
        pytest.skip(str(reason))


@contextmanager
def broker_on_volume(make_broker, file_system):
    with ExitStack() as stack:
        volume = enter_volume(stack, file_system)
        broker = make_broker(log_dirs=[volume.path / "data"], **SMALL)
        stack.callback(broker.kill)
        create_topic(broker.bootstrap, "t", partitions=PARTITIONS)
        yield broker, volume


class Load:
    """Keeps 128 KB in flight to each partition, which is too little to bypass the journal on an idle disk."""

    def __init__(self, broker):
        self.acknowledged = {}
        self._in_flight = [0] * PARTITIONS
        self._producer = Producer({"bootstrap.servers": broker.bootstrap, "acks": "all", "linger.ms": 0, "retries": 0})

    def run_until(self, condition, seconds):
        deadline = time.monotonic() + seconds
        while not condition():
            assert time.monotonic() < deadline
            pause = time.monotonic() + 0.25
            while time.monotonic() < pause:
                self._fill()

    def _fill(self):
        for partition in range(PARTITIONS):
            while self._in_flight[partition] < 16:
                self._in_flight[partition] += 1
                self._producer.produce("t", random.randbytes(RECORD_BYTES), partition=partition,
                                       on_delivery=self._delivered)
        self._producer.poll(0.01)

    def _delivered(self, error, message):
        self._in_flight[message.partition()] -= 1
        if error is None:
            self.acknowledged[message.partition(), message.offset()] = hash(message.value())

    def stop(self):
        self._producer.purge()
        self._producer.flush(10)


def await_single_writes(load, volume):
    """Returns during a second in which the device has written less than 1.5 bytes per byte."""
    samples = []

    def is_cheap():
        samples.append((volume.usage().written_bytes, len(load.acknowledged) * RECORD_BYTES))
        (written, records), (written_now, records_now) = samples[max(0, len(samples) - 5)], samples[-1]
        return len(samples) >= 5 and written_now - written < 1.5 * (records_now - records)

    load.run_until(is_cheap, 60)


def stored(broker):
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "g", "enable.partition.eof": True})
    consumer.assign([TopicPartition("t", partition, OFFSET_BEGINNING) for partition in range(PARTITIONS)])
    found, ends = {}, set()
    while len(ends) < PARTITIONS:
        message = consumer.poll(60)
        assert message is not None
        if message.error():
            ends.add(message.partition())
        else:
            found[message.partition(), message.offset()] = hash(message.value())
    consumer.close()
    return found


@pytest.mark.parametrize("file_system", ["ext4", "xfs"])
def test_records_that_left_the_journal_survive_power_cuts(make_broker, file_system):
    acknowledged = {}
    with broker_on_volume(make_broker, file_system) as (broker, volume):
        for _ in range(3):
            load = Load(broker)
            await_single_writes(load, volume)
            volume.cut_power()
            broker.kill()
            load.stop()
            assert acknowledged.keys().isdisjoint(load.acknowledged)
            acknowledged |= load.acknowledged
            volume.remount()
            broker.start(60)
        assert acknowledged.items() <= stored(broker).items()


@pytest.mark.parametrize("file_system", ["ext4", "xfs"])
def test_a_volume_recovers_from_a_power_cut_while_another_namespace_has_its_mount(file_system):
    with ExitStack() as stack:
        volume = enter_volume(stack, file_system)
        stack.enter_context(copied_mounts())
        (volume.path / "synced").write_text("kept")
        volume.sync()
        volume.cut_power()
        volume.remount()
        assert (volume.path / "synced").read_text() == "kept"
        (volume.path / "new").write_text("writable")


def test_status_and_metrics_say_when_the_disk_is_the_limit(make_broker):
    with broker_on_volume(make_broker, "xfs") as (broker, _):
        def notes():
            done = needletail("cluster", "status", "--json", "--bootstrap", broker.bootstrap)
            assert done.returncode == 0, done.stdout
            return [note["code"] for note in json.loads(done.stdout)["notes"]]

        def gauge(name):
            with urlopen(f"{broker.http}/metrics", timeout=30) as page:
                lines = [line for line in page if line.startswith(b"broker_log_dir_%s{" % name.encode())]
            return float(lines[0].split()[-1]) if lines else 0  # There is none before the first sample.

        assert "disk_saturated" not in notes()
        load = Load(broker)
        load.run_until(lambda: gauge("saturation_ratio") > 0.6, 120)
        assert "disk_saturated" in notes()
        assert gauge("bandwidth_bytes") == pytest.approx(NARROW.bytes_per_second, rel=0.2)
        load.stop()
        eventually(lambda: "disk_saturated" not in notes(), 60)


def test_a_deep_pipeline_is_not_read_faster_than_the_volume_writes(make_broker):
    with broker_on_volume(make_broker, "xfs") as (broker, _):
        acknowledged = []
        producer = Producer({"bootstrap.servers": broker.bootstrap, "acks": "all", "batch.size": 500_000})
        for _ in range(2000):
            producer.produce("t", bytes(100_000), partition=0, on_delivery=lambda error, _: acknowledged.append(error))
        while len(acknowledged) < 400:
            producer.poll(0.1)
        accepted = sum(path.stat().st_size for path in broker.log_dirs[0].glob("t-0/*.log"))
        producer.poll(0.1)
        assert accepted - 100_000 * len(acknowledged) < 25_000_000
        producer.purge()


@pytest.mark.parametrize("acks, config", [(1, {}), (0, {}), ("all", {"write_caching": "true"})])
def test_a_producer_that_does_not_wait_for_the_disk_is_slowed_to_it(make_broker, acks, config):
    with broker_on_volume(make_broker, "xfs") as (broker, volume):
        create_topic(broker.bootstrap, "flood", partitions=PARTITIONS, **config)
        errors, baseline, ahead = [], volume.usage().written_bytes, [0]
        producer = Producer({"bootstrap.servers": broker.bootstrap, "acks": acks, "retries": 0})
        for number in range(2000):
            producer.produce("flood", bytes(100_000), partition=number % PARTITIONS,
                             on_delivery=lambda error, _: errors.append(error))
        while producer.flush(0.05):
            accepted = sum(path.stat().st_size for path in broker.log_dirs[0].glob("flood-*/*.log"))
            ahead.append(accepted - (volume.usage().written_bytes - baseline))
        assert set(errors) == {None}
        assert max(ahead) < 5 * NARROW.bytes_per_second


@pytest.mark.parametrize("acks, config", [("all", {}), (1, {}), ("all", {"write_caching": "true"})])
def test_a_small_producer_is_not_held_while_others_fill_the_volume(make_broker, acks, config):
    with broker_on_volume(make_broker, "xfs") as (broker, _):
        create_topic(broker.bootstrap, "flood", partitions=4, **config)
        floods = [Producer({"bootstrap.servers": broker.bootstrap, "acks": acks}) for _ in range(4)]
        for partition, flood in enumerate(floods):
            for _ in range(100):
                flood.produce("flood", bytes(900_000), partition=partition)
        small = Producer({"bootstrap.servers": broker.bootstrap, "acks": 1, "linger.ms": 0})
        eventually(lambda: floods[0].flush(0) < 85, 60)
        for _ in range(40):
            small.produce("t", b"x", partition=0)
            assert small.flush(30) == 0
        assert floods[0].flush(0) > 0
        for flood in floods:
            flood.purge()


@pytest.mark.parametrize("absence", ["pause", "restart"])
def test_a_returning_replica_copies_no_faster_than_its_volume_writes(new_cluster, absence):
    def copied():
        return sum(path.stat().st_size for path in follower.log_dirs[0].glob("t-0/*.log"))

    with ExitStack() as stack:
        volume = enter_volume(stack, "xfs")
        cluster = new_cluster(3, SHORT_WAITS | SMALL | {"broker.session.timeout.ms": 6000})
        follower = cluster.servers[2]
        follower.log_dirs = [volume.path / "data"]
        follower.properties["log.dirs"] = str(follower.log_dirs[0])
        stack.callback(follower.kill)
        cluster.start().create("t", [[1, 3]], {"min.insync.replicas": "1"})
        cluster.write("t", {0: [b"first"]})
        follower.pause() if absence == "pause" else follower.stop()
        eventually(lambda: cluster.topics()["t"][0].isrs == [1], 60)
        cluster.write("t", {0: [bytes(100_000)] * 1500})
        baseline = volume.usage().written_bytes
        follower.resume() if absence == "pause" else follower.start(60)
        ahead = []
        while (size := copied()) < 150_000_000:
            ahead.append(size - (volume.usage().written_bytes - baseline))
            assert len(ahead) < 2400
            time.sleep(0.05)
        assert max(ahead) < 60_000_000
        cluster.wait_in_sync()
