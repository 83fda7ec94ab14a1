"""A small client of the schema registry, and records in its wire format."""

import json
from collections.abc import Iterable
from typing import Any

from confluent_kafka import KafkaError

from Support.broker import Broker
from Support.clients.http_api import API
from Support.clients.librdkafka import Producer
from Support.cluster import Cluster
from Support.ports import free_port

LISTENER = "schema.registry.listener"


class Registry(API):
    prefix = ""

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    def register(self, subject: str, schema: str, **members: Any) -> int:
        return int(self.call("POST", f"subjects/{subject}/versions", {"schema": schema} | members)["id"])

    def code(self, method: str, path: str, body: Any = None, **query: Any) -> int:
        """The error code, or else the status."""
        response = self.send(method, path, body, **query)
        return int(response.json["error_code"]) if response.status >= 400 else response.status


def enable(broker: Broker) -> Registry:
    """Before the broker starts."""
    port = free_port()
    broker.properties[LISTENER] = f"127.0.0.1:{port}"
    return Registry(port)


def start(cluster: Cluster) -> list[Registry]:
    registries = [enable(server) for server in cluster.servers]
    cluster.start()
    return registries


def avro(type_name: str = "R", /, **fields: Any) -> str:
    listed = [{"name": name, "type": kind} for name, kind in fields.items()]
    return json.dumps({"type": "record", "name": type_name, "fields": listed}, separators=(",", ":"))


def framed(schema_id: int, payload: bytes = b"") -> bytes:
    return b"\0" + schema_id.to_bytes(4) + payload


def send(producer: Producer, topic: str, values: Iterable[bytes | None], **options: Any) -> list[KafkaError | None]:
    errors: list[KafkaError | None] = []
    for value in values:
        producer.produce(topic, value, partition=0, on_delivery=lambda error, _: errors.append(error), **options)
    assert producer.flush(60) == 0
    return errors
