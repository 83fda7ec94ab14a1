"""A broker whose clients want more memory than it has."""

import statistics

from runner.experiment import experiment
from runner.machine import proc_field, repeating
from runner.run import Run
from Support.clients.flood import KINDS, EstablishedClients, Flood, by_purpose
from Support.cluster import Cluster


@experiment(4, {"budget_mib": 64, "factor": 1})
def memory_budget(run: Run, budget_mib: int = 512, factor: float = 10) -> None:
    """The peak memory of one broker, while each kind of client tries a multiple of the number that fits.
    A producer writes to 50 partitions, and a queue has four. Members and queues have a group each, and share a limit.
    Meanwhile established clients pass records from a transaction to a group and a queue. Any error fails the run.
    """
    cluster = run.start(Cluster(run.directory, 1), properties={"memory.budget.bytes": budget_mib << 20}).cluster
    server = cluster.servers[0]
    with EstablishedClients(cluster) as established, Flood(cluster) as flood:
        with repeating(established.pass_record, 0.1):
            flood.run(factor)
        counted = sum(by_purpose(server, "broker_memory_used_bytes").values())
    for kind in KINDS:
        run.table.add(kind, {"before the first refusal": flood.fitting[kind], "tried": flood.attempts[kind]})
    run.table.add("broker", {"peak resident MiB": proc_field(f"{server.pid}/status", "VmHWM") / 1024,
                             "MiB in broker_memory_used_bytes at the end": counted / (1 << 20)})
    run.table.add("established clients", {"median ms": 1000 * statistics.median(established.seconds),
                                          "maximum ms": 1000 * max(established.seconds)})
