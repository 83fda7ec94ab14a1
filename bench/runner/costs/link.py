"""Requests that are encoded once, so that the client costs little beside the broker."""

import socket
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from Support.formats import wire
from Support.formats.share_wire import ERRORS, Fields, messages


@dataclass(frozen=True)
class Request:
    api: str
    version: int
    is_flexible: bool
    frame: bytes

    def decode(self, response: bytes) -> Fields:
        fields: Fields = messages()[self.api + "Response"].decode(response[self.is_flexible:], self.version)
        return fields


def request(api: str, version: int, **fields: Any) -> Request:
    form = messages()[api + "Request"]
    is_flexible = version in form.flexible  # Then each header ends with an empty list of tags.
    return Request(api, version, is_flexible,
                   wire.frame(form.api, version, bytes(is_flexible) + form.encode(fields, version)))


def errors(value: object) -> Iterator[str]:
    """All error codes in a response."""
    if isinstance(value, dict):
        yield from (ERRORS[code] for name, code in value.items() if name.lower().endswith("errorcode") and code)
    for part in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from errors(part)


class Link(wire.Connection):
    def __init__(self, address: tuple[str, int]) -> None:
        super().__init__(address, 300)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._last: tuple[Request, bytes] | None = None

    def call(self, one: Request) -> Fields:
        self.send(one.frame)
        return one.decode(self.answer())

    def run(self, requests: Iterable[Request], depth: int = 1) -> int:
        """Keeps `depth` requests in flight, and returns their number. Decoding is left to `verify`."""
        count = 0
        for count, one in enumerate(requests, 1):
            self.send(one.frame)
            if count >= depth:
                self._last = (one, self.answer())
        for _ in range(min(count, depth - 1)):
            self._last = (one, self.answer())
        return count

    def verify(self) -> None:
        """Fails if the last response of `run` has an error."""
        last, self._last = self._last, None
        if last and (found := set(errors(last[0].decode(last[1])))):
            raise RuntimeError(f"{last[0].api} failed with {', '.join(sorted(found))}")
