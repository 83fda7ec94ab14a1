"""Confluent's serializers against the registry, and topics that validate their records."""

import io
import json
import random
import uuid
from contextlib import closing

import fastavro
import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.rpc.error_details_pb2 import RetryInfo
from kafka import KafkaProducer
from kafka.errors import InvalidRecordError

from Support.broker import eventually
from Support.clients.librdkafka import Producer
from Support.clients.registry import avro, framed, send, start
from Support.cluster import Cluster, http_get, logged
from Support.formats.random_avro import random_datum, random_schema
from Support.formats.wire import Connection, batch, produce_body

PAYLOAD = {"value.schema.validation": "payload"}
ORDER = json.dumps({"title": "Order", "type": "object", "properties": {"n": {"type": "integer"}}})


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("validation"), 1)
    try:
        (registry,) = start(cluster)
        yield cluster, registry, Producer(cluster.client_config({"enable.idempotence": False}))
    finally:
        cluster.close()


def refusal(cluster, topic, value, **options):
    """With kafka-python, because confluent-kafka hides the broker's message."""
    producer = KafkaProducer(bootstrap_servers=cluster.servers[0].bootstrap, compression_type="gzip")
    with closing(producer), pytest.raises(InvalidRecordError) as raised:
        producer.send(topic, value, **options).get(30)
    return str(raised.value)


@pytest.mark.parametrize("in_header", [False, True])
@pytest.mark.parametrize("kind", ["avro", "json", "protobuf"])
def test_serializers_round_trip_through_a_validating_topic(running, kind, in_header):
    cluster, registry, producer = running
    topic = f"{kind}-{in_header}"
    cluster.create(topic, config=PAYLOAD)
    ours, theirs = (SchemaRegistryClient({"url": registry.url}) for _ in range(2))
    conf = {"schema.id.serializer": header_schema_id_serializer} if in_header else {}
    value = {"n": 1 << 50}
    if kind == "avro":
        write, read = AvroSerializer(ours, avro(n="long"), conf=conf), AvroDeserializer(theirs)
    elif kind == "json":
        write, read = JSONSerializer(ORDER, ours, conf=conf), JSONDeserializer(None, schema_registry_client=theirs)
    else:
        # The second message of a file with imports.
        value = RetryInfo(retry_delay={"seconds": 1 << 30})
        write, read = (
            ProtobufSerializer(RetryInfo, ours, conf),
            ProtobufDeserializer(RetryInfo, schema_registry_client=theirs),
        )
    context = SerializationContext(topic, MessageField.VALUE, [])
    data = write(value, context)
    assert "does not match schema" in refusal(cluster, topic, data[:-1], headers=context.headers)
    assert send(producer, topic, [data, None], headers=context.headers) == [None, None]
    record, tombstone = cluster.read(topic)[0]
    assert read(record.value(), SerializationContext(topic, MessageField.VALUE, record.headers())) == value
    assert tombstone.value() is None


def test_a_refusal_names_the_record_the_field_and_the_reason(running):
    cluster, registry, _ = running
    cluster.create("paths", config=PAYLOAD)
    schema = registry.register("paths-value", avro(tags={"type": "array", "items": "string"}))
    values = [framed(schema, b"\0"), framed(schema, b"\x04\x02a\x02\xff\0")]
    with Connection(cluster.servers[0].address) as connection:
        response = connection.ask(0, 8, produce_body("paths", 0, batch(values)))
    assert b"Record 1: " in response and b"$.tags[1]" in response and b"UTF-8" in response
    assert cluster.values("paths")[0] == []


def test_id_validation_under_confluents_names_checks_the_subject_only(running):
    cluster, registry, producer = running
    cluster.create("ids", config={"confluent.key.schema.validation": "true"})
    own, other = registry.register("ids-key", '"long"'), registry.register("other", '"float"')
    assert send(producer, "ids", [b"any value"], key=framed(own, b"not a long")) == [None]
    assert "not registered under the subject ids-key" in refusal(cluster, "ids", b"", key=framed(other))
    assert "not in the registry" in refusal(cluster, "ids", None, key=framed(999_999))
    assert "no schema id" in refusal(cluster, "ids", b"", key=b"text")
    # Deserializers prefer the header, so a valid prefix must not cover for it.
    header = [("__key_schema_id", b"\1" + uuid.UUID(int=1).bytes)]
    assert "not in the registry" in refusal(cluster, "ids", b"", key=framed(own), headers=header)
    registry.call("DELETE", "subjects/ids-key")
    assert send(producer, "ids", [b""], key=framed(own)) == [None]
    registry.call("DELETE", "subjects/ids-key", permanent="true")
    assert "not in the registry" in refusal(cluster, "ids", b"", key=framed(own))


