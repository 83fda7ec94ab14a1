"""`produce` delivers what it has read before it ends, or reports what it has not."""

import os
import re
import signal
import socket
import subprocess
import time
from pathlib import Path

import pytest

from Support.broker import binary, eventually, suspend
from Support.clients.commands import Commands


def handles_interrupts(pid):
    blocked = re.search(r"SigBlk:\s*(\w+)", Path(f"/proc/{pid}/status").read_text())[1]
    return int(blocked, 16) & 1 << signal.SIGINT - 1


@pytest.fixture
def bootstrap(make_broker):
    return make_broker().bootstrap


@pytest.mark.parametrize("kind", ["pipe", "socket"])
def test_an_interrupted_producer_sends_what_its_input_still_has(bootstrap, kind):
    cli = Commands(bootstrap)
    cli("topic", "create", "t")
    reader, writer = os.pipe() if kind == "pipe" else (end.detach() for end in socket.socketpair())
    with subprocess.Popen([binary(), "produce", "t", "-b", bootstrap], stdin=reader) as process:
        os.close(reader)
        with open(writer, "wb", buffering=0) as stdin:
            stdin.write(b"first\n")
            eventually(lambda: cli("consume", "t").stdout, 30)
            suspend(process)
            stdin.write((b"x" * 99 + b"\n") * 600 + b"half a li")
        for number in signal.SIGINT, signal.SIGCONT:
            process.send_signal(number)
        assert process.wait(30) == 130
    assert len(cli("consume", "t").stdout.splitlines()) == 601


@pytest.mark.parametrize("resumes", [True, False])
def test_an_interrupt_before_the_first_response_sends_the_input_or_says_otherwise(make_broker, resumes):
    broker = make_broker()
    cli, command = Commands(broker.bootstrap), [binary(), "produce", "t", "-b", broker.bootstrap]
    cli("topic", "create", "t")
    broker.pause()
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as process:
        with process.stdin:
            process.stdin.write(b"first\n")
        eventually(lambda: handles_interrupts(process.pid), 30)
        process.send_signal(signal.SIGINT)
        time.sleep(0.3)
        if not resumes:
            process.wait(30)
        broker.resume()
        assert process.wait(30) == 130 and (b"was not sent" in process.stderr.read()) != resumes
    assert cli("consume", "t").stdout == "first\n" * resumes


@pytest.mark.parametrize("acks", ["all", "0"])
def test_an_interrupted_producer_outlasts_a_quota(bootstrap, acks):
    cli = Commands(bootstrap)
    cli("topic", "create", "t")
    cli("quota", "set", "--client-id", "needletail-produce", "--producer-byte-rate", "200KB")
    # The broker pauses for longer than the request timeout.
    command = [binary(), "produce", "t", "--acks", acks, "--request-timeout=2000", "-b", bootstrap]
    with subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0) as process:
        with process.stdin:
            process.stdin.write((b"x" * 999 + b"\n") * 3500)
        # As from a terminal, and from a wrapper script that forwards it.
        for number in signal.SIGINT, signal.SIGTERM:
            process.send_signal(number)
        assert process.wait(90) == 130
    eventually(lambda: len(cli("consume", "t").stdout.splitlines()) == 3500, 30)


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_producer_without_acks_warns_of_a_crash_only_if_records_were_unread(make_broker, is_lost):
    broker = make_broker()
    Commands(broker.bootstrap)("topic", "create", "t")
    command = [binary(), "produce", "t", "--acks=0", "-b", broker.bootstrap]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as process:
        process.stdin.write(b"first\n")
        eventually(lambda: Commands(broker.bootstrap)("consume", "t").stdout, 30)
        if is_lost:
            broker.pause()
            process.stdin.write(b"second\n")
        time.sleep(1)
        broker.kill()
        time.sleep(1)
        errors = process.communicate(timeout=60)[1]
    assert process.returncode == 0 and (b"some may be lost" in errors) == is_lost


@pytest.mark.parametrize("count", [1, 50_000])
def test_unacknowledged_records_reach_the_broker_before_the_command_ends(bootstrap, count):
    cli = Commands(bootstrap)
    cli("produce", "t", "--acks", 0, stdin=("x" * 99 + "\n") * count)
    cli("bench", "produce", "--topic", "t", "--acks", 0, "--rate", "100k", "--records", 10)
    eventually(lambda: len(cli("consume", "t", "--format", "json").stdout.splitlines()) == count + 10, 30)


def test_unacknowledged_records_that_a_stalled_broker_has_not_read_are_an_error(make_broker):
    broker = make_broker()
    Commands(broker.bootstrap)("topic", "create", "t")
    timeouts = ["--request-timeout=2000", "--delivery-timeout=2000"]
    command = [binary(), "produce", "t", "--acks=0", *timeouts, "-b", broker.bootstrap]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as process:
        process.stdin.write(b"first\n")
        eventually(lambda: Commands(broker.bootstrap)("consume", "t").stdout, 30)
        broker.pause()
        errors = process.communicate(b"second\n", timeout=60)[1]
        broker.resume()
    assert process.returncode == 1 and b"some may be lost" in errors


def test_a_short_delivery_timeout_does_not_close_the_connection_to_a_paused_broker(make_broker):
    broker = make_broker()
    cli = Commands(broker.bootstrap)
    cli("topic", "create", "t")
    command = [binary(), "produce", "t", "--acks=0", "--delivery-timeout=2000", "-b", broker.bootstrap]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as process:
        process.stdin.write(b"first\n")
        eventually(lambda: cli("consume", "t").stdout, 30)
        broker.pause()
        process.stdin.write(b"second\n")
        time.sleep(3)
        broker.resume()
        errors = process.communicate(timeout=60)[1]
    assert process.returncode == 0 and b"may be lost" not in errors


def test_giving_up_unacknowledged_records_is_an_error(make_broker):
    broker = make_broker()
    Commands(broker.bootstrap)("topic", "create", "t")
    command = [binary(), "produce", "t", "--acks=0", "-b", broker.bootstrap]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as process:
        with process.stdin:
            process.stdin.write(b"first\n")
            eventually(lambda: Commands(broker.bootstrap)("consume", "t").stdout, 30)
            broker.pause()
            process.stdin.write(b"second\n")
        process.send_signal(signal.SIGINT)
        assert b"waiting for the broker to read" in process.stderr.readline()
        process.send_signal(signal.SIGINT)
        assert process.wait(30) == 1 and b"some may be lost" in process.stderr.read()
        broker.resume()
