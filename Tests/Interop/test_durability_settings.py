"""Mistakes with `write.caching` and `log.journal.dirs`."""

import pytest

from broker import Broker, eventually, needletail
from cluster import logged


def test_writes_continue_while_only_the_followers_have_write_caching(new_cluster):
    cluster = new_cluster(3)
    leader, *followers = cluster.servers
    for server in followers:
        server.properties["write.caching"] = "true"
    cluster.start().create("t", [[1, 2, 3]], {"min.insync.replicas": "3"})
    cluster.wait_in_sync()
    for _ in range(5):
        cluster.write("t", {0: [b"value"]})
    assert all(logged(server, "has no effect until all brokers have it") for server in followers)
    needletail("config", "set", "--broker", "1", "write.caching=true", "--bootstrap", leader.bootstrap)
    eventually(lambda: all(logged(server, "All brokers have write.caching") for server in followers), 60)


@pytest.mark.parametrize("journal, status, message", [
    ("data/journal", 0, ""), ("data/journal-1", 1, "would be taken for a partition"),
    ("broker.properties", 1, "it is not a directory"),
])
def test_the_place_of_a_journal_is_checked(tmp_path, journal, status, message):
    file = Broker(tmp_path, {"log.journal.dirs": tmp_path / journal}, [tmp_path / "data"]).write_properties()
    for command in [("config", "check"), ("start",)][:1 + status]:
        done = needletail(*command, str(file))
        assert bool(done.returncode) == bool(status) and message in done.stdout + done.stderr


def test_a_journal_in_memory_gets_a_warning(tmp_path):
    file = Broker(tmp_path, {"log.journal.dirs": "/dev/shm/journal"}, ["/usr/lib/no-such-logs"]).write_properties()
    done = needletail("config", "check", str(file))
    assert "/dev/shm/journal is in memory" in done.stdout + done.stderr


def test_a_lost_journal_is_an_error(new_cluster):
    cluster = new_cluster(3).start()
    cluster.create("t", [[1, 2, 3]])
    cluster.write("t", {0: [b"value"]})
    server = cluster.servers[0]
    server.kill()
    (journal,) = server.log_dirs[0].glob("journal-*")
    journal.unlink()
    server.start(40)
    assert "ERROR" in logged(server, "may lack acknowledged records. They are lost unless")[0]