def test_a_header_cannot_change_how_the_payload_is_read(running):
    cluster, registry, producer = running
    cluster.create("headers", config=PAYLOAD)
    registry.call("PUT", "config/headers-value", {"compatibility": "NONE"})
    proto = registry.register("headers-value", 'syntax = "proto3"; message M { bytes b = 1; }', schemaType="PROTOBUF")
    header = [("__value_schema_id", framed(proto, b"\0\x0a\x03"))]
    assert "does not match" in refusal(cluster, "headers", b"\xff\xff\xff", headers=header)
    # One text in two formats has one GUID.
    text = '{"type":"string","maxLength":3}'
    as_avro, as_json = registry.register("elsewhere", text), registry.register("headers-value", text, schemaType="JSON")
    guid = uuid.UUID(registry.get(f"schemas/ids/{as_json}")["guid"]).bytes
    assert send(producer, "headers", [b'"abc"'], headers={"__value_schema_id": b"\1" + guid}) == [None]
    assert "not registered" in refusal(cluster, "headers", framed(as_avro, b"\0"))


def test_strategies_and_contexts_choose_the_subject(running):
    cluster, registry, producer = running
    config = {
        "confluent.value.subject.name.strategy": "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
        "confluent.schema.validation.context.name": ".shop",
    }
    cluster.create("events", config=PAYLOAD | config)
    ids = [registry.register(f":.shop:events-x.{name}", avro(f"x.{name}")) for name in "AB"]
    assert send(producer, "events", map(framed, ids * 2)) == [None] * 4
    stray = registry.register(":.shop:events-value", avro("x.C"))
    assert ":.shop:events-x.C" in refusal(cluster, "events", framed(stray))


def test_counting_admits_invalid_records_and_counts_each_once(running):
    cluster, registry, producer = running
    cluster.create("trial", config=PAYLOAD | {"schema.validation.action": "count"})
    schema = registry.register("trial-value", avro("Trial"))
    values = [b"text", framed(schema), framed(schema, b"extra"), framed(999_999)]
    assert send(producer, "trial", values) == [None] * 4 and cluster.values("trial")[0] == values
    assert 'broker_schema_violations_total{topic="trial"} 3\n' in http_get(cluster.servers[0], "/metrics")[1]
    eventually(lambda: len(logged(cluster.servers[0], "Accepted records that failed schema validation")) == 1)


def test_large_compressed_batches_are_validated_and_keep_their_order(running):
    cluster, registry, _ = running
    cluster.create("large", config=PAYLOAD)
    schema = registry.register("large-value", ORDER, schemaType="JSON")
    producer = Producer(cluster.client_config({"compression.type": "zstd", "batch.num.messages": 1}))
    values = [framed(schema, json.dumps({"n": n, "pad": "x" * 300_000 * (n % 2)}).encode()) for n in range(8)]
    assert send(producer, "large", values) == [None] * 8 and cluster.values("large")[0] == values
    assert "$.n" in refusal(cluster, "large", values[1].replace(b'"n": 1', b'"n": true'))


def test_what_fastavro_writes_is_valid_and_nothing_longer_or_shorter(running):
    cluster, registry, _ = running
    cluster.create("random", config=PAYLOAD)
    registry.call("PUT", "config/random-value", {"compatibility": "NONE"})
    with Connection(cluster.servers[0].address) as connection:
        for seed in range(60):
            rng, out = random.Random(seed), io.BytesIO()
            schema = random_schema(rng)
            number = registry.register("random-value", json.dumps(schema))
            stored = registry.get(f"schemas/ids/{number}/schema")
            canonical = fastavro.schema.to_parsing_canonical_form
            assert canonical(stored) == canonical(schema), seed
            fastavro.schemaless_writer(out, schema, random_datum(rng, schema))
            data = framed(number, out.getvalue())
            codes = [connection.produce("random", 0, batch([value]))[0] for value in (data, data[:-1], data + b"\0")]
            assert codes == [0, 87, 87], seed


def test_the_verdict_on_a_record_does_not_depend_on_its_batch(running):
    cluster, registry, _ = running
    cluster.create("costly", config=PAYLOAD)
    schema = {"items": {"allOf": [{"minimum": -number} for number in range(100)]}}
    number = registry.register("costly-value", json.dumps(schema), schemaType="JSON")
    good, bad = (framed(number, json.dumps([0] * 500 + [last]).encode()) for last in (0, -1))
    producer = Producer(cluster.client_config({"linger.ms": 1000, "compression.type": "lz4"}))
    assert send(producer, "costly", [good] * 100) == [None] * 100
    assert send(producer, "costly", [good] * 99 + [bad])[-1].name() == "INVALID_RECORD"


def test_what_cannot_be_enforced_is_accepted_and_reported(running):
    cluster, registry, producer = running
    registry.call("PUT", "mode/odd-value", {"mode": "IMPORT"})
    response = registry.call("POST", "subjects/odd-value/versions", {"schema": '{"type": "odd"}', "id": 70_000})
    assert "cannot be parsed" in response["warnings"][0]
    cluster.create("odd", config=PAYLOAD)
    eventually(lambda: "cannot check version 1 of subject 'odd-value'" in cluster.tool("cluster", "status", code=None))
    assert logged(cluster.servers[0], "cannot enforce", "topic=odd")
    assert send(producer, "odd", [framed(70_000, b"anything")]) == [None]
    cluster.tool("config", "set", "--topic", "odd", "value.schema.validation=id")
    eventually(lambda: "odd-value" not in cluster.tool("cluster", "status", code=None))
