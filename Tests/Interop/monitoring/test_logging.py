"""Log levels that change at run time, and logs as JSON."""

import json
import os
import signal
import struct
import subprocess

import pytest

from Support.broker import binary, eventually
from Support.formats.wire import Connection, frame, string

DESCRIBE_CONFIGS, INCREMENTAL_ALTER_CONFIGS, BROKER_LOGGER = 32, 44, 8
CLUSTER_AUTHORIZATION_FAILED, INVALID_REQUEST = 31, 42
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


def set_level(server, level, node="1", logger="root"):
    body = struct.pack(">ib", 1, BROKER_LOGGER) + string(node) + struct.pack(">i", 1)
    with Connection(server.address) as connection:
        response = connection.ask(INCREMENTAL_ALTER_CONFIGS, 0, body + string(logger) + b"\0" + string(level) + b"\0")
    return struct.unpack_from(">h", response, 8)[0]


def get_level(server, node="1"):
    """The level, or the error code."""
    with Connection(server.address) as connection:
        body = struct.pack(">ib", 1, BROKER_LOGGER) + string(node) + struct.pack(">ib", -1, 0)
        response = connection.ask(DESCRIBE_CONFIGS, 1, body)
    if error := struct.unpack_from(">h", response, 8)[0]:
        return error
    value = response.partition(string("root"))[2]
    return value[2 : 2 + value[1]].decode()


def provoke_warning(server):
    with Connection(server.address) as connection:
        connection.send(struct.pack(">ihhih", 10, 999, 0, 1, -1))
        assert connection.is_closed_within(30)


def events(text):
    lines = [json.loads(line) for line in text.split("\n")[:-1] if not line.startswith("--- start")]
    assert lines and all(list(line)[:3] == ["time", "level", "message"] for line in lines)
    return lines


def test_a_new_level_applies_at_once_is_audited_and_is_not_stored(make_broker):
    broker = make_broker(**{"connections.max.idle.ms": 1000})
    assert get_level(broker) == "INFO"
    assert set_level(broker, "FATAL") == 0 and get_level(broker) == "FATAL"
    provoke_warning(broker)
    assert set_level(broker, "ERROR") == 0
    eventually(lambda: "set root=ERROR" in broker.log(), what="an audit entry below the level")
    assert "unsupported API" not in broker.log()
    assert "Changed the log level. from=INFO to=CRIT" in broker.log()

    assert set_level(broker, "DEBUG") == 0
    provoke_warning(broker)
    with Connection(broker.address):
        eventually(lambda: "DEBUG Closed an idle connection." in broker.log(), timeout=30)
    assert broker.log().count("unsupported API") == 1
    assert get_level(broker.restart()) == "INFO"


def test_log_levels_need_permissions_on_the_cluster(make_broker):
    broker = make_broker(**{"authorizer.class.name": AUTHORIZER})
    assert set_level(broker, "FATAL") == get_level(broker) == CLUSTER_AUTHORIZATION_FAILED
    eventually(lambda: "audit=denial" in broker.log())
    assert "Changed the log level" not in broker.log()


def test_only_the_named_broker_changes_its_level(new_cluster):
    cluster = new_cluster(2)
    cluster.servers[0].properties["request.forwarding"] = "always"
    cluster.servers[1].properties["request.forwarding"] = "never"
    first, second = cluster.start().servers
    cluster.wait_in_sync()
    eventually(lambda: set_level(first, "WARN", node="2") == 0, what="forwarding")
    assert set_level(second, "ERROR", node="1") == INVALID_REQUEST
    assert (get_level(first, "1"), get_level(first, "2"), get_level(second, "2")) == ("INFO", "WARN", "WARN")
    first.kill()
    assert set_level(second, "DEBUG", node="2") == 0, "no quorum is needed"


