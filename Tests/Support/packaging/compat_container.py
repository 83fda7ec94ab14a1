"""A container of the compatibility image, in the caller's network namespace."""

import os
import signal
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from Support.broker import eventually
from Support.faults.isolation import run
from Support.packaging.packages import LOW_DISK, Image, hosts_file

# Copies of these stand in for the container's writable layer.
WRITABLE = ("/etc/kafka", "/etc/confluent", "/home", "/kafka/data", "/mnt", "/tmp", "/var/lib")


class Container:
    def __init__(self, image: Image, directory: Path, variables: dict[str, str]) -> None:
        volumes = {target: image.new_volume(target, directory / Path(target).name) for target in WRITABLE}
        hosts = hosts_file(directory, {socket.gethostname(): "127.0.0.1", "kafka": "127.0.0.1"})
        self._prefix = image.container(volumes, hosts)
        self._environment = image.environment | LOW_DISK | variables
        self._default = [image.entrypoint, *image.arguments]
        self._log = directory / "log"

    def shell(self, script: str) -> str:
        """The output of a script that must succeed."""
        return run(*self._prefix, "/bin/sh", "-ec", script, env=self._environment)

    def failure(self, script: str) -> str:
        """The output and the errors of a script that must fail."""
        return self.shell(f"! ({script}) 2>&1")

    @contextmanager
    def running(self, script: str = "", until: str = "Kafka Server started") -> Iterator[subprocess.Popen[bytes]]:
        """Runs the script, or else the image's command, and waits for a text in its output."""
        command = [*self._prefix, *(["sh", "-c", script] if script else self._default)]
        with self._log.open("wb") as log:
            process = subprocess.Popen(
                command, env=self._environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0
            )
        try:
            eventually(lambda: until in self._log.read_text() or process.poll() is not None, 60, what=until)
            assert process.poll() is None, self._log.read_text()
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            print(self._log.read_text())
