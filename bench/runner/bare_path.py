"""Runs limit.c, a bare write path, in place of a cluster."""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from runner import machine
from runner.launcher import Side
from runner.run import Run, Unavailable, require
from runner.target import Target
from Support.ports import free_port


class BarePath:
    def __init__(self, run: Run) -> None:
        require("cc")
        self._run, self._program = run, run.directory / "limit"
        try:
            machine.output("cc", "-O2", Path(__file__).with_name("limit.c"), "-luring", "-lisal", "-o", self._program)
        except RuntimeError:
            raise Unavailable("install liburing-dev and libisal-dev") from None

    @contextmanager
    def start(self, name: str, mode: str, brokers: int, partitions: int) -> Iterator[Target]:
        """It has one topic of any name, and deletes nothing, so it serves one measurement."""
        ports = [free_port() for _ in range(brokers)]
        with ExitStack() as stack:
            processes = []
            for index in range(brokers):
                (data := self._run.directory / f"bare-{index}").mkdir()
                stack.callback(shutil.rmtree, data)
                words = (self._program, mode, data, partitions, index, *ports)
                processes.append(stack.enter_context(machine.background(*words, piped=True)))
            if not all(process.stdout and process.stdout.readline() for process in processes):
                raise Unavailable("the bare write path needs io_uring and direct I/O")
            yield Target(Side(name, self._program), self._run.options.needletail, f"127.0.0.1:{ports[0]}",
                         external_pids=tuple(process.pid for process in processes))
