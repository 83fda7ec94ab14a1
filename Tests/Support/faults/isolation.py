"""Namespaces and chroots for tests that need fixed ports, wildcard addresses or a file system of their own."""

import ctypes
import os
import shlex
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import pytest

CLONE_NEWNET = 0x40000000
_libc = ctypes.CDLL(None, use_errno=True)

HAS_NAMESPACES = (
    subprocess.run(["unshare", "--mount", "--net", "true"], capture_output=True, check=False).returncode == 0
)
needs_namespaces = pytest.mark.skipif(not HAS_NAMESPACES, reason="needs the privilege to create namespaces")

Word = str | Path


def run(*words: Word, stdin: str = "", env: dict[str, str] | None = None, timeout: float = 100) -> str:
    """The standard output of a command that must succeed."""
    done = subprocess.run(words, input=stdin, env=env, capture_output=True, check=False, text=True, timeout=timeout)
    output = done.stdout[-2000:] + done.stderr
    assert done.returncode == 0, f"{shlex.join(map(str, words))} exited with {done.returncode}\n{output}"
    return done.stdout


@contextmanager
def private_network() -> Iterator[None]:
    """Gives this thread, and the sockets and processes that it creates, a network with only a loopback interface."""
    with open("/proc/thread-self/ns/net") as original:
        assert _libc.unshare(CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())
        try:
            run("ip", "link", "set", "lo", "up")
            yield
        finally:
            assert _libc.setns(original.fileno(), CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())


@contextmanager
def copied_mounts() -> Iterator[None]:
    """Keeps a mount namespace with copies of the current mounts, as a test that runs at the same time may."""
    command = ["unshare", "--mount", "sh", "-c", "echo ready; exec cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as child:
        assert child.stdout and child.stdout.readline() == "ready\n"
        yield


def with_mounts(*mounts: Sequence[Word]) -> list[str]:
    """A command prefix that first runs `mount` with each argument list. Only that command sees the mounts."""
    script = "".join(f"mount {shlex.join(map(str, mount))} && " for mount in mounts)
    return [
        "/usr/bin/unshare",
        "--mount",
        "/bin/sh",
        "-c",
        f'PATH=$PATH:/usr/bin:/bin; {script}exec "$@"',
        "sh",
    ]


def in_root(root: Path, user: str = "0:0", directory: str = "/", mounts: Sequence[Sequence[Word]] = ()) -> list[str]:
    """A command prefix that changes the root directory, with /proc mounted, and then the user."""
    uid, gid = user.split(":")
    return [
        *with_mounts(*mounts, ["-t", "proc", "proc", root / "proc"]),
        "/usr/bin/unshare",
        f"--root={root}",
        f"--wd={directory}",
        f"--setuid={uid}",
        f"--setgid={gid}",
    ]
