"""A TCP proxy that stops a client at a known point of its work."""

import select
import socket
import socketserver
import threading
from contextlib import suppress
from typing import Any

from Support.ports import free_port


class PausingProxy(socketserver.ThreadingTCPServer):
    """Holds the client's requests after `limit` bytes, until `resumed` is set."""

    daemon_threads = True
    allow_reuse_address = True

    def __init__(self, target: tuple[str, int], limit: int) -> None:
        self.port = free_port()
        super().__init__(("127.0.0.1", self.port), socketserver.BaseRequestHandler)
        self.paused, self.resumed = threading.Event(), threading.Event()
        self._target, self._remaining = target, limit
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def finish_request(self, request: Any, client_address: Any) -> None:
        with suppress(OSError), socket.create_connection(self._target) as server:
            while True:
                for source in select.select([request, server], [], [])[0]:
                    if not (data := source.recv(65536)):
                        return
                    if source is request:
                        self._count(len(data))
                    (server if source is request else request).sendall(data)

    def _count(self, size: int) -> None:
        self._remaining -= size
        if self._remaining < 0:
            self.paused.set()
            self.resumed.wait()

    def close(self) -> None:
        self.resumed.set()
        self.shutdown()
        self.server_close()
