"""Commands whose change is applied, and whose connection then breaks before the response."""

from contextlib import closing

import pytest

from Support.clients.commands import Commands, run
from Support.cluster import Cluster
from Support.proxies.broker_proxy import BrokerProxy, ZooKeeperProxy
from Support.releases.stored_data import WITH_ACLS

CREATE_TOPICS, CREATE_ACLS, DELETE_ACLS = 19, 30, 31
DELETE, SET_DATA, CREATE = 2, 5, 15


@pytest.fixture(scope="module")
def proxies(tmp_path_factory):
    with closing(Cluster(tmp_path_factory.mktemp("lost"), 1, WITH_ACLS)) as cluster:
        server = cluster.servers[0]
        with BrokerProxy(server) as kafka, ZooKeeperProxy(server) as znodes:
            cluster.start()
            yield kafka, znodes


def run_losing(proxy, api, command, code=0):
    lost = []

    def lose_first(found, frame):
        if found == api and not lost:
            lost.append(frame)
            raise ConnectionResetError
        return frame

    proxy.edit_response = lose_first
    done = run(*command.split(), "-z" if isinstance(proxy, ZooKeeperProxy) else "-b", proxy.bootstrap, code=code)
    assert lost
    return done.stderr


def test_a_change_that_is_found_in_place_succeeds_with_a_warning(proxies):
    proxy, acl = proxies[0], "--user ann --topic t --operation read"
    cli = Commands(proxy.bootstrap)
    assert "a response was lost" in run_losing(proxy, CREATE_TOPICS, "topic create t")
    assert "lost" not in cli("topic", "create", "t").stderr
    run_losing(proxy, CREATE_ACLS, f"acl add {acl}")
    assert len(cli.objects("acl", "list")) == 1
    assert "a response was lost" in run_losing(proxy, DELETE_ACLS, f"acl remove {acl}")
    assert "no ACL matches" in cli("acl", "remove", *acl.split()).stderr


def test_a_znode_write_fails_only_if_its_outcome_is_unknown(proxies):
    proxy = proxies[1]
    run_losing(proxy, CREATE, "znode create /a/b --parents")
    run_losing(proxy, CREATE, "znode create /a/c --if-not-exists")
    run_losing(proxy, SET_DATA, "znode set /a/b x")
    run_losing(proxy, DELETE, "znode delete /a/b")
    for api, command in (
        (CREATE, "create /a/lock"),
        (CREATE, "create /a/n --sequential"),
        (SET_DATA, "set /a/c x --if-version 0"),
    ):
        assert "check whether the write was applied" in run_losing(proxy, api, f"znode {command}", code=69)
    assert [name[0] for name in run("znode", "ls", "/a", "-z", proxy.bootstrap).stdout.split()] == ["c", "l", "n"]
