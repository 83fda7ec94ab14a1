"""A wrong address is named within seconds, with the property to change."""

import socket
import socketserver
import subprocess
import threading
from contextlib import closing

import pytest

from Support.broker import BrokerDied, binary, eventually, free_port, needletail
from Support.cluster import Cluster, logged
from Support.faults.isolation import needs_namespaces, private_network, with_mounts


def check(broker):
    command = [*broker.prefix, broker.program, "config", "check", broker.write_properties()]
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


@needs_namespaces
@pytest.mark.parametrize("other", ["192.0.2.2", "127.0.1.2"])
def test_a_name_on_loopback_stops_a_node_whose_peers_are_elsewhere(make_broker, tmp_path, other):
    (tmp_path / "hosts").write_text(f"127.0.1.1 broker1\n192.0.2.1 broker1\n{other} broker2\n")
    settings = {
        "listeners": "PLAINTEXT://broker1:9092,CONTROLLER://broker1:9093",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": "1@broker1:9093,2@broker2:9093",
    }
    with private_network():
        broker = make_broker(started=False, **settings)
        broker.prefix = with_mounts(["--bind", tmp_path / "hosts", "/etc/hosts"])
        checked = check(broker)
        assert "broker1 is 127.0.1.1 on this machine" in checked.stdout
        assert checked.returncode == (other == "192.0.2.2")
        if checked.returncode:
            with pytest.raises(BrokerDied):
                broker.start()
            assert logged(broker, "broker2 cannot reach CONTROLLER://broker1:9093", "/etc/hosts")


@pytest.fixture
def misadvertised(make_broker):
    inner, outer, wrong = free_port(), free_port(), free_port()
    settings = {
        "listeners": f"PLAINTEXT://127.0.0.1:{inner},OUTSIDE://127.0.0.1:{outer}",
        "advertised.listeners": f"PLAINTEXT://127.0.0.1:{inner},OUTSIDE://127.0.0.1:{wrong}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT",
    }
    make_broker(**settings)
    assert needletail("topic", "create", "t", "-b", f"127.0.0.1:{inner}").returncode == 0
    return f"127.0.0.1:{outer}", f"127.0.0.1:{wrong}"


def test_produce_names_the_advertised_address_and_doubts_no_unsent_record(misadvertised):
    bootstrap, wrong = misadvertised
    done = needletail("produce", "t", "--delivery-timeout", "8000", "-b", bootstrap, stdin="x\n")
    assert done.returncode == 1 and "may have been written" not in done.stderr
    warning = done.stderr.splitlines()[0]
    assert f"warning: cannot reach broker 1 at {wrong}" in warning and "advertised.listeners" in warning


@pytest.mark.parametrize("command", [["consume", "t"], ["topic", "create", "u"], ["cluster", "status"]])
def test_other_commands_name_it_too(misadvertised, command):
    bootstrap, wrong = misadvertised
    done = needletail(*command, "--request-timeout", "7000", "-b", bootstrap)
    output = done.stdout + done.stderr
    assert done.returncode != 0 and wrong in output and "advertised.listeners" in output, output


def test_a_report_that_does_without_the_broker_names_it_too(misadvertised):
    bootstrap, wrong = misadvertised
    assert f"cannot reach broker 1 at {wrong}" in needletail("topic", "describe", "t", "-b", bootstrap).stderr


def test_status_and_a_worker_name_an_address_that_does_not_respond(misadvertised):
    bootstrap, wrong = misadvertised
    with socket.create_server(("127.0.0.1", int(wrong.rpartition(":")[2]))):
        done = needletail("cluster", "status", "--json", "-b", bootstrap)
        assert done.returncode == 1 and f"no response from {wrong}" in done.stdout
        command = [binary(), "queue", "work", "t", "--group", "q", "-b", bootstrap, "--", "true"]
        with subprocess.Popen(["timeout", "20", *command], stderr=subprocess.PIPE, text=True) as worker:
            assert any(f"cannot reach broker 1 at {wrong}" in line for line in worker.stderr)
            worker.terminate()


