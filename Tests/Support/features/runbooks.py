"""The procedures of docs/operate, performed on three brokers under client load."""

from Support.broker import eventually, needletail
from Support.cluster import Cluster
from Support.ensemble import NeedletailServer
from Support.faults import volumes
from Support.models.workload import Workload


def rolling_restart(cluster: Cluster, load: Workload) -> None:
    for server in cluster.servers:
        cluster.tool("cluster", "can-stop", server.number, "--wait")
        assert server.stop(30) == 0
        server.start(40)
        cluster.wait_ready()
        load.wait_for_progress()
    cluster.wait_in_sync()
    cluster.tool("topic", "elect")


def replace_disk(cluster: Cluster, load: Workload) -> None:
    server = cluster.leader()
    server.kill()
    server.wipe()
    load.wait_for_progress()
    cluster.format_to_join(server)
    server.start(40)
    wait_for_full_health(cluster)


def restore_backup(cluster: Cluster, load: Workload) -> None:
    server = cluster.leader()
    backup = volumes.back_up(server)
    load.wait_for_progress()
    cluster.crash()
    volumes.restore(server, backup)
    cluster.start()
    wait_for_full_health(cluster)
    load.wait_for_progress()


def recover_from_majority_loss(cluster: Cluster, load: Workload) -> None:
    # Only the quorum's leader is certain to have every acknowledged znode.
    survivor, lost = cluster.leader(), cluster.followers()
    cluster.crash(*lost)
    assert survivor.stop(30) == 0
    recover(survivor)
    survivor.start(40)
    load.wait_for_progress()
    for server in lost:
        server.wipe()
        cluster.format_to_join(server)
        add_voter(cluster, server)
    wait_for_full_health(cluster)
    cluster.tool("topic", "elect")
    load.wait_for_progress()


RECOVERIES = [replace_disk, restore_backup, recover_from_majority_loss]


def recover(survivor: NeedletailServer) -> None:
    done = needletail("cluster", "recover", str(survivor.write_properties()), "--yes")
    assert done.returncode == 0, done.stdout + done.stderr


def add_voter(cluster: Cluster, server: NeedletailServer) -> None:
    server.start(40)
    cluster.tool("cluster", "add-voter", server.number, "--endpoint", f"{server.host}:{server.quorum_port}")


def wait_for_full_health(cluster: Cluster) -> None:
    """Every broker is ready and in sync, votes with its present disk, and `cluster status` reports no problem."""
    cluster.wait_ready()
    cluster.wait_in_sync()
    expected = {server.number: volumes.directory_id(server) for server in cluster.servers}
    eventually(lambda: cluster.voters() == expected, 20, 0.2, "a vote for every broker")
    cluster.tool("cluster", "status")
