"""One sick broker of three. The producer has librdkafka's defaults."""

import itertools
import json
import os
import pickle
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType
from kafka.admin import KafkaAdminClient

from runner import BENCH
from runner.experiment import experiment
from runner.launcher import Side
from runner.machine import background
from runner.run import Options, Run, Unavailable
from runner.table import KAFKA, Figures, latencies
from runner.target import Target
from Support.cluster import metric
from Support.ensemble import NeedletailServer
from Support.faults.faulty_cluster import DAY, FaultyCluster, unavailable_reason
from Support.models.steady_writers import RecordWriter, SteadyWriter, TransactionWriter

TOPIC = "measured"
ROLES = ("follower", "leader", "controller")
CONDITIONS = ("saturation", "busy-cores", "distance")
COMBINATIONS = ["+".join(some) for count in (1, 2, 3) for some in itertools.permutations(CONDITIONS, count)]
LOSSES = ("lost records", "deleted on a replica")
WARM_UP_SECONDS = 6  # Includes a high watermark checkpoint, without which retention deletes nothing.
WRONG_CLOCK_SECONDS = 8
PROPERTIES = {"log.retention.check.interval.ms": 1000}
FAULTS: dict[str, Callable[[FaultyCluster, NeedletailServer], None]] = {
    "killed": FaultyCluster.crash,
    "isolated": FaultyCluster.isolate,
    "hung-fsync": FaultyCluster.hang_fsync,
    "hung-fsync-metadata": FaultyCluster.hang_fsync,
    "hung-writes": FaultyCluster.hang_writes,
    "blocked-port": FaultyCluster.block_kafka_port,
    "bridge": lambda cluster, victim: cluster.cut(victim, cluster.roles()[2]),
    "large-packets": FaultyCluster.drop_large_packets,
    "clock-ahead": lambda cluster, victim: cluster.shift_clock(victim, 30 * DAY),
    "clock-behind": lambda cluster, victim: cluster.shift_clock(victim, -30 * DAY),
}


@dataclass(frozen=True)
class Scenario:
    measure: Callable[[Run, Target, str, str], Figures]
    name: str
    role: str
    side: Side
    options: Options
    logs: str

    def perform(self) -> Figures:
        with Run(self.options) as run:
            cluster = FaultyCluster(run.directory)
            try:
                return self.measure(run, run.start(cluster, self.side, PROPERTIES), self.name, self.role)
            finally:
                for server in cluster.servers if self.logs else []:
                    name = f"{self.name}-{self.role}-{self.side.name}-{server.number}.log"
                    os.makedirs(self.logs, exist_ok=True)
                    Path(self.logs, name).write_text(server.log())

    def command(self) -> list[str]:
        """Performs it in private namespaces, so that no process, link or address outlives it or meets another's."""
        setup = 'mkdir -p /run/netns; mount -t tmpfs none /run/netns; ip link set lo up; exec "$@"'
        code = "import json, pickle, sys; print(json.dumps(pickle.loads(bytes.fromhex(sys.argv[1])).perform()))"
        return ["unshare", "--net", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", setup, "sh",
                "env", f"PYTHONPATH={BENCH}", sys.executable, "-c", code, pickle.dumps(self).hex()]


def run_scenarios(run: Run, measure: Callable[[Run, Target, str, str], Figures], names: Sequence[str],
                  roles: Sequence[str], jobs: int, logs: str, only_kafka: bool) -> None:
    if reason := unavailable_reason():
        raise Unavailable(reason)
    sides = [Side(KAFKA, run.kafka)] if only_kafka else run.sides(KAFKA)
    options = replace(run.options, directory=run.directory)
    remaining = (Scenario(measure, *each, options, logs) for each in itertools.product(names, roles, sides))
    while scenarios := list(itertools.islice(remaining, jobs)):
        children = [run.enter_context(background(*each.command(), piped=True)) for each in scenarios]
        for each, child in zip(scenarios, children, strict=True):
            case, side = f"{each.name}, {each.role}", each.side.name
            figures = json.loads(child.communicate()[0] or "{}")
            if figures.pop("still stalled", False):
                run.table.note(case, side, "the stall lasted until the fault was healed")
            if figures:
                run.table.add(case, figures, side, ["failed writes", *LOSSES])
            problems = [f"{figures[loss]} {loss}" for loss in LOSSES if figures[loss]] if figures else ["no result"]
            for problem in problems:
                run.table.note(case, side, problem)
                if not (figures and each.side.is_kafka):
                    run.failures.append(f"{case} on {side}: {problem}")