def test_json_logs_and_audit_files_hold_whatever_clients_send(make_broker, tmp_path):
    audit = tmp_path / "audit.log"
    broker = make_broker(started=False, **{"audit.log.file": audit})
    broker.prefix = ["env", "NEEDLETAIL_LOG_FORMAT=json"]
    broker.start()
    name = 'a"}\n{"level":"CRIT\\\0\x1b\u2028\U0001f600'
    assert set_level(broker, "DEBUG", logger=name) != 0
    with Connection(broker.address) as connection:
        body = struct.pack(">ib", 1, BROKER_LOGGER) + string("1") + struct.pack(">ih", 1, 3) + b'\xff"\xc3\0'
        connection.send(frame(INCREMENTAL_ALTER_CONFIGS, 0, body + string("INFO") + b"\0"))
        assert connection.is_closed_within(30), "the name is not UTF-8"
    provoke_warning(broker)
    assert broker.stop() == 0
    logged = events(broker.log())
    assert {"The broker is ready.", "The broker has stopped."} <= {event["message"] for event in logged}
    assert [event["level"] for event in logged if event.get("api.key") == "999"] == ["WARN"]
    assert any("malformed request" in event["message"] for event in logged)
    audited = events(audit.read_bytes().decode())
    assert {event["audit"] for event in audited} == {"change"}
    assert name in audited[0]["change"]


@pytest.mark.parametrize(
    ("arguments", "cause"),
    [
        (["start", 'no "such"\nfile'], 'no "such"\nfile'),
        (["dev", "--port", "0", "--override", "num.partitions=many"], "num.partitions"),
        (["dev", "--port", "0", "--override", "audit.log.file=missing/audit"], "audit.log.file"),
        (["dev", "--port", "0", "--brokers", "2", "--override", "num.partitions=many"], "num.partitions"),
        (["dev", "--brokers", "10"], "--brokers"),
    ],
)
def test_errors_at_the_start_are_json(tmp_path, arguments, cause):
    command = [binary(), *arguments, "--log-format", "json"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, timeout=60, check=False)
    assert done.returncode != 0
    assert any(event["level"] == "ERROR" and cause in event["message"] for event in events(done.stderr.decode()))


def test_the_flag_wins_over_the_variable_and_an_unknown_format_is_refused(tmp_path):
    def error(variable, *flags):
        environment = os.environ | {"NEEDLETAIL_LOG_FORMAT": variable}
        command = [binary(), "start", tmp_path / "missing", *flags]
        done = subprocess.run(command, env=environment, capture_output=True, check=False)
        return done.returncode, done.stderr.decode()

    assert error("json", "--log-format", "text")[1].startswith("needletail: ")
    assert error("")[1].startswith("needletail: ")
    refusals = {"NEEDLETAIL_LOG_FORMAT": error("xml"), "--log-format": error("", "--log-format=xml")}
    for source, (code, text) in refusals.items():
        assert code == 64 and f"{source} must be text or json" in text


def test_a_dev_cluster_logs_json_with_each_broker_named(tmp_path):
    log = tmp_path / "log"
    command = [binary(), "dev", "--brokers", "2", "--port", "0", "--log-format", "json"]
    with open(log, "wb") as file, subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, stderr=file) as dev:
        try:
            ready = [dict(word.split("=") for word in dev.stdout.readline().decode().split()[2:]) for _ in range(2)]
            eventually(lambda: log.read_text().count("The broker is ready.") == 2)
            for broker in ready:
                os.kill(int(broker["pid"]), signal.SIGKILL)
            dev.wait(30)
        finally:
            dev.kill()
    logged = events(log.read_text())
    assert sorted(event["dev.broker"] for event in logged if event["message"] == "The broker is ready.") == ["1", "2"]
    assert [event["level"] for event in logged if "was killed by signal" in event["message"]] == ["WARN"] * 2


def test_a_rejected_client_is_named_once(make_broker):
    server = make_broker(num_network_threads=1)
    for client in ["old-billing"] * 50 + [f"unique-{number}" for number in range(200)]:
        with Connection(server.address) as connection:
            connection.send(frame(1, 2, client=client))
            assert connection.is_closed_within(10)
    server.stop()
    assert server.log().count("client.id=old-billing") == 1
    assert 1 < server.log().count("unsupported API version") <= 51
