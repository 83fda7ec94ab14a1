"""Committed state of every kind, written in rounds, so that a backup can be older than some of it."""

from Support.broker import eventually
from Support.clients.coordination import client
from Support.cluster import Cluster
from Support.formats.segments import partition_batches

RECORDS_PER_ROUND = 50


class Contents:
    """Each round appends to every partition of `records`, and adds a topic, a committed offset and a znode."""

    def __init__(self, cluster: Cluster, config: dict[str, str] | None = None, padding: int = 0) -> None:
        self._cluster = cluster
        self._partitions = range(len(cluster.servers))
        self._padding = b"." * padding
        self._rounds = 0
        cluster.create("records", config=config)
        self.add_round()

    def add_round(self) -> None:
        cluster, name = self._cluster, f"round-{self._rounds}"
        cluster.write("records", self._values(self._rounds, self._rounds + 1))
        self._rounds += 1
        cluster.create(name, [[server.number for server in cluster.running]])
        cluster.commit("readers", "records", self._rounds)
        with client(cluster.running[0].zookeeper) as znodes:
            znodes.create(f"/rounds/{name}", makepath=True)

    def check(self) -> None:
        """Clients see everything, and every running broker has its own complete copy."""
        cluster, names = self._cluster, {f"round-{number}" for number in range(self._rounds)}
        cluster.wait_in_sync()
        found, count = cluster.values("records"), self._rounds * RECORDS_PER_ROUND
        assert found == self._values(0, self._rounds), f"{list(map(len, found.values()))} of {count} records each"
        assert cluster.committed("readers", "records") == self._rounds, "a committed offset is lost"
        for server in cluster.running:
            assert names <= cluster.topics(server).keys(), f"broker {server.number} lacks a topic"
            with client(server.zookeeper) as znodes:
                znodes.sync("/rounds")
                assert set(znodes.get_children("/rounds")) == names, f"broker {server.number} lacks a znode"
        eventually(lambda: self._counts_on_disk() == {count}, what="all records in every replica")

    def _counts_on_disk(self) -> set[int]:
        return {
            sum(batch.record_count for batch in partition_batches(server.partition_directory("records", index)))
            for server in self._cluster.running
            for index in self._partitions
        }

    def _values(self, first_round: int, end_round: int) -> dict[int, list[bytes]]:
        offsets = range(first_round * RECORDS_PER_ROUND, end_round * RECORDS_PER_ROUND)
        return {index: [b"%d:%d" % (index, offset) + self._padding for offset in offsets] for index in self._partitions}
