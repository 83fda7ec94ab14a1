"""The ZooKeeper API, beside Debian's ZooKeeper."""

import itertools
import json
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any

from runner.experiment import experiment
from runner.launcher import Side
from runner.machine import command_cost, during, output, repeating, timed
from runner.run import Run, Unavailable
from runner.scenario import compare, figures_of
from runner.table import Figures
from runner.target import Target
from Support.broker import eventually, needletail
from Support.ensemble import REFERENCE_CLASSPATH, Ensemble
from Support.formats import zookeeper_files
from Support.formats.jute import Closed, Session, create_body, text

ZOOKEEPER = Side("ZooKeeper", Path(REFERENCE_CLASSPATH.split(":")[0]))


def sides(run: Run) -> list[Side]:
    return run.sides() + run.pick([ZOOKEEPER], [])


def start(run: Run, count: int, side: Side) -> Target:
    if side is not ZOOKEEPER:
        return run.start(count, side, {"zookeeper.maxClientCnxns": 0})
    if not side.program.exists():
        raise Unavailable("install Debian's zookeeper")
    cluster = Ensemble(run.new_directory(), count, reference=True, java=["-Xmx1000m"], tickTime=2000, maxClientCnxns=0)
    return Target(side, run.options.needletail, "", run.enter_context(closing(cluster)).start(60))


@experiment(4, {"servers": [1], "clients": [2]})
def znode_throughput(run: Run, servers: Sequence[int] = (3,), clients: Sequence[int] = (64,), size: int = 100,
                     duration: str = "5s", rounds: int = 3, load: str = "") -> None:
    """Each client has one request in flight. Both sides fsync every write, and CPU includes JIT compilers."""
    for count in servers:
        with ExitStack() as stack:
            targets = [stack.enter_context(start(run, count, side)) for side in sides(run)]
            for operation, number in itertools.product(run.cases("create", "set", "get"), clients):
                case = f"{operation}, servers: {count}, clients: {number}"
                options = f"{operation} --clients={number} --size={size} --duration={duration}"
                if not load:
                    compare(run, case, targets, "znodes", f"znode {options}", rounds, warmup_rounds=1)
                for target in run.alternate(targets, rounds if load else 0):
                    words = f"{load} {options} --in-flight=1 --warmup=500ms --zookeeper={target.cluster.hosts} --json=-"
                    result = json.loads(output(*words.split(), *(f"--broker-pid={pid}" for pid in target.pids)))
                    run.table.add(case, figures_of(result), target.name)


def paths(count: int) -> Iterator[str]:
    """A thousand znodes share a parent."""
    return (f"/d{n // 1000}" + (f"/n{n:010}" if n % 1000 else "") for n in range(count))


def fill(target: Target, count: int) -> Figures:
    empty, began, remaining = target.memory_mb(), time.monotonic(), paths(count)
    with closing(Session(target.cluster.leader().zookeeper_address, timeout_ms=30_000)) as session:
        while chunk := list(itertools.islice(remaining, 400)):
            for path in chunk:
                session.post("create", create_body(path, bytes(100)))
            if errors := {session.receive().error for _ in chunk} - {0}:
                raise RuntimeError(f"creating znodes failed with the error codes {errors}")
    return {"creates/s": count / (time.monotonic() - began), "resident MB": target.memory_mb(),
            "bytes per znode": (target.memory_mb() - empty) * 1e6 / count}


@experiment(1, {"servers": [1]})
def znode_memory(run: Run, servers: Sequence[int] = (3,)) -> None:
    """The memory of one server with 100,000 znodes of 100 bytes."""
    for count, side in itertools.product(servers, sides(run)):
        with start(run, count, side) as target:
            run.table.add(f"servers: {count}", fill(target, run.pick(100_000, 100)), side.name, ["creates/s"])


def first_write(since: float, server: Any) -> float:
    for _ in during(60):
        with suppress(Closed, OSError, AssertionError), closing(Session(server.zookeeper_address)) as session:
            session.set("/", b"probe")
            return time.monotonic() - since
        time.sleep(0.002)
    raise RuntimeError("no write succeeded within 60 s of the leader's death")


@experiment(1, {"elections": 1})
def znode_election(run: Run, elections: int = 5) -> None:
    """The time from SIGKILL of the leader of three servers until another acknowledges a write."""
    for side in sides(run):
        with start(run, 3, side) as target, ThreadPoolExecutor(2) as pool:
            for _ in range(elections):
                time.sleep(run.pick(2, 0))
                leader, followers = target.cluster.leader(), target.cluster.followers()
                leader.kill()
                seconds = min(pool.map(partial(first_write, time.monotonic()), followers))
                run.table.add("election", {"ms": 1000 * seconds}, side.name)
                leader.start(60)


@contextmanager
def reading(run: Run, target: Target, case: str, phase: str) -> Iterator[None]:
    with closing(Session(target.server.zookeeper_address, timeout_ms=30_000)) as session:
        waits: list[float] = []
        with repeating(lambda: waits.append(timed(session.get, "/")), 0.0005):
            yield
    run.table.add(case, {f"slowest read while {phase}, ms": 1000 * max(waits)}, target.name)


def snapshot(server: Any) -> float | None:
    """Its duration, or None while the broker writes one of its own accord."""
    files = partial((server.log_dirs[0] / "__cluster_metadata-0").glob, "*.checkpoint")
    first_write(0, server)
    before, began = set(files()), time.monotonic()
    if needletail("cluster", "snapshot", "--http", f"{server.host}:{server.http_port}").returncode:
        return None
    eventually(lambda: set(files()) - before, 300, 0.005, "the snapshot's file")
    return time.monotonic() - began


@experiment(2, {"znodes": 100})
def many_znodes(run: Run, znodes: int = 1_000_000, reference_too: bool = False) -> None:
    """One server with many znodes of 100 bytes."""
    case = f"{znodes:,} znodes"
    for side in run.sides() + ([ZOOKEEPER] if reference_too else []):
        with start(run, 1, side) as target:
            with reading(run, target, case, "filling"):
                figures, server = fill(target, znodes), target.server
            if side is not ZOOKEEPER:
                with reading(run, target, case, "writing a snapshot"):
                    figures["snapshot, s"] = eventually(partial(snapshot, server), 60, 0.1, "a snapshot")
            for name, stop in ("SIGKILL", server.kill), ("SIGTERM", partial(server.stop, 60)):
                stop()
                figures[f"start after {name}, s"] = timed(server.start, 300)
                with closing(Session(server.zookeeper_address)) as session:
                    if session.good("getAllChildrenNumber", text("/")).i32() < znodes:
                        raise RuntimeError(f"{side.name} lost znodes after {name}")
            run.table.add(case, figures, side.name)


@experiment(2, {"znodes": 100, "brokers": 1})
def znode_import(run: Run, znodes: int = 1_000_000, brokers: int = 3) -> None:
    """`needletail znode import` of a ZooKeeper snapshot with znodes of 100 bytes, and `export` of the result."""
    nodes = (zookeeper_files.znode(path, 1, bytes(100)) for path in paths(znodes - 1))
    (run.directory / "snapshot.1").write_bytes(zookeeper_files.snapshot(nodes))
    (run.directory / "log.2").write_bytes(zookeeper_files.log(zookeeper_files.create(2, "/last")))
    target = run.start(brokers)
    for command, path in ("import", run.directory), ("export", run.directory / "backup"):
        seconds, _, peak = command_cost(target.client, "znode", command, path, "-z", target.cluster.hosts)
        run.table.add(command, {"s": seconds, "the command's peak MB": peak})
