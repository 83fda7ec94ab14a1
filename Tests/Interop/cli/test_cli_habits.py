"""Short options, units, several topics and --until; and what the CLI shares with the console."""

import json
import os
import resource
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from http.client import HTTPConnection

import pytest

from Support.broker import binary, eventually
from Support.clients.commands import Commands, run
from Support.clients.http_api import API
from Support.cluster import SHORT_WAITS
from Support.releases.stored_data import WITH_ACLS


@pytest.fixture
def cli(broker):
    return Commands(broker.bootstrap)


def test_configs_take_durations_and_sizes(cli, topic):
    cli(
        "topic",
        "create",
        topic,
        "-r",
        1,
        "-c",
        "retention.ms=7d",
        "-c",
        "segment.bytes=1.5MiB",
        "-c",
        "segment.ms=90000",
    )
    cli("config", "set", "--topic", topic, "retention.bytes=2TB")
    for wrong in "retention.ms=7x", "retention.ms=0.1ms", "retention.ms=1GB", "retention.bytes=7d":
        units = "ms, s, m, h and d" if ".ms=" in wrong else "GiB and TiB"
        assert units in cli("topic", "alter", topic, "-c", wrong, code=1).stderr
    assert "GiB and TiB" in cli("cluster", "rebalance", "--rate", "5mb", code=64).stderr
    shown = cli("topic", "describe", topic).stdout
    assert all(f"={number}" in shown for number in (604800000, 1572864, 90000, 2 * 10**12))
    cli("produce", topic, "--header", "timeout.ms=7d", stdin="x\n")
    assert cli.records(topic)[0]["headers"][0]["value"] == "7d"


def test_properties_on_the_command_line_override_the_file(broker, tmp_path):
    (file := tmp_path / "client.properties").write_text("security.protocol=SSL\n")
    command = ("cluster", "brokers", "-X", f"bootstrap.servers={broker.bootstrap}")
    assert broker.bootstrap in run(*command, "--command-config", file, "-X", "security.protocol=plaintext").stdout
    assert "acks has no effect" in run(*command, "-Xacks=1").stderr
    assert "-X: security.protocl" in run(*command, "-X", "security.protocl=SSL", code=1).stderr
    assert "hunter2" not in run(*command, "-X", "hunter2", code=64).stderr


def test_consume_reads_several_topics_up_to_an_offset_or_a_time(cli, topic):
    names = {"a": topic + "-a", "b": topic + "-b"}
    for prefix, name in names.items():
        cli("topic", "create", name, "-p", 1, "-c", "retention.ms=-1")
        cli.write(name, *({"value": f"{prefix}{n}", "timestamp": 1000 * (n + 1)} for n in range(3)))

    def read(*options):
        return " ".join(sorted(cli("consume", *names.values(), *options).stdout.split()))

    assert read() == read("--until", 99) == "a0 a1 a2 b0 b1 b2"
    assert read("--from", 1, "--until", "time:3000") == "a1 b1"
    assert read("--until", 0) == ""
    assert read("--group", topic, "--until", 2) == "a0 a1 b0 b1"
    assert read("--group", topic) == "a2 b2"
    cli("consume", topic, "--until", 1, "--follow", code=64)


def test_lag_leaves_out_deleted_records(new_cluster):
    cluster = new_cluster(1).start()
    cluster.create("t", [[1]])
    cluster.write("t", {0: [b"x"] * 1000})
    cluster.commit("g", "t", 100)
    cluster.tool("topic", "trim", "t", "--before", 900, "--yes")
    server = cluster.servers[0]
    assert Commands(server.bootstrap).objects("group", "lag", "g")[0]["lag"] == 100
    assert API(server.http_port).items("groups/g/offsets")[0]["lagRecords"] == 100


