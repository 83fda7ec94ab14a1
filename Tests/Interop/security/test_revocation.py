"""Deleting a user ends its connections, tokens and ACLs on every broker. Kafka's request deletes only a credential."""

import json

import pytest

from Support.broker import eventually
from Support.clients.librdkafka import Consumer
from Support.cluster import logged
from Support.formats.scram_session import Session, can_log_in
from Support.servers.secured import SecuredCluster, password, sasl_config


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = SecuredCluster(tmp_path_factory.mktemp("secured"), {"allow.everyone.if.no.acl.found": "true"})
    try:
        yield cluster.start()
    finally:
        cluster.shut_down()


def set_password(cluster, user, verb="create", secret=None):
    path = cluster.directory / f"{user}.password"
    path.write_text(secret or password(user))
    cluster.tool("user", verb, user, "--password-file", path)
    for server in cluster.servers:
        eventually(lambda server=server: can_log_in(cluster.address("CLEAR", server), user, path.read_text()))


def new_token(cluster, user):
    token = json.loads(cluster.tool("user", "token", "create", "--owner", user, "--json").splitlines()[0])
    login = token["id"], token["secret"], True
    eventually(lambda: can_log_in(cluster.address("CLEAR"), *login))
    return login


def is_served(session):
    try:
        return session.ask("ApiVersions", 0)["errorCode"] == 0
    except OSError:
        return False


def test_a_deleted_user_loses_its_connections_tokens_and_acls(cluster):
    cluster.create("orders", [[1]])
    set_password(cluster, "shop")
    cluster.tool("acl", "add", "--user", "shop", "--topic", "orders", "--operation", "read")
    cluster.tool("acl", "add", "--user", "admin", "--topic", "orders", "--operation", "all")
    cluster.tool("acl", "add", "--user", "shop", "--topic", "salaries", "--operation", "all", "--deny")
    token = new_token(cluster, "shop")
    sessions = [Session(cluster.address("CLEAR", each), "shop", password("shop")) for each in cluster.servers]
    sessions.append(Session(cluster.address("CLEAR"), *token))
    consumer = Consumer(cluster.client_config(sasl_config(cluster.authority, "shop") | {"group.id": "shop"}))
    consumer.subscribe(["orders"])
    eventually(lambda: consumer.poll(0.1) is None and consumer.assignment(), 30)

    assert "1 ACL, 1 delegation token" in cluster.tool("user", "delete", "shop")
    assert "salaries" in cluster.tool("acl", "list", "--user", "shop")
    for session in sessions:
        with session:
            eventually(lambda session=session: not is_served(session))
    eventually(lambda: logged(cluster.servers[0], "principal=User:shop", "listener=CLIENT", "the user was deleted"))
    cluster.write("orders", {0: [b"secret"]})
    assert [record for record in consumer.consume(10, 1) if not record.error()] == []
    consumer.close()
    assert not can_log_in(cluster.address("CLEAR"), *token)
    set_password(cluster, "shop")
    with Session(cluster.address("CLEAR"), "shop", password("shop")) as successor:
        assert successor.ask("Metadata", 12, topics=[{"name": "orders"}])["topics"][0]["errorCode"] == 29


def test_a_broker_that_learns_of_a_deletion_and_a_new_user_at_once_closes_the_old_connection(cluster):
    set_password(cluster, "leaked")
    rows = map(json.loads, cluster.tool("cluster", "quorum", "--json").splitlines())
    leader = next(row["id"] for row in rows if row["role"] == "leader")
    late = next(server for server in cluster.servers[1:] if server.number != leader)
    with Session(cluster.address("CLEAR", late), "leaked", password("leaked")) as old:
        with Session(cluster.address("CLEAR"), "admin", password("admin")) as admin:
            late.pause()
            assert admin.ask("DeleteUser", 0, name="leaked")["errorCode"] == 0
            user = {"name": "leaked", "mechanism": 1, "iterations": 4096, "salt": b"s", "saltedPassword": bytes(32)}
            assert admin.ask("AlterUserScramCredentials", 0, upsertions=[user])["results"][0]["errorCode"] == 0
            late.resume()
        eventually(lambda: not is_served(old), 30)


def test_a_new_password_and_the_deletion_of_one_credential_end_nothing(cluster):
    set_password(cluster, "app")
    cluster.tool("acl", "add", "--user", "app", "--topic", "kept", "--operation", "read")
    token = new_token(cluster, "app")
    with Session(cluster.address("CLEAR"), "app", password("app")) as session:
        set_password(cluster, "app", "update", "another")
        cluster.tool("user", "delete", "app", "--mechanism", "SCRAM-SHA-256")
        eventually(lambda: not can_log_in(cluster.address("CLEAR"), "app", "another"))
        assert is_served(session)
        cluster.tool("user", "delete", "app", "--mechanism", "SCRAM-SHA-512")
        eventually(lambda: not is_served(session))
    assert can_log_in(cluster.address("CLEAR"), *token)
    assert "no password), 1 ACL, 1 delegation token" in cluster.tool("user", "delete", "app")
    assert "does not exist" in cluster.tool("user", "delete", "app")


def test_a_topic_does_not_open_to_everyone_with_its_last_user(cluster):
    cluster.create("private", [[1]])
    set_password(cluster, "owner")
    cluster.tool("acl", "add", "--user", "owner", "--topic", "private", "--operation", "read")
    cluster.tool("user", "delete", "owner")
    eventually(lambda: "User:owner" not in cluster.tool("acl", "list"))
    with Session(cluster.address("CLEAR"), "alice", password("alice")) as other:
        assert other.ask("Metadata", 12, topics=[{"name": "private"}])["topics"][0]["errorCode"] == 29


def test_a_password_in_the_configuration_is_named(cluster):
    assert "sasl.jaas.config still names mallory" in cluster.tool("user", "delete", "mallory")