def prepare_victim(cluster: FaultyCluster, role: str, topics: dict[str, dict[str, str]]) -> NeedletailServer:
    """Creates the topics with their configs. Each broker leads one partition, except a victim that only follows."""
    victim = cluster.roles()[0 if role == "controller" else 1]
    ids = [server.number for server in cluster.servers]
    leaders = [index for index in range(3) if role != "follower" or ids[index] != victim.number]
    for topic, config in topics.items():
        cluster.create(topic, [ids[index:] + ids[:index] for index in leaders], config)
    cluster.wait_in_sync()
    return victim


def audit(cluster: FaultyCluster, *writers: SteadyWriter) -> Figures:
    cluster.wait_in_sync(180)
    return {
        "failed writes": sum(writer.errors.total() for writer in writers),
        "lost records": sum(writer.lost_records() for writer in writers),
        "deleted on a replica": cluster.deleted_records(TOPIC),
    }


def change_metadata(admin: AdminClient) -> None:
    """Appends a record to the metadata log, without waiting for it."""
    entry = ConfigEntry("retention.bytes", str(time.time_ns()), incremental_operation=AlterConfigOpType.SET)
    admin.incremental_alter_configs([ConfigResource(ResourceType.TOPIC, TOPIC, incremental_configs=[entry])])


def measure_stall(at_least: float, cap: float, transactions: bool, run: Run, target: Target, fault: str,
                  role: str) -> Figures:
    cluster = target.cluster
    victim = prepare_victim(cluster, role, {TOPIC: {}})
    writers: dict[str, SteadyWriter] = {"write stall, s": RecordWriter(cluster, TOPIC)}
    if transactions:
        writers["transaction stall, s"] = TransactionWriter(cluster, TOPIC)
    admin = AdminClient(cluster.default_client_config())
    with ExitStack() as stack:
        for writer in writers.values():
            stack.enter_context(writer)
        time.sleep(run.pick(WARM_UP_SECONDS, 0))
        assert (cluster.leader() is victim) == (role == "controller"), "the controller moved before the fault"
        began = time.monotonic()
        FAULTS[fault](cluster, victim)
        if fault.startswith("clock"):
            time.sleep(WRONG_CLOCK_SECONDS)
            cluster.heal()
        while (now := time.monotonic()) < began + cap:
            if now > began + at_least and all(max(w.stalls(now - 4)) < 1 for w in writers.values()):
                break
            if fault == "hung-fsync-metadata":
                change_metadata(admin)
            time.sleep(0.05)
        row = {column: max(writer.stalls(began)) for column, writer in writers.items()}
        row["still stalled"] = any(max(writer.stalls(time.monotonic() - 2)) >= 2 for writer in writers.values())
        cluster.heal()
        for writer in writers.values():
            writer.wait_for_writes(180)
    return row | audit(cluster, *writers.values())


@experiment(25, {"faults": ["hung-fsync"], "roles": ["follower"], "cap": 0.2}, faults=FAULTS, roles=ROLES)
def stalls(run: Run, faults: Sequence[str] = tuple(FAULTS), roles: Sequence[str] = ROLES, at_least: float = 15,
           cap: float = 70, transactions: bool = False, jobs: int = 4, logs: str = "",
           only_kafka: bool = False) -> None:
    """The longest time in which a partition acknowledged no write, by fault and role of the sick broker.
    The producer has librdkafka's defaults. A fault is healed after `--cap` seconds. Notes name any lost records.
    """
    run_scenarios(run, partial(measure_stall, at_least, cap, transactions), faults, roles, jobs, logs, only_kafka)


