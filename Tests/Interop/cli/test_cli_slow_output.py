"""Commands keep their sessions while standard output is full."""

import fcntl
import os
import pty
import signal
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path

import pytest

from Support.broker import binary, eventually
from Support.clients.commands import Commands

SESSION_SECONDS = 3


def is_asleep(pid):
    return ") S " in Path(f"/proc/{pid}/stat").read_text()


@pytest.fixture
def bootstrap(make_broker):
    return make_broker(
        group_consumer_session_timeout_ms=SESSION_SECONDS * 1000,
        group_consumer_min_session_timeout_ms=1000,
        group_consumer_heartbeat_interval_ms=300,
        group_consumer_min_heartbeat_interval_ms=300,
    ).bootstrap


@pytest.fixture
def member(bootstrap):
    with ExitStack() as stack:

        def start():
            command = [binary(), "consume", "t", "--group", "g", "--follow", "-b", bootstrap]
            process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
            stack.callback(process.kill)
            return process

        yield start


@pytest.mark.parametrize(("count", "size"), [(600, 1000), (4, 300_000)])
def test_a_member_with_a_full_pipe_stays_in_its_group(bootstrap, member, count, size):
    cli, lines = Commands(bootstrap), [f"{number} ".ljust(size, "x") + "\n" for number in range(count)]
    cli("topic", "create", "t", "-p", 1)
    cli("produce", "t", stdin="".join(lines))
    first = member()
    assert first.stdout.readline().decode() == lines[0]
    second = member()
    time.sleep(2 * SESSION_SECONDS)
    assert b"assigned no partition" in second.stderr.readline()
    assert [first.stdout.readline().decode() for _ in lines[1:]] == lines[1:]
    for process in first, second:
        process.send_signal(signal.SIGINT)
        assert process.wait(30) == 0 and process.stdout.read() == b""
    assert first.stderr.read() == b"" and cli("consume", "t", "--group", "g").stdout == ""


def test_an_interrupt_ends_a_blocked_member_and_commits_only_what_has_left_the_pipe(bootstrap, member):
    cli, lines = Commands(bootstrap), [f"{number} ".ljust(10_000, "x") for number in range(100)]
    cli("topic", "create", "t", "-p", 1)
    cli("produce", "t", stdin="\n".join(lines))
    blocked = member()
    taken = b""
    while len(taken) < 25_000:
        taken += os.read(blocked.stdout.fileno(), 25_000 - len(taken))
    blocked.send_signal(signal.SIGINT)
    assert blocked.wait(30) == 0 and b"will read them again" in blocked.stderr.read()
    assert cli("consume", "t", "--group", "g").stdout.splitlines() == lines[2:]


def test_a_terminal_that_nobody_reads_blocks_no_interrupt(bootstrap):
    cli, (terminal, device) = Commands(bootstrap), pty.openpty()
    cli("produce", "t", stdin="\n".join(["x" * 1000] * 1000))
    command = [binary(), "consume", "t", "--group", "g", "--follow", "-b", bootstrap]
    with subprocess.Popen(command, stdout=device, stderr=device) as process:
        try:
            assert os.read(terminal, 1)
            time.sleep(SESSION_SECONDS + 1)
            assert "Stable" in cli("group", "describe", "g").stdout
            process.terminate()
            assert process.wait(30) in (0, 1)
        finally:
            process.kill()
            os.close(terminal)
            os.close(device)


def test_typing_at_a_stalled_terminal_does_not_wake_the_command(bootstrap):
    terminal, device = pty.openpty()
    Commands(bootstrap)("produce", "t", stdin="\n".join(["x" * 1000] * 1000))
    with subprocess.Popen([binary(), "consume", "t", "-b", bootstrap], stdout=device) as process:
        try:
            os.write(terminal, b"typed\n")
            eventually(lambda: b"x" in os.read(terminal, 100), 30)
            # A process that polls without waiting is never asleep.
            eventually(lambda: sum(is_asleep(process.pid) for _ in range(100)) == 100, 30)
            assert process.poll() is None
        finally:
            process.kill()
            os.close(terminal)
            os.close(device)


