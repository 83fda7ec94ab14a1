"""A member that uses its share session on several connections, as franz-go does."""

import copy

import pytest

from Support.broker import eventually, free_port
from Support.cluster import metric
from Support.formats.share_wire import (
    ACCEPT,
    RENEW,
    Client,
    Group,
    Session,
    Topic,
    deliveries,
    error,
    one_broker,
    tasks_in,
)
from Support.servers.secured import MODULES


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    yield from one_broker(tmp_path_factory.mktemp("connections"), {"num.network.threads": 3})


def reconnected(session, address=None):
    other = copy.copy(session)
    Client.__init__(other, address or session.topic.leader().address)
    return other


def test_a_session_continues_on_every_loop_and_outlives_those_connections(cluster):
    group, topic = Group(cluster), Topic(cluster)
    topic.fill(6)
    sessions = [Session(group, topic)]
    tasks = sessions[0].take(1)
    for _ in range(5):
        sessions.append(reconnected(sessions[-1]))
        sessions[-1].settle(tasks)
        tasks = sessions[-1].take(1, topics=[])
    assert sessions[0].acknowledge([]) == {"INVALID_SHARE_SESSION_EPOCH"}
    for session in sessions[1:]:
        session.disconnect()
    assert Session(group, topic).poll(wait_ms=300) == []
    sessions[0].epoch = sessions[-1].epoch
    sessions[0].settle(tasks)
    group.wait_for(topic, lag=0)


@pytest.mark.parametrize("ending", ["close", "disconnect"])
def test_the_end_of_a_session_releases_what_any_connection_has_acquired(cluster, ending):
    group, topic = Group(cluster), Topic(cluster)
    topic.fill(2)
    first = Session(group, topic)
    first.take(1)
    second = reconnected(first)
    second.take(1)
    if ending == "close":
        second.close()
    else:
        second.start_fetch(wait_ms=60_000)
        assert second.connection.is_silent()
        first.disconnect()
        assert tasks_in(second.receive()) == []
    assert sorted(deliveries(Session(group, topic).take(2))) == [(0, 2), (1, 2)]
    assert second.acknowledge([], shareSessionEpoch=9) == {"SHARE_SESSION_NOT_FOUND"}


def test_a_waiting_fetch_outlasts_an_acknowledgement_but_not_a_close(cluster):
    group, topic = Group(cluster), Topic(cluster)
    topic.fill(1)
    fetching = Session(group, topic)
    tasks = fetching.take(1)
    fetching.start_fetch(wait_ms=60_000)
    general = reconnected(fetching)
    accept = general.verdicts(tasks, ACCEPT)
    eventually(lambda: not general.acknowledge(accept, shareSessionEpoch=fetching.epoch), what="the fetch's epoch")
    assert fetching.connection.is_silent()
    general.close()
    assert tasks_in(fetching.receive()) == []


def test_a_new_session_replaces_the_old_one_and_survives_its_connection(new_cluster):
    cluster = new_cluster(1, {"group.share.max.share.sessions": 1}).start()
    group, topic = Group(cluster), Topic(cluster)
    topic.fill(2)
    old, new = Session(group, topic, "same"), Session(group, topic, "same")
    tasks = old.take(1) + new.take(1)
    old.disconnect()
    assert new.poll(wait_ms=300) == []
    new.settle(tasks)
    new.disconnect()
    eventually(lambda: metric(cluster.servers[0], "broker_share_sessions") == 0, what="the end of the session")


@pytest.mark.parametrize("ending", ["close", "disconnect"])
def test_the_end_of_a_new_session_releases_the_records_of_the_replaced_one(cluster, ending):
    group, topic = Group(cluster), Topic(cluster)
    topic.fill(2)
    old, new = Session(group, topic, "same"), Session(group, topic, "same")
    old.take(1)
    new.take(1)
    getattr(new, ending)()
    assert sorted(deliveries(Session(group, topic).take(2))) == [(0, 2), (1, 2)]


def test_another_principal_can_neither_use_nor_replace_a_session(new_cluster):
    login = f'{MODULES}.plain.PlainLoginModule required user_ann="pw";'
    cluster, port = new_cluster(1, {"sasl.enabled.mechanisms": "PLAIN", "sasl.jaas.config": login}), free_port()
    cluster.servers[0].properties["listeners"] += f",SASL_PLAINTEXT://127.0.0.1:{port}"
    group, topic = Group(cluster.start()), Topic(cluster)
    topic.fill(1)
    owner = Session(group, topic)
    tasks, ann = owner.take(1), reconnected(owner, ("127.0.0.1", port))
    ann.call("SaslHandshake", 1, mechanism="PLAIN")
    assert error(ann.call("SaslAuthenticate", 2, authBytes=b"\0ann\0pw")) == "NONE"
    assert ann.acknowledge(ann.verdicts(tasks, ACCEPT)) == {"SHARE_SESSION_NOT_FOUND"}
    assert ann.poll(shareSessionEpoch=0) == []
    ann.close()
    owner.settle(tasks)


def test_with_forwarding_any_broker_accepts_an_acknowledgement(new_cluster):
    cluster = new_cluster(3, {"request.forwarding": "always"}).start()
    group, topic = Group(cluster), Topic(cluster, [[2, 3]])
    fetching = Session(group, topic, server=cluster.servers[0])
    for offset, server in enumerate(cluster.servers):
        topic.fill(1)
        tasks, general = fetching.take(1), reconnected(fetching, server.address)
        assert deliveries(tasks) == [(offset, 1)]
        general.settle(tasks, RENEW)
        general.disconnect()
        assert Session(group, topic).poll(wait_ms=300) == []
        general = reconnected(general, server.address)
        general.settle(tasks)
        fetching.epoch = general.epoch
    group.wait_for(topic, lag=0)
