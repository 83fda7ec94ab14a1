"""Makes each replica the leader in turn, and compares what real consumers read from it with the model."""

import struct
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import product

from Support.broker import eventually
from Support.clients.isolated_reader import CLIENTS, ISOLATION_LEVELS, read
from Support.cluster import Cluster
from Support.ensemble import NeedletailServer
from Support.formats.wire import LIST_OFFSETS, Connection, string
from Support.models.consistency_model import DeletedKeyReturned, PartitionModel

LATEST, EARLIEST = -1, -2


def list_offset(server: NeedletailServer, topic: str, timestamp: int, committed_only: bool = False) -> int:
    """ListOffsets v2 for partition 0. The result is -1 unless this broker is the leader."""
    request = struct.pack(">i?i", -1, committed_only, 1) + string(topic) + struct.pack(">iiq", 1, 0, timestamp)
    with Connection(server.address, 60) as connection:
        error, _, offset = struct.unpack(">hqq", connection.ask(LIST_OFFSETS, 2, request)[-18:])
    return -1 if error else offset


class Checker:
    def __init__(self, cluster: Cluster, models: dict[str, PartitionModel]) -> None:
        self._cluster = cluster
        self._models = models

    def check(self, server: NeedletailServer) -> Counter[str]:
        """Returns the highest count of each kind that `PartitionModel.check` reported."""
        for _ in range(3):
            self._elect(server)
            try:
                counts: Counter[str] = Counter()
                with ThreadPoolExecutor(4) as pool:
                    reads = [pool.submit(self._compare, server, *way) for way in product(CLIENTS, ISOLATION_LEVELS)]
                    for future in reads:
                        counts |= future.result()
                return counts
            except (DeletedKeyReturned, LeaderMoved) as error:
                # A consumer that takes longer than delete.retention.ms may miss a tombstone. The value has then
                # been removed too, and the next read is correct.
                print(f"reading again: {error!r}", flush=True)
                failure = error
        raise failure

    def _elect(self, server: NeedletailServer) -> None:
        others = [other.number for other in self._cluster.servers if other is not server]
        for topic in self._models:
            reassign(self._cluster, topic, [server.number, *others])
        for topic, model in self._models.items():
            try:
                eventually(partial(self._leads_to_end, server, topic), 60, what=f"{server.number} leading {topic}")
            except AssertionError as error:
                ends = [list_offset(server, topic, LATEST, committed_only) for committed_only in (False, True)]
                error.add_note(f"high watermark and last stable offset {ends}, model {model.end, model.stable_end()}")
                raise

    def _leads_to_end(self, server: NeedletailServer, topic: str) -> bool:
        """Markers are written after a commit returns, so the last stable offset may take a moment."""
        if list_offset(server, topic, EARLIEST) < 0:
            self._cluster.tool("topic", "elect", *self._models, code=None)
        model = self._models[topic]
        return (
            list_offset(server, topic, LATEST) >= model.end
            and list_offset(server, topic, LATEST, committed_only=True) >= model.stable_end()
        )

    def _compare(self, server: NeedletailServer, client: str, isolation: str) -> Counter[str]:
        counts: Counter[str] = Counter()
        for topic, records in read(client, isolation, server.bootstrap, list(self._models)).items():
            log_start = list_offset(server, topic, EARLIEST)
            if log_start < 0:
                raise LeaderMoved(f"broker {server.number} no longer leads {topic}")
            try:
                counts += self._models[topic].check(records, isolation, log_start)
            except AssertionError as error:
                file = self._cluster.directory / f"{topic}.broker{server.number}.{client}.{isolation}.txt"
                file.write_text("".join(f"{record}\n" for record in records))
                error.add_note(f"log start offset {log_start}; the records read are in {file}")
                raise
        return counts


class LeaderMoved(AssertionError):
    """On an overloaded machine, a broker can lose its session during a read."""


def reassign(cluster: Cluster, topic: str, replicas: list[int]) -> None:
    cluster.tool("topic", "reassign", topic, "--replicas", ",".join(map(str, replicas)))
