"""/metrics of a cluster: traffic, consumer lag, voters and syncs, and the names that rules and dashboard use."""

import json
import struct
import time

import pytest
from confluent_kafka import TopicPartition

from Support.broker import eventually, free_port
from Support.clients.administration import result
from Support.clients.commands import Commands
from Support.clients.librdkafka import AdminClient, Consumer, Producer
from Support.cluster import Cluster, http_get, logged, metric, with_retries
from Support.features.monitoring import FILES, TARGET_LABELS, alert_queries, dashboard_queries, promtool, samples
from Support.formats.wire import FETCH, PRODUCE, Connection, batch, fetch_body, produce_body
from Support.servers.certificates import Authority
from Support.servers.secured import AUTHORIZER, MODULES
from Support.servers.split_cluster import SplitCluster

# Of the topic "orders": 10, 20 and 30 records, of which the first 4, 5 and 6 are deleted.
LAGS = {
    "partial": [3, 15, 24],
    "expired": [6, 15, 24],
    "ahead": [0, 15, 24],
    "classic": [6, 15, 24],
    "consumer": [6, 15, 24],
    "reset": [0, 0, 0],
} | {f"many{n}": [6 - n % 6, 15, 24] for n in range(10)}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    directory = tmp_path_factory.mktemp("metrics")
    # Clients and replication are anonymous, and so no super users.
    login = f'{MODULES}.plain.PlainLoginModule required username="node" password="p" user_node="p";'
    properties = {
        "authorizer.class.name": AUTHORIZER,
        "allow.everyone.if.no.acl.found": "true",
        "http.metrics.allow.anonymous": "true",
        "super.users": "User:node",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,SSL:SSL",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "listener.name.controller.plain.sasl.jaas.config": login,
    }
    made = Cluster(directory, 3, properties)
    authority = Authority(directory / "ca")
    server = made.servers[0]
    server.properties["listeners"] += f",SSL://{server.host}:{free_port()}"
    server.properties |= authority.broker_properties(authority.issue("broker-1"))
    try:
        made.start()
        made.tool("acl", "add", "--principal", "User:ANONYMOUS", "--cluster", "--operation", "all")
        made.wait_in_sync()
        yield made
    finally:
        made.close()


@pytest.fixture(scope="module")
def groups(cluster):
    """The groups of LAGS. Each partition has another leader, so most are remote to a group's coordinator."""
    cluster.create("orders")
    cluster.write("orders", {index: [b"x"] * 10 * (index + 1) for index in range(3)})
    admin = AdminClient(cluster.client_config())
    for index in range(3):
        result(admin.delete_records([TopicPartition("orders", index, 4 + index)]))
    commits = {"partial": 7, "expired": 2, "ahead": 99, "reset": 9} | {f"many{n}": 4 + n % 6 for n in range(10)}
    for group, offset in commits.items():
        cluster.commit(group, "orders", offset)
    guard_topic(cluster)
    members = []
    for protocol in ("classic", "consumer"):
        config = {"group.id": protocol, "group.protocol": protocol, "enable.auto.commit": False}
        members.append(Consumer(cluster.client_config(config)))
        members[-1].subscribe(["orders"])
    eventually(lambda: [m.poll(0.05) or len(m.assignment()) for m in members] == [3, 3], timeout=60)
    cluster.tool("group", "reset", "reset", "--to", "latest")
    yield
    for member in members:
        member.close()


def guard_topic(cluster):
    """A topic that the brokers may not describe, with a group that has one record to read in each partition."""
    cluster.create("guarded")
    cluster.write("guarded", {index: [b"x"] for index in range(3)})
    cluster.tool("acl", "add", "--principal", "User:*", "--topic", "guarded", "--operation", "all")
    cluster.tool("acl", "add", "--principal", "User:*", "--topic", "guarded", "--operation", "describe", "--deny")
    eventually(lambda: not any("guarded" in cluster.topics(server) for server in cluster.running))
    cluster.commit("guarded", "guarded", 0)


def scrape(cluster, name=None):
    found = [sample for server in cluster.running for sample in samples(http_get(server, "/metrics")[1])]
    return [sample for sample in found if name in (None, sample.name)]


def total(cluster, name, **labels):
    return sum(sample.value for sample in scrape(cluster, name) if labels.items() <= sample.labels.items())


def lags(cluster, name="group_lag_records"):
    found = [sample for sample in scrape(cluster, name) if sample.labels["topic"] == "orders"]
    return {(sample.labels["group"], int(sample.labels["partition"])): sample.value for sample in found}


