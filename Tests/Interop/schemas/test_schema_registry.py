"""The registry in a cluster: failovers, its topic, other registries, mirrors, restores and security."""

import json
import socket
import ssl
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from Support.broker import binary, eventually, needletail
from Support.clients.http_api import basic
from Support.clients.librdkafka import Producer
from Support.clients.registry import LISTENER, Registry, avro, enable, framed, send, start
from Support.cluster import logged, metric
from Support.features.mirroring import RunningMirror, mirror
from Support.features.tiering import leader, properties, wait_restore_point
from Support.ports import free_port
from Support.servers.secured import SecuredCluster, password, sasl_config, write_config

COMPACT = {"cleanup.policy": "compact"}


def write_as_another_registry(cluster, subject, number, schema):
    key = {"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1}
    value = {"subject": subject, "version": 1, "id": number, "schema": schema, "deleted": False}
    producer = Producer(
        cluster.client_config(
            {
                "compression.type": "gzip",
                "acks": 1,
                "enable.idempotence": False,
                "bootstrap.servers": cluster.servers[0].bootstrap,
            }
        )
    )
    assert send(producer, "_schemas", [json.dumps(value).encode()], key=json.dumps(key)) == [None]


def test_ids_are_unique_and_found_everywhere_through_a_failover(new_cluster):
    cluster = new_cluster(3)
    registries = start(cluster)

    def register(index):
        number = registries[index % len(registries)].register(f"s{index}", avro(f"R{index}"))
        for registry in registries:
            assert registry.get(f"schemas/ids/{number}")["schema"] == avro(f"R{index}")
        return number

    with ThreadPoolExecutor(6) as pool:
        ids = list(pool.map(register, range(30)))
        victim = leader(cluster, "_schemas")
        del registries[victim.number - 1]
        later = pool.map(register, range(30, 90))
        ids.append(next(later))
        cluster.crash(victim)
        assert sorted([*ids, *later]) == list(range(1, 91))

    # The id 1 is known in the default context, which must not hide the new one.
    assert registries[0].register(":.new:s", '"int"') == 1
    assert registries[1].get("schemas/ids/1", subject="s")["schema"] == '"int"'

    # Without a quorum, applications can still start with their known schemas.
    cluster.crash(cluster.running[1])
    assert registries[0].register("s0", avro("R0")) == ids[0]
    assert registries[0].get(f"schemas/ids/{ids[1]}")["subject"] == "s1"
    assert registries[0].get("subjects/s1/versions/latest")["id"] == ids[1] and len(registries[0].get("subjects")) == 91
    assert registries[0].get("config") == {"compatibilityLevel": "BACKWARD"}
    assert registries[0].code("GET", "config/s1") == 40408
    assert "may be missing" in cluster.tool("schema", "list")
    assert registries[0].code("GET", "schemas/ids/999") == 50001
    assert metric(cluster.running[0], "broker_registry_unavailable") == 1
    with ThreadPoolExecutor(1) as pool:
        deletion = pool.submit(
            needletail, "schema", "delete", "s0", "latest", "-b", cluster.running[0].bootstrap
        )
        time.sleep(0.5)
        cluster.start()
        assert deletion.result().returncode == 0


def test_the_topic_is_protected_also_by_brokers_without_the_listener(new_cluster):
    cluster = new_cluster(2)
    registry = enable(cluster.servers[1])
    cluster.start()
    Producer({"bootstrap.servers": cluster.servers[1].bootstrap}).list_topics("_schemas", 10)
    assert registry.get("subjects") == [] and "_schemas" not in cluster.topics()
    cluster.create("_schemas", [[1]], COMPACT)
    assert registry.register("s", '"int"') == 1
    assert "would lose all schemas" in cluster.tool("topic", "delete", "_schemas", code=1)
    assert "could lose schemas" in cluster.tool(
        "topic", "alter", "_schemas", "--config", "cleanup.policy=delete", code=1
    )
    assert "exactly one partition" in cluster.tool("topic", "alter", "_schemas", "--partitions", 2, code=1)
    eventually(lambda: len(cluster.topics()["_schemas"][0].isrs) == 2, what="a second replica")
    cluster.tool("topic", "delete", "_schemas", "--force")
    assert registry.get("subjects") == []
    # An unrelated topic of that name is left alone.
    cluster.create("_schemas", [[1]])
    assert "not compacted" in registry.send("POST", "subjects/s/versions", {"schema": '"int"'}).json["message"]


def test_another_registry_keeps_working_and_its_schemas_are_used(new_cluster):
    cluster = new_cluster(1).start()
    (server,) = cluster.servers
    cluster.create("_schemas", config=COMPACT)
    cluster.create("t", config={"value.schema.validation": "payload"})
    write_as_another_registry(cluster, "t-value", 40, '{"type": "int"}')
    producer = Producer(cluster.client_config({"enable.idempotence": False}))
    eventually(lambda: cluster.values("_schemas")[0], what="the commit of the acks=1 write")
    assert send(producer, "t", [framed(40, b"\2")]) == [None] and send(producer, "t", [framed(40)])[0]

    assert "would lose all schemas" in cluster.tool("topic", "delete", "_schemas", code=1)
    assert "reset to its default" in cluster.tool("topic", "alter", "t", "--delete-config", "value.schema.validation")

    registry = enable(server)
    server.restart()
    assert registry.register("t-value", '"int"') == 40 and registry.register("ours", '"long"') == 41
    write_as_another_registry(cluster, "theirs", 42, '"bytes"')
    assert registry.register("ours", '"double"') == 43
    write_as_another_registry(cluster, "clash", 43, '"null"')
    assert registry.get("subjects") == ["ours", "t-value", "theirs"]
    eventually(lambda: logged(server, "ERROR", "the id 43 already belongs to another schema"))
    assert metric(server, "broker_registry_ignored_records") == 1
    write_as_another_registry(cluster, "ours", 41, '"null"')
    eventually(lambda: b"long" in cluster.values("_schemas")[0][-1], what="the overwritten version again")


def test_an_uncommitted_record_keeps_its_id(new_cluster):
    cluster = new_cluster(
        3, {"min.insync.replicas": 2, "offsets.topic.replication.factor": 2, "broker.session.timeout.ms": 30_000}
    )
    registry = start(cluster)[0]
    follower = next(server for server in cluster.servers[1:] if server is not cluster.leader())
    cluster.create("_schemas", [[1, follower.number]], COMPACT)
    assert registry.register("first", '"int"') == 1
    follower.pause()
    write_as_another_registry(cluster, "theirs", 2, '"long"')
    threading.Timer(1, follower.resume).start()
    assert registry.register("ours", '"double"') == 3


def test_a_mirror_and_a_restore_keep_ids_and_guids(new_cluster, tmp_path):
    bucket = f"file://{tmp_path}/bucket"
    source, target, restored = new_cluster(1, properties(bucket)), new_cluster(1), new_cluster(1, properties(bucket))
    (original,), (copy,) = start(source), start(target)
    for name in "a", "b", "gone":
        original.register(name, avro(name))
    for permanent in "false", "true":
        original.call("DELETE", "subjects/gone", permanent=permanent)
    expected = original.get("schemas")
    with RunningMirror(source, target, tmp_path):
        eventually(lambda: copy.get("schemas") == expected, timeout=30, what="the mirrored schemas")
        assert copy.register("a", avro("a")) == 1
        assert copy.code("POST", "subjects/new/versions", {"schema": '"int"'}) == 42205
    mirror(source, target, "promote", "--quiet-for", "2s", "_schemas")
    assert copy.register("new", '"int"') >= 10_004

    wait_restore_point(source)
    source.close()
    (again,) = start(restored)
    restored.tool("cluster", "restore", "--from", bucket)
    eventually(lambda: again.send("GET", "schemas").json == expected, timeout=30, what="the restored schemas")
    assert again.register("new", '"int"') > 10_000


def test_tls_logins_acls_and_the_audit_log_are_the_brokers(tmp_path):
    cluster = SecuredCluster(tmp_path)
    for server in cluster.servers:
        server.properties["listener.security.protocol.map"] += ",HTTP:SSL"
    try:
        ports = [registry.port for registry in start(cluster)]
        context = ssl.create_default_context(cafile=cluster.client_config()["ssl.ca.location"])
        admin = Registry(ports[0], basic("admin", password("admin")), context)
        secret = admin.register("secret", avro("Secret"))
        holder = leader(cluster, "_schemas")
        other = cluster.servers[holder.number % 3]
        port = ports[other.number - 1]
        for headers in {}, basic("alice", "wrong"):
            assert Registry(port, headers, context).code("GET", f"schemas/ids/{secret}") == 401
        alice = Registry(port, basic("alice", password("alice")), context)
        cluster.tool(
            "acl", "add", "--user", "alice", "--operation", "write", "--topic", "/subjects/shop-", "--prefixed"
        )
        eventually(lambda: alice.code("POST", "subjects/shop-a/versions", {"schema": '"int"'}) == 200, what="the ACL")
        assert alice.get("subjects") == ["shop-a"]
        assert alice.code("GET", f"schemas/ids/{secret}") == alice.code("DELETE", "subjects/shop-a") == 40301
        assert alice.code("PUT", "config", {"compatibility": "NONE"}) == 40301
        cluster.tool("acl", "add", "--user", "alice", "--operation", "read", "--topic", "t")
        cluster.create("t")
        cluster.write("t", {0: [framed(secret)]})
        config = write_config(tmp_path / "alice", sasl_config(cluster.authority, "alice"))
        done = needletail("consume", "t", "--decode", "value", "-b", other.bootstrap, "--command-config", str(config))
        assert (done.returncode, done.stdout) == (1, "") and "ACLs do not allow" in done.stderr
        eventually(lambda: logged(holder, "audit=change", "User:alice", "/subjects/shop-a", "register version 1"))
        eventually(lambda: logged(other, "audit=denial", "User:alice", "/subjects/secret"))

        # ACLs for all topics give no way around a denial.
        for name in "payroll-value", "open-value":
            admin.register(name, avro("Record"))
        cluster.tool("acl", "add", "--user", "alice", "--operation", "all", "--topic", "payroll", "--deny")
        cluster.tool("acl", "add", "--user", "alice", "--operation", "all", "--topic", "*")
        eventually(lambda: alice.get("subjects") == ["open-value", "secret", "shop-a"])
        assert alice.code("DELETE", "subjects/payroll-value") == 40301
        cluster.tool("acl", "add", "--user", "alice", "--operation", "all", "--topic", "_schemas", "--deny")
        eventually(lambda: alice.get("subjects") == ["open-value", "shop-a"])
        assert alice.code("DELETE", "subjects/open-value") == 40301 and alice.register("shop-b", '"int"')
    finally:
        cluster.shut_down()


def test_http_takes_any_subject_and_host_name_but_no_other_web_site(make_broker):
    broker = make_broker(started=False)
    registry = enable(broker)
    broker.start()
    registry.register("a%2Fb+c%20%C3%A9", json.dumps({"type": "int", "note": "x" * 1_040_000}))
    assert Registry(registry.port, {"host": "registry.svc:8081"}).get("subjects") == ["a/b+c é"]
    for agent, status in {"Mozilla/5.0 PowerShell/7.4": 200, "Mozilla/5.0 Firefox/140": 403}.items():
        assert Registry(registry.port, {"host": "svc", "user-agent": agent}).code("GET", "subjects") == status
    assert registry.get("v1/metadata/id")["scope"]["clusters"]["kafka-cluster"]
    assert Registry(registry.port, {"origin": "http://example.org"}).code("DELETE", "config") == 403
    assert registry.code("GET", "subjects/%ff/versions") == 400
    assert registry.code("DELETE", "subjects//versions") == 404
    del broker.properties[LISTENER]
    assert "registry" not in broker.restart().ready


def test_dev_starts_although_the_registrys_port_is_taken(tmp_path):
    port = free_port()
    command = [binary(), "dev", "--data", tmp_path / "data", "--port", "0", "--registry-port", str(port)]
    with socket.create_server(("127.0.0.1", port)), subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as dev:
        try:
            moved = int(dev.stdout.readline().split("registry=127.0.0.1:")[1])
            assert moved != port and Registry(moved).register("s", '"int"') == 1
        finally:
            dev.kill()
