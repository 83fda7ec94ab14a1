"""Runs `needletail mirror` between two clusters, and compares what they hold."""

import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any, Self

from confluent_kafka import TopicPartition

from Support.broker import binary, eventually, needletail
from Support.clients.librdkafka import Consumer, Producer
from Support.cluster import Cluster, with_retries
from Support.servers.secured import AUTHORIZER

Row = tuple[int, tuple[int, int], bytes | None, bytes | None, object]
AUTHORIZED = {"authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS"}
INCREMENTAL_ALTER_CONFIGS = 44


def rows(cluster: Cluster, topic: str) -> dict[int, list[Row]]:
    """Everything that a read_committed consumer sees."""
    return {
        partition: [(m.offset() or 0, m.timestamp(), m.key(), m.value(), m.headers()) for m in messages]
        for partition, messages in cluster.read(topic).items()
    }


def bounds(cluster: Cluster, topic: str, partition: int = 0) -> tuple[int, int]:
    """The log start offset and the high watermark."""
    with Consumer(cluster.client_config({"group.id": "unused", "isolation.level": "read_uncommitted"})) as consumer:
        return with_retries(lambda: consumer.get_watermark_offsets(TopicPartition(topic, partition), timeout=30))


def transactional_producer(cluster: Cluster, name: str) -> Producer:
    producer = Producer(cluster.client_config({"transactional.id": name, "linger.ms": 0}))
    producer.init_transactions(30)
    return producer


def source_option(source: Cluster) -> list[str]:
    return ["--from", ",".join(server.bootstrap for server in source.servers)]


def mirror(source: Cluster, target: Cluster, *words: object, code: int | None = 0) -> str:
    """Runs a mirror command to its end."""
    return target.tool("mirror", *words, *source_option(source), code=code)


def status(standby: Cluster) -> dict[str, Any]:
    """By topic, without the source."""
    return {row["topic"]: row for row in map(json.loads, standby.tool("mirror", "status", "--json").splitlines())}


def rebuild(cluster: Cluster) -> None:
    """Replaces the disks. The cluster id and the addresses stay."""
    cluster.crash()
    (server,) = cluster.servers
    (name,) = re.findall(r"cluster\.id=(\S+)", Path(server.log_dirs[0], "meta.properties").read_text())
    shutil.rmtree(server.log_dirs[0])
    done = needletail("format", str(server.write_properties()), f"--cluster-id={name}")
    assert done.returncode == 0, done.stderr
    cluster.start()


def is_promotion(api: int, frame: bytes) -> bool:
    """Whether this request to the target makes topics writable."""
    return api == INCREMENTAL_ALTER_CONFIGS and b"mirror.promoted" in frame


class RunningMirror:
    """A mirror that follows its source."""

    def __init__(self, source: Cluster, target: Cluster, directory: Path, *options: object) -> None:
        self._progress, self._errors = directory / "mirror.out", directory / "mirror.err"
        bootstrap = ",".join(server.bootstrap for server in target.servers)
        self._command = [binary(), "mirror", *source_option(source), "-b", bootstrap, "--json", "--interval", "200ms"]
        self._command += map(str, options)
        self.process = self._launch()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def _launch(self) -> "subprocess.Popen[bytes]":
        with self._progress.open("wb") as progress, self._errors.open("ab") as errors:
            return subprocess.Popen(self._command, stdin=subprocess.DEVNULL, stdout=progress, stderr=errors)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def restart(self) -> None:
        self.kill()
        self.process = self._launch()

    @property
    def errors(self) -> str:
        return self._errors.read_text()

    @property
    def progress(self) -> dict[str, Any]:
        """The latest report of the current process."""
        assert self.process.poll() is None, self.errors
        lines = self._progress.read_text().split("\n")[:-1]
        return dict(json.loads(lines[-1])) if lines else {}

    def wait_for(self, **expected: object) -> None:
        eventually(lambda: expected.items() <= self.progress.items(), 60, what=f"a report with {expected}")

    def wait_for_error(self, text: str) -> None:
        eventually(lambda: text in self.errors, 60, what=f"the mirror to report '{text}'")
