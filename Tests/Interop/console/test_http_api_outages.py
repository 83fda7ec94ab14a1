"""Reads and tails over HTTP while leaders change or are missing."""

import pytest

from Support.broker import eventually
from Support.clients.http_api import API
from Support.cluster import Cluster

VALUES = [str(number).encode() for number in range(10)]


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("outages"))
    try:
        yield cluster.start()
    finally:
        cluster.close()


@pytest.fixture
def cluster(shared):
    for server in shared.servers:
        if not server.is_alive():
            server.start()
    shared.wait_in_sync()
    return shared


def place(record):
    return record["partition"], record["offset"]


def test_paging_and_a_tail_continue_at_a_new_leader(cluster, topic):
    cluster.create(topic, [[3, 2, 1], [1, 2, 3]])
    cluster.write(topic, {0: VALUES, 1: VALUES})
    api, path = API(cluster.servers[0].http_port), f"topics/{topic}/records"
    first = api.get(path, limit=3)
    with api.tail(topic, **{"from": "earliest"}) as events:
        tailed = [next(events)["data"] for _ in range(20)]
        cluster.servers[2].kill()
        cluster.write(topic, {0: VALUES})
        tailed += [next(events)["data"] for _ in range(10)]
    expected = [(0, offset) for offset in range(20)] + [(1, offset) for offset in range(10)]
    assert sorted(map(place, tailed)) == expected
    assert sorted(map(place, first["items"] + api.items(path, limit=3, cursor=first["next"]))) == expected


def test_cursors_keep_the_place_of_a_partition_without_a_leader(cluster, topic):
    cluster.create(topic, [[1], [3]], {"min.insync.replicas": "1"})
    cluster.write(topic, {0: VALUES, 1: VALUES})
    api, path = API(cluster.servers[0].http_port), f"topics/{topic}/records"
    first = api.get(path, limit=3)
    cluster.servers[2].pause()
    try:
        second = api.get(path, cursor=first["next"])
    finally:
        cluster.servers[2].kill()
    assert second["unavailablePartitions"] == [1] and second["next"] is not None
    with api.tail(topic) as events:
        api.call("POST", path, {"value": "seen", "partition": 0})
        seen = next(events)

    cluster.servers[2].start()
    eventually(lambda: api.get(f"topics/{topic}/partitions")["items"][1]["endOffset"] == 10, 30, what="the leader")
    api.call("POST", path, {"value": "missed", "partition": 1})
    records = first["items"] + second["items"] + api.items(path, cursor=second["next"])
    assert sorted(map(place, records)) == [(partition, offset) for partition in (0, 1) for offset in range(11)]
    with API(api.port, {"last-event-id": seen["id"]}).tail(topic) as events:
        api.call("POST", path, {"value": "later", "partition": 1})
        assert next(events)["data"]["value"] == "missed"


def test_a_tail_reports_a_partition_while_it_cannot_be_read(cluster, topic):
    cluster.create(topic, [[1], [3]], {"min.insync.replicas": "1"})
    cluster.write(topic, {0: VALUES, 1: VALUES})
    with API(cluster.servers[0].http_port).tail(topic, ignoring="") as events:
        cluster.servers[2].kill()
        assert any(event["data"] == {"partitions": [1]} for event in events)
        cluster.servers[2].start()
        assert any(event["data"] == {"partitions": []} for event in events)


def test_a_produce_that_fails_in_different_ways_reports_each(cluster, topic):
    cluster.create(topic, [[1], [3]], {"min.insync.replicas": "1", "max.message.bytes": "200"})
    api = API(cluster.servers[0].http_port)
    cluster.servers[2].kill()
    records = [{"value": "x" * 1000, "partition": 0}, {"value": "x", "partition": 1}]
    response = api.send("POST", f"topics/{topic}/records", {"records": records})
    codes = [item["error"]["code"] for item in response.json["items"]]
    assert response.error == (422, "INCOMPLETE") and codes[0] == "MESSAGE_TOO_LARGE" != codes[1]
