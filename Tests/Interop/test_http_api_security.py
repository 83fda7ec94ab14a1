"""Who may use the HTTP API: origins, exposure without authentication, logins, ACLs, quotas and the audit log."""

import urllib.error
import urllib.request

import pytest

from broker import eventually
from cluster import logged
from http_api import API, basic
from secured import SecuredCluster, password

RECORD = {"value": "x"}


def test_foreign_origins_and_rebound_names_are_refused(make_broker):
    server = make_broker(**{"http.allowed.hosts": "console.example"})
    port = server.http_port
    for headers, code in [
        ({"origin": "http://evil.example"}, "ORIGIN_NOT_ALLOWED"),
        ({"origin": "null"}, "ORIGIN_NOT_ALLOWED"),
        ({"origin": f"http://127.0.0.1:{port + 1}"}, "ORIGIN_NOT_ALLOWED"),
        ({"origin": "https://console.example:8443"}, "ORIGIN_NOT_ALLOWED"),
        ({"sec-fetch-site": "cross-site"}, "ORIGIN_NOT_ALLOWED"),
        ({"host": f"evil.example:{port}", "origin": f"http://evil.example:{port}"}, "HOST_NOT_ALLOWED"),
        ({"host": "127.0.0.1.evil.example"}, "HOST_NOT_ALLOWED"),
    ]:
        assert API(port, headers).send("POST", "topics", {"name": "a"}).error == (403, code), headers
    for headers in [{"origin": f"http://127.0.0.1:{port}"}, {"origin": "https://console.example"}, {"host": "[::1]:1"}]:
        assert API(port, headers).get("topics")["total"] == 0

    rebound = {"host": "evil.example", "x-needletail-admin": "1"}
    assert urllib.request.urlopen(urllib.request.Request(f"{server.http}/health", headers=rebound)).status == 200
    headers = rebound | {"origin": "http://evil.example"}
    with pytest.raises(urllib.error.HTTPError, match="403"):
        urllib.request.urlopen(urllib.request.Request(f"{server.http}/quorum/snapshot", b"", headers))


def test_without_authentication_another_address_serves_only_what_metrics_show(make_broker):
    server = make_broker()
    api = API(server.http_port)
    api.call("POST", "topics", {"name": "orders"})
    # The broker trusts only literal loopback addresses. This spelling of 127.0.0.1 keeps the test off the network.
    server.properties["http.listener"] = f"[::ffff:127.0.0.1]:{server.http_port}"
    server.restart(clean=True)
    assert api.get("session")["restricted"] and api.get("topics")["total"] == 1
    assert api.get("cluster")["brokers"][0]["host"] is None
    for path, operations in api.get("openapi.json")["paths"].items():
        for method, operation in operations.items():
            if "x-access" not in operation:
                filled = path[1:].format(topic="orders", group="g", broker=1)
                assert api.send(method.upper(), filled).error == (403, "RESTRICTED"), filled
            assert method == "get" or operation.get("x-access") != "metrics"

    server.properties["http.api.allow.anonymous"] = "true"
    server.restart(clean=True)
    assert api.call("POST", "topics/orders/records", RECORD)["items"][0]["offset"] == 0
    server.properties["http.console.enable"] = "false"
    server.restart(clean=True)
    assert api.send("GET", "topics").error == (404, "NOT_FOUND")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    # The opt-in has no effect, because every client listener authenticates.
    cluster = SecuredCluster(tmp_path_factory.mktemp("secured"), {"http.api.allow.anonymous": "true"})
    try:
        cluster.start()
        for topic in ("open", "secret"):
            cluster.create(topic)
        cluster.tool("acl", "add", "--user", "alice", "--operation", "read", "--operation", "write", "--topic", "open")
        for server in cluster.servers:
            api = API(server.http_port, basic("alice", password("alice")))
            eventually(lambda api=api: api.get("topics")["total"] == 1, what="the ACLs")
        yield cluster
    finally:
        cluster.shut_down()


def as_user(cluster, user):
    return API(cluster.servers[0].http_port, basic(user, password(user)))


def audited(cluster, *parts):
    eventually(lambda: logged(cluster.servers[0], "listener=HTTP", *parts), what=f"an audit line with {parts}")


def test_a_login_is_required(cluster):
    port = cluster.servers[0].http_port
    assert API(port).send("GET", "topics").error == (401, "AUTHENTICATION_REQUIRED")
    assert API(port).get("session")["methods"] == ["password", "token"]
    assert API(port, basic("alice", "guess")).send("GET", "topics").error == (401, "AUTHENTICATION_FAILED")
    audited(cluster, "audit=authentication.failure", "user=alice")


def test_acls_and_the_audit_log_apply_across_brokers(cluster):
    alice = as_user(cluster, "alice")
    assert [(topic["name"], topic["sizeBytes"]) for topic in alice.items("topics")] == [("open", None)]
    records = [RECORD | {"partition": index} for index in range(3)]
    written = alice.send("POST", "topics/open/records", {"records": records})
    assert written.status == 200, written.json
    read = alice.get("topics/open/records")
    assert len(read["items"]) == 3, read
    clients = as_user(cluster, "admin").items("topics/open/clients")
    assert [client["principal"] for client in clients] == ["User:alice"]
    for path in ["topics/secret", "topics/secret/records", "topics/secret/tail", "topics/open/configs", "cluster"]:
        assert alice.send("GET", path).status == 403, path
    for path in ["traffic", "topics/open/clients", "znodes", "users", "acls", "quotas", "reassignments"]:
        assert alice.send("GET", path).status == 403, path
    assert alice.send("POST", "topics/secret/records", RECORD).status == 403
    assert alice.send("DELETE", "topics/open").status == 403
    assert alice.send("POST", "brokers/2/drain", {}).status == 403
    audited(cluster, "audit=denial", "principal=User:alice", "resource=secret")
    as_user(cluster, "admin").call("POST", "topics", {"name": "audited"})
    audited(cluster, "audit=change", "principal=User:admin", "resource=audited")


def test_a_produce_quota_throttles_with_429_and_spares_reads(cluster):
    cluster.tool("quota", "set", "--user", "admin", "--producer-byte-rate", 1000)
    admin = as_user(cluster, "admin")
    large = {"value": "x" * 100_000}
    eventually(lambda: admin.send("POST", "topics/secret/records", large).status == 429, timeout=30, what="a throttle")
    assert int(admin.send("POST", "topics/secret/records", large).headers["retry-after"]) > 0
    assert admin.get("topics/secret/records", limit=1)["items"][0]["valueSize"] == 100_000


def test_a_session_ends_at_logout_and_when_its_user_is_deleted(cluster):
    def log_in():
        port = cluster.servers[0].http_port
        token = API(port).call("POST", "session", {"username": "mallory", "password": password("mallory")})["token"]
        return API(port, {"authorization": f"Bearer {token}"})

    first, second = log_in(), log_in()
    first.call("DELETE", "session")
    assert first.send("GET", "topics").status == 401
    assert second.get("session")["principal"] == "User:mallory"
    cluster.tool("user", "delete", "mallory")
    eventually(lambda: second.send("GET", "topics").status == 401, what="the end of the session")
