"""A small client of the HTTP API."""

import base64
import json
import ssl
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPMessage, HTTPResponse, HTTPSConnection
from typing import Any
from urllib.parse import urlencode


def basic(user: str, password: str) -> dict[str, str]:
    return {"authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


@dataclass
class Response:
    status: int
    headers: HTTPMessage
    json: Any

    @property
    def error(self) -> tuple[int, str]:
        return self.status, self.json["error"]["code"] if self.status >= 400 else ""


class API:
    prefix = "/api/v1"

    def __init__(
        self, port: int, headers: dict[str, str] | None = None, context: ssl.SSLContext | None = None,
        host: str = "127.0.0.1",
    ) -> None:
        self.port, self.headers, self.context, self.host = port, headers or {}, context, host

    @contextmanager
    def _open(self, method: str, path: str, body: Any, query: dict[str, Any]) -> Iterator[HTTPResponse]:
        connection = HTTPConnection(self.host, self.port, timeout=60)
        if self.context:
            connection = HTTPSConnection(self.host, self.port, timeout=60, context=self.context)
        with closing(connection):
            data = json.dumps(body).encode() if isinstance(body, dict) else body
            connection.request(method, f"{self.prefix}/{path}?{urlencode(query)}", data, self.headers)
            with connection.getresponse() as response:
                yield response

    def send(self, method: str, path: str, /, body: Any = None, **query: Any) -> Response:
        with self._open(method, path, body, query) as response:
            return Response(response.status, response.headers, json.loads(response.read() or b"null"))

    def call(self, method: str, path: str, body: Any = None, **query: Any) -> Any:
        response = self.send(method, path, body, **query)
        assert response.status < 300, (method, path, response.json)
        return response.json

    def get(self, path: str, **query: Any) -> Any:
        return self.call("GET", path, **query)

    def items(self, path: str, **query: Any) -> list[Any]:
        """Of all pages."""
        page = self.get(path, **query)
        items: list[Any] = page["items"]
        while page["next"] is not None:
            page = self.get(path, **query | {"cursor": page["next"]})
            items += page["items"]
        return items

    @contextmanager
    def tail(self, topic: str, ignoring: str = "unavailable", **query: Any) -> Iterator[Iterator[dict[str, Any]]]:
        """The events after `open`, with their data parsed. By default without those that depend on timing."""
        with self._open("GET", f"topics/{topic}/tail", None, query) as response:
            assert response.status == 200, response.read()
            events = _events(response)
            assert next(events)["event"] == "open"
            yield (event for event in events if event.get("event") != ignoring)


def _events(response: HTTPResponse) -> Iterator[dict[str, Any]]:
    event: dict[str, Any] = {}
    for line in response:
        name, _, value = line.decode().rstrip("\n").partition(": ")
        if value:
            event[name] = json.loads(value) if name == "data" else value
        elif event:
            yield event
            event = {}
