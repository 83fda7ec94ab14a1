"""Follows the remedies that a secured cluster gets for `zookeeper.connect`."""

import re

import pytest

from Support.broker import eventually, free_port, needletail
from Support.cluster import logged, random_id
from Support.servers.certificates import Authority
from Support.servers.secured import MODULES, password, scram_login

PLAIN = f'{MODULES}.plain.PlainLoginModule required username="b" password="{password("b")}" user_b="{password("b")}";'


def security(kind, directory, monkeypatch):
    if kind == "certificate":
        authority = Authority(directory / "ca")
        return authority.broker_properties(authority.issue("b"), "listener.name.internal.") | {
            "listener.security.protocol.map": "INTERNAL:SSL",
            "listener.name.internal.ssl.client.auth": "required",
            "super.users": "User:CN=b",
        }
    mechanism = "SCRAM-SHA-512" if kind == "scram" else "PLAIN"
    properties = {
        "listener.security.protocol.map": "INTERNAL:SASL_PLAINTEXT",
        "listener.name.internal.sasl.enabled.mechanisms": mechanism,
        "sasl.mechanism.inter.broker.protocol": mechanism,
        "super.users": "User:b",
    }
    if kind == "file":
        (directory / "jaas").write_bytes(f"// Lines end with CR.\rKafkaServer {{\r{PLAIN}\r}};\r".encode())
        monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={directory}/jaas")
        return properties
    login = scram_login("b") if kind == "scram" else PLAIN
    return properties | {f"listener.name.internal.{mechanism.lower()}.sasl.jaas.config": login}


def follow_advice(make_broker, properties):
    servers, ports, cluster_id = [], [free_port() for _ in range(3)], random_id()
    voters = ",".join(f"{number}@127.0.0.1:{port}" for number, port in enumerate(ports, 1))
    for number, port in enumerate(ports, 1):
        server = make_broker(started=False, broker_id=number, zookeeper_connect=f"127.0.0.1:{free_port()}")
        own = server.properties
        del own["node.id"]
        own |= properties | {
            "listeners": f"INTERNAL://{server.bootstrap}",
            "inter.broker.listener.name": "INTERNAL",
            "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
        }
        done = needletail("start", server.write_properties())
        assert done.returncode == 1 and password("b") not in done.stderr
        del own["zookeeper.connect"]
        for name, value in re.findall(r"    (\S+?)=(.*)", done.stderr):
            copied = re.fullmatch(r"<the value of (.*)>", value)
            own[name] = own[copied[1]] if copied else value.replace(":9093", f":{port}")
        own["controller.quorum.voters"] = voters
        users = re.findall(r"--add-scram ([^']*)", done.stderr.replace("USER", "b").replace("PASSWORD", password("b")))
        options = [f"--add-scram={user}" for user in users]
        done = needletail("format", server.write_properties(), "--cluster-id", cluster_id, *options)
        assert done.returncode == 0, done.stderr
        servers.append(server)
    return servers


def relaunch(servers, properties):
    for server in servers:
        server.kill()
        server.properties |= properties
        server.launch()


@pytest.mark.parametrize("kind", ["plain", "file", "scram", "certificate"])
def test_the_advice_forms_a_cluster(make_broker, tmp_path, monkeypatch, kind):
    servers = follow_advice(make_broker, security(kind, tmp_path, monkeypatch))
    relaunch(servers, {})
    eventually(lambda: all(logged(server, "The broker is ready") for server in servers), 40, what="the cluster")
    assert not any("ANONYMOUS" in server.log() for server in servers)


def test_refused_brokers_are_told_to_authenticate_first(make_broker, tmp_path, monkeypatch):
    servers = follow_advice(make_broker, security("certificate", tmp_path, monkeypatch))
    for change, message in (
        ({"listener.name.controller.ssl.client.auth": "none", "super.users": ""}, "brokers must authenticate"),
        ({"listener.name.controller.ssl.client.auth": "required"}, "add it to super.users"),
        ({"super.users": "User:CN=b"}, "The broker is ready"),
    ):
        relaunch(servers, change)
        eventually(lambda message=message: logged(servers[0], message), 40, what=message)
    assert not any(logged(server, "ANONYMOUS", "super.users") for server in servers)
