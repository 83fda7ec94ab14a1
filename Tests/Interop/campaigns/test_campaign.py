"""Clients write for as long as brokers are killed, all at once too, paused and cut off: nothing is lost, doubled or reordered.

Each campaign goes on for half a minute; `REPLICATION_SECONDS=300` makes it longer.
"""

import asyncio
import os
import random
import subprocess
import time
from contextlib import ExitStack

import aiokafka
import kafka
import pytest

from Support.faults import netns
from Support.broker import eventually
from Support.ensemble import is_reference
from Interop.cluster.test_replication import PARTITIONS, Load, bootstrap, create, is_whole, read

pytestmark = pytest.mark.skipif(is_reference(), reason="ZooKeeper has no topics")
SECONDS = float(os.environ.get("REPLICATION_SECONDS", "25"))
PROPERTIES = {
    "default.replication.factor": 3, "min.insync.replicas": 2, "broker.session.timeout.ms": 2000,
    "broker.heartbeat.interval.ms": 400, "replica.high.watermark.checkpoint.interval.ms": 300}


class PythonLoad(Load):
    """With kafka-python."""

    def run(self) -> None:
        producer = kafka.KafkaProducer(
            bootstrap_servers=self.bootstrap, enable_idempotence=True, request_timeout_ms=3000, delivery_timeout_ms=120_000,
            retry_backoff_ms=50, reconnect_backoff_ms=50, reconnect_backoff_max_ms=200, max_block_ms=60_000)
        number = 0
        while not self.is_over:
            partition = number % PARTITIONS
            sent = producer.send(self.topic, str(number).encode(), partition=partition)
            sent.add_callback(lambda done, number=number: self.take(done.partition, done.offset, number))
            sent.add_errback(lambda error: self.failed.update([type(error).__name__]))
            number += 1
            time.sleep(0.001)
        producer.flush(120)
        producer.close()


class AsyncLoad(Load):
    """With aiokafka."""

    def run(self) -> None:
        asyncio.run(self.send())

    async def send(self) -> None:
        producer = aiokafka.AIOKafkaProducer(
            bootstrap_servers=self.bootstrap, enable_idempotence=True, request_timeout_ms=3000, retry_backoff_ms=50)
        # aiokafka has no delivery timeout, and drops a batch that finds no leader within the request timeout.
        producer._message_accumulator._batch_ttl = 120
        await producer.start()
        number, under_way = 0, []
        while not self.is_over:
            under_way.append((number, await producer.send(self.topic, str(number).encode(), partition=number % PARTITIONS)))
            number += 1
            await asyncio.sleep(0.001)
        for number, sent in under_way:
            try:
                done = await sent
                self.take(done.partition, done.offset, number)
            except aiokafka.errors.KafkaError as error:
                self.failed[type(error).__name__] += 1
        await producer.stop()


LOADS = {"numbers": Load, "of-kafka-python": PythonLoad, "of-aiokafka": AsyncLoad}


def faults(hosts: netns.Hosts | None) -> list[str]:
    return ["kill", "kill", "pause", "isolate", "mute", "deafen"] if hosts else ["kill", "kill", "pause"]


def fail_and_heal(ensemble, hosts: netns.Hosts | None, chance: random.Random) -> str:
    ensemble.check_alive()
    victims = chance.sample(ensemble.servers, chance.choice([1, 1, 1, 2, len(ensemble.servers)]))
    fault = chance.choice(faults(hosts))
    if fault == "pause":
        victims[0].pause()
        time.sleep(chance.uniform(0.1, 3))
        victims[0].resume()
    elif fault == "kill":
        for server in victims:
            server.kill()
        time.sleep(chance.uniform(0, 1))
        ensemble.start()
    else:
        getattr(hosts, fault)(victims[0].number - 1)
        time.sleep(chance.uniform(0.5, 4))
        hosts.wait_for_dropped_packet()
        hosts.heal()
    return fault


def campaign(ensemble, hosts: netns.Hosts | None = None) -> None:
    chance = random.Random(7)
    for topic in LOADS:
        create(ensemble, topic)
    end = time.monotonic() + SECONDS
    with ExitStack() as stack:
        loads = [stack.enter_context(load(ensemble, topic)) for topic, load in LOADS.items()]
        unused = set(faults(hosts))
        while time.monotonic() < end or unused:
            time.sleep(chance.uniform(0.2, 1.5))
            unused.discard(fail_and_heal(ensemble, hosts, chance))
        eventually(lambda: all(is_whole(ensemble, topic) for topic in LOADS), 40, what="all replicas in sync")
    for load in loads:
        assert load.count() > 100, load.topic
        load.check()
    found = read(bootstrap(ensemble), "numbers")
    for partition, records in found.items():
        done = subprocess.run(
            ["kcat", "-C", "-e", "-q", "-b", bootstrap(ensemble), "-t", "numbers", "-p", str(partition), "-f", "%o %s\n"],
            capture_output=True, text=True, timeout=60)
        assert done.stdout == "".join(f"{offset} {value}\n" for offset, value in sorted(records.items())), done.stderr


def test_three_brokers_on_one_host(make_ensemble):
    campaign(make_ensemble(3, properties=PROPERTIES))


@pytest.mark.skipif(netns.is_possible() is not None, reason=netns.is_possible() or "")
def test_five_brokers_on_hosts_of_their_own(make_ensemble):
    hosts = netns.Hosts(5)
    try:
        campaign(make_ensemble(5, hosts=hosts.addresses, prefixes=hosts.prefixes, properties=PROPERTIES), hosts)
    finally:
        hosts.close()
