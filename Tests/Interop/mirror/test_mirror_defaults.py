"""Without options, a copy is as safe as the target's own topics, and exit code 0 means that it is complete."""

import json

from Support.features.mirroring import mirror, rows, status, transactional_producer

PROMOTE = ("promote", "--all", "--quiet-for", "2s")


def test_skipped_records_fail_every_command_until_the_loss_is_accepted(new_cluster):
    source, target = new_cluster(1).start(), new_cluster(1).start()
    source.create("t")
    source.write("t", {0: [b"copied"]})
    mirror(source, target, "--once")
    source.write("t", {0: [b"skipped", b"kept"]})
    source.tool("topic", "trim", "t", "--before", 2, "--yes")

    # The promotion finds the gap itself, and the later commands find its stored fault.
    assert "nothing was promoted" in mirror(source, target, *PROMOTE, code=1)
    source.tool("topic", "alter", "t", "--partitions", 2)
    assert "--accept-loss" in mirror(source, target, *PROMOTE, code=1)
    assert (status(target)["t"]["state"], status(target)["t"]["partitions"]) == ("mirroring", 1)
    assert "--accept-loss" in mirror(source, target, "--once", code=1)
    mirror(source, target, "status", "--check", code=1)

    mirror(source, target, "--once", "--accept-loss")
    assert "promoted t" in mirror(source, target, *PROMOTE, "--accept-loss")
    assert target.values("t")[0] == [b"kept"]


def test_one_pass_fails_behind_an_open_transaction_and_without_its_topic(new_cluster):
    source, target = new_cluster(1).start(), new_cluster(1).start()
    source.create("t")
    assert "no topic matches" in mirror(source, target, "--once", "--topic", "t", "--topic", "typo", code=1)
    assert target.topics() == {}
    producer = transactional_producer(source, "a")
    producer.begin_transaction()
    producer.produce("t", b"undecided")
    assert producer.flush(30) == 0
    source.write("t", {0: [b"acknowledged"]})
    assert "t-0: an open transaction holds back" in mirror(source, target, "--once", code=1)
    producer.commit_transaction(30)
    mirror(source, target, "--once")
    assert rows(target, "t") == rows(source, "t")


def test_a_single_broker_passes_on_neither_its_one_replica_nor_its_minimum(new_cluster):
    source = new_cluster(1, {"min.insync.replicas": 1}).start()
    target = new_cluster(3, {"default.replication.factor": 3, "min.insync.replicas": 2}).start()
    minimums = {"inherited": {}, "forced": {"min.insync.replicas": "1"}, "chosen": {"min.insync.replicas": "3"}}
    for topic, config in minimums.items():
        source.create(topic, config=config)
    mirror(source, target, "--once")
    mirror(source, target, *PROMOTE)
    for topic in minimums:
        described = json.loads(target.tool("topic", "describe", topic, "--json"))
        assert [len(partition["replicas"]) for partition in described["partitions"]] == [3]
        assert ("min.insync.replicas" in target.tool("topic", "describe", topic)) == (topic == "chosen")


def test_a_topic_keeps_more_replicas_than_the_targets_default(new_cluster):
    source, target = new_cluster(2).start(), new_cluster(2, {"default.replication.factor": 1}).start()
    source.tool("topic", "create", "t", "--replication-factor", 2, "--config", "min.insync.replicas=1")
    mirror(source, target, "--once")
    described = json.loads(target.tool("topic", "describe", "t", "--json"))
    assert {len(partition["replicas"]) for partition in described["partitions"]} == {2}
    assert "min.insync.replicas=1" in target.tool("topic", "describe", "t")
