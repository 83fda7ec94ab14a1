"""Throughput at the maximum rate, beside a bare write path and a warm Kafka."""

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import replace
from functools import partial

from runner import machine
from runner.bare_path import BarePath
from runner.experiment import experiment
from runner.experiments.shapes import RETENTION_CHECKS, Shape, measure
from runner.launcher import Side
from runner.run import Run
from runner.table import KAFKA, Figures
from runner.target import Target
from Support.ensemble import Ensemble
from Support.ports import free_port
from Support.servers.certificates import Authority

LIMIT, CACHED_LIMIT = "limit", "limit, page cache"
BARE_MODES = {LIMIT: ("journal-direct", "segments"), CACHED_LIMIT: ("journal-cache",)}
CASES = ("default", "bulk", "hundred", "groups", "tls", "threads", "steady", "quiet")
# The other cases have the shape of their name.
VARIANTS = {"tls": ("groups", "groups, TLS"), "threads": ("default", "default, without io_uring")}
# The page shows these figures too, besides the throughput or the latency, and the CPU time.
FURTHER = {"default": {"disk bytes/byte"}, "bulk": {"disk bytes/byte", "peak MB"}, "steady": {"disk bytes/byte"}}
LEVEL_COMPILER_SHARE = 0.03


class Cluster:
    """Brokers with a plaintext and a TLS listener for clients."""

    def __init__(self, run: Run, side: Side, brokers: int, properties: dict[str, str] | None = None) -> None:
        authority, servers = Authority(run.new_directory()), Ensemble(run.new_directory(), brokers, reference=False)
        addresses = [f"127.0.0.1:{free_port()}" for _ in servers.servers]
        for server, address in zip(servers.servers, addresses, strict=True):
            server.properties["listeners"] += f",SSL://{address}"
            server.properties["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT"
        keys = authority.broker_properties(authority.issue("broker"))
        self.plain = run.start(servers, side, RETENTION_CHECKS | run.steady_roles | keys | (properties or {}))
        self.tls = replace(self.plain, bootstrap=",".join(addresses), client_properties=authority.client_config())

    def target(self, case: str) -> Target:
        return self.tls if case == "tls" else self.plain


def shape_of(case: str, seconds: float, warmup: str) -> Shape:
    return Shape(VARIANTS.get(case, (case,))[0], f"{seconds * 1000:.0f}ms", warmup)


def warm_until_level(cluster: Cluster, cases: Sequence[str], seconds_max: float) -> bool:
    """Repeats the cases until the JIT compilers are nearly idle, and returns whether they are.
    A broker without one runs them once.
    """
    for _ in machine.during(seconds_max):
        compiled, spent = sum(map(machine.compiler_seconds, cluster.plain.pids)), cluster.plain.cpu_seconds()
        for case in cases:
            shape = shape_of(case, 8 if cluster.plain.side.is_kafka else 1, "0s")
            with cluster.plain.topic(shape.partitions) as topic:
                cluster.target(case).bench(f"{shape.command} --topic={topic}", allow_failure=True)
        compiled = sum(map(machine.compiler_seconds, cluster.plain.pids)) - compiled
        if compiled <= LEVEL_COMPILER_SHARE * (cluster.plain.cpu_seconds() - spent):
            return True
    return False


@experiment(35, {"cases": ["default", "tls", "threads"], "warm_up": 0}, cases=CASES)
def limit(run: Run, cases: Sequence[str] = CASES, brokers: int = 3, rounds: int = 3, seconds: float = 8,
          warm_up: float = 600) -> None:
    """Three replicas and 1 KiB records, beside the least that a durable write path costs on the machine.
    The limit is `bench/runner/limit.c`, in the faster of its two modes with direct I/O. Its third mode writes segments
    through the page cache, as a broker does for its consumers. Kafka is warmed until its JIT compilers take under 3% of
    its CPU time, or for `--warm-up` seconds. Each run begins with a full page cache.
    Disk bytes are those that any process wrote to the device, per byte of each replica. Peak memory is one broker's.
    """
    def fill_page_cache() -> None:
        if not run.options.is_smoke:
            machine.fill_page_cache(run.directory / "ballast")

    def on_cluster(cluster: Cluster, case: str, title: str, shape: Shape) -> tuple[str, Figures]:
        with cluster.plain.topic(shape.partitions) as topic:
            fill_page_cache()
            return cluster.plain.name, measure(run, cluster.target(case), shape, topic, title)[0]

    def on_bare_path(name: str, title: str, shape: Shape) -> tuple[str, Figures]:
        results = []
        for mode in BARE_MODES[name]:
            with bare.start(name, mode, brokers, shape.partitions) as target:
                fill_page_cache()
                results.append(measure(run, target, shape, "load", title)[0])
        return name, max(results, key=lambda figures: figures["MB/s"])

    bare = BarePath(run)
    clusters = [Cluster(run, side, brokers) for side in run.sides(KAFKA)]
    for cluster in clusters if warm_up else ():
        loads = [case for case in cases if case not in ("threads", "quiet")] or ["default"]
        if not warm_until_level(cluster, loads, warm_up):
            run.table.note("warm-up", cluster.plain.name, "its JIT compilers were still busy at the end")
    for case in cases:
        shape, title = shape_of(case, seconds, run.pick("1s", "0s")), VARIANTS.get(case, (case, case))[1]
        with ExitStack() as stack:
            measured = list(clusters)
            for index, cluster in enumerate(clusters):
                if case == "threads" and not cluster.plain.side.is_kafka:
                    measured[index] = Cluster(run, cluster.plain.side, brokers, {"io.uring.enable": "false"})
                    stack.enter_context(measured[index].plain)
                    if warm_up:
                        warm_until_level(measured[index], [case] * 3, warm_up)
            sides: list[Callable[[], tuple[str, Figures]]]
            sides = [partial(on_cluster, cluster, case, title, shape) for cluster in measured]
            if case in ("default", "bulk"):
                sides += [partial(on_bare_path, name, title, shape) for name in BARE_MODES]
            if shape.rate:
                run.await_quiet_disk()
            for side in run.alternate(sides, rounds):
                name, figures = side()
                shown = {"p99 ms" if shape.rate else "MB/s", "CPU µs/record", *FURTHER.get(case, ())}
                run.table.add(title, figures, name, figures.keys() - shown)
