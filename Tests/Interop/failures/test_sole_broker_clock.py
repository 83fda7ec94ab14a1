"""A sole broker has no other clock to compare its own with."""

import shutil
import time

import pytest

from Support.broker import eventually
from Support.cluster import logged
from Support.faults.faulty_cluster import DAY, preload_faults, set_fault
from Support.formats.share_wire import Topic
from Support.formats.wire import Connection, batch

pytestmark = pytest.mark.skipif(not shutil.which("cc"), reason="no C compiler for the fault library")


def test_a_start_with_a_wrong_clock_deletes_nothing_unless_the_operator_trusts_it(new_cluster):
    checks = {"log.retention.check.interval.ms": 100, "offsets.retention.check.interval.ms": 100}
    cluster = new_cluster(1, checks | {"clock.jump.hold.ms": 1000, "offsets.retention.minutes": 10080})
    server = cluster.servers[0]
    preload_faults(cluster.directory, [server])
    cluster.start()
    dated, undated = (Topic(cluster, name=name) for name in ("dated", "undated"))
    retried = batch([b"kept"], 1, 0, 0, timestamp=-1)
    dated.put(b"kept")
    with Connection(server.address) as connection:
        assert connection.produce(undated.name, 0, retried) == (0, 0)
    cluster.commit("group", dated.name, 1)
    eventually((server.log_dirs[0] / "last-run-time").exists, 30)

    # A wrong clock, a restart with it, and its correction.
    for days, warnings in [(30, 1), (30, 1), (0, 2)]:
        server.stop()
        set_fault(server, clock_seconds=days * DAY)
        server.start()
        time.sleep(2)  # Many checks of retention and expiry.
        assert len(logged(server, "WARN", "ages by running time")) == warnings
        with Connection(server.address) as connection:
            assert connection.produce(undated.name, 0, retried) == (0, 0)
        assert [cluster.values(topic.name) for topic in (dated, undated)] == [{0: [b"kept"]}] * 2
        assert cluster.committed("group", dated.name) == 1

    server.stop()
    set_fault(server, clock_seconds=30 * DAY)
    server.properties["clock.jump.trust.ms"] = 31 * DAY * 1000
    server.start()
    eventually(lambda: not any(cluster.values(topic.name)[0] for topic in (dated, undated)), 30)
    eventually(lambda: cluster.committed("group", dated.name) < 0, 30)


def test_a_backlog_from_an_outage_expires_by_the_time_since_its_append(new_cluster):
    cluster = new_cluster(1, {"log.retention.check.interval.ms": 100})
    server = cluster.servers[0]
    preload_faults(cluster.directory, [server])
    cluster.start()
    brief, lasting = (Topic(cluster, config={"retention.ms": ms}) for ms in (2000, 300_000))
    eventually((server.log_dirs[0] / "last-run-time").exists, 30)
    server.stop()
    set_fault(server, clock_seconds=DAY)
    server.start()
    eventually(lambda: logged(server, "WARN", "ages by running time"), 30)

    buffered = batch([b"buffered"], timestamp=int(time.time() + DAY - 600) * 1000)
    with Connection(server.address) as connection:
        for topic in (lasting, brief):
            eventually(lambda name=topic.name: connection.produce(name, 0, buffered) == (0, 0), 30)
    eventually(lambda: not cluster.values(brief.name)[0], 30, what="the deletion")
    # Only the broker's unconfirmed clock says that this record is ten minutes old.
    assert cluster.values(lasting.name) == {0: [b"buffered"]}
