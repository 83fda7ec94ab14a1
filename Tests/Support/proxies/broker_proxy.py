"""A proxy in front of one broker, to act at a chosen request or to imitate another broker's responses."""

import socket
import struct
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Self

from Support.ensemble import NeedletailServer
from Support.ports import free_port

Edit = Callable[[bytes], bytes]


class BrokerProxy:
    """Create it before the broker starts, which then advertises it. Both callbacks get the API key and the frame."""

    def __init__(self, server: NeedletailServer) -> None:
        self.before_request: Callable[[int, bytes], None] = lambda _, frame: None
        self.edit_response: Callable[[int, bytes], bytes] = lambda _, frame: frame
        self._listen(server.address)
        server.properties["advertised.listeners"] = f"PLAINTEXT://{self.bootstrap}"

    def _listen(self, broker: tuple[str, int]) -> None:
        self._broker = broker
        self._listener = socket.create_server((broker[0], free_port()))
        self.bootstrap = f"{broker[0]}:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=[self._listener.accept()[0]], daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        apis: dict[bytes, int] = {}  # by correlation id

        def request(frame: bytes) -> bytes:
            apis[frame[4:8]] = api = struct.unpack_from(">h", frame)[0]
            self.before_request(api, frame)
            return frame

        def response(frame: bytes) -> bytes:
            return self.edit_response(apis.pop(frame[:4]), frame)

        self._connect(client, request, response)

    def _connect(self, client: socket.socket, request: Edit, response: Edit) -> None:
        with client, suppress(OSError), socket.create_connection(self._broker) as broker:
            responses = threading.Thread(target=self._relay, args=[broker, client, response], daemon=True)
            responses.start()
            self._relay(client, broker, request)
            responses.join()

    @staticmethod
    def _relay(reader: socket.socket, writer: socket.socket, edit: Edit) -> None:
        with suppress(OSError, struct.error), reader.makefile("rb") as stream:
            writer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                (size,) = struct.unpack(">i", stream.read(4))
                if len(frame := stream.read(size)) < size:
                    break
                frame = edit(frame)
                writer.sendall(struct.pack(">i", len(frame)) + frame)
        with suppress(OSError):
            writer.shutdown(socket.SHUT_WR)


class ZooKeeperProxy(BrokerProxy):
    """The same for the ZooKeeper port. `edit_response` gets the opcode."""

    def __init__(self, server: NeedletailServer) -> None:
        self.edit_response = lambda _, frame: frame
        self._listen((server.host, int(server.zookeeper.rpartition(":")[2])))

    def _serve(self, client: socket.socket) -> None:
        opcodes: dict[bytes, int] = {}  # by xid

        def request(frame: bytes) -> bytes:
            opcodes[frame[:4]] = struct.unpack_from(">i", frame, 4)[0]
            return frame

        self._connect(client, request, lambda frame: self.edit_response(opcodes.get(frame[:4], 0), frame))
