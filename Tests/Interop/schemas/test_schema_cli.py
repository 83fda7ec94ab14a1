"""`needletail schema`, and records that `produce` and `consume` exchange with Confluent's serializers."""

import json
import random
import subprocess
from contextlib import closing

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.api_pb2 import Method

from Support.broker import needletail
from Support.clients.librdkafka import Producer
from Support.clients.registry import avro, framed, send, start
from Support.cluster import Cluster
from Support.ports import free_port

OPEN_AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "http.api.allow.anonymous": "true",
    "super.users": "User:ANONYMOUS",
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with closing(Cluster(tmp_path_factory.mktemp("schema-cli"), 1, OPEN_AUTHORIZER)) as cluster:
        yield cluster


@pytest.fixture(scope="module", autouse=True)
def registry(cluster):
    return start(cluster)[0]


@pytest.fixture
def run(cluster):
    def run(command, stdin=None, code=0):
        done = needletail(*command.split(), "-b", cluster.servers[0].bootstrap, stdin=stdin)
        assert done.returncode == code, done.stdout + done.stderr
        return done

    return run


def rows(done):
    return [json.loads(line) for line in done.stdout.splitlines()]


def test_a_printed_schema_registers_as_the_same_version(run, registry, tmp_path):
    schema = {"type": "record", "name": "R", "doc": 'a "{[,: \\', "fields": [], "extra": {"list": [1, {}]}}
    number = registry.register("same", json.dumps(schema))
    text = run("schema get same").stdout
    assert text == json.dumps(schema, indent=2) + "\n"
    (tmp_path / "R.AVSC").write_text(text, encoding="utf-8-sig", newline="\r\n")
    (row,) = rows(run(f"schema register same {tmp_path}/R.AVSC --json"))
    assert (row["version"], row["id"]) == (1, number)
    assert run(f"schema get --id {number}").stdout == run(f"schema get --id {row['guid']}").stdout == text
    assert run(f"schema diff same {tmp_path}/R.AVSC --exit-code").stdout == ""
    assert ["same", "1", str(number), "AVRO"] in map(str.split, run("schema list").stdout.splitlines())


def test_a_carriage_return_ends_a_protobuf_comment(run):
    run("schema register returns - -f protobuf", 'syntax = "proto3";\r// note\rmessage M {}\r')
    assert "message M" in run("schema get returns").stdout


def test_check_has_an_exit_code_for_each_outcome(run, registry):
    check = "schema check checked - -f avro"
    assert "does not exist" in run(check, avro(n="int")).stderr
    registry.register("checked", avro(n="int"))
    run(check, avro(n="long"))
    assert "TYPE_MISMATCH" in run(check, avro(n="string"), code=2).stdout
    assert "TYPE_MISMATCH" in run("schema register checked - -f avro", avro(n="string"), code=2).stderr
    assert "Invalid schema" in run(check, "{", code=1).stderr
    assert "UTF-8" in run(check, avro().encode("utf-16"), code=1).stderr
    assert "--format" in run("schema check checked -", code=64).stderr
    assert needletail(*check.split(), "-b", f"127.0.0.1:{free_port()}", stdin=avro()).returncode == 69
    assert registry.get("subjects/checked/versions") == [1]


def test_config_sets_a_level_and_a_mode_together(run):
    assert rows(run("schema config set --compatibility full-transitive --mode readonly --json")) == [
        {"subject": "set", "compatibility": "FULL_TRANSITIVE", "mode": "READONLY"}
    ]
    assert run("schema config set --compatibility default --mode default").stdout == run("schema config").stdout


def test_the_default_level_leaves_a_subjects_other_settings(run, registry):
    registry.call("PUT", "config/kept", {"compatibility": "NONE", "normalize": True})
    run("schema config kept --compatibility default")
    assert registry.get("config/kept") == {"compatibilityLevel": "BACKWARD", "normalize": True}


def test_delete_removes_one_latest_version_and_confirms_permanent_deletions(run, registry):
    for kind in "int", "long", "double":
        registry.register("gone", avro("Gone", n=kind))
    assert "--yes" in run("schema delete gone --permanent", code=1).stderr
    assert rows(run("schema delete gone latest --json"))[0]["versions"] == [3]
    assert rows(run("schema delete gone latest --permanent --yes --json"))[0]["versions"] == [2]
    listed = rows(run("schema list gone --deleted --json"))
    assert [(row["version"], row["deleted"]) for row in listed] == [(1, False), (3, True)]
    run("schema delete gone")
    assert "gone" in run("schema list --deleted").stdout
    run("schema delete gone --permanent --yes")
    assert "gone" not in registry.get("subjects", deleted="true")


@pytest.mark.parametrize(("length", "changes"), [(5, 5), (200, 12), (4000, 3000)])
def test_a_diff_patches_the_old_version_into_the_new(run, registry, tmp_path, length, changes):
    generator, subject = random.Random(length), f"diff-{length}"
    items = generator.choices(range(50), k=length)
    registry.register(subject, json.dumps({"type": "int", "list": items}))
    for _ in range(changes):
        index = generator.randrange(len(items) + 1)
        items[index : index + generator.randrange(3)] = generator.choices(range(50), k=generator.randrange(3))
    registry.register(subject, json.dumps({"type": "int", "list": items}))
    (tmp_path / "schema").write_text(run(f"schema get {subject} 1").stdout)
    diff = run(f"schema diff {subject} --exit-code", code=2).stdout
    assert diff.count("\n+ ") <= 2 * changes
    assert "Hunk" not in subprocess.check_output(["patch", "schema"], input=diff, text=True, cwd=tmp_path)
    assert (tmp_path / "schema").read_text() == run(f"schema get {subject}").stdout


