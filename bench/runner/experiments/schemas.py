"""The schema registry. The broker's data is in memory, so that the disk does not hide its costs."""

import json
import re
import time
from functools import partial

from confluent_kafka.schema_registry import Schema, SchemaRegistryClient

from runner.experiment import experiment
from runner.librdkafka import Sender, native_client
from runner.machine import output, timed
from runner.run import Run, require
from runner.target import Target
from Support.broker import eventually
from Support.clients.registry import LISTENER, Registry, avro, framed
from Support.ports import free_port

FIELDS = {f"field_{index}": "string" if index % 2 else "long" for index in range(20)}
compact = partial(json.dumps, separators=(",", ":"))


def start(run: Run) -> tuple[Target, Registry]:
    port = free_port()
    return run.start(properties={LISTENER: f"127.0.0.1:{port}"}, in_memory=True), Registry(port)


@experiment(1)
def schema_lookups(run: Run, peer: str = "") -> None:
    """Lookups by id of a schema with 20 fields, from wrk with 32 connections."""
    require("wrk")
    target, registry = start(run)
    for name, url in ({target.name: registry.url} | ({"other registry": peer} if peer else {})).items():
        number = SchemaRegistryClient({"url": url}).register_schema("lookups", Schema(avro(**FIELDS), "AVRO"))
        report = output("wrk", "-t1", "-c32", f"-d{run.pick(15, 1)}s", f"{url}/schemas/ids/{number}")
        if "Non-2xx" in report:
            raise RuntimeError(f"lookups failed:\n{report}")
        run.table.add("by id", {"lookups/s": float(re.findall(r"Requests/sec: *(\S+)", report)[0])}, name)


@experiment(1, {"schemas": 10})
def schema_loading(run: Run, schemas: int = 100_000, rounds: int = 3) -> None:
    """The time from a broker's start until it serves its schemas of 740 bytes each."""
    target, registry = start(run)
    registry.register("first", '"int"')
    # One batch per schema, as registrations leave them.
    empty, sender = target.memory_mb(), Sender(target.settings | {"batch.num.messages": 1}, "_schemas")
    for number in range(2, schemas + 1):
        place = {"subject": f"service-{number // 5}-value", "version": number % 5 + 1}
        value = {**place, "id": number, "schema": avro(f"Record{number}", **FIELDS), "deleted": False}
        sender.send(compact(value).encode(), compact({"keytype": "SCHEMA", **place, "magic": 1}).encode())
    sender.flush()
    for _ in range(rounds):
        target.server.stop()
        began = time.monotonic()
        target.server.start(60)
        eventually(lambda: registry.code("GET", f"schemas/ids/{schemas}") == 200, 60)
        figures = {"s": time.monotonic() - began, "additional MB": target.memory_mb() - empty}
        run.table.add(f"{schemas:,} schemas", figures)


def samples(registry: Registry) -> dict[str, bytes]:
    registry.call("PUT", "config", {"compatibility": "NONE"})
    register, number, text = partial(registry.register, "t-value"), b"\x80\x80\x80\x01", b"x" * 96
    fields = "".join(f"int64 n{n} = {n + 1}; string s{n} = {n + 16};" for n in range(10))
    message = b"".join(bytes([n + 1 << 3]) + number + bytes([n + 16 << 3 | 2, 1, 96]) + text for n in range(10))
    proto = register(f'syntax = "proto3"; message M {{ {fields} }}', schemaType="PROTOBUF")
    properties = {name: {"type": "string" if kind == "string" else "integer"} for name, kind in FIELDS.items()}
    schema = {"type": "object", "properties": properties, "required": list(FIELDS), "additionalProperties": False}
    document = {name: "x" * 70 if kind == "string" else 1 << 20 for name, kind in FIELDS.items()}
    return {"Avro": framed(register(avro(**FIELDS)), (number + b"\xc0\x01" + text) * 10),
            "Protobuf": framed(proto, b"\0" + message),
            "JSON": framed(register(compact(schema), schemaType="JSON"), compact(document).encode())}


@experiment(3, {"records": 10})
def schema_validation(run: Run, rounds: int = 5, records: int = 1_000_000) -> None:
    """librdkafka produces records of 1 KiB, with ten numbers and ten ASCII strings, to a broker's memory."""
    client, (target, registry), file = native_client(run), start(run), run.directory / "record"
    values = samples(registry)
    cases = [(level, target, level, values["Avro"]) for level in ("off", "id")]
    cases += [(f"{name} payload", target, "payload", value) for name, value in values.items()]
    cases += [("off", run.start(1, side, in_memory=True), "off", values["Avro"]) for side in run.sides()[1:]]
    for case, target, level, value in run.alternate(cases, rounds):
        file.write_bytes(value)
        target.create("t", 6, {} if level == "off" else {"value.schema.validation": level})
        command = ["env", f"RECORD_FILE={file}", client, "bench-produce", target.bootstrap, "t", records, len(value)]
        cpu, seconds = target.cpu_seconds(), timed(output, *command)
        run.table.add(case, {"MB/s": records * len(value) / 1e6 / seconds,
                             "CPU µs/record": (target.cpu_seconds() - cpu) / records * 1e6}, target.name)
        target.tool("topic delete t")
        time.sleep(run.pick(1, 0))
