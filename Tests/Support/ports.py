"""Loopback ports for test servers, reserved across processes.

A port is unbound before its server starts and during a restart, so a probe alone cannot tell that it is free.
A reservation is a lock on the port's byte in a shared file, which the kernel releases when the process exits.
"""

import fcntl
import os
import random
import socket
import tempfile
import threading
from pathlib import Path


class PortReservations:
    """Use one instance per process and lock file: POSIX locks do not exclude their own process."""

    def __init__(self, lock_file: Path, ports: range) -> None:
        self._descriptor = os.open(lock_file, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
        self._ports = ports
        self._tried: set[int] = set()
        self._mutex = threading.Lock()

    def reserve(self, count: int = 1) -> int:
        """The first of `count` consecutive free ports, reserved until this process exits."""
        starts = range(self._ports.start, self._ports.stop - count + 1)
        offset = random.SystemRandom().randrange(len(starts))
        with self._mutex:
            for first in (*starts[offset:], *starts[:offset]):
                if all(self._claim(port) for port in range(first, first + count)):
                    return first
        raise RuntimeError(f"no {count} consecutive free ports in {self._ports}")

    def _claim(self, port: int) -> bool:
        if port in self._tried:
            return False
        self._tried.add(port)
        try:
            # Lock first: a probe of another process's port could make its server fail to bind.
            fcntl.lockf(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", port))
        except OSError:
            return False
        return True


# Below the ephemeral range, which outgoing connections use, and below the ports that `needletail dev` picks.
_shared = PortReservations(Path(tempfile.gettempdir()) / f"needletail-test-ports-{os.getuid()}", range(12000, 20000))


def free_port(count: int = 1) -> int:
    return _shared.reserve(count)
