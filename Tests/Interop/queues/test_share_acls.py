"""ACLs of queues, and `acl check` against the broker's own decisions."""

import pytest

from Support.formats.share_wire import (
    Group,
    Session,
    Topic,
    call,
    dead_letter_topic,
    deliveries,
    error,
    one_broker,
    tasks_in,
)
from Support.servers.secured import AUTHORIZER

DEAD_LETTERS = "errors.deadletterqueue.topic.name"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    properties = {"authorizer.class.name": AUTHORIZER, "allow.everyone.if.no.acl.found": "true"}
    yield from one_broker(tmp_path_factory.mktemp("acls"), properties)


def denial(cluster, verb, operation, *resource):
    cluster.tool("acl", verb, "--user", "ANONYMOUS", "--deny", "--operation", operation, *resource)


@pytest.mark.parametrize("kind", ["topic", "group"])
def test_a_waiting_fetch_gets_nothing_after_a_revocation(cluster, kind):
    group, topic = Group(cluster), Topic(cluster)
    resource = (f"--{kind}", (topic if kind == "topic" else group).name)
    cluster.tool("acl", "add", "--user", "ANONYMOUS", "--operation", "all", *resource)
    session = Session(group, topic)
    topic.put(b"before")
    session.settle(session.take(1))
    session.start_fetch(wait_ms=9000)
    denial(cluster, "add", "read", *resource)
    topic.put(b"after")
    assert tasks_in(session.receive()) == []
    denial(cluster, "remove", "read", *resource)
    assert deliveries(Session(group, topic).take(1)) == [(1, 1)]


@pytest.mark.parametrize("api", ["AlterConfigs", "IncrementalAlterConfigs"])
def test_only_a_change_of_the_dead_letter_topic_needs_write(cluster, api):
    owner, other = Group(cluster), Group(cluster)
    dead = dead_letter_topic(owner)
    denial(cluster, "add", "write", "--topic", dead.name)

    def choose(group):
        configs = [{"name": DEAD_LETTERS, "value": dead.name}]
        resources = [{"resourceType": 32, "resourceName": group.name, "configs": configs}]
        return error(call(cluster.running[0], api, 1, resources=resources)["responses"][0])

    assert (choose(owner), choose(other)) == ("NONE", "TOPIC_AUTHORIZATION_FAILED")


def test_acl_check_knows_the_alternative_permissions(cluster):
    topic = Topic(cluster)
    check = ("acl", "check", "--user", "ANONYMOUS", "--operation")
    grant = ("acl", "add", "--user", "ANONYMOUS", "--cluster", "--operation")
    cluster.tool(*grant, "alter")
    denial(cluster, "add", "delete", "--topic", topic.name)
    cluster.tool(*check, "delete", "--topic", topic.name, code=1)
    cluster.tool(*grant, "all")
    cluster.tool(*check, "delete", "--topic", topic.name)
    topic.delete()
    denial(cluster, "add", "idempotent-write", "--cluster")
    assert "may write to a topic" in cluster.tool(*check, "idempotent-write", "--cluster")
    assert error(call(cluster.running[0], "InitProducerId", 2, transactionalId=None)) == "NONE"
