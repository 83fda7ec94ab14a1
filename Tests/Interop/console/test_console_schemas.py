"""Schemas in the console and its API, with records of Confluent's serializers."""

import json
from contextlib import closing, nullcontext

import jsonschema
import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from playwright.sync_api import expect

from Support.clients.browser import Console, chromium, segment
from Support.clients.http_api import API
from Support.clients.librdkafka import Producer
from Support.clients.registry import avro, framed, send, start
from Support.cluster import Cluster
from Support.faults.isolation import HAS_NAMESPACES, private_network

ORDER = avro("Order", n="long", item="string")
OPEN_AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "http.api.allow.anonymous": "true",
    "allow.everyone.if.no.acl.found": "true",
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Chromium aborts its requests whenever an interface appears, and tests in other workers create some."""
    network = private_network() if HAS_NAMESPACES else nullcontext()
    with network, closing(Cluster(tmp_path_factory.mktemp("console-schemas"), 1, OPEN_AUTHORIZER)) as cluster:
        yield cluster


@pytest.fixture(scope="module", autouse=True)
def registry(cluster):
    return start(cluster)[0]


@pytest.fixture(scope="module")
def browser(cluster):
    with chromium() as browser:
        yield browser


@pytest.fixture
def api(cluster):
    return API(cluster.servers[0].http_port)


@pytest.fixture
def console(browser, api):
    console = Console(browser, f"http://127.0.0.1:{api.port}")
    yield console
    console.context.close()
    assert console.errors == []


def documented(api, name, value):
    components = api.get("openapi.json")["components"]
    jsonschema.validate(value, {"$ref": f"#/components/schemas/{name}", "components": components})
    return value


def test_records_are_decoded_and_searched(cluster, registry, console):
    cluster.create("orders")
    client, producer = SchemaRegistryClient({"url": registry.url}), Producer(cluster.client_config())
    for n, size, conf in (2**53 + 1, 8, {}), (-7, 4, {"schema.id.serializer": header_schema_id_serializer}):
        context = SerializationContext("orders", MessageField.VALUE, [])
        value = AvroSerializer(client, ORDER, conf=conf)({"n": n, "item": "<b>"}, context)
        send(producer, "orders", [value], key=n.to_bytes(size, signed=True), headers=context.headers)
    send(producer, "orders", [framed(999)], key="text")
    console.open("topics/orders/records?open=0-0_0-2")
    console.expect_rows("Records", ["Key"], [("text",), ("int -7",), ("int 9007199254740993",)])
    console.expect_text("Schema 999 not found")
    console.expect_text('"n": 9007199254740993')
    console.follow("orders-value, version 1")
    expect(console.region("Schema")).to_contain_text('"name": "Order"')
    console.open("topics/orders/records?search=" + segment('"n":-7'))
    console.expect_rows("Records", ["Value"], [('{"n":-7,"item":"<b>"}',)])
    console.expect_text("1 record could not be decoded")


def test_a_produced_record_reaches_the_tail_and_a_deserializer(cluster, registry, console, api):
    cluster.create("typed", config={"value.schema.validation": "payload"})
    registry.register("typed-value", ORDER)
    console.open("topics/typed/records?live=true")
    expect(console.main.get_by_text("Live", exact=True)).to_be_visible()
    console.click("Produce record")
    console.fill({"Value": '{"n": "one", "item": "tea"}'})
    console.click("Produce")
    console.expect_text("has no schema id")
    console.fill({"Value format": "Schema"})
    console.click("Produce")
    console.expect_text("$.n")
    console.fill({"Value": '{"n": 1, "item": "tea"}'})
    console.confirm("Produce")
    console.expect_rows("Records", ["Value"], [('{"n":1,"item":"tea"}',)])
    (record,) = api.items("topics/typed/records")
    read = AvroDeserializer(SchemaRegistryClient({"url": registry.url}))
    assert read(record["value"].encode(), SerializationContext("typed", MessageField.VALUE)) == {"n": 1, "item": "tea"}


def test_pages_show_subjects_versions_and_differences(registry, console, api):
    subject = ":.shop:a/<i>?é"
    registry.register(":.shop:money", avro("Money"))
    references = [{"name": "Money", "subject": "money", "version": 1}]
    for kind in "int", "long", "double":
        registry.register(segment(subject), avro(n=kind, sum="Money"), references=references)
    console.open("schemas")
    console.expect_row("Subjects", {"Subject": subject, "Format": "Avro", "Version": "3"})
    console.follow(subject)
    console.expect_rows("References", ["Schema"], [(":.shop:money, version 1",)])
    console.fill({"Version": 2})
    expect(console.region("Schema")).to_contain_text('"long"')
    console.follow("Versions")
    console.expect_rows("Versions", ["Version"], [("Version 3",), ("Version 2",), ("Version 1",)])
    console.follow("Compare with previous")
    expect(console.main.locator("del, ins")).to_contain_text(['"long"', '"double"'])
    console.fill({"From version": 1})
    expect(console.main.locator("del")).to_contain_text('"int"')
    for path, name in ("versions", "SchemaVersions"), ("schema", "Schema"), ("diff", "SchemaDiff"):
        documented(api, name, api.get(f"subjects/{path}", subject=subject))


def test_decoding_only_adds_fields_and_follows_the_topics_context(cluster, registry, api):
    cluster.create("api", config={"confluent.schema.validation.context.name": "test"})
    key = registry.register(":.test:names", '"string"')
    registry.register(":.test:api-value", ORDER)
    records = [{"key": '"ab"', "value": json.dumps({"n": 1, "item": "x" * 30})}, {"key": '"ab"', "value": None}]
    body = {"records": records, "keySchema": {"id": key}, "valueSchema": {}}
    api.call("POST", "topics/api/records", body)
    invalid = body | {"records": [*records, {"value": "{}"}]}
    assert api.send("POST", "topics/api/records", invalid).error == (400, "INVALID_RECORD")
    plain, tombstone = api.items("topics/api/records")
    assert "valueJson" not in plain and tombstone["value"] is None
    decoded = documented(api, "Record", api.items("topics/api/records", decode="true")[0])
    assert plain.items() <= decoded.items() and decoded["keyJson"] == '"ab"'
    short = api.items("topics/api/records", decode="true", maxFieldBytes=40)[0]
    assert short["truncated"] and short["valueJson"] == decoded["valueJson"][:40]


def test_an_acl_on_a_subject_hides_it_and_stops_decoding(cluster, registry, console, api):
    cluster.create("secret")
    registry.register("secret-value", avro("Secret"))
    api.call("POST", "topics/secret/records", {"value": "{}", "valueSchema": {}})
    assert api.items("topics/secret/records", decode="true")[0]["valueJson"] == "{}"
    console.open("acls")
    console.click("Add ACL")
    console.fill({"Principal": "User:ann", "Resource type": "Subject", "Resource name": "secret-value"})
    console.confirm("Add ACL")
    console.expect_row("ACLs", {"Resource name": "/subjects/secret-value", "Operation": "Describe"})
    assert api.items("subjects", search="secret") == []
    assert api.send("GET", "subjects/schema", subject="secret-value").status == 403
    (record,) = api.items("topics/secret/records", decode="true")
    assert "valueError" in record and "valueJson" not in record
