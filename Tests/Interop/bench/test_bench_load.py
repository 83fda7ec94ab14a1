"""The load generator with many producers and keys, its interrupts and its bottleneck warning."""

import json
import signal
import subprocess
import time

import pytest
from confluent_kafka import TopicPartition
from kafka.partitioner.default import murmur2

from Support.broker import Broker, binary, needletail
from Support.clients.bench_runs import measure, started
from Support.clients.librdkafka import AdminClient, Producer


def bench(broker: Broker, topic: str, workload: str) -> tuple[dict, str]:
    where = ("-b", broker.bootstrap, "--topic", topic, "--create-topic")
    done = needletail("bench", *workload.split(), *where, "--json=-")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout), done.stderr


@pytest.mark.parametrize("mode", ["", "--like-client"])
def test_many_producers_with_many_keys_deliver_every_record(broker: Broker, topic: str, mode: str) -> None:
    # Only records that arrive before the last one is sent are measured, and first appends are slower.
    load = "--producers 50 --keys 100000 --partitions 100 --rate 500 --records 500"
    result, _ = bench(broker, topic, f"end-to-end {mode} {load}")
    assert result["recordsInAll"] == result["recordsAcknowledged"] == 500
    assert result["latencyMs"]["of"] == "end to end" and result["latencyMs"]["count"] > 0


def test_each_group_reads_every_record(broker: Broker, topic: str) -> None:
    load = "end-to-end --like-client --groups 3 --consumers 2 --partitions 4 --records 2000"
    assert needletail("bench", *load.split(), "-b", broker.bootstrap).returncode == 64
    result, _ = bench(broker, topic, f"{load} --temporary-topic")
    assert result["recordsAcknowledged"] == 2000 and result["recordsInAll"] == 6000 and result["requests"] >= 6


def test_repeated_batches_hold_exactly_the_requested_records(broker: Broker, topic: str) -> None:
    result, _ = bench(broker, topic, "produce --like-client --producers 3 --partitions 4 --records 10001")
    read = ["kcat", "-b", broker.bootstrap, "-C", "-t", topic, "-e", "-q", "-X", "check.crcs=true", "-f", "%p %S\n"]
    records = subprocess.check_output(read, timeout=60, text=True).splitlines()
    assert result["recordsInAll"] == len(records) == 10001
    assert set(records) == {f"{partition} 1024" for partition in range(4)}


@pytest.mark.parametrize("workload", ["produce", "produce --compression lz4", "end-to-end --compression lz4"])
def test_prebuilt_batches_carry_the_keys_of_their_partition(broker: Broker, topic: str, workload: str) -> None:
    load = "--producers 2 --keys 1000 --partitions 3 --records 600 --record-size 8 --batch-bytes 1KiB"
    bench(broker, topic, f"{workload} {load}")
    read = ["kcat", "-b", broker.bootstrap, "-C", "-t", topic, "-c", "600", "-f", "%p %k\n"]
    records = [line.split() for line in subprocess.check_output(read, timeout=30).splitlines()]
    assert len({key for _, key in records}) > 50
    for partition, key in records:
        assert int(key.removeprefix(b"key-")) < 1000
        assert (murmur2(key) & 0x7FFFFFFF) % 3 == int(partition)


def test_a_single_key_goes_to_a_single_partition(broker: Broker, topic: str) -> None:
    bench(broker, topic, "produce --keys 1 --partitions 4 --records 8 --batch-bytes 100")
    read = ["kcat", "-b", broker.bootstrap, "-C", "-t", topic, "-c", "8", "-f", "%p\n"]
    assert len(set(subprocess.check_output(read, timeout=30).split())) == 1


@pytest.mark.parametrize("mode", ["--keys 100 --partitions 3", "--like-client"])
def test_producers_take_turns(broker: Broker, topic: str, mode: str) -> None:
    result, _ = bench(broker, topic, f"produce {mode} --producers 10 --rate 10 --duration 250ms")
    assert result["books"]["scheduled"] == 3


def test_a_run_that_ends_in_its_warmup_warns(broker: Broker, topic: str) -> None:
    assert "nothing was measured" in bench(broker, topic, "produce --records 1 --warmup 1m")[1]


def test_consume_stops_at_its_record_limit_and_skips_transaction_markers(broker: Broker, topic: str) -> None:
    bench(broker, topic, "produce --records 5 --batch-bytes 100")
    producer = Producer({"bootstrap.servers": broker.bootstrap, "transactional.id": topic})
    producer.init_transactions(20)
    for _ in range(2):
        producer.begin_transaction()
        producer.produce(topic, b"value")
        producer.commit_transaction(20)
    assert measure(f"consume --topic {topic} --records 3", broker.bootstrap)["records"] == 3
    assert measure(f"consume --topic {topic}", broker.bootstrap)["records"] == 7


def test_consume_continues_when_the_oldest_records_are_deleted(broker: Broker, topic: str) -> None:
    bench(broker, topic, "produce --records 5 --batch-bytes 100")
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    load = f"consume --topic {topic} --duration 2s --fetch-min-bytes 1000000 --fetch-wait-ms 50"
    with started(load, broker.bootstrap) as run:
        run.wait_for_records()
        for deletion in admin.delete_records([TopicPartition(topic, 0, 2)]).values():
            deletion.result()
        assert run.result()["errors"] == {}


def test_a_saturated_client_warns(broker: Broker, topic: str) -> None:
    # The buffer holds over a million of these records, so the client does not wait for the broker.
    load = "--record-size 1 --compression gzip --producers 4 --duration 500ms"
    result, errors = bench(broker, topic, f"produce --like-client {load}")
    assert result["clientBottleneck"] and result["own"]["busyFraction"] >= 0.9
    assert "the client is the bottleneck" in errors and result["warnings"][0] in errors


def test_an_idle_client_does_not_warn_and_counts_the_warmup_separately(broker: Broker, topic: str) -> None:
    result, errors = bench(broker, topic, "produce --like-client --rate 10 --records 9 --warmup 200ms")
    assert (result["clientBottleneck"], result["warnings"], errors) == (False, [], "")
    assert result["warmupRecords"] + result["recordsInAll"] == 9


@pytest.mark.parametrize(("duration", "pause"), [("10m", 0), ("500ms", 0.3)], ids=["measuring", "draining"])
def test_sigint_ends_a_run_with_a_result(broker: Broker, topic: str, duration: str, pause: float) -> None:
    # The fetch never fills, so the run ends with records outstanding.
    load = "--producers 50 --keys 100000 --rate 100 --fetch-min-bytes 1000000 --fetch-wait-ms 25000 --record-size 8"
    command = [binary(), "bench", "end-to-end", "-b", broker.bootstrap, "--topic", topic, "--create-topic"]
    command += [*load.split(), "--warmup=200ms", f"--duration={duration}", "--progress", "--json=-"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        try:
            assert "records" in process.stderr.readline()
            time.sleep(pause)
            process.send_signal(signal.SIGINT)
            output, _ = process.communicate(timeout=8)
        finally:
            process.kill()
    assert process.returncode == 130 and json.loads(output)["interrupted"]