def await_lags(cluster):
    expected = {(group, index): lag for group, values in LAGS.items() for index, lag in enumerate(values)}
    deadline = time.monotonic() + 60
    while lags(cluster) != expected and time.monotonic() < deadline:
        time.sleep(0.25)
    assert lags(cluster) == expected
    return expected


def ask(connection, api, version, body, client_id: bytes):
    payload = struct.pack(">hhih", api, version, 1, len(client_id)) + client_id + body
    connection.send(struct.pack(">i", len(payload)) + payload)
    return connection.answer()


def produce(connection, topic, records, client_id: bytes):
    """Retries until the new topic's leader accepts the batch."""
    error_at = 4 + 2 + len(topic) + 8
    body = produce_body(topic, 0, records)
    eventually(lambda: ask(connection, PRODUCE, 7, body, client_id)[error_at : error_at + 2] == b"\0\0", timeout=30)


def test_bytes_are_counted_by_topic_and_client_until_the_topic_is_deleted(cluster, groups):
    cluster.create("counted", [[1, 2, 3]])
    records = batch([b"x" * 1000])
    with Connection(cluster.servers[0].address) as connection:
        for client_id in (b"one", b"two", b"one"):
            produce(connection, "counted", records, client_id)
        ask(connection, PRODUCE, 7, produce_body("counted", 0, records[:-1] + b"?"), b"rejected")
        ask(connection, FETCH, 4, fetch_body("counted", offset=1), b"two")
    size = len(records)
    assert total(cluster, "broker_topic_produce_bytes_total", topic="counted") == 3 * size
    assert total(cluster, "broker_topic_fetch_bytes_total", topic="counted") == 2 * size
    eventually(lambda: total(cluster, "broker_topic_replication_bytes_total", topic="counted") >= 2 * 3 * size)
    for client_id, produced, fetched in (("one", 2, 0), ("two", 1, 2), ("rejected", 0, 0)):
        assert total(cluster, "broker_client_produce_bytes_total", client_id=client_id) == produced * size
        assert total(cluster, "broker_client_fetch_bytes_total", client_id=client_id) == fetched * size
    admin = AdminClient(cluster.client_config())
    result(admin.delete_topics(["counted"]))
    eventually(lambda: not any(sample.labels.get("topic") == "counted" for sample in scrape(cluster)), timeout=30)


def test_any_client_id_gives_a_valid_scrape(cluster):
    cluster.create("odd", [[1, 2]])
    labels = {
        b'a"} 1\nfake{x="\\': 'a"} 1\nfake{x="\\',
        b"\xff\xfe": "\ufffd\ufffd",
        b"nul\0\x1b[2J": "nul\0\x1b[2J",
        b"": "",
        b"(other)": "(other)",
        b"y" * 32767: "y" * 125 + "...",
    }
    records = batch([b"x"])
    with Connection(cluster.servers[0].address) as connection:
        for client_id in labels:
            produce(connection, "odd", records, client_id)
    for label in labels.values():
        assert total(cluster, "broker_client_produce_bytes_total", client_id=label) == len(records), label
    done = promtool("check", "metrics", stdin=http_get(cluster.servers[0], "/metrics")[1])
    assert done.returncode == 0, done.stdout


def test_every_durable_write_counts_as_a_sync(cluster):
    cluster.create("synced", [[1, 2]])
    server = cluster.servers[0]

    def counts():
        found = samples(http_get(server, "/metrics")[1])
        names = ("broker_journal_sync_seconds_count", "broker_syncs_total")
        return [sum(sample.value for sample in found if sample.name == name) for name in names]

    before = counts()
    with Connection(server.address) as connection:
        for _ in range(50):
            produce(connection, "synced", batch([b"x"]), b"synced")
    assert all(after - earlier >= 50 for earlier, after in zip(before, counts(), strict=True))


def test_a_transaction_that_times_out_is_logged_and_counted(cluster):
    cluster.create("paid", [[1, 2]])
    producer = Producer(cluster.client_config({"transactional.id": "slow one", "transaction.timeout.ms": 1000}))
    with_retries(lambda: producer.init_transactions(30))
    producer.begin_transaction()
    producer.produce("paid", b"x")
    producer.flush(30)
    (line,) = eventually(lambda: [x for s in cluster.running for x in logged(s, "Aborted a transaction")], timeout=30)
    assert 'transactional.id="slow one"' in line and "timeout.ms=1000" in line and "partitions=1" in line
    eventually(lambda: total(cluster, "broker_transactions_timed_out_total") == 1)