@pytest.mark.parametrize("kind", ["avro", "json", "protobuf"])
def test_records_are_exchanged_with_confluents_serializers(run, cluster, registry, kind):
    cluster.create(kind, config={"value.schema.validation": "payload"})
    client, producer = SchemaRegistryClient({"url": registry.url}), Producer(cluster.client_config())
    value, option = {"name": "é"}, ""
    for conf in {}, {"schema.id.serializer": header_schema_id_serializer}:
        if kind == "avro":
            write, read = AvroSerializer(client, avro(name="string"), conf=conf), AvroDeserializer(client)
        elif kind == "json":
            write = JSONSerializer('{"title": "T", "type": "object"}', client, conf=conf)
            read = JSONDeserializer(None, schema_registry_client=client)
        else:
            # The second message of a file with imports.
            value, option = Method(name="é"), "--value-message google.protobuf.Method"
            write, read = ProtobufSerializer(Method, client, conf), ProtobufDeserializer(Method)
        context = SerializationContext(kind, MessageField.VALUE, [])
        assert send(producer, kind, [write(value, context)], headers=context.headers) == [None]
    copy = run(f"consume {kind} --decode value -f json").stdout
    run(f"produce {kind} -f json --value-subject {kind}-value {option}", copy)
    assert [row["name"] for row in rows(run(f"consume {kind} --decode value"))] == ["é"] * 4
    last = run(f"consume {kind} --from 3 -f %v").stdout.encode(errors="surrogateescape")
    assert read(last, SerializationContext(kind, MessageField.VALUE)) == value


def test_keys_references_and_contexts(run, cluster, registry):
    cluster.create("paid")
    key = registry.register("paid-key", '"long"')
    registry.register("money", avro("Money", other="string"))
    registry.register(":.shop:money", avro("Money", cents="int"))
    run("schema register :.shop:paid-value - -f avro --reference Money=money:1", avro(sum="Money"))
    lines = '9007199254740993\t{"sum":{"cents":5}}\n1\t\n'
    run(rf"produce paid -K \t --null - --key-schema-id {key} --value-subject :.shop:paid-value", lines[:-1] + "-")
    assert run("consume paid --decode both -f key-value").stdout == lines


def test_records_that_cannot_be_decoded_are_printed_and_reported(run, cluster, registry):
    cluster.create("mixed")
    number = registry.register("mixed-value", avro(n="int"))
    values = [b"plain", framed(127), framed(number), None, framed(number, b"\2")]
    send(Producer(cluster.client_config()), "mixed", values)
    done = run("consume mixed --decode value -f json", code=1)
    assert [row["value"] for row in rows(done)] == [*map(bytes.decode, values[:3]), None, '{"n":1}']
    assert ["valueError" in row for row in rows(done)] == [True, True, True, False, False]
    assert "offset 1: cannot decode the value: Schema 127 not found" in done.stderr and "3 records" in done.stderr
    assert rows(run("consume mixed -f json"))[4]["value"] == values[4].decode()


def test_produce_explains_invalid_records(run, cluster, registry):
    cluster.create("strict", config={"value.schema.validation": "payload"})
    registry.register("strict-value", avro(n="int"))
    assert "the value has no schema id" in run("produce strict", '{"n":1}', code=1).stderr
    errors = run("produce strict --value-subject strict-value", '{"n":1}\n\n{"n":"x"}\n{"n":2}', code=1).stderr
    assert "line 3" in errors and "$.n" in errors and "1 not delivered" in errors
    assert rows(run("consume strict --decode value")) == [{"n": 1}, {"n": 2}]


def test_produce_names_and_keeps_what_the_broker_refuses(run, cluster, tmp_path):
    cluster.create("tombstones", config={"value.schema.validation": "id"})
    lines = [json.dumps({"key": str(n), "value": "bad" if n % 7 == 3 else None}) for n in range(1000)]
    command = f"produce tombstones --format json --batch-bytes 2000 --rejects {tmp_path}/rejects"
    assert "line 4: tombstones-0" in run(command, "\n".join([*lines, "{"]), code=1).stderr
    assert [int(record.key()) for record in cluster.read("tombstones")[0]] == [n for n in range(1000) if n % 7 != 3]
    assert (tmp_path / "rejects").read_text().splitlines() == [*lines[3::7], "{"]


def test_acl_commands_take_subjects(run):
    run("acl add --user ann --subject shop- --prefixed --operation write")
    run("acl add --user bob --subject * --operation describe")
    run("acl check --user ann --topic /subjects/shop-a --operation write")
    run("acl check --user ann --subject other --operation write", code=1)
    run("acl check --user bob --subject other --operation describe")
    run("acl check --user bob --topic other --operation describe", code=1)
    assert "describe" in run("acl add --user ann --subject a --operation read", code=64).stderr
    run("acl add --user cy --subject a --topic a --group a --consumer")
    run("acl check --user cy --subject a --operation describe")
    assert len(rows(run("acl list --subject shop-a --json"))) == 2
    run("acl remove --subject *")
    assert len(rows(run("acl list --subject shop-a --json"))) == 1


def test_an_encrypted_payload_is_accepted_and_produce_writes_no_plain_one(cluster, registry, run):
    cluster.create("sealed", config={"value.schema.validation": "payload"})
    body = {"schema": '"int"', "ruleSet": {"encodingRules": [{"name": "seal", "type": "ENCRYPT_PAYLOAD"}]}}
    added = registry.call("POST", "subjects/sealed-value/versions", body)
    assert "encoding rules" in added["warnings"][0]
    assert send(Producer(cluster.client_config()), "sealed", [framed(added["id"], b"ciphertext")]) == [None]
    assert "Only a serializer" in run("produce sealed --value-subject sealed-value", "1\n", code=1).stderr
    assert len(cluster.values("sealed")[0]) == 1
