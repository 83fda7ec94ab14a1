"""`produce` stores the value that was typed, and `consume --decode` shows the value that was stored."""

import io
import json
import random
from contextlib import closing
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from uuid import UUID

import fastavro
import pytest

from Support.broker import needletail
from Support.clients.librdkafka import Producer
from Support.clients.registry import framed, send, start
from Support.cluster import Cluster

MONEY = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}
# Each field has its type, and the Python function that reads its text.
FIELDS = {
    "money": (MONEY, Decimal),
    "wide": (MONEY | {"precision": 80, "scale": 30}, Decimal),
    "fixed": (MONEY | {"type": "fixed", "name": "Fixed", "size": 16, "precision": 38}, Decimal),
    "id": ({"type": "string", "logicalType": "uuid"}, UUID),
    "day": ({"type": "int", "logicalType": "date"}, date.fromisoformat),
    "millis": ({"type": "int", "logicalType": "time-millis"}, time.fromisoformat),
    "micros": ({"type": "long", "logicalType": "time-micros"}, time.fromisoformat),
    "at": ({"type": "long", "logicalType": "timestamp-micros"}, datetime.fromisoformat),
    "local": ({"type": "long", "logicalType": "local-timestamp-millis"}, datetime.fromisoformat),
}
SCHEMA = {"type": "record", "name": "R", "fields": [{"name": name, "type": kind} for name, (kind, _) in FIELDS.items()]}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with closing(Cluster(tmp_path_factory.mktemp("schema-values"), 1, {})) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def registry(cluster):
    return start(cluster)[0]


def run(cluster, command, stdin=None, code=0):
    done = needletail(*command.split(), "-b", cluster.servers[0].bootstrap, stdin=stdin)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout


def random_record(rng):
    def amount(precision, scale):
        limit = 10 ** rng.randint(1, precision) - 1
        return Decimal(f"{rng.choice([0, -128, 128, limit, -limit, rng.randint(-limit, limit)])}e-{scale}")

    moment = datetime(1, 1, 2) + timedelta(days=rng.randrange(3_652_000), microseconds=rng.randrange(86_400 * 10**6))
    coarse = moment.replace(microsecond=moment.microsecond // 1000 * 1000)
    values = [amount(9, 2), amount(80, 30), amount(38, 2), UUID(int=rng.getrandbits(128)), moment.date()]
    return dict(zip(FIELDS, [*values, coarse.time(), moment.time(), moment.replace(tzinfo=UTC), coarse], strict=True))


def test_logical_types_are_exchanged_with_fastavro(cluster, registry):
    cluster.create("logical")
    number, rng = registry.register("logical-value", json.dumps(SCHEMA)), random.Random(1)
    records, payloads = [random_record(rng) for _ in range(200)], []
    for record in records:
        fastavro.schemaless_writer(out := io.BytesIO(), SCHEMA, record)
        payloads.append(framed(number, out.getvalue()))
    assert send(Producer(cluster.client_config()), "logical", payloads) == [None] * 200

    shown = run(cluster, "consume logical --decode value")
    rows = map(json.loads, shown.splitlines())
    assert [{name: FIELDS[name][1](text) for name, text in row.items()} for row in rows] == records
    typed = "".join(json.dumps(record, default=str) + "\n" for record in records)
    run(cluster, "produce logical --value-subject logical-value", shown + typed)
    stored = cluster.values("logical")[0]
    assert stored[200:400] == payloads
    assert [fastavro.schemaless_reader(io.BytesIO(value[5:]), SCHEMA) for value in stored[400:]] == records


@pytest.mark.parametrize(
    ("kind", "schema", "exact", "refused"),
    [
        (
            "AVRO",
            json.dumps({"type": "record", "name": "R", "fields": [{"name": "n", "type": MONEY}]}),
            ['{"n":"12.50"}'],
            ['{"n":"12,50"}', '{"n":12.505}', '{"n":"1","other":1}'],
        ),
        (
            "PROTOBUF",
            'syntax = "proto3"; message M { int64 n = 1; float f = 2; }',
            ['{"n":"9007199254740993"}'],
            ['{"n":1.00000000000000000001}', '{"n":-9223372036854775809}', '{"f":1e39}', '{"other":1}'],
        ),
        ("JSON", '{"type": "object"}', ['{"n":123456789012345678901234567890.10,"other":1}'], ["1"]),
    ],
    ids=["avro", "protobuf", "json"],
)
def test_a_value_is_stored_exactly_or_refused(cluster, registry, kind, schema, exact, refused):
    cluster.create(kind)
    registry.register(f"{kind}-value", schema, schemaType=kind)
    run(cluster, f"produce {kind} --value-subject {kind}-value", "\n".join(exact + refused), code=1)
    assert run(cluster, f"consume {kind} --decode value").splitlines() == exact


def test_a_protobuf_integer_does_not_pass_through_a_double(cluster, registry):
    cluster.create("large")
    schema = 'syntax = "proto3"; message M { repeated int64 n = 1; double d = 2; string s = 3; }'
    registry.register("large-value", schema, schemaType="PROTOBUF")
    line = r'{"n":[9007199254740993.0,-9.007199254740993e15,1e2],"d":1.2345678901234568e18,"s":"\"1e-999"}'
    run(cluster, "produce large --value-subject large-value", line)
    expected = json.loads(line) | {"n": ["9007199254740993", "-9007199254740993", "100"]}
    assert json.loads(run(cluster, "consume large --decode value")) == expected
