"""The HTTP API on three brokers, compared with what a Kafka client sees."""

import base64
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest
from confluent_kafka import TopicPartition

from Support.broker import eventually
from Support.clients.http_api import API
from Support.clients.librdkafka import Consumer, Producer
from Support.cluster import Cluster, with_retries

# Later than the transaction markers, which a lookup by time would find otherwise.
BASE = int(1000 * time.time()) + 3_000_000


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("api"))
    try:
        yield cluster.start()
        assert len(cluster.running) == 3, cluster.tail()
    finally:
        cluster.close()


@pytest.fixture
def api(cluster):
    return API(cluster.servers[0].http_port)


def places(records):
    return sorted((record["partition"], record["offset"]) for record in records)


def test_topics_are_created_paged_altered_and_deleted(cluster, api):
    names = [f"paged-{number}" for number in range(5)]
    for name in names:
        assert api.send("POST", "topics", {"name": name}).status == 201
    assert api.send("POST", "topics", {"name": names[0]}).error == (409, "TOPIC_ALREADY_EXISTS")
    assert [topic["name"] for topic in api.items("topics", search="PAGED", limit=2)] == names
    invalid = {"partitions": 4, "configs": {"retention.ms": "soon"}}
    assert api.send("PATCH", "topics/paged-0", invalid).error == (400, "INVALID_CONFIG")
    api.call("PATCH", "topics/paged-0", {"partitions": 3, "configs": {"retention.ms": 5000}})
    api.call("DELETE", "topics/paged-1")
    assert len(cluster.topics()["paged-0"]) == 3 and "paged-1" not in cluster.topics()
    assert api.items("topics/paged-0/configs", search="retention.ms")[-1]["value"] == "5000"
    assert api.send("GET", "topics/paged-1").error == (404, "UNKNOWN_TOPIC_OR_PARTITION")


def test_a_change_that_loses_records_needs_force(cluster, api):
    path, old = "topics/table", {"key": "k", "value": "v", "timestamp": 1_700_000_000_000}
    api.call("POST", "topics", {"name": "table", "partitions": 1, "configs": {"cleanup.policy": "compact"}})
    api.call("POST", f"{path}/records", old)
    assert api.send("PATCH", path, {"partitions": 2}).error == (409, "TOPIC_COMPACTED")
    for policy in "compact,delete", None:
        assert api.send("PATCH", path, {"configs": {"cleanup.policy": policy}}).error == (409, "DELETES_RECORDS")
    assert len(cluster.topics()["table"]) == 1
    assert [config["value"] for config in api.items(f"{path}/configs", search="cleanup.policy")] == ["compact"]
    api.call("PATCH", path, {"configs": {"cleanup.policy": "compact,delete", "retention.ms": -1}})
    api.call("PATCH", path, {"partitions": 2, "force": True})
    assert len(cluster.topics()["table"]) == 2


def test_a_record_that_retention_would_delete_at_once_is_refused(cluster, api):
    cluster.create("recent", [[1]])
    body = {"records": [{"value": "new"}, {"value": "in seconds", "timestamp": int(time.time())}]}
    assert api.send("POST", "topics/recent/records", body).error == (409, "RECORD_EXPIRED")
    assert api.call("POST", "topics/recent/records", body | {"allowExpired": True})["items"][0]["offset"] == 0


def test_produced_records_reach_a_kafka_client_in_its_own_partitions(cluster, api):
    api.call("POST", "topics", {"name": "written", "partitions": 6})
    binary = base64.b64encode(b"\xff\x00").decode()
    headers = [{"name": "h", "value": None}]
    records = [{"key": f"k{number}", "valueBase64": binary, "headers": headers} for number in range(20)]
    results = api.call("POST", "topics/written/records", {"records": records})["items"]
    producer = Producer(cluster.client_config({"partitioner": "murmur2"}))
    for record in records:
        producer.produce("written", b"other", key=record["key"])
    assert producer.flush(30) == 0
    log = cluster.read("written")
    for record, result in zip(records, results, strict=True):
        message = log[result["partition"]][result["offset"]]
        assert (message.key().decode(), message.value()) == (record["key"], b"\xff\x00")
        assert message.headers() == [("h", None)]
        assert [m.key() for m in log[result["partition"]]].count(message.key()) == 2
    assert api.get("topics/written")["records"] == 40
    assert "needletail-http" in [client["clientId"] for client in api.items("topics/written/clients")]
    eventually(lambda: sum(point["producedRecords"] for point in api.get("traffic")["points"]) >= 40, what="traffic")


def test_a_record_is_readable_as_soon_as_it_is_acknowledged(cluster, api):
    cluster.create("fresh")
    for number in range(12):
        api.call("POST", "topics/fresh/records", {"value": str(number), "partition": number % 3})
        newest = api.get("topics/fresh/records", partition=number % 3, order="newest", limit=1)["items"]
        assert [record["value"] for record in newest] == [str(number)]


