"""The load generator accounts for every record, also when brokers hang, die or lose data."""

import pytest
from confluent_kafka import TopicPartition

from Support.broker import needletail
from Support.clients.bench_runs import measure, started, workload_file
from Support.clients.librdkafka import AdminClient, Consumer, Producer
from Support.cluster import STEADY_ROLES


@pytest.mark.parametrize("command", ["produce", "produce --like-client", "end-to-end"])
def test_records_for_a_hung_broker_are_unfinished(make_broker, command):
    broker = make_broker()
    with started(f"{command} --create-topic --rate 100 --duration 3s --drain 200ms", broker.bootstrap) as run:
        run.wait_for_records()
        broker.pause()
        result = run.result(code=1)
    broker.resume()
    assert result["books"]["scheduled"] == 300
    assert result["failedRecords"] >= result["books"]["unfinished"] > 0
    assert any("of the 100 records/s asked for" in warning for warning in result["warnings"])


@pytest.mark.parametrize("command", ["produce", "produce --like-client", "end-to-end"])
def test_records_that_linger_are_not_behind_the_rate(broker, topic, command):
    load = "--create-topic --rate 100 --duration 500ms --record-size 100 --linger-ms 5000"
    result = measure(f"{command} --topic {topic} {load}", broker.bootstrap)
    assert result["books"]["acknowledged"] == 50
    assert not any("asked for" in warning for warning in result["warnings"])


def test_a_counted_run_ends_and_reports_when_its_broker_dies(make_broker):
    broker = make_broker()
    load = f"--like-client --rate 100 --records 9000 --drain 100ms --request-timeout 2000 --broker-pid {broker.pid}"
    with started(f"end-to-end --create-topic --delete-topic {load}", broker.bootstrap) as run:
        run.wait_for_records()
        broker.kill()
        result = run.result(code=1)
    for cause in ("no record was finished", "--broker-pid", "cannot delete"):
        assert cause in " ".join(result["errors"])


def test_a_paused_broker_does_not_hold_up_the_records_of_the_others(new_cluster):
    cluster = new_cluster(3, STEADY_ROLES | {"min.insync.replicas": 1})
    cluster.format()
    cluster.start()
    cluster.create("bench", [[1], [2], [3]])
    load = "produce --idempotent --keys 100 --rate 90 --duration 3s --drain 5s"
    with started(load, cluster.client_config()["bootstrap.servers"]) as run:
        run.wait_for_records()
        cluster.servers[2].pause()
        result = run.result(code=1)
    cluster.servers[2].resume()
    assert result["books"]["acknowledged"] >= 180 and 0 < result["failedRecords"] <= 90


@pytest.mark.parametrize("retries", [True, False])
def test_nothing_acknowledged_is_missing_after_a_kill(make_broker, tmp_path, retries):
    broker = make_broker(group_initial_rebalance_delay_ms=0)
    command = f"run {workload_file(tmp_path)}" if retries else "end-to-end --create-topic --idempotent"
    with started(f"{command} --rate 100 --duration 3s", broker.bootstrap) as run:
        run.wait_for_records()
        broker.restart()
        books = run.result(code=0 if retries else 1)["books"]
    assert books["received"] == books["acknowledged"] == 300 - books["failed"]
    assert books["reordered"] == 0


@pytest.mark.parametrize("mode", ["", "--like-client", "--record-size 8", "--record-size 8 --like-client"])
def test_two_runs_on_one_topic_count_only_their_own_records(broker, topic, mode):
    needletail("topic", "create", topic, "-b", broker.bootstrap)
    load = f"end-to-end --topic {topic} --rate 200 --records 100 --producers 3 --consumers 2 {mode}"
    with started(load, broker.bootstrap) as other:
        results = [measure(load, broker.bootstrap), other.result()]
    for result in results:
        assert result["recordsInAll"] == result["latencyMs"]["count"] == result["books"]["received"] == 100
        assert result["books"]["repeated"] == 0


def test_lost_repeated_and_reordered_records_are_counted(make_broker, tmp_path):
    broker = make_broker(group_initial_rebalance_delay_ms=0)
    config = {"bootstrap.servers": broker.bootstrap}
    shape = {"partitionsPerTopic": 1, "messageSize": 1024, "producerRate": 128, "consumerBacklogSizeGB": 2**-10}
    with started(f"run {workload_file(tmp_path, **shape)}", broker.bootstrap) as run:
        run.wait_for_records()
        # While the consumer is paused, ten records are deleted, and two of them and three others are appended again.
        admin, producer, consumer = AdminClient(config), Producer(config), Consumer(config | {"group.id": "copy"})
        (topic,) = [name for name in admin.list_topics(timeout=20).topics if name.startswith("bench-")]
        consumer.assign([TopicPartition(topic, 0, 8)])
        copies = consumer.consume(5, timeout=20)
        for deletion in admin.delete_records([TopicPartition(topic, 0, 10)]).values():
            deletion.result()
        for copy in copies:
            producer.produce(topic, copy.value())
        assert producer.flush(20) == 0
        consumer.close()
        books = run.result(code=1)["books"]
    assert (books["lost"], books["reordered"], books["repeated"], books["unread"]) == (8, 2, 3, 0)


def test_random_values_do_not_compress_and_consume_stops_at_its_count(broker, topic):
    load = "--create-topic --like-client --compression zstd --record-size 100 --records 1000"
    measure(f"produce --topic {topic} {load}", broker.bootstrap)
    result = measure(f"consume --topic {topic} --records 200 --partition-bytes 16KiB", broker.bootstrap)
    assert 200 <= result["records"] < 1000 and result["bytes"] > 95 * result["records"]
