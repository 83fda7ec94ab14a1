"""A proxy in front of an S3 server that counts, delays and fails requests. Bodies stay in the kernel."""

import fcntl
import os
import re
import socket
import sys
import threading
import time
from contextlib import suppress
from typing import Literal

from Support.ports import free_port

Mode = Literal["up", "down", "hang", "slow_down"]
_CHUNK = 1 << 20
_ERROR = b"<Error><Code>SlowDown</Code><Message>Reduce your request rate.</Message></Error>"
_SLOW_DOWN = b"HTTP/1.1 503 Slow Down\r\nContent-Length: %d\r\n\r\n%s" % (len(_ERROR), _ERROR)


class FaultProxy:
    """`mode` and `delay` (seconds) may be set at any time, and apply to the requests that follow.

    "down" closes the connection of each request. "hang" holds requests until the mode changes, so a write can take
    effect after its client has given up. `requests` has the method and target of every request, and `faults` the
    mode of each one that was held or failed.
    """

    def __init__(self, server_port: int, delay: float = 0) -> None:
        self.mode: Mode = "up"
        self.delay = delay
        self.requests: list[tuple[str, str]] = []
        self.faults: list[Mode] = []
        self.port = free_port()
        self.endpoint = f"http://127.0.0.1:{self.port}"
        self._server_port = server_port
        self._clients: set[socket.socket] = set()
        self._listener = socket.create_server(("127.0.0.1", self.port), backlog=512)
        threading.Thread(target=self._accept, daemon=True).start()

    def count(self, method: str | None = None) -> int:
        return sum(method in (None, seen) for seen, _ in self.requests)

    def close(self) -> None:
        self.mode = "down"
        _shut_down(self._listener, *self._clients.copy())
        self._listener.close()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self._clients.add(client)
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with suppress(OSError), client, socket.create_connection(("127.0.0.1", self._server_port)) as server:
            for end in (client, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            responses = threading.Thread(target=_forward_responses, args=(server, client), daemon=True)
            responses.start()
            try:
                while True:
                    self._forward_request(client, server)
            finally:
                _shut_down(client, server)
                responses.join()
        self._clients.discard(client)

    def _forward_request(self, client: socket.socket, server: socket.socket) -> None:
        received = b""
        while b"\r\n\r\n" not in received:
            received += _receive(client, 8192)
        head, _, body = received.partition(b"\r\n\r\n")
        method, target, _ = head.decode().split(" ", 2)
        self.requests.append((method, target))
        length = re.search(rb"(?im)^content-length: *(\d+)", head)
        remaining = int(length[1]) - len(body) if length else 0
        time.sleep(self.delay)
        if (mode := self.mode) != "up":
            self.faults.append(mode)
        while mode == "hang":
            time.sleep(0.05)
            mode = self.mode
        if mode == "down":
            raise ConnectionAbortedError
        if mode == "slow_down":
            while remaining:
                remaining -= len(_receive(client, min(remaining, _CHUNK)))
            client.sendall(_SLOW_DOWN)
            return
        server.sendall(received)
        if remaining:
            _splice(client, server, remaining)


def _receive(source: socket.socket, count: int) -> bytes:
    if data := source.recv(count):
        return data
    raise ConnectionResetError


def _forward_responses(server: socket.socket, client: socket.socket) -> None:
    with suppress(OSError):
        _splice(server, client, sys.maxsize)
    _shut_down(client)


def _splice(source: socket.socket, target: socket.socket, count: int) -> None:
    reader, writer = os.pipe()
    try:
        with suppress(PermissionError):
            fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, _CHUNK)
        while count:
            pending = os.splice(source.fileno(), writer, min(count, _CHUNK))
            if not pending:
                raise ConnectionResetError
            count -= pending
            while pending:
                pending -= os.splice(reader, target.fileno(), pending)
    finally:
        os.close(reader)
        os.close(writer)


def _shut_down(*sockets: socket.socket) -> None:
    for each in sockets:
        with suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)
