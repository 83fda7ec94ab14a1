"""Readers of a new leader whose high watermark is still below the previous leader's."""

import struct
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from examples import totals
from Support.broker import eventually, needletail
from Support.clients import isolated_reader
from Support.clients.librdkafka import Producer
from Support.cluster import STEADY_ROLES
from Support.formats.share_wire import call
from Support.formats.wire import LIST_OFFSETS, Connection, string

OFFSET_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER = 78, 6


def latest_offset_error(server, topic):
    body = struct.pack(">ibi", -1, 0, 1) + string(topic) + struct.pack(">iiiq", 1, 0, -1, -1)
    with Connection((server.host, server.port)) as connection:
        response = connection.ask(LIST_OFFSETS, 5, body)
    return struct.unpack_from(">h", response, 16 + len(string(topic)))[0]


def delete_records(server, topic, before):
    topics = [{"name": topic, "partitions": [{"partitionIndex": 0, "offset": before}]}]

    result = call(server, "DeleteRecords", 2, topics=topics, timeoutMs=20_000)["topics"][0]["partitions"][0]
    return result["errorCode"], result["lowWatermark"]


@pytest.mark.parametrize("deletes", [False, True])
def test_requests_wait_for_the_high_watermark_of_a_new_leader(new_cluster, deletes):
    cluster = new_cluster(3, STEADY_ROLES).start()
    new_leader = cluster.servers[2]
    cluster.create("t1", [[3, 1, 2]])
    cluster.create("t2", [[3, 2, 1]])
    new_leader.stop()
    new_leader.start()
    cluster.wait_in_sync()
    paused, old_leader = sorted(cluster.servers[:2], key=lambda server: server is cluster.leader())
    topic, bootstrap = f"t{old_leader.number}", new_leader.bootstrap

    # An idle follower learns the high watermark up to 500 ms late, and a paused broker stays in the ISR.
    producer = Producer(cluster.client_config())
    producer.list_topics(topic, timeout=10)
    producer.produce(topic, "7", "key", 0)
    assert producer.flush(30) == 0
    paused.pause()
    with ThreadPoolExecutor() as pool:
        try:
            assert needletail("topic", "elect", topic, "-b", bootstrap).returncode == 0
            eventually(lambda: latest_offset_error(new_leader, topic) != NOT_LEADER_OR_FOLLOWER, what="the election")
            error = latest_offset_error(new_leader, topic)
            if error == 0:
                pytest.skip("the machine stalled, so the follower learned the high watermark before the election")
            assert error == OFFSET_NOT_AVAILABLE
            if deletes:
                reads = [pool.submit(delete_records, new_leader, topic, before) for before in (1, -1)]
            else:
                reads = [
                    pool.submit(lambda: needletail("consume", topic, "-b", bootstrap).stdout),
                    pool.submit(isolated_reader.read, "librdkafka", "read_committed", bootstrap, [topic]),
                    pool.submit(totals.read_totals, bootstrap, topic, 0),
                ]
            assert not wait(reads, timeout=2).done
        finally:
            paused.resume()
    if deletes:
        assert [read.result() for read in reads] == [(0, 1), (0, 1)]
        return
    printed, records, total = (read.result() for read in reads)
    assert (printed, total) == ("7\n", {b"key": 7})
    assert [record.value for record in records[topic]] == [b"7"]