@needs_namespaces
def test_a_command_goes_on_to_the_next_address_if_one_drops_packets(make_broker, tmp_path):
    (tmp_path / "hosts").write_text("127.0.0.1 broker1\n127.0.0.2 broker1\n")
    with private_network():
        make_broker(listeners="PLAINTEXT://127.0.0.2:9092")
        rule = "-A INPUT -d 127.0.0.1 -p tcp --dport 9092 -j DROP"
        subprocess.run(["iptables", *rule.split()], check=True)
        prefix = with_mounts(["--bind", tmp_path / "hosts", "/etc/hosts"])
        assert subprocess.run([*prefix, binary(), "topic", "list", "-b", "broker1:9092"], check=False).returncode == 0


def test_so_does_produce_behind_a_port_forwarder_without_a_target(misadvertised):
    bootstrap, wrong = misadvertised
    address = ("127.0.0.1", int(wrong.rpartition(":")[2]))
    with socketserver.TCPServer(address, socketserver.BaseRequestHandler) as forwarder:
        threading.Thread(target=forwarder.serve_forever, daemon=True).start()
        done = needletail("produce", "t", "--delivery-timeout", "8000", "-b", bootstrap, stdin="x\n")
        forwarder.shutdown()
    assert f"cannot reach broker 1 at {wrong}" in done.stderr and "may have been written" not in done.stderr


def test_a_command_changes_nothing_in_another_cluster_whose_address_is_advertised(make_broker):
    other = make_broker()
    own = make_broker(**{"advertised.listeners": f"PLAINTEXT://{other.bootstrap}"})
    assert needletail("topic", "create", "t", "-b", other.bootstrap).returncode == 0
    for command in ["topic", "create", "new"], ["cluster", "status"]:
        done = needletail(*command, "--request-timeout", "3000", "-b", own.bootstrap)
        assert done.returncode != 0 and "another broker or cluster responds" in done.stdout + done.stderr
    assert needletail("topic", "list", "-b", other.bootstrap).stdout.split().count("new") == 0


def test_status_fails_if_brokers_share_the_address_that_they_replicate_through(tmp_path):
    with closing(Cluster(tmp_path, 3)) as cluster:
        shared = f"127.0.0.1:{free_port()}"
        for server in cluster.servers:
            server.properties["listeners"] += f",INSIDE://127.0.0.1:{free_port()}"
            server.properties |= {
                "advertised.listeners": f"PLAINTEXT://{server.bootstrap},INSIDE://{shared}",
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,INSIDE:PLAINTEXT",
                "inter.broker.listener.name": "INSIDE",
            }
        cluster.start()
        eventually(lambda: cluster.tool("cluster", "status", code=None).count(f"INSIDE://{shared}") == 3)
        assert "advertised.listeners" in cluster.tool("cluster", "status", code=1)


@pytest.mark.parametrize("fault", ["closed", "rotated"])
def test_status_finds_wrong_addresses_between_brokers_before_the_first_write(tmp_path, fault):
    with closing(Cluster(tmp_path, 3)) as cluster:
        ports = [free_port() for _ in cluster.servers]
        advertised = ports[1:] + ports[:1] if fault == "rotated" else [free_port() for _ in ports]
        for server, port, told in zip(cluster.servers, ports, advertised, strict=True):
            server.properties["listeners"] += f",INSIDE://127.0.0.1:{port}"
            server.properties |= {
                "advertised.listeners": f"PLAINTEXT://{server.bootstrap},INSIDE://127.0.0.1:{told}",
                "broker.session.timeout.ms": "3000",
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,INSIDE:PLAINTEXT",
                "inter.broker.listener.name": "INSIDE",
            }
        cluster.start()
        eventually(lambda: f"127.0.0.1:{advertised[0]}" in cluster.tool("cluster", "status", code=None))
        assert "advertised.listeners" in cluster.tool("cluster", "status", code=1)
