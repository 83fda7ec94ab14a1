"""A cluster in the layout of Kafka's controller.properties and broker.properties."""

from pathlib import Path
from typing import Any

from Support.broker import eventually, needletail
from Support.cluster import Cluster, http_get
from Support.ensemble import NeedletailServer


class SplitCluster(Cluster):
    """Controller-only voters, followed by brokers without a vote. Each node is formatted by itself."""

    def __init__(self, directory: Path, controllers: int, brokers: int, properties: dict[str, Any]) -> None:
        replication = {"default.replication.factor": brokers, "min.insync.replicas": 1}
        super().__init__(directory, controllers + brokers, replication | properties)
        self.controllers, self.brokers = self.servers[:controllers], self.servers[controllers:]
        voters = ",".join(f"{server.number}@{controller_address(server)}" for server in self.controllers)
        for server in self.servers:
            server.properties["controller.quorum.voters"] = voters
            set_roles(server, "controller" if server in self.controllers else "broker")

    @property
    def running(self) -> list[NeedletailServer]:
        """Only the brokers, which are what clients and most commands need."""
        return [server for server in super().running if "broker" in server.properties["process.roles"]]

    def format(self) -> None:
        for server in self.servers:
            self._format(server, "--ignore-formatted")
        self.formatted = True

    def wait_ready(self) -> None:
        alive = [server for server in self.servers if server.is_alive()]
        eventually(lambda: all(http_get(server, "/ready")[0] == 200 for server in alive), 40, what="/ready")

    def controller_tool(self, *words: object, code: int = 0) -> str:
        addresses = ",".join(controller_address(server) for server in self.controllers if server.is_alive())
        done = needletail(*map(str, words), "--bootstrap-controller", addresses)
        assert done.returncode == code, f"{words} exited with {done.returncode}: {done.stdout}{done.stderr}"
        return done.stdout + done.stderr


def controller_address(server: NeedletailServer) -> str:
    return f"{server.host}:{server.quorum_port}"


def set_roles(server: NeedletailServer, roles: str) -> None:
    """Sets `process.roles`, and the listeners that go with it."""
    listeners = {"broker": f"PLAINTEXT://{server.bootstrap}", "controller": f"CONTROLLER://{controller_address(server)}"}
    server.properties |= {"process.roles": roles, "listeners": ",".join(listeners[role] for role in roles.split(","))}
