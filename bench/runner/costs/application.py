"""A cluster that holds an application of a given size, for the commands, routes and library calls to work on."""

import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from kazoo.client import KazooClient

from runner.costs.link import Link, request
from runner.costs.rig import TRANSACTION, Rig, commit, order
from runner.run import Run
from runner.table import Figures
from Support.clients.http_api import API
from Support.clients.registry import LISTENER, avro
from Support.cluster import Cluster
from Support.ports import free_port

AUTHORIZED = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
              "super.users": "User:ANONYMOUS"}
ANONYMOUS = {"zookeeper.enforce.auth.enabled": "false", "http.api.allow.anonymous": "true"}
PARTITIONS = 6


class Application:
    """It has the topic `orders`, the queue `jobs`, the group `self.group` and the znode /app, among many others."""

    def __init__(self, run: Run, brokers: int, name: str, scale: float) -> None:
        cluster = Cluster(run.new_directory(), brokers)
        for server in cluster.servers:
            server.properties[LISTENER] = f"127.0.0.1:{free_port()}"
        self.target = run.start(cluster, properties=AUTHORIZED | ANONYMOUS | run.steady_roles)
        self.name, self.directory, self.api = name, run.new_directory(), API(self.target.server.http_port)
        self._rig = Rig(self.target, scale)
        self._describe()
        self.group = self._fill()

    def _describe(self) -> None:
        size, fields = self._rig.size, {f"field_{index}": "string" for index in range(20)}
        self._topics = ["orders", *(f"events-{number}" for number in range(size(50)))]
        (self.directory / "order.avsc").write_text(avro("Order", **fields))
        (self.directory / "password").write_text("a password for the benchmark")
        (self.directory / "app.yaml").write_text(json.dumps({
            "topics": [{"name": name, "partitions": PARTITIONS} for name in self._topics],
            "queues": [{"topic": name} for name in ["jobs", *(f"jobs-{number}" for number in range(size(5)))]],
            "schemas": [{"subject": f"{name}-value", "schema": avro(f"R{number}", **fields), "format": "avro"}
                        for number, name in enumerate(self._topics)],
            "users": [{"name": f"user-{number}", "password-file": "password"} for number in range(size(10))],
            "acls": [{"user": f"user-{number % size(10)}", "topic": name, "producer": True}
                     for number, name in enumerate(self._topics)],
            "quotas": [{"user": f"user-{number}", "producer-byte-rate": "10MB"} for number in range(size(10))]}))
        self.run("apply app.yaml")

    def _fill(self) -> str:
        rig, size = self._rig, self._rig.size
        for topic, count in ("orders", size(20_000)), ("jobs", size(1000) + 100):
            (self.directory / topic).write_bytes(b"".join(order(number) + b"\n" for number in range(count)))
            self.run(f"produce {topic} < {topic}")
        self.run("queue work jobs --count 1 -- true")
        groups = rig.keys(len(self._topics))
        rig.link.run(commit(group, topic, PARTITIONS) for group, topic in zip(groups, self._topics, strict=True))
        rig.link.verify()
        self.transaction, *others = rig.keys(size(10), TRANSACTION)
        for name in self.transaction, *others:
            rig.succeed(request("InitProducerId", 2, transactionalId=name, transactionTimeoutMs=60_000))
        self._clients: list[Link] = rig.links(size(50))
        for link in self._clients:
            link.api_versions()
        znodes = KazooClient(self.target.cluster.hosts)
        znodes.start()
        znodes.create("/app")
        for result in [znodes.create_async(f"/app/node-{number}", bytes(100)) for number in range(size(500))]:
            result.get()
        znodes.stop()
        znodes.close()
        return groups[0]

    def run(self, line: str) -> float:
        """Runs a command as a shell would, and returns its CPU seconds."""
        server = self.target.server
        environment = os.environ | {"HOME": str(self.directory), "XDG_CONFIG_HOME": str(self.directory),
                                    "NEEDLETAIL_BOOTSTRAP": self.target.bootstrap}
        words = line.format(group=getattr(self, "group", ""), transaction=getattr(self, "transaction", ""),
                            zookeeper=f"-z {server.zookeeper}", properties=server.write_properties(),
                            data=server.log_dirs[0])
        return command_seconds(f"exec {self.target.client} {words}", self.directory, environment)

    def measure(self, work: Callable[[], float | None]) -> Figures:
        """`work` returns the CPU seconds of its client, if that is ours."""
        cpu, began = self.target.cpu_seconds(), time.monotonic()
        client = work() or 0
        return {"ms": 1000 * (time.monotonic() - began), "CPU ms": 1000 * (self.target.cpu_seconds() - cpu + client)}


def command_seconds(line: str, directory: Path, environment: dict[str, str] | None = None) -> float:
    """The CPU time of a shell command."""
    with subprocess.Popen(line, shell=True, cwd=directory, env=environment, stdin=subprocess.DEVNULL,
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
        messages = process.stderr.read() if process.stderr else ""
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        raise RuntimeError(f"{line} exited with status {process.returncode}:\n{messages}")
    return usage.ru_utime + usage.ru_stime
