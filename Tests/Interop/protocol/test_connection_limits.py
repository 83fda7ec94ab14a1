"""Connection limits and creation rates that change while the broker runs."""

import struct
import time
import urllib.request
from contextlib import ExitStack

import pytest
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType

from Support.broker import Broker, eventually, free_port
from Support.clients.administration import result
from Support.clients.librdkafka import AdminClient
from Support.formats.wire import Connection, string

ALTER_CLIENT_QUOTAS = 49


class Limited(Broker):
    """Clients use `address`. The tests administer it through the inter-broker listener, `internal`."""

    def __init__(self, directory):
        super().__init__(directory)
        self.internal = ("127.0.0.1", free_port())
        self.properties |= {
            "listeners": f"CLIENTS://{self.bootstrap},INTERNAL://127.0.0.1:{self.internal[1]}",
            "listener.security.protocol.map": "CLIENTS:PLAINTEXT,INTERNAL:PLAINTEXT",
            "inter.broker.listener.name": "INTERNAL",
            "quota.window.num": 2,
        }

    def start(self, timeout=15.0):
        super().start(timeout)
        self.admin = AdminClient({"bootstrap.servers": f"127.0.0.1:{self.internal[1]}", "log_level": 0})
        return self

    def set(self, name, value):
        operation = AlterConfigOpType.DELETE if value is None else AlterConfigOpType.SET
        entry = ConfigEntry(name, None if value is None else str(value), incremental_operation=operation)
        resource = ConfigResource(ResourceType.BROKER, "1", incremental_configs=[entry])
        result(self.admin.incremental_alter_configs([resource]))

    def metric(self, name):
        with urllib.request.urlopen(f"{self.http}/metrics", timeout=10) as response:
            lines = response.read().decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith(name + " "))


@pytest.fixture
def server(tmp_path):
    server = Limited(tmp_path).start()
    yield server
    server.kill()


def is_served(connection):
    try:
        return bool(connection.api_versions())
    except ConnectionError:
        return False


def admitted(address, attempts=1):
    """How many of these simultaneous connections are served."""
    with ExitStack() as stack:
        return sum(is_served(stack.enter_context(Connection(address))) for _ in range(attempts))


def test_a_listener_limit_applies_at_once_and_after_a_restart(server):
    server.set("listener.name.clients.max.connections", 3)
    eventually(lambda: admitted(server.address, 5) == 3)
    assert admitted(server.internal, 5) == 5
    assert admitted(server.restart(clean=True).address, 5) == 3
    server.set("listener.name.clients.max.connections", None)
    eventually(lambda: admitted(server.address, 5) == 5)


def test_an_address_limit_and_its_overrides_apply_at_once(server):
    server.set("max.connections.per.ip", 10)
    eventually(lambda: 5 < admitted(server.address, 20) < 10)
    server.set("max.connections.per.ip.overrides", "10.0.0.1:0,127.0.0.1:100")
    eventually(lambda: admitted(server.address, 20) == 20)


def test_a_lower_total_closes_clients_but_spares_the_inter_broker_listener(server):
    with Connection(server.internal) as peer, Connection(server.address) as client:
        assert is_served(peer) and is_served(client)
        server.set("max.connections", 1)
        assert client.is_closed_within(20)
        assert admitted(server.address) == 0
        assert is_served(peer) and admitted(server.internal, 5) == 5


def test_the_creation_rate_delays_clients_but_not_the_inter_broker_listener(server):
    server.set("max.connection.creation.rate", 10)
    paused = 'broker_accept_throttle_seconds_total{listener="%s"}'
    eventually(lambda: admitted(server.address, 5) and server.metric(paused % "CLIENTS") > 0)
    began = time.monotonic()
    assert admitted(server.address, 22) == 22
    assert time.monotonic() - began > 1
    assert admitted(server.internal, 50) == 50 and server.metric(paused % "INTERNAL") == 0


def test_an_address_over_its_quota_is_closed_and_shown_in_the_metrics(server):
    entity = struct.pack(">i", 1) + string("ip") + string("127.0.0.1")
    with Connection(server.internal) as admin:

        def alter(remove):
            change = struct.pack(">i", 1) + string("connection_creation_rate") + struct.pack(">d?", 2, remove)
            response = admin.ask(ALTER_CLIENT_QUOTAS, 0, struct.pack(">i", 1) + entity + change + b"\0")
            assert struct.unpack_from(">iih", response)[2] == 0

        alter(remove=False)
        eventually(lambda: admitted(server.address, 4) < 4)
        assert server.metric('broker_connections_throttled_total{ip="127.0.0.1"}') > 0
        alter(remove=True)
        eventually(lambda: admitted(server.address, 8) == 8)
