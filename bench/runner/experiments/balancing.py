"""A cluster that grows under load."""

import json
import re
import signal
import time
from collections import Counter

from confluent_kafka.admin import AdminClient

from runner import machine
from runner.experiment import experiment
from runner.run import Run
from runner.table import NEEDLETAIL
from runner.target import Result, Target
from Support.broker import eventually
from Support.cluster import metric

LOAD = "produce --like-client --producers=4"
TOPIC = "growing"
GROWTH_SECONDS_MAX = 600
# The default interval would add up to a minute without moves to the measurement.
PROPERTIES = {"balancer.mode": "full", "balancer.interval.ms": 1000, "log.retention.check.interval.ms": 1000}


def grow(target: Target, load: str) -> tuple[Result, float]:
    """Starts two brokers. Returns the load's result, and the seconds until they have their share of the topic."""
    def is_balanced() -> bool:
        if producer.poll() is not None:
            raise RuntimeError(f"the producers exited with status {producer.returncode}:\n{log.read_text()[-2000:]}")
        if metric(target.server, "cluster_balancer_pending_partitions"):
            return False
        partitions = admin.list_topics(TOPIC, 30).topics[TOPIC].partitions.values()
        counts = Counter(broker for partition in partitions for broker in partition.replicas).values()
        return len(counts) == 5 and max(counts) - min(counts) <= 1 and sum(counts) == 3 * len(partitions)

    admin, added = AdminClient(target.settings), [target.cluster.add() for _ in range(2)]
    command = target.command(f"bench {load} --duration={2 * GROWTH_SECONDS_MAX}s --progress --json=-")
    log = target.cluster.directory / "producers.log"
    with (log.open("w") as stderr,
          machine.background("env", "--default-signal", *command, piped=True, stderr=stderr) as producer):
        began = time.monotonic()
        for server in added:
            server.properties = target.server.properties | server.properties
            del server.properties["controller.quorum.voters"]
            server.launch()
        for server in added:
            server.wait_ready(60)
        eventually(is_balanced, GROWTH_SECONDS_MAX, 0.5, "an even spread over five brokers")
        seconds = time.monotonic() - began
        # A run that is interrupted before its first acknowledgement has no latencies.
        eventually(lambda: re.search("measuring: [1-9]", log.read_text()), 60, what="an acknowledged record")
        producer.send_signal(signal.SIGINT)
        return json.loads(producer.communicate(timeout=60)[0]), seconds


@experiment(12, {"partitions": 5, "percent": 1, "seconds": 0.3})
def growth(run: Run, rounds: int = 3, partitions: int = 60, percent: float = 50, seconds: float = 70,
           partition_mib: int = 32) -> None:
    """Produce latency while `balancer.mode=full` spreads a topic from three brokers to five, without a command.
    Four producers write at a percentage of the three brokers' maximum rate. Retention limits each partition's size.
    The new brokers bring no cores or disks of their own, so the last case shows what they cost without moves.
    Each case lasts over a minute, because checkpoints and the deletion of files raise the latency once a minute.
    """
    config = {"retention.bytes": partition_mib << 20, "segment.bytes": max(1, partition_mib // 2) << 20}
    for _ in range(rounds):
        with run.start(3, properties=PROPERTIES) as target:
            target.create(TOPIC, partitions, config)
            load, duration = f"{LOAD} --topic={TOPIC}", f"--duration={seconds * 1000:.0f}ms"
            maximum = target.bench(f"{load} {run.pick('--duration=20s', '--records=100')}")
            load += f" --rate={max(100, round(maximum['recordsPerSecond'] * percent / 100))}"
            run.settle()
            before = target.bench(f"{load} {duration}")
            during, took = grow(target, load)
            run.settle()
            after = target.bench(f"{load} {duration}")
        # The interrupt abandons the records in flight.
        unfinished = during["books"]["unfinished"]
        if during["failedRecords"] > unfinished:
            run.failures.append(f"records failed while the cluster grew: {during['errors']}")
        outcome = {f"p99 / p99 {name}": during["latencyMs"]["p99"] / other["latencyMs"]["p99"]
                   for name, other in (("before", before), ("after", after))}
        outcome |= {"s": took, "records in flight at the end": unfinished}
        for case, result, more in (("three brokers", before, {"maximum MB/s": maximum["mbPerSecond"]}),
                                   ("growing to five", during, outcome), ("five brokers", after, {})):
            waits = {f"{name} ms": result["latencyMs"][name] for name in ("p50", "p99")}
            run.table.add(case, {"MB/s": result["mbPerSecond"]} | waits | more)
            if result["recordsPerSecond"] < 0.95 * result["targetRecordsPerSecond"]:
                run.table.note(case, NEEDLETAIL, "the load did not reach its rate")