def test_an_interrupt_completes_a_record_that_is_larger_than_the_pipe(bootstrap, member):
    cli, line = Commands(bootstrap), "x" * 900_000 + "\n"
    cli("produce", "t", stdin=line)
    blocked = member()
    eventually(lambda: blocked.stdout.peek(1), 30)
    blocked.send_signal(signal.SIGINT)
    assert blocked.wait(30) == 0 and blocked.stdout.read().decode() == line
    # Nobody took it while the command ran.
    assert cli("consume", "t", "--group", "g").stdout == line


def test_an_outage_does_not_count_while_the_reader_pauses(make_broker):
    broker = make_broker(group_consumer_heartbeat_interval_ms=300, group_consumer_min_heartbeat_interval_ms=300)
    cli, text = Commands(broker.bootstrap), "".join(f"{number} ".ljust(1000, "x") + "\n" for number in range(600))
    cli("topic", "create", "t", "-p", 1)
    cli("produce", "t", stdin=text)
    command = [binary(), "consume", "t", "--group", "g", "--request-timeout=3000", "-b", broker.bootstrap]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            process.stdout.peek(1)
            broker.stop()
            assert b"is unavailable" in next(line for line in process.stderr if b"coordinator" in line)
            time.sleep(4)
            broker.start()
            assert any(b"reconnected" in line for line in process.stderr)
            assert process.stdout.read().decode() == text and process.wait(30) == 0
        finally:
            process.kill()


@pytest.mark.parametrize("command", ["topic list", "cluster status", "topic describe missing"])
def test_a_signal_ends_a_command_whose_pipe_is_full(bootstrap, command):
    Commands(bootstrap)("topic", "create", "t")
    reader, writer = os.pipe()
    with open(reader, "rb"), open(writer, "wb"):
        os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
        with subprocess.Popen([binary(), *command.split(), "-b", bootstrap], stdout=writer, stderr=writer) as process:
            try:
                eventually(lambda: "pipe_write" in Path(f"/proc/{process.pid}/wchan").read_text(), 30)
                process.terminate()
                assert process.wait(30) == 130
            finally:
                process.kill()


def test_an_export_that_is_interrupted_or_has_no_output_fails(bootstrap):
    Commands(bootstrap)("produce", "t", stdin="\n".join(["x" * 1000] * 2000))
    command = [binary(), "consume", "t", "-b", bootstrap]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        process.stdout.peek(1)
        process.terminate()
        assert process.stdout.read().endswith(b"x\n") and process.wait(30) == 130
    assert subprocess.run(["sh", "-c", '"$@" >&-', "sh", *command], timeout=30, check=False).returncode == 1


def test_a_worker_with_a_full_pipe_finishes_its_task_at_a_signal(bootstrap, tmp_path):
    cli, (reader, writer) = Commands(bootstrap), os.pipe()
    cli("queue", "create", "q")
    cli("produce", "q", stdin="slow\nbad\n")
    script = 'read -r task; touch "$task"; [ "$task" = slow ] && sleep 5 && touch finished'
    command = [binary(), "queue", "work", "q", "-j", "2", "-b", bootstrap, "--", "sh", "-c", script]
    with open(reader, "rb"), open(writer, "wb"):
        os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
        with subprocess.Popen(command, stdout=writer, stderr=writer, cwd=tmp_path) as process:
            try:
                eventually(lambda: (tmp_path / "slow").exists() and (tmp_path / "bad").exists(), 30)
                time.sleep(0.5)
                process.terminate()
                assert process.wait(30) == 0 and (tmp_path / "finished").exists()
            finally:
                process.kill()


def test_bench_keeps_a_topic_that_it_could_not_create_again(bootstrap):
    cli = Commands(bootstrap)
    cli("produce", "t", stdin="kept\n")
    for mistake in ["--topic-config=retentio.ms=1"], ["--replication-factor=9"], ["--partitions=1000000"]:
        cli("bench", "produce", "--topic", "t", "--create-topic", "--yes", "--records", 1, *mistake, code=1)
    cli("bench", "consume", "--topic", "t", "--create-topic")
    assert cli("consume", "t").stdout == "kept\n"