@pytest.fixture(scope="module")
def mixed(cluster):
    """Committed and aborted transactions in compressed batches, and records that fill a fetch."""
    cluster.create("mixed")
    producer = Producer(cluster.client_config({"transactional.id": "mixer", "compression.type": "lz4"}))
    with_retries(lambda: producer.init_transactions(30))
    for round_ in range(6):
        producer.begin_transaction()
        for number in range(30):
            value = os.urandom(300_000) if number == 7 else f"value {number}".encode()
            producer.produce("mixed", value, partition=number % 2, timestamp=BASE + 100 * round_ + number)
        producer.flush(30)
        (producer.abort_transaction if round_ % 3 == 1 else producer.commit_transaction)(30)
    read = lambda: [message for messages in cluster.read("mixed").values() for message in messages]  # noqa: E731
    eventually(lambda: len(read()) == 120, timeout=30, what="the last commit")
    return read()


@pytest.mark.parametrize("order", ["oldest", "newest"])
@pytest.mark.parametrize("limit", [7, 1000])
def test_paging_returns_each_committed_record_once_in_order(api, mixed, order, limit):
    found = api.items("topics/mixed/records", order=order, limit=limit, maxFieldBytes=50)
    expected = sorted(mixed, key=lambda message: message.timestamp()[1], reverse=order == "newest")
    assert [(r["partition"], r["offset"]) for r in found] == [(m.partition(), m.offset()) for m in expected]
    assert [r["truncated"] for r in found] == [len(m.value()) > 50 for m in expected]


def test_seek_and_search(api, mixed):
    def expected(keeps):
        return sorted((m.partition(), m.offset()) for m in mixed if keeps(m))

    for query, keeps in [
        ({"timestamp": BASE + 305}, lambda m: m.timestamp()[1] >= BASE + 305),
        ({"timestamp": BASE + 305, "order": "newest"}, lambda m: m.timestamp()[1] <= BASE + 305),
        ({"offset": 40, "partition": 0}, lambda m: m.partition() == 0 and m.offset() >= 40),
        ({"search": "value 12", "order": "newest", "limit": 3}, lambda m: m.value() == b"value 12"),
    ]:
        assert places(api.items("topics/mixed/records", **query)) == expected(keeps), query
    assert len(api.items("topics/mixed/records", isolation="read_uncommitted", maxFieldBytes=1)) == 180
    assert [entry["transactionalId"] for entry in api.items("transactions")] == ["mixer"]


@pytest.mark.parametrize("order", ["newest", "oldest"])
def test_a_search_fills_its_page_without_reading_other_partitions_to_their_end(cluster, api, topic, order):
    cluster.create(topic, [[1], [2]])
    producer = Producer(cluster.client_config({"compression.type": "zstd"}))
    wanted = range(0, 40, 4) if order == "oldest" else range(3960, 4000, 4)
    for n in range(4000):
        producer.produce(topic, bytes(10_000), "alice" if n in wanted else "bob", partition=n % 2, timestamp=BASE + n)
    assert producer.flush(30) == 0
    page = api.get(f"topics/{topic}/records", search="alice", order=order, limit=10, maxFieldBytes=10)
    assert sorted(item["timestamp"] - BASE for item in page["items"]) == list(wanted)
    assert page["scannedRecords"] < 3000


def test_a_search_finds_text_that_json_has_escaped(cluster, api, topic):
    values = ["M\u00fcller \U0001f600", r"M\u00fcller \ud83d\ude00", r"M\u00FCller \uD83D\uDE00"]
    cluster.create(topic)
    cluster.write(topic, {0: [value.encode() for value in [*values, "Muller"]]})
    assert [item["value"] for item in api.items(f"topics/{topic}/records", search=values[0])] == values


