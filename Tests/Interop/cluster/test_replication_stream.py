"""Leaders stream to in-sync followers, and clients move between loops, without a lost or reordered record."""

import subprocess
import time

import pytest

from Support.broker import eventually
from Support.clients.librdkafka import Producer
from Support.cluster import STEADY_ROLES, logged, metric

# While the file exists, the first data loop appears to use a whole core.
BUSY_LIBRARY = """
#define _GNU_SOURCE
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t id, struct timespec *time) {
    if (id != CLOCK_THREAD_CPUTIME_ID) return syscall(SYS_clock_gettime, id, time);
    static __thread struct timespec used;
    char name[17] = "";
    prctl(PR_GET_NAME, name);
    if (name[strlen(name) - 1] == '0' && access(getenv("BUSY_FILE"), F_OK) == 0) used.tv_sec++;
    *time = used;
    return 0;
}
"""


def test_followers_return_to_the_stream_after_a_trim_and_a_failover(new_cluster):
    cluster, written = new_cluster(3).start(), []
    cluster.create("t", [[1, 2, 3]])

    def wait_until_streamed():
        def streamed():
            return sum(metric(server, "broker_streamed_bytes_total") for server in cluster.running)

        def is_streamed():
            written.append(b"%d" % len(written))
            cluster.write("t", {0: written[-1:]})
            return streamed() > before + 500

        before = streamed()
        eventually(is_streamed, 60)

    wait_until_streamed()
    cluster.tool("topic", "trim", "t", "--partition", 0, "--before", 1, "--yes")
    wait_until_streamed()
    cluster.crash(cluster.servers[0])
    wait_until_streamed()
    assert cluster.values("t") == {0: written[1:]}


def test_a_follower_with_two_directories_rejoins_quiet_partitions(new_cluster):
    """Its last append is still queued for its directory when it has caught up, and no later write starts an fsync."""
    cluster = new_cluster(3)
    follower = cluster.servers[2]
    follower.properties["log.dirs"] = f"{follower.directory}/first,{follower.directory}/second"
    cluster.start().create("t", [[1, 2, 3]] * 6)
    cluster.write("t", {partition: [b"first"] for partition in range(6)})
    cluster.crash(follower)
    cluster.write("t", {partition: [b"v" * 1000] * 200 for partition in range(6)})
    cluster.start().wait_in_sync(15)


@pytest.mark.parametrize("acks", [0, -1])
def test_pipelined_requests_keep_their_order_when_their_connection_moves(new_cluster, acks):
    cluster = new_cluster(1, {"num.network.threads": 7}).start()
    cluster.create("t", [[1]] * 3)
    values = [b"%d" % n + b"." * (100_000 if n % 3 else 10) for n in range(40)]
    settings = {"batch.num.messages": 1, "retries": 0, "enable.idempotence": False, "acks": acks}
    # They stay open: closing a socket before a metadata response resets it, and discards what acks=0 has buffered.
    producers = [Producer(cluster.client_config(settings)) for _ in range(3)]
    for partition, producer in enumerate(producers):
        for value in values:
            producer.produce("t", value, partition=partition)
        assert producer.flush(30) == 0
    eventually(lambda: metric(cluster.servers[0], "broker_connections_moved_total") > 0)
    eventually(lambda: cluster.values("t") == dict.fromkeys(range(3), values))


def test_replicas_stay_on_a_busy_loop_while_their_leader_refuses_connections(new_cluster, tmp_path):
    library, busy = tmp_path / "busy.so", tmp_path / "busy"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-x", "c", "-"], input=BUSY_LIBRARY, text=True, check=True)
    cluster = new_cluster(2, STEADY_ROLES | {"num.network.threads": 4})
    leader, follower = cluster.servers
    follower.prefix = ["env", f"LD_PRELOAD={library}", f"BUSY_FILE={busy}"]
    cluster.start().create("t", [[1, 2]] * 2, {"min.insync.replicas": "2"})
    producer = Producer(cluster.client_config())

    def commit():
        errors = []
        for partition in range(2):
            producer.produce("t", b"value", partition=partition, on_delivery=lambda error, _: errors.append(error))
        producer.flush(20)
        assert errors == [None, None]

    for _ in range(5):
        commit()
    cluster.tool("config", "set", "--broker", 1, "max.connections.per.ip=1", code=None)
    busy.touch()
    for _ in range(12):
        time.sleep(0.25)
        commit()
    eventually(lambda: logged(leader, "max.connections.per.ip"), 30)
