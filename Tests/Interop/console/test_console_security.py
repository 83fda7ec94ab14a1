"""Changing SCRAM users, ACLs and quotas through the HTTP API and the console."""

from contextlib import nullcontext

import pytest
from playwright.sync_api import expect

from Support.broker import eventually
from Support.clients.browser import Console, chromium
from Support.clients.http_api import API, basic
from Support.cluster import logged
from Support.faults.isolation import HAS_NAMESPACES, private_network
from Support.servers.secured import SecuredCluster, password

MARKUP = "<img src=x onerror=alert(1)><b>\"'&amp;/+"
SECRET = "s3cr3t-pw"
ACL = {"principal": "User:*", "host": "*", "permission": "ALLOW", "operation": "ALL"}
ACL |= {"resourceType": "GROUP", "patternType": "LITERAL", "resourceName": "*"}
ON_CLUSTER = {"resourceType": "CLUSTER", "resourceName": "kafka-cluster"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    # Chromium aborts its requests whenever an interface appears, and tests in other workers create some.
    with private_network() if HAS_NAMESPACES else nullcontext():
        cluster = SecuredCluster(tmp_path_factory.mktemp("console-security"))
        try:
            yield cluster.start()
        finally:
            cluster.shut_down()


@pytest.fixture
def api(cluster):
    return API(cluster.servers[0].http_port, basic("admin", password("admin")))


def quota(name, kind="user", **values):
    return {"entity": [{"type": kind, "name": name}], "values": values}


def test_a_user_is_created_changed_and_deleted_without_showing_the_password(api, cluster):
    user = {"name": "erin", "password": SECRET}
    assert api.send("PATCH", "users", user).error == (404, "RESOURCE_NOT_FOUND")
    created = api.call("POST", "users", user | {"iterations": 5000})
    assert [credential["iterations"] for credential in created["credentials"]] == [5000, 5000]
    assert api.send("POST", "users", user).error == (409, "DUPLICATE_RESOURCE")
    assert api.call("PATCH", "users", user | {"password": SECRET + "2"}) == created
    assert api.items("users", search="erin") == [created]
    unterminated = f'{{"password": "{SECRET}'.encode()
    for body in [user | {"name": "User:x"}, {"name": "x", "password": SECRET + "\n"}, unterminated]:
        refused = api.send("POST", "users", body)
        assert refused.status == 400 and SECRET not in str(refused.json)

    api.call("POST", "acls", ACL | ON_CLUSTER | {"principal": "User:erin", "operation": "ALTER"})
    erin = API(api.port, basic("erin", SECRET + "2"))
    assert erin.send("DELETE", "users", name="erin").error == (409, "OWN_USER")
    erin.call("DELETE", "users", name="erin", force="true")
    assert api.send("DELETE", "users", name="erin").status == 404
    eventually(lambda: logged(cluster.servers[0], "audit=change", "listener=HTTP", "principal=User:erin"))
    assert not any(logged(server, SECRET) for server in cluster.servers)


def test_deleting_an_acl_spares_those_that_its_wildcards_cover(api):
    named = ACL | {"resourceName": "g"}
    others = [ACL | {"principal": "User:x"}, ACL | {"host": "127.0.0.1"}, ACL | {"operation": "READ"}]
    others += [ACL | {"permission": "DENY"}, named, named | {"patternType": "PREFIXED"}]
    for acl in [ACL, *others]:
        assert api.call("POST", "acls", acl) == acl
    for omitted in ACL:
        assert api.send("DELETE", "acls", **{key: ACL[key] for key in ACL if key != omitted}).status == 400
    for acl in [ACL, *others]:
        before = api.items("acls")
        api.call("DELETE", "acls", **acl)
        assert api.items("acls") == [other for other in before if other != acl]
    assert api.send("DELETE", "acls", **ACL).status == 404


def test_an_acl_that_would_never_match_is_refused(api):
    mistakes = [{"principal": "x"}, {"principal": "user:x"}, {"host": "localhost"}, {"operation": "WRITE"}]
    mistakes += [{"patternType": "PREFIXED"}, {"resourceType": "TOPIC", "resourceName": "a*"}]
    for mistake in mistakes:
        assert api.send("POST", "acls", ACL | mistake).status == 400, mistake


def test_a_quota_change_keeps_the_values_that_it_omits(api):
    api.call("PATCH", "quotas", quota("quinn", producer_byte_rate=1000, request_percentage=12.5))
    api.call("PATCH", "quotas", quota("quinn", producer_byte_rate=None))
    mistakes = [quota(name, producer_byte_rate=1) for name in ("", "*", "User:quinn")]
    mistakes += [quota("quinn"), quota("quinn", producer_byte_rate=0), quota("quinn", connection_creation_rate=1)]
    for mistake in [*mistakes, quota("localhost", "ip", connection_creation_rate=1)]:
        assert api.send("PATCH", "quotas", mistake).status == 400, mistake
    assert api.items("quotas", search="quinn") == [quota("quinn", request_percentage=12.5)]


def test_a_caller_who_may_only_describe_changes_nothing(api, cluster):
    acl = api.call("POST", "acls", ACL | ON_CLUSTER | {"principal": "User:alice", "operation": "DESCRIBE"})
    api.call("POST", "users", {"name": "kept", "password": SECRET})
    alice = API(api.port, basic("alice", password("alice")))
    for response in [
        alice.send("POST", "users", {"name": "new", "password": SECRET}),
        alice.send("PATCH", "users", {"name": "kept", "password": SECRET}),
        alice.send("DELETE", "users", name="kept"),
        alice.send("POST", "acls", ACL),
        alice.send("DELETE", "acls", **acl),
        alice.send("PATCH", "quotas", quota("kept", producer_byte_rate=1)),
    ]:
        assert response.error == (403, "CLUSTER_AUTHORIZATION_FAILED")
    eventually(lambda: logged(cluster.servers[0], "audit=denial", "listener=HTTP", "principal=User:alice"))


def test_the_pages_create_edit_and_delete(api, cluster):
    def submit(opener, values, confirm=None):
        console.click(opener)
        console.fill(values)
        console.confirm(confirm or opener)

    def delete(label):
        console.click(label)
        expect(console.dialog).to_contain_text(MARKUP)
        assert console.page.locator("b, img[src=x]").count() == 0
        console.confirm(label)
        console.expect_text("No matches")

    with chromium() as browser:
        console = Console(browser, cluster.servers[0].http)
        console.open("users?search=img")
        console.log_in("admin", password("admin"))
        submit("Create user", {"Name": MARKUP, "Password": "first", "Repeat the password": "first"})
        submit("Change password", {"Password": SECRET, "Repeat the password": SECRET})
        assert API(api.port, basic(MARKUP, SECRET)).get("session")["principal"] == f"User:{MARKUP}"
        delete("Delete user")

        console.open("acls?search=img")
        console.click("Add ACL")
        console.fill({"Principal": MARKUP, "Resource type": "Cluster"})
        console.click("Add ACL")
        expect(console.dialog.get_by_role("alert")).to_contain_text("must be TYPE:NAME")
        console.fill({"Principal": f"User:{MARKUP}"})
        expect(console.dialog.get_by_label("Operation")).to_have_value("DESCRIBE")
        console.confirm("Add ACL")
        console.expect_rows("ACLs", ["Operation", "Resource name"], [("Describe", "kafka-cluster")])
        delete("Delete ACL")

        console.open("quotas?search=img")
        submit("Set quota", {"User": MARKUP, "Produce (bytes/s)": 1000}, "Save quota")
        submit("Edit quota", {"Produce (bytes/s)": "", "Fetch (bytes/s)": 2**20}, "Save quota")
        console.expect_rows("Quotas", ["Limits"], [("consumer_byte_rate 1 MiB/s",)])
        delete("Delete quota")
        assert console.errors == []