def test_a_record_that_decompresses_to_a_huge_one_is_truncated(cluster, api, topic):
    cluster.create(topic, [[1, 2, 3]])
    producer = Producer(cluster.client_config({"compression.type": "zstd", "message.max.bytes": 100 << 20}))
    producer.produce(topic, bytes(30 << 20))
    assert producer.flush(30) == 0
    [record] = api.items(f"topics/{topic}/records")
    # JSON writes six bytes for each of these.
    assert (record["truncated"], record["valueSize"], len(record["value"])) == (True, 30 << 20, (8 << 20) // 6)


def test_a_reset_without_a_topic_covers_every_partition_that_counts_as_lag(cluster, api, topic):
    cluster.create(topic)
    cluster.commit(topic, topic, 0)
    preview = api.call("POST", f"groups/{topic}/offsets/preview", {"to": "latest"})["items"]
    assert [(entry["topic"], entry["partition"]) for entry in preview] == [(topic, n) for n in range(3)]


def test_a_tail_resumes_without_gaps_and_ends_with_its_topic(cluster, api):
    cluster.create("tailed")
    cluster.write("tailed", {0: [b"old"]})
    with api.tail("tailed") as events:
        cluster.write("tailed", {0: [b"a"], 1: [b"b"], 2: [b"c"]})
        first = next(events)
    with API(cluster.servers[1].http_port, {"last-event-id": first["id"]}).tail("tailed") as events:
        assert sorted(event["data"]["value"] for event in (first, next(events), next(events))) == ["a", "b", "c"]
        api.call("DELETE", "topics/tailed")
        assert [event["event"] for event in events] == ["error"]


@pytest.mark.parametrize("group", ["..", "a/b %<i>"])
def test_lag_and_a_reset_match_a_consumer(cluster, api, topic, group):
    api.call("POST", "topics", {"name": topic})
    now = int(1000 * time.time())
    records = [{"value": "x", "timestamp": now - 1000 * age} for age in (9000, 6000, 3000)]
    api.call("POST", f"topics/{topic}/records", {"records": records})
    reset = {"to": "timestamp", "timestamp": now - 7_000_000, "topic": topic}
    assert [entry["offset"] for entry in api.call("POST", "groups/-/offsets/preview", reset, id=group)["items"]] == [1]
    offsets = {"offsets": [{"topic": topic, "partition": 0, "offset": 1}]}
    eventually(lambda: api.send("PUT", "groups/-/offsets", offsets, id=group).status == 204, timeout=30, what="commit")
    eventually(lambda: api.get("groups/-", id=group)["lagRecords"] == 2, what="the lag")
    assert 6000 <= api.get("groups/-", id=group)["lagSeconds"] < 6600
    with Consumer(cluster.client_config({"group.id": group, "enable.auto.commit": False})) as consumer:
        assert with_retries(lambda: consumer.committed([TopicPartition(topic, 0)], 30))[0].offset == 1
        consumer.subscribe([topic])
        assert consumer.poll(30).offset() == 1
        assert api.send("PUT", "groups/-/offsets", offsets, id=group).error == (409, "NON_EMPTY_GROUP")
        assert [entry["id"] for entry in api.items("groups", topic=topic)] == [group]


@pytest.mark.parametrize(
    ("body", "error"),
    [
        (b"{", (400, "INVALID_JSON")),
        (b'{"name":"a","name":"b"}', (400, "INVALID_JSON")),
        (b'{"name":"a","partition":3}', (400, "INVALID_REQUEST")),
        (b"[" * 100_000, (400, "BODY_TOO_DEEP")),
        (b" " * (3 << 20), (413, "BODY_TOO_LARGE")),
        ([b" " * 65536] * 48, (413, "BODY_TOO_LARGE")),
    ],
    ids=["truncated", "duplicate", "misspelled", "deep", "large", "large in chunks"],
)
def test_a_bad_body_gets_an_error_that_names_the_cause(api, body, error):
    assert api.send("POST", "topics", body).error == error
    assert api.send("GET", "topics/a").status == 404


def test_a_cursor_belongs_to_its_partition(api, mixed):
    cursor = api.get("topics/mixed/records", partition=0, limit=1)["next"]
    assert api.send("GET", "topics/mixed/records", partition=1, cursor=cursor).error == (400, "INVALID_REQUEST")


def test_a_long_url_gets_a_json_error(api):
    assert api.send("GET", "topics", search="x" * 20_000).error == (431, "HEAD_TOO_LARGE")


def test_schemathesis_finds_no_difference_from_the_document(make_broker, tmp_path):
    server = make_broker(**{"offsets.topic.num.partitions": 1})
    api = API(server.http_port)
    # Generated counts would create large topics.
    (tmp_path / "hooks.py").write_text(
        "import schemathesis\n"
        "@schemathesis.hook\n"
        "def filter_case(context, case):\n"
        "    count = case.body.get('partitions') if isinstance(case.body, dict) else None\n"
        "    return not (isinstance(count, (int, float)) and 50 < count < 10**7)\n"
    )
    (tmp_path / "schemathesis.toml").write_text('[checks]\nnegative_data_rejection.expected-statuses = ["4xx"]\n')
    api.call("POST", "topics", {"name": "0"})
    api.call("POST", "topics/0/records", {"value": "x"})
    checks = (
        "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance,"
        "negative_data_rejection,unsupported_method"
    )
    command = [Path(sys.executable).with_name("schemathesis"), "run", f"{server.http}/api/v1/openapi.json"]
    command += ["--checks", checks, "--max-examples", "5", "--generation-deterministic", "--no-color"]
    command += ["--phases", "examples,coverage,fuzzing", "--exclude-operation-id", "tailRecords"]
    # Without a queue these only return 404. test_http_api_queues.py checks their responses against the document.
    command += ["--exclude-path-regex", "^/queues/.*/(tasks|cancel|dead-letters|redrive|offsets)"]
    # A generated default quota would throttle the other cases.
    command += ["--exclude-operation-id", "alterQuotas"]
    command += ["--suppress-health-check", "all"]
    environment = os.environ | {"SCHEMATHESIS_HOOKS": "hooks", "PYTHONPATH": str(tmp_path), "NO_PROXY": "*"}
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[:12000] + done.stderr[-2000:]
    server.check_alive()
