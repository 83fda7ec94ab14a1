"""Nodes whose clocks jump together do not confirm each other."""

import shutil
import time

import pytest

from Support.broker import eventually
from Support.cluster import logged
from Support.faults.faulty_cluster import DAY, preload_faults, set_fault

pytestmark = pytest.mark.skipif(not shutil.which("cc"), reason="no C compiler for the fault library")


def test_a_jump_of_all_clocks_deletes_nothing_even_after_a_restart(new_cluster):
    cluster = new_cluster(3, {"log.retention.check.interval.ms": 100})
    preload_faults(cluster.directory, cluster.servers)
    cluster.start()
    cluster.create("orders", [[1, 2, 3]])
    cluster.write("orders", {0: [b"kept"]})
    time.sleep(2)  # The first comparison of clocks.
    for server in cluster.servers:
        set_fault(server, clock_seconds=30 * DAY)
    eventually(lambda: all(logged(each, "ages by running time") for each in cluster.servers), 30, what="the warnings")
    eventually(lambda: all((each.log_dirs[0] / "last-run-time").exists() for each in cluster.servers), 30)
    time.sleep(2)  # Many checks of retention.
    assert cluster.values("orders") == {0: [b"kept"]}
    cluster.crash(*cluster.servers)
    cluster.start()
    time.sleep(3)
    assert cluster.values("orders") == {0: [b"kept"]}


def test_a_wrong_clock_that_arrives_by_a_rolling_restart_deletes_nothing(new_cluster):
    cluster = new_cluster(3, {"log.retention.check.interval.ms": 100})
    preload_faults(cluster.directory, cluster.servers)
    cluster.start()
    cluster.create("orders")
    values = {partition: [b"kept"] for partition in range(3)}
    cluster.write("orders", values)
    for server in cluster.servers:
        time.sleep(2)  # Comparisons of clocks, and many checks of retention.
        server.stop()
        set_fault(server, clock_seconds=30 * DAY)
        server.start()
        cluster.wait_in_sync()
    time.sleep(2)
    assert cluster.values("orders") == values
    assert all(logged(each, "ages by running time") for each in cluster.servers)