def test_admin_commands_survive_the_death_of_the_controller(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS | WITH_ACLS | {"http.api.allow.anonymous": "true"}).start()
    for name in "t", "grown", "deleted", "trimmed", "http-deleted":
        cluster.create(name)
    for group in "abcde":
        cluster.commit(group, "t", 0)
    cluster.write("trimmed", {partition: [b"x"] for partition in range(3)})
    cli = Commands(",".join(server.bootstrap for server in cluster.servers))
    commands = [
        "topic create new -r 2",
        "topic alter grown --partitions 4",
        "topic delete deleted",
        "topic describe t",
        "topic trim trimmed --before 1 --yes",
        "config set --topic t retention.ms=9d",
        "group list",
        "group describe a",
        "group reset b --to latest",
        "group delete c",
        "transaction list",
        "user create alice --generate",
        "quota set --user alice --producer-byte-rate 1MB",
        "cluster rebalance --dry-run",
        "queue create jobs -r 2",
        "cluster quorum",
        "acl add --user added --topic t --operation read",
        "acl remove --user removed --topic t --operation read",
        "acl list",
    ]
    znode_commands = ["create /z/new --if-not-exists", "set /z x", "delete /z/old --recursive", "get /z", "ls /z"]
    acl = {"principal": "User:http", "host": "*", "permission": "ALLOW", "operation": "READ"}
    requests = [
        ("POST", "topics", {"name": "http-new", "replicationFactor": 2}),
        ("PATCH", "topics/t", {"configs": {"segment.ms": "90000"}}),
        ("DELETE", "topics/http-deleted"),
        ("POST", "acls", acl | {"resourceType": "TOPIC", "patternType": "LITERAL", "resourceName": "t"}),
        ("PUT", "groups/d/offsets", {"offsets": [{"topic": "t", "partition": 1, "offset": 0}]}),
        ("POST", "groups/a/offsets/preview", {"to": "latest", "topic": "t"}),
        ("DELETE", "groups/e"),
        *(("GET", path) for path in ("cluster", "groups", "groups/a", "queues", "reassignments", "acls", "znodes")),
    ]
    cli("acl", "add", "--user", "removed", "--topic", "t", "--operation", "read")
    run("znode", "create", "/z/old/child", "--parents", "-z", hosts := cluster.hosts)
    victim = cluster.leader()
    api = API(next(server for server in cluster.servers if server is not victim).http_port)
    # So that requests are waiting for it when it dies.
    victim.pause()
    with ThreadPoolExecutor(len(requests + znode_commands + commands)) as pool:
        jobs = [pool.submit(api.call, *request) for request in requests]
        jobs += [pool.submit(run, "znode", *command.split(), "-z", hosts) for command in znode_commands]
        jobs += [pool.submit(cli, *command.split()) for command in commands]
        time.sleep(0.5)
        cluster.crash(victim)
    assert not (failures := [str(job.exception()) for job in jobs if job.exception()]), "\n".join(failures)
    assert {"new", "jobs", "http-new"} <= (topics := set(cluster.topics())) and not {"deleted", "http-deleted"} & topics
    assert {found["principal"] for found in cli.objects("acl", "list")} == {"User:added", "User:http"}
    assert run("znode", "ls", "/z", "-z", hosts).stdout.split() == ["new"]


def test_an_interrupted_drain_leaves_no_throttle_although_its_bootstrap_broker_has_died(new_cluster):
    cluster = new_cluster(3, SHORT_WAITS).start()
    cluster.create("t", [[3]], {"min.insync.replicas": "1"})
    cluster.write("t", {0: [bytes(100_000)] * 50})
    cluster.tool("config", "set", "--broker", 2, "leader.replication.throttled.rate=777000")
    victim = cluster.servers[0]

    def rates(number):
        rows = Commands(cluster.servers[1].bootstrap).objects("config", "describe", "--broker", number)[0]["configs"]
        return [row["value"] for row in rows if "throttled" in row["name"]]

    command = [binary(), "cluster", "drain", "3", "--rate", "1kB", "-b", victim.bootstrap]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as drain:
        try:
            assert "0 of 1 partition moved" in drain.stderr.readline()
            assert 3 in cluster.topics()["t"][0].replicas
            cluster.crash(victim)
            drain.send_signal(signal.SIGINT)
            assert drain.wait(60) == 130, drain.stderr.read()
        finally:
            drain.kill()
    victim.start()
    cluster.wait_ready()
    assert [rates(number) for number in (1, 2, 3)] == [[], ["777000"], []]
    eventually(lambda: 3 not in cluster.topics()["t"][0].replicas, 30, what="the move without its throttle")
    assert "throttled" not in cluster.tool("topic", "describe", "t")


def test_a_drain_through_the_api_is_throttled_until_it_ends(new_cluster):
    cluster = new_cluster(2).start()
    cluster.create("t", [[2]])
    cluster.write("t", {0: [bytes(100_000)] * 100})
    api = API(cluster.servers[0].http_port)
    api.call("POST", "brokers/2/drain", {"bytesPerSecond": 1000})
    eventually(lambda: any(move["copiedBytes"] for move in api.items("reassignments")), 30, what="the first fetch")
    assert cluster.topics()["t"][0].replicas == [1, 2]
    api.call("POST", "brokers/2/drain", {"bytesPerSecond": 10**9})
    eventually(lambda: cluster.topics()["t"][0].replicas == [1], 60, every=0.5)


def test_the_http_port_keeps_5000_connections_on_few_threads(new_cluster):
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if limit < 20_000:
        pytest.skip("needs a limit of 20,000 file descriptors")
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    server = new_cluster(1).start().servers[0]
    with ExitStack() as stack:
        connections = [
            stack.enter_context(closing(HTTPConnection("127.0.0.1", server.http_port, timeout=60))) for _ in range(5000)
        ]
        for first in [*range(0, 5000, 500)] * 2:
            for connection in connections[first : first + 500]:
                connection.request("GET", "/api/v1/session")
            for connection in connections[first : first + 500]:
                response = connection.getresponse()
                assert json.load(response)["nodeId"] == 1 and not response.will_close
        assert len(os.listdir(f"/proc/{server.pid}/task")) < 100
