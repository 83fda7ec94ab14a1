"""A load balancer for TCP in a few lines: one address, and each connection goes to the next server."""

import itertools
import socket
import threading


class Balancer:
    """Listens on `port` of 127.0.0.1 until `close`. `servers` are addresses; one that refuses is passed over."""

    def __init__(self, port: int, servers: list[tuple[str, int]]):
        self.turns = itertools.cycle(servers)
        self.count = len(servers)
        self.given = dict.fromkeys(servers, 0)
        self.listener = socket.create_server(("127.0.0.1", port), backlog=128)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            server = self.connect()
            if server is None:
                client.close()
                continue
            for ends in ((client, server), (server, client)):
                threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def connect(self) -> socket.socket | None:
        for address in itertools.islice(self.turns, self.count):
            try:
                server = socket.create_connection(address, 2)
            except OSError:
                continue
            server.settimeout(None)
            server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.given[address] += 1
            return server
        return None

    @staticmethod
    def copy(source: socket.socket, target: socket.socket) -> None:
        try:
            while part := source.recv(1 << 16):
                target.sendall(part)
        except OSError:
            pass
        for end in (source, target):
            try:
                end.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def close(self) -> None:
        self.listener.close()
