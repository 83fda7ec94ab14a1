"""Seeded random Avro schemas, and data that fastavro writes and reads back unchanged.

A value selects exactly one branch of each union, so equal data have equal encodings.
"""

import datetime
import decimal
import random
import uuid
from typing import Any

Schema = str | list[Any] | dict[str, Any]

PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"]
LOGICAL_TYPES: list[dict[str, Any]] = [
    {"type": "int", "logicalType": "date"},
    {"type": "long", "logicalType": "timestamp-millis"},
    {"type": "string", "logicalType": "uuid"},
    {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
]
DEFAULTS: dict[str, Any] = {"null": None, "boolean": True, "int": -7, "long": 2**40, "double": 1.5, "string": "é"}
# The kinds of one family can have the same value in Python, so a union has at most one of them.
FAMILIES = [
    ["null"],
    ["boolean", "int", "long", "float", "double"],
    ["string", "enum"],
    ["bytes", "fixed", "array"],
    ["record", "map"],
]
CHARACTERS = 'abcXYZ019 "\\/\n\t\x01\x7fé\u0301€\u2028😀'
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
DEPTH = 4


def random_schema(rng: random.Random) -> dict[str, Any]:
    """A record, which may be recursive."""
    return _SchemaBuilder(rng).named("record", "", 0)


def random_datum(rng: random.Random, schema: Schema) -> Any:
    """A value for a result of `random_schema`."""
    return _datum(rng, schema, _definitions(schema), 0)


class _SchemaBuilder:
    def __init__(self, rng: random.Random) -> None:
        self._rng: random.Random = rng
        self._count: int = 0
        self._finished: list[str] = []

    def named(self, kind: str, namespace: str, depth: int) -> dict[str, Any]:
        rng = self._rng
        self._count += 1
        name = f"{kind.title()}{self._count}"
        schema: dict[str, Any] = {"type": kind, "name": name}
        if rng.random() < 0.5:
            namespace = rng.choice(["shop", "com.example"])
            schema |= rng.choice([{"namespace": namespace}, {"name": f"{namespace}.{name}"}])
        full_name = f"{namespace}.{name}" if namespace else name
        if kind == "fixed":
            schema["size"] = rng.randint(1, 20)
        elif kind == "enum":
            schema["symbols"] = [f"S{index}" for index in range(rng.choice([1, 3, 70]))]
            if rng.random() < 0.3:
                schema["default"] = "S0"
        else:
            count = rng.randint(0, 4) if depth else rng.randint(1, 8)
            schema["fields"] = [self._field(f"f{index}", namespace, depth + 1) for index in range(count)]
            if rng.random() < 0.2:
                schema["fields"].append({"name": "next", "type": ["null", name], "default": None})
        # Other namespaces cannot refer to a type in the null namespace.
        if namespace:
            self._finished.append(full_name)
        return schema | self._annotations(name)

    def _field(self, name: str, namespace: str, depth: int) -> dict[str, Any]:
        schema = self._any(namespace, depth)
        field = {"name": name, "type": schema} | self._annotations(name)
        first = schema[0] if isinstance(schema, list) else schema
        if isinstance(first, str) and first in DEFAULTS and self._rng.random() < 0.5:
            field["default"] = DEFAULTS[first]
        return field

    def _annotations(self, name: str) -> dict[str, Any]:
        choices = {"owner": {"team": 1, "cost": 0.5}, "doc": _text(self._rng), "aliases": [f"{name}_b", f"{name}_a"]}
        return {key: value for key, value in choices.items() if self._rng.random() < 0.15}

    def _any(self, namespace: str, depth: int) -> Schema:
        kinds = [*PRIMITIVES, "enum", "fixed", "logical"]
        if self._finished:
            kinds.append("reference")
        if depth < DEPTH:
            kinds += ["record", "array", "map", "union"] * 2
        return self._of_kind(self._rng.choice(kinds), namespace, depth)

    def _of_kind(self, kind: str, namespace: str, depth: int) -> Schema:
        rng = self._rng
        match kind:
            case "record" | "enum" | "fixed":
                return self.named(kind, namespace, depth)
            case "array" | "map":
                return {"type": kind, "items" if kind == "array" else "values": self._any(namespace, depth + 1)}
            case "union":
                families = rng.sample(FAMILIES, rng.randint(1, 4))
                return [self._of_kind(rng.choice(family), namespace, depth + 1) for family in families]
            case "logical":
                return dict(rng.choice(LOGICAL_TYPES))
            case "reference":
                return rng.choice(self._finished)
        return {"type": kind} if rng.random() < 0.1 else kind


def _definitions(schema: Schema) -> dict[str, Schema]:
    """By simple name, which is unique in a generated schema."""
    if isinstance(schema, str):
        return {}
    found: dict[str, Schema] = {}
    if isinstance(schema, list):
        children = schema
    else:
        children = [field["type"] for field in schema.get("fields", [])]
        children += [schema[key] for key in ("items", "values") if key in schema]
        if "name" in schema:
            found[schema["name"].rpartition(".")[2]] = schema
    for child in children:
        found |= _definitions(child)
    return found


def _datum(rng: random.Random, schema: Schema, named: dict[str, Schema], depth: int) -> Any:
    def inner(child: Schema) -> Any:
        return _datum(rng, child, named, depth + 1)

    is_deep = depth > 2 * DEPTH
    if isinstance(schema, str):
        return _scalar(rng, schema) if schema in PRIMITIVES else inner(named[schema.rpartition(".")[2]])
    if isinstance(schema, list):
        return inner(schema[0] if is_deep else rng.choice(schema))
    count = 0 if is_deep else rng.randint(0, 3)
    match schema["type"]:
        case "record":
            return {field["name"]: inner(field["type"]) for field in schema["fields"]}
        case "array":
            return [inner(schema["items"]) for _ in range(count)]
        case "map":
            return {_text(rng): inner(schema["values"]) for _ in range(count)}
        case "enum":
            return rng.choice(schema["symbols"])
        case "fixed":
            return rng.randbytes(schema["size"])
    return _scalar(rng, schema.get("logicalType") or schema["type"])


def _scalar(rng: random.Random, kind: str) -> Any:
    match kind:
        case "null":
            return None
        case "boolean":
            return rng.random() < 0.5
        case "int" | "long":
            limit = 1 << (31 if kind == "int" else 63)
            return rng.choice([-limit, limit - 1, rng.randrange(-limit, limit), rng.randint(-200, 200)])
        case "float":
            return rng.randint(-8000, 8000) / 8  # Exact in both binary and six decimal digits.
        case "double":
            return rng.uniform(-1, 1) * 10.0 ** rng.choice([-300, -3, 0, 8, 20, 300])
        case "bytes":
            return rng.randbytes(rng.choice([0, 3, 70]))
        case "string":
            return _text(rng)
        case "date":
            return EPOCH.date() + datetime.timedelta(days=rng.randint(-30_000, 30_000))
        case "timestamp-millis":
            return EPOCH + datetime.timedelta(milliseconds=rng.getrandbits(41))
        case "uuid":
            return uuid.UUID(int=rng.getrandbits(128))
        case "decimal":
            return decimal.Decimal(rng.randint(-(10**8), 10**8)).scaleb(-2)
    raise ValueError(f"Unknown type {kind}")


def _text(rng: random.Random) -> str:
    return "".join(rng.choices(CHARACTERS, k=rng.choice([0, 1, 5, 12, 70])))
