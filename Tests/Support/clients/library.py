"""Runs Tests/LibraryCheck, a program that uses the Swift library."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from Support import ROOT
from Support.clients.commands import Follower

PROGRAM = os.environ.get("NEEDLETAIL_LIBRARY_CHECK", str(ROOT / ".build/debug/library-check"))
QUICK = {
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
    "share.coordinator.state.topic.num.partitions": 1,
    "group.consumer.min.heartbeat.interval.ms": 100,
    "group.consumer.heartbeat.interval.ms": 200,
    "group.consumer.min.session.timeout.ms": 6000,
    "group.consumer.session.timeout.ms": 6000,
    "group.initial.rebalance.delay.ms": 0,
    "group.share.min.record.lock.duration.ms": 1000,
}


def check(*arguments: str, code: int = 0, **environment: str) -> str:
    done = subprocess.run(
        [PROGRAM, *arguments], capture_output=True, text=True, timeout=90, check=False, env=os.environ | environment
    )
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout


@contextmanager
def running(path: Path, *arguments: str) -> Iterator[Follower]:
    out, err = path.with_suffix(".out"), path.with_suffix(".err")
    with (
        out.open("wb") as stdout,
        err.open("wb") as stderr,
        subprocess.Popen([PROGRAM, *arguments], stdin=subprocess.PIPE, stdout=stdout, stderr=stderr) as process,
    ):
        try:
            yield Follower(process, out, err)
        finally:
            process.kill()
