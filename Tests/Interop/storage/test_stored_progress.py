"""A restart or a move resets no age, and repeats no finished work."""

import time

from Support.broker import eventually
from Support.clients.librdkafka import Producer
from Support.cluster import logged
from Support.formats.share_wire import Topic, call
from Support.formats.wire import Connection, batch


def producers(server, topic):
    response = call(server, "DescribeProducers", 0, topics=[{"name": topic.name, "partitionIndexes": [0]}])
    return {one["producerId"] for one in response["topics"][0]["partitions"][0]["activeProducers"]}


def test_a_moved_partition_knows_its_active_producers_and_no_expired_one(new_cluster):
    cluster = new_cluster(2, {"min.insync.replicas": 1, "log.retention.check.interval.ms": 100}).start()
    (old, new), topic = cluster.servers, Topic(cluster, config={"retention.ms": -1})
    active = batch([b"from 1970"], 2, 0, 0, timestamp=1)
    with Connection(old.address) as connection:
        cluster.tool("config", "set", "--cluster", "producer.id.expiration.ms=100")
        assert connection.produce(topic.name, 0, batch([b"expired"], 1, 0, 0)) == (0, 0)
        eventually(lambda: not producers(old, topic), 30)
        cluster.tool("config", "unset", "--cluster", "producer.id.expiration.ms")
        assert connection.produce(topic.name, 0, active) == (0, 1)
    cluster.tool("topic", "reassign", topic.name, "--partition", 0, "--replicas", 2)
    eventually(lambda: topic.leader() is new, 30)
    topic.wait_until_open(0)
    assert producers(new, topic) == {2}
    with Connection(new.address) as connection:
        assert connection.produce(topic.name, 0, active) == (0, 1)


def test_a_restart_does_not_roll_a_young_segment_of_a_producer_whose_clock_is_ahead(new_cluster):
    cluster = new_cluster(1, {"log.retention.check.interval.ms": 100, "log.cleaner.backoff.ms": 100}).start()
    server = cluster.servers[0]
    cluster.create("c", [[1]], {"cleanup.policy": "compact"})
    producer = Producer(cluster.client_config({}))
    producer.produce("c", b"value", b"key", timestamp=int(time.time() + 1) * 1000 + 1000)
    assert producer.flush(30) == 0
    server.stop()
    server.start()
    time.sleep(4)
    assert len(list(server.partition_directory("c").glob("*.log"))) == 1


def test_the_corruption_scan_continues_after_a_restart(new_cluster):
    cluster = new_cluster(1, {"log.scrub.interval.ms": 0}).start()
    server, topics = cluster.servers[0], [Topic(cluster, name=name) for name in ("a", "b", "c")]
    for topic, count in zip(topics, (1, 60, 1), strict=True):
        for value in [bytes(1_000_000)] * count + [bytes(5000)] * 3:
            topic.put(value)
    server.stop()
    for name in ("a", "c"):
        with next(server.partition_directory(name).glob("*.log")).open("r+b") as file:
            file.seek(1000)
            file.write(b"corrupt")

    def findings(name):
        return len(logged(server, "Found a corrupt batch", f"topic={name}"))

    # The scan reads 10 MB a second.
    server.properties["log.scrub.interval.ms"] = 12_000
    server.start()
    eventually((server.log_dirs[0] / "scrub-progress").exists, 60)
    server.kill()
    assert (findings("a"), findings("c")) == (1, 0)
    server.start()
    eventually(lambda: findings("c"), 60)
    found = logged(server, "Found a corrupt batch")
    assert "topic=c" in found[1], found
