"""Commands keep their sessions while standard output is full."""

import signal
import subprocess
import time
from contextlib import ExitStack

import pytest

from Support.broker import binary, eventually
from Support.clients.commands import Commands

SESSION_SECONDS = 3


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


def test_an_interrupt_ends_a_blocked_member_and_commits_only_what_was_printed(bootstrap, member):
    cli, lines = Commands(bootstrap), [f"{number} ".ljust(10_000, "x") for number in range(100)]
    cli("topic", "create", "t", "-p", 1)
    cli("produce", "t", stdin="\n".join(lines))
    blocked = member()
    eventually(lambda: blocked.stdout.peek(1), 30)
    blocked.send_signal(signal.SIGINT)
    assert blocked.wait(30) == 0
    printed = blocked.stdout.read().decode().split("\n")[:-1]
    assert printed + cli("consume", "t", "--group", "g").stdout.splitlines() == lines
