"""What an experiment works with: its sides, its directory and its table."""

import mmap
import os
import shutil
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

from runner import machine
from runner.launcher import Side, launch
from runner.table import BASELINE, CACHING, KAFKA, NEEDLETAIL, Table
from runner.target import Target
from Support.ensemble import Ensemble

T = TypeVar("T")
SMALL = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3,
         "share.coordinator.state.topic.num.partitions": 1}


class Unavailable(Exception):
    """The machine lacks something that the experiment needs."""


def require(*programs: str) -> None:
    if missing := [program for program in programs if not shutil.which(program)]:
        raise Unavailable(f"install {' and '.join(missing)}")


@dataclass(frozen=True)
class Options:
    needletail: Path
    baseline: Path | None
    kafka: Path | None
    sides: list[Side]
    properties: dict[str, str]
    directory: Path | None
    touch_gib: int
    is_smoke: bool
    uses_running_brokers: bool


class Run(ExitStack):
    """Closing it stops the experiment's processes and deletes their data."""

    def __init__(self, options: Options, table: Table | None = None) -> None:
        super().__init__()
        self.options, self.table, self.failures = options, table or Table(), list[str]()
        self.directory = self.new_directory()

    @property
    def kafka(self) -> Path:
        if not self.options.kafka:
            raise Unavailable("set KAFKA_HOME to a distribution of Kafka 4.2 or later, or pass --kafka")
        return self.options.kafka

    @property
    def steady_roles(self) -> dict[str, Any]:
        """Broker properties for a load that fails if a leader moves. Only a smoke run shares a busy machine."""
        from Support.cluster import STEADY_ROLES  # It needs packages, and --help must not.

        return STEADY_ROLES if self.options.is_smoke else {}

    def library_check(self, path: str) -> str:
        """The program that calls the Swift library. By default it is beside the build."""
        program = os.path.abspath(path or self.options.needletail.with_name("library-check"))
        if not os.access(program, os.X_OK):
            raise Unavailable("run `swift build -c release --product library-check`, and pass --library-check")
        return program

    def pick(self, full: T, smoke: T) -> T:
        return smoke if self.options.is_smoke else full

    def cases(self, *cases: T) -> Sequence[T]:
        """A smoke run takes only the first."""
        return self.pick(cases, cases[:1])

    def sides(self, *optional: str) -> list[Side]:
        """This build and the baseline. `optional` can add CACHING and KAFKA."""
        options = self.options
        sides = [Side(NEEDLETAIL, options.needletail)]
        sides += [Side(CACHING, options.needletail, {"write.caching": "true"})] if CACHING in optional else []
        sides += [Side(BASELINE, options.baseline)] if options.baseline else []
        sides += [Side(KAFKA, options.kafka)] if options.kafka else []
        return [side for side in options.sides or sides if KAFKA in optional or not side.is_kafka]

    def new_directory(self, in_memory: bool = False) -> Path:
        parent = "/dev/shm" if in_memory else self.options.directory
        return Path(self.enter_context(tempfile.TemporaryDirectory(prefix="needletail-bench-", dir=parent))).resolve()

    def start(self, brokers: int | Ensemble = 1, side: Side | None = None, properties: dict[str, Any] | None = None,
              in_memory: bool = False) -> Target:
        """The cluster runs until the experiment ends, or until the end of a `with` block on the result."""
        directory = self.new_directory(in_memory)
        cluster = Ensemble(directory, brokers, reference=False) if isinstance(brokers, int) else brokers
        side = side or Side(NEEDLETAIL, self.options.needletail)
        properties = self.pick({}, SMALL) | (properties or {}) | self.options.properties
        launch(self.enter_context(closing(cluster)), side, properties)
        return Target(side, self.options.needletail, ",".join(s.bootstrap for s in cluster.servers), cluster)

    def attach(self, name: str, bootstrap: str, pid: int) -> Target:
        client = self.options.needletail
        return Target(Side(name, client), client, bootstrap, external_pids=(pid,) if pid else ())

    @contextmanager
    def attempt(self, case: str, side: str) -> Iterator[None]:
        """If a command in the block fails, the experiment continues without that round, and fails at its end."""
        try:
            yield
        except RuntimeError as error:
            self.table.note(case, side, "at least one round failed")
            self.failures.append(f"{case} on {side}: {error}")

    def settle(self) -> None:
        """Keeps earlier writeback, and a virtual machine's slow first use of a page, out of the next measurement."""
        if not self.options.is_smoke:
            os.sync()
        if self.options.touch_gib:
            mmap.mmap(-1, self.options.touch_gib << 30, mmap.MAP_PRIVATE | mmap.MAP_POPULATE).close()

    def await_quiet_disk(self) -> None:
        """A virtual machine returns freed memory to its host every 2 s, which can stall its disk for 300 ms.
        A broker frees a deleted topic's pages with a delay, so the probe spans several such periods.
        """
        for _ in machine.during(60):
            if self.options.is_smoke or machine.fsync_loop(self.directory, 7, 0.005)["p99 ms"] < 10:
                break

    def alternate(self, sides: Sequence[T], rounds: int) -> Iterator[T]:
        """Each round begins with the next side."""
        for first in range(rounds):
            for index in range(len(sides)):
                self.settle()
                yield sides[(first + index) % len(sides)]