def test_metrics_group_lag_and_group_reset_agree(cluster, groups):
    expected = await_lags(cluster)
    rows = Commands(cluster.client_config()["bootstrap.servers"]).objects("group", "lag")
    assert {(row["group"], row["partition"]): row["lag"] for row in rows} == expected
    # Resetting to the end skips exactly the lag.
    for group in ("partial", "expired", "reset"):
        preview = cluster.tool("group", "reset", group, "--to", "latest", "--dry-run", "--json")
        moves = [json.loads(line) for line in preview.splitlines()]
        assert [move["to"] - max(move["from"] or 0, 4 + move["partition"]) for move in moves] == LAGS[group]
    ages = lags(cluster, "group_lag_seconds")
    # Without a commit, only the records since the group joined have an age, and there are none.
    aged = {key for key, lag in expected.items() if lag and key[1] == 0 and key[0] not in ("classic", "consumer")}
    assert {key for key in expected if 0 < ages[key] < 600} == aged, ages


def test_brokers_need_no_topic_acls_to_measure_lag(cluster, groups):
    eventually(lambda: total(cluster, "group_lag_records", group="guarded") == 3, timeout=30, every=0.25)


def test_rules_and_dashboard_use_only_what_a_scrape_has(cluster, groups):
    cluster.tool("queue", "reset", "workers", "--topic", "orders", "--to", "earliest")
    await_lags(cluster)
    eventually(lambda: scrape(cluster, "queue_oldest_waiting_seconds"), timeout=30, every=0.25)
    found = scrape(cluster)
    for query in alert_queries() + dashboard_queries():
        if query.metrics == {"cluster_node_fault"}:  # A healthy cluster has none; see test_partial_failures.py.
            continue
        used = [sample for sample in found if sample.name in query.metrics]
        assert query.metrics and query.metrics - {"up"} == {sample.name for sample in used}, query
        assert query.labels <= TARGET_LABELS.union(*(sample.labels for sample in used)), query
        for name, operator, value in query.matchers:
            assert operator != "=" or any(sample.labels.get(name) == value for sample in used), query
    for server in cluster.running:
        done = promtool("check", "metrics", stdin=http_get(server, "/metrics")[1])
        assert done.returncode == 0, done.stdout


def test_the_leader_reports_a_voter_that_falls_behind(cluster):
    def voters(name):
        return {int(sample.labels["voter"]): sample.value for sample in scrape(cluster, f"quorum_voter_{name}")}

    eventually(lambda: voters("lag_records") == {1: 0, 2: 0, 3: 0}, timeout=30)
    assert [(metric(s, "quorum_voters"), metric(s, "quorum_is_voter")) for s in cluster.running] == [(3, 1)] * 3
    victim = next(server for server in cluster.running if not metric(server, "broker_is_controller"))
    victim.kill()
    # Fencing the broker adds the records that it then lacks.
    for name, limit in (("lag_records", 0), ("lag_seconds", 1), ("last_contact_seconds", 2)):
        eventually(lambda n=name, most=limit: [i for i, x in voters(n).items() if x > most] == [victim.number], 30)


def test_a_healthy_cluster_with_a_controller_only_node_fires_no_alert(tmp_path):
    split = SplitCluster(tmp_path, 1, 1, {})
    try:
        split.start()
        split.create("orders", [[2]])
        eventually(lambda: [metric(server, "cluster_brokers_active") for server in split.servers] == [1, 1])
        split.wait_ready()
        scrapes = {server.number: samples(http_get(server, "/metrics")[1]) for server in split.servers}
    finally:
        split.close()
    series = []
    for number, found in scrapes.items():
        for name, labels, value in [("up", {}, 1), *((s.name, s.labels, s.value) for s in found)]:
            pairs = (labels | {"job": "needletail", "instance": str(number)}).items()
            selector = ",".join(f"{label}={json.dumps(text)}" for label, text in pairs)
            series.append({"series": f"{name}{{{selector}}}", "values": f"{value}x5"})
    # This includes pending alerts. The test machine's own disk may be nearly full.
    check = {"expr": 'ALERTS{alertname!="NeedletailDiskNearlyFull"}', "eval_time": "5m", "exp_samples": []}
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [check]}
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(FILES / "alerts.yml")], "tests": [test]}))
    done = promtool("test", "rules", tmp_path / "test.yml")
    assert done.returncode == 0, done.stdout
