"""Large clusters: every node holds a connection to each voter. BROKERS=150 runs the largest tested size."""

import os
from contextlib import closing

from Support.broker import eventually
from Support.cluster import Cluster, http_get, logged, metric
from Support.ensemble import NeedletailServer

BROKERS = int(os.environ.get("BROKERS", "72"))
SMALL = {"num.network.threads": 1, "log.journal.max.bytes": 0}


def launch_observers(cluster, count):
    voters = cluster.servers[:3]
    for number in range(4, 4 + count):
        server = NeedletailServer(cluster.directory / f"server{number}", number, "127.0.0.1", {})
        server.join(voters)
        server.properties |= SMALL | {"process.roles": "broker", "listeners": f"PLAINTEXT://{server.bootstrap}"}
        cluster.servers.append(server)
        cluster.format_to_join(server)
        server.launch()
    return cluster.servers[3:]


def restart_each_voter(cluster):
    voters = cluster.servers[:3]
    for voter in voters:
        voter.kill()
        voter.start(60)
        eventually(lambda: all(http_get(server, "/ready")[0] == 200 for server in voters), 60, what="ready voters")


def test_more_than_64_brokers_join_and_survive_voter_restarts(tmp_path):
    with closing(Cluster(tmp_path, properties=SMALL)) as cluster:
        cluster.start()
        for server in launch_observers(cluster, BROKERS - 3):
            server.wait_ready(120)
        restart_each_voter(cluster)
        eventually(lambda: metric(cluster.servers[0], "cluster_brokers_active") == BROKERS, 60, what="all brokers")
        cluster.create("t", [[(first + step) % BROKERS + 1 for step in range(3)] for first in range(BROKERS)])
        values = {partition: [b"%d" % partition] for partition in range(BROKERS)}
        cluster.write("t", values)
        assert cluster.values("t") == values
        assert not any(logged(server, "Refused connections") for server in cluster.servers[:3])


def test_surplus_observers_do_not_crowd_out_a_voter(tmp_path):
    with closing(Cluster(tmp_path, properties=SMALL | {"listener.name.controller.max.connections": 5})) as cluster:
        cluster.start()
        launch_observers(cluster, 6)
        voters = cluster.servers[:3]
        eventually(lambda: all(logged(server, "Refused connections") for server in voters), what="the limit")
        restart_each_voter(cluster)
