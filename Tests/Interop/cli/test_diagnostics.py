"""After a common mistake, the CLI and the log name the cause."""

import json
import shutil
import socket

import pytest
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType

from Support.broker import ROOT, eventually, needletail
from Support.clients.administration import result
from Support.clients.clients import create_topic
from Support.clients.librdkafka import AdminClient
from Support.ports import free_port


def test_status_names_a_full_log_directory(make_broker, broker):
    def problems(server):
        return json.loads(needletail("cluster", "status", "--json", "-b", server.bootstrap).stdout)["problems"]

    full = make_broker(**{"log.dir.min.free.bytes": 1 << 60})
    [problem] = eventually(lambda: problems(full), what="a problem")
    assert problem["code"] == "full_log_dir" and str(full.log_dirs[0]) in problem["message"]
    assert "full_log_dir" not in [problem["code"] for problem in problems(broker)]


def test_an_unmounted_volume_is_reported(make_broker, tmp_path):
    warning = "Formatted an empty log directory"
    server = make_broker(log_dirs=[tmp_path / "first", tmp_path / "second"]).restart(clean=True)
    server.stop()
    assert warning not in server.log()
    shutil.rmtree(tmp_path / "second")
    server.start().stop()
    [line] = [line for line in server.log().splitlines() if warning in line]
    assert str(tmp_path / "second") in line


@pytest.mark.parametrize("validate_only", [True, False])
def test_only_a_stored_config_is_logged_as_stored(make_broker, validate_only):
    server = make_broker()
    entry = ConfigEntry("num.network.threads", "2", incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource(ResourceType.BROKER, "1", incremental_configs=[entry])
    admin = AdminClient({"bootstrap.servers": server.bootstrap, "log_level": 0})
    result(admin.incremental_alter_configs([resource], validate_only=validate_only))
    server.restart(clean=True).stop()
    assert ("Stored configuration changes" in server.log()) != validate_only


def test_a_misspelled_config_is_not_reported_as_deleted(broker, topic):
    create_topic(broker.bootstrap, topic, retention_ms=1000)
    done = needletail("topic", "alter", topic, "--delete-config", "retention.mss", "-b", broker.bootstrap)
    assert (done.returncode, done.stdout) == (1, "") and "unknown topic config 'retention.mss'" in done.stderr


def test_a_bootstrap_address_may_name_its_listener(broker):
    assert needletail("topic", "list", "-b", f"PLAINTEXT://{broker.bootstrap}").returncode == 0


def test_the_remedy_depends_on_how_the_connection_failed(broker):
    def error(port, timeout_ms=20_000):
        done = needletail("topic", "list", "-b", f"127.0.0.1:{port}", "--request-timeout", timeout_ms)
        assert done.returncode == 69
        return done.stderr

    assert "is the broker running?" in error(free_port())
    assert "is a Kafka client listener" in error(broker.http_port)
    with socket.create_server(("127.0.0.1", free_port())) as silent:
        assert "waiting for a quorum" in error(silent.getsockname()[1], timeout_ms=2000)


@pytest.mark.parametrize(("level", "code"), [("WARN", 1), ("note", 1), ("crit", 1), ("warning", 1), ("loud", 64)])
def test_log_levels_can_be_named_as_the_log_shows_them(tmp_path, level, code):
    assert needletail("start", tmp_path / "missing.properties", "--log-level", level).returncode == code


def test_the_example_brokers_leave_replication_to_the_defaults():
    files = sorted((ROOT / "config").glob("cluster-*.properties"))
    assert len(files) == 4
    for file in files:
        keys = {line.partition("=")[0] for line in file.read_text().splitlines()}
        assert "node.id" in keys and not keys & {"default.replication.factor", "min.insync.replicas"}
