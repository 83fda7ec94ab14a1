"""The bench tool sends what it reports, says when it is throttled, and destroys no topic unasked."""

import pty
import shlex
import struct
import subprocess
import time
from collections import defaultdict

import pytest

from Support.broker import binary
from Support.clients.bench_runs import measure, workload_file
from Support.clients.commands import Commands, typed
from Support.proxies.broker_proxy import BrokerProxy

PRODUCE, FETCH, JOIN_GROUP, CONSUMER_HEARTBEAT = 0, 1, 11, 68
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]


def skip_varint(frame, at):
    while frame[at] & 0x80:
        at += 1
    return at + 1


def body_of(frame):
    """After a flexible request header without tags."""
    return 10 + struct.unpack_from(">h", frame, 8)[0] + 1


def parse_produce(frame):
    """Version 13, with one batch."""
    assert struct.unpack_from(">h", frame, 2)[0] == 13
    at = body_of(frame) + 1
    (acks,) = struct.unpack_from(">h", frame, at)
    at = skip_varint(frame, at + 6 + 1 + 16 + 1 + 4)
    length, attributes, producer = struct.unpack_from(">8xi9xh20xq", frame, at)
    return {"acks": acks, "bytes": length + 12, "codec": CODECS[attributes & 7], "idempotent": producer >= 0}


@pytest.mark.parametrize(
    ("acks", "in_flight", "codec", "batch", "protocol"),
    [("1", 5, "none", 4000, "classic"), ("1", 1, "lz4", 8000, "consumer"), ("all", 3, "none", 2000, "consumer"),
     ("all", 7, "gzip", 4000, "classic")],
)  # fmt: skip
def test_the_reported_settings_go_over_the_wire(make_broker, tmp_path, acks, in_flight, codec, batch, protocol):
    broker = make_broker(started=False, group_initial_rebalance_delay_ms=0)
    frames, waiting, most = defaultdict(list), set(), [0]

    def note(api, frame):
        frames[api].append(frame)
        if api == PRODUCE:
            waiting.add(frame[4:8])
            most[0] = max(most[0], len(waiting))

    def delay(api, frame):
        if api == PRODUCE:
            time.sleep(0.05)
            waiting.discard(frame[:4])
        return frame

    (driver := tmp_path / "driver.yaml").write_text(
        f"producerConfig: |\n  acks={acks}\n  max.in.flight.requests.per.connection={in_flight}\n"
        f"  compression.type={codec}\n  batch.size={batch}\n  linger.ms=20\n"
        f"consumerConfig: |\n  group.protocol={protocol}\n  max.partition.fetch.bytes=123457\n"
    )
    workload = workload_file(
        tmp_path, partitionsPerTopic=1, producersPerTopic=1, producerRate=1500, testDurationMinutes=0.02
    )
    with BrokerProxy(broker) as proxy:
        proxy.before_request, proxy.edit_response = note, delay
        broker.start()
        options = measure(f"run {workload} --driver {driver} --drain 60s", proxy.bootstrap)["options"]
    sent = [parse_produce(frame) for frame in frames[PRODUCE]]
    assert most[0] == options["inFlight"] == in_flight
    assert {request["acks"] for request in sent} == {{"all": -1, "1": 1}[options["acks"]]}
    assert {request["idempotent"] for request in sent} == {options["idempotent"]} == {acks == "all" and in_flight <= 5}
    assert {request["codec"] for request in sent} == {options["compression"]} == {codec}
    largest = max(request["bytes"] for request in sent)
    assert largest <= options["batchBytes"] == batch and (codec != "none" or largest > batch - 300)
    assert any(struct.pack(">i", options["partitionBytes"]) in frame for frame in frames[FETCH])
    assert options["groupProtocol"] == protocol
    assert (bool(frames[JOIN_GROUP]), bool(frames[CONSUMER_HEARTBEAT])) == (
        protocol == "classic",
        protocol == "consumer",
    )


def test_a_quota_is_reported(make_broker):
    bootstrap = make_broker().bootstrap
    Commands(bootstrap)("quota", "set", "--client-id", "needletail-bench", "--producer-byte-rate", 10_000)
    for client in "", "--like-client":
        result = measure(f"produce --temporary-topic --records 110 --drain 60s {client}", bootstrap)
        assert result["throttledRequests"] > 0 and any("throttled" in warning for warning in result["warnings"])


def test_an_unattended_command_with_its_own_terminal_refuses_without_asking(make_broker):
    bootstrap, (screen, terminal) = make_broker().bootstrap, pty.openpty()
    Commands(bootstrap)("topic", "create", "bench")
    command = ["setsid", "--ctty", "--wait", binary(), "bench", "produce", "--create-topic", "--records=5"]
    with open(screen, "rb"), open(terminal, "rb"):
        done = subprocess.run([*command, "-b", bootstrap], stdin=terminal, capture_output=True, timeout=90, check=False)
    assert done.returncode == 1 and b"which bench has not created" in done.stderr


@pytest.mark.parametrize("command", ["produce --records 5", "end-to-end --records 5", "queue --tasks 5"])
def test_a_real_topic_is_deleted_only_when_confirmed(make_broker, command):
    bootstrap = make_broker().bootstrap
    cli = Commands(bootstrap)
    cli("produce", "bench", stdin="real\n")
    line = f"{shlex.quote(str(binary()))} bench {command} -b {bootstrap}"
    assert typed(f"{line} --temporary-topic", "n")[0] == 0
    code, shown = typed(f"{line} --create-topic", "n")
    assert code == 1 and "deletes the topic bench" in shown
    assert "not confirmed" in typed(f"{line} --create-topic 2>&1 | cat", "n")[1]
    for flag in "--create-topic", "--delete-topic":
        assert "pass --yes" in cli("bench", *command.split(), flag, code=1).stderr
    assert cli("topic", "list").stdout.split() == ["bench"] and cli("consume", "bench").stdout == "real\n"
    assert typed(f"{line} --create-topic", "yes")[0] == typed(f"{line} --create-topic --yes", "n")[0] == 0
    # The topic is now the tool's own.
    cli("bench", *command.split(), "--create-topic")
    assert len(cli.records("bench")) == 5
