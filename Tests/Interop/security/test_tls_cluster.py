"""Three brokers whose replication and quorum use mutual TLS."""

import os

import pytest

from Support.broker import eventually
from Support.cluster import Cluster, logged
from Support.servers.certificates import Authority


class SecuredCluster(Cluster):
    def __init__(self, directory):
        self.ca = Authority(directory / "ca")
        properties = {"listener.security.protocol.map": "SSL:SSL,CONTROLLER:SSL", "ssl.client.auth": "required"}
        super().__init__(directory, 3, properties | {"security.inter.broker.protocol": "SSL"})
        self._client = self.ca.client_config(self.ca.issue("alice"))
        for server in self.servers:
            server.properties["listeners"] = server.properties["listeners"].replace("PLAINTEXT:", "SSL:")
            server.properties |= self.ca.broker_properties(self.ca.issue(f"broker{server.number}"))

    def client_config(self, overrides=None):
        return super().client_config(self._client | (overrides or {}))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = SecuredCluster(tmp_path_factory.mktemp("tls-cluster"))
    try:
        yield cluster.start()
    finally:
        cluster.close()


def test_records_are_replicated_and_survive_the_loss_of_a_broker(cluster):
    def values():
        return {partition: [os.urandom(size) for size in [10, 20_000, 600_000] * 4] for partition in range(3)}

    cluster.create("events")
    before, after = values(), values()
    cluster.write("events", before)
    cluster.crash(cluster.servers[0])
    cluster.write("events", after)
    cluster.start().wait_in_sync()
    for partition in range(3):
        segments = cluster.servers[0].partition_directory("events", partition).glob("*.log")
        assert any(after[partition][-1] in segment.read_bytes() for segment in segments)
    assert cluster.values("events") == {partition: before[partition] + after[partition] for partition in range(3)}


@pytest.mark.parametrize("problem", ["host", "issuer"])
def test_brokers_name_what_is_wrong_with_a_certificate(cluster, tmp_path, problem):
    first, second, odd = cluster.servers
    if problem == "host":
        identity, reason = cluster.ca.issue("broker3", hosts="DNS:elsewhere.example"), "does not match the host name"
    else:
        identity, reason = Authority(tmp_path, "Other CA").issue("broker3"), "not issued by a CA in the trust store"
    odd.kill()
    odd.properties["listener.name.controller.ssl.keystore.location"] = identity.store
    odd.launch()
    eventually(lambda: logged(first, reason, "CN=broker3") + logged(second, reason, "CN=broker3"), 30, what=reason)
    if problem == "issuer":
        eventually(lambda: logged(odd, "does not trust the issuer of our certificate"), 30)
