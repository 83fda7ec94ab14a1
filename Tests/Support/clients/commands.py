"""Runs the client commands against one cluster, to completion, in the background or on a terminal."""

import contextlib
import json
import os
import pty
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from Support.broker import binary, eventually, needletail, suspend


def run(*arguments: object, code: int = 0, stdin: bytes | str | None = None) -> subprocess.CompletedProcess[str]:
    done = needletail(*map(str, arguments), stdin=stdin, timeout=90)
    assert done.returncode == code, done
    return done


def objects(text: str) -> list[dict[str, Any]]:
    # Unlike `splitlines`, this does not split at Unicode's line separators.
    return [json.loads(line) for line in text.split("\n") if line]


def on_terminal(*arguments: object, answer: str) -> subprocess.CompletedProcess[str]:
    """Runs a command whose standard input is a terminal, on which `answer` is typed."""
    master, slave = pty.openpty()
    try:
        os.write(master, f"{answer}\n".encode())
        command = [binary(), *map(str, arguments)]
        return subprocess.run(command, stdin=slave, capture_output=True, text=True, timeout=90, check=False)
    finally:
        os.close(master)
        os.close(slave)


def typed(line: str, answer: str) -> tuple[int, str]:
    """Runs a line in a shell with job control. Returns the exit code and what the terminal shows."""
    master, slave = pty.openpty()
    with open(master, "r+b", buffering=0) as screen, open(slave, "r+b", buffering=0) as terminal:
        screen.write(f"{answer}\n".encode())
        command = ["setsid", "--ctty", "--wait", "bash", "-mc", f"{line}; exit $?"]
        done = subprocess.run(command, stdin=terminal, stdout=terminal, stderr=terminal, timeout=90, check=False)
        terminal.write(b"END\n")
        return done.returncode, b"".join(iter(screen.readline, b"END\r\n")).decode()


class Follower:
    """A running `consume --follow`."""

    def __init__(self, process: subprocess.Popen[bytes], out: Path, err: Path) -> None:
        self.process, self._out, self._err = process, out, err

    @property
    def lines(self) -> list[str]:
        return self._out.read_text().splitlines()

    @property
    def errors(self) -> str:
        return self._err.read_text()

    def wait_for(self, *texts: str) -> None:
        """Until each text is a line of the output, or part of a warning."""

        def has_all() -> bool:
            assert self.process.poll() is None, self.errors
            return all(text in self.lines or (" " in text and text in self.errors) for text in texts)

        eventually(has_all, 60, what=f"{texts} in {self._out}")

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        suspend(self.process)
        yield
        self.process.send_signal(signal.SIGCONT)

    def interrupt(self) -> int:
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(60)


class Commands:
    def __init__(self, bootstrap: str) -> None:
        self._address = ("--bootstrap", bootstrap)

    def __call__(
        self, *arguments: object, code: int = 0, stdin: bytes | str | None = None
    ) -> subprocess.CompletedProcess[str]:
        return run(*arguments, *self._address, code=code, stdin=stdin)

    def objects(self, *arguments: object) -> list[dict[str, Any]]:
        return objects(self(*arguments, "--json").stdout)

    def records(self, topic: str, *options: object) -> list[dict[str, Any]]:
        found = objects(self("consume", topic, "--format", "json", *options).stdout)
        return sorted(found, key=lambda record: (record["partition"], record["offset"]))

    def write(self, topic: str, *records: dict[str, Any]) -> None:
        lines = "".join(json.dumps(record) + "\n" for record in records)
        self("produce", topic, "--format", "json", "--allow-expired", stdin=lines)

    @contextlib.contextmanager
    def follow(self, path: Path, *arguments: object) -> Iterator[Follower]:
        """The output goes to `path` with the suffixes .out and .err."""
        out, err = path.with_suffix(".out"), path.with_suffix(".err")
        command = [binary(), "consume", "--follow", *map(str, arguments), *self._address]
        with out.open("wb") as stdout, err.open("wb") as stderr:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr)
        try:
            yield Follower(process, out, err)
        finally:
            process.kill()
            process.wait()