def measure_latency(window: float, run: Run, target: Target, _: str, role: str) -> Figures:
    victim = prepare_victim(target.cluster, role, {TOPIC: {}})

    def p99_ms(delay: float) -> float:
        time.sleep(run.pick(delay, 0))
        start = time.monotonic()
        time.sleep(window)
        writer.wait_for_writes(180)  # Writes that are still in flight are the slowest.
        return latencies(writer.latencies(start, time.monotonic()))["p99 ms"]

    with RecordWriter(target.cluster, TOPIC) as writer:
        healthy = p99_ms(60 if target.side.is_kafka else WARM_UP_SECONDS)  # For the JIT compiler.
        target.cluster.slow_fsync(victim, 200)
        slow = p99_ms(10)
        target.cluster.heal()
    return {"healthy p99 ms": healthy, "p99 ms": slow} | audit(target.cluster, writer)


@experiment(13, {"roles": ["follower"], "window": 0.1}, roles=ROLES)
def slow_disk(run: Run, roles: Sequence[str] = ROLES, window: float = 30, jobs: int = 1, logs: str = "",
              only_kafka: bool = False) -> None:
    """Produce latency before one broker's fsync begins to take 200 ms, and from 10 s afterwards."""
    run_scenarios(run, partial(measure_latency, window), ["slow-fsync"], roles, jobs, logs, only_kafka)


def count_changes(cluster: FaultyCluster, is_kafka: bool) -> dict[str, int]:
    """Since the cluster's start. Polling the metadata would miss a short absence from the ISR."""
    if is_kafka:
        with closing(KafkaAdminClient(bootstrap_servers=cluster.servers[0].bootstrap)) as admin:
            moves = sum(p["leader_epoch"] for topic in admin.describe_topics() for p in topic["partitions"])
        return {"ISR changes": sum(s.log().count("ISR updated to") for s in cluster.servers), "leader moves": moves}
    shrinks, expands, elections = (
        int(max(metric(server, f"cluster_{name}_total") for server in cluster.servers))
        for name in ("isr_shrinks", "isr_expands", "leader_elections")
    )
    return {"ISR changes": shrinks + expands, "leader moves": elections}


def measure_stability(seconds: float, run: Run, target: Target, conditions: str, role: str) -> Figures:
    cluster, is_kafka = target.cluster, target.side.is_kafka
    bounded = {"segment.bytes": str(128 << 20), "retention.bytes": str(256 << 20), "file.delete.delay.ms": "0"}
    victim = prepare_victim(cluster, role, {TOPIC: {}, "load": bounded})
    before = count_changes(cluster, is_kafka)
    commands = []
    if "distance" in conditions:
        cluster.add_round_trip(victim, 70)
    if "busy-cores" in conditions:
        commands += [[sys.executable, "-c", "while True: pass"]] * 2 * len(os.sched_getaffinity(0))
    if "saturation" in conditions:
        commands.append(target.command(f"bench produce --topic=load --duration={seconds + 600:.0f}s"))
    with RecordWriter(cluster, TOPIC) as writer, ExitStack() as stack:
        began, processes = time.monotonic(), [stack.enter_context(background(*command)) for command in commands]
        time.sleep(seconds)
        writer.wait_for_writes(180)
        row: Figures = {name: count - before[name] for name, count in count_changes(cluster, is_kafka).items()}
        assert all(process.poll() is None for process in processes), f"the load ended early: {row}"
        row |= latencies(writer.latencies(began, time.monotonic())) | {"write stall, s": max(writer.stalls(began))}
    return row | audit(cluster, writer)


@experiment(22, {"conditions": ["distance"], "minutes": 0.001}, conditions=COMBINATIONS, roles=ROLES)
def stability(run: Run, conditions: Sequence[str] = ("+".join(CONDITIONS),), roles: Sequence[str] = ("leader",),
              minutes: float = 10, jobs: int = 1, logs: str = "", only_kafka: bool = False) -> None:
    """ISR changes and leader moves without a fault. With `distance`, one broker is 70 ms away."""
    run_scenarios(run, partial(measure_stability, 60 * minutes), conditions, roles, jobs, logs, only_kafka)
