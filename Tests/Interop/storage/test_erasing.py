"""The procedure in docs/use/compaction.md that removes a deleted key from the disk."""

from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource

from Support.broker import eventually
from Support.clients.administration import result
from Support.clients.librdkafka import AdminClient, Producer
from Support.cluster import logged


def test_a_deleted_key_leaves_every_file(new_cluster):
    cluster = new_cluster(1, {"log.cleaner.backoff.ms": 3_600_000, "log.retention.check.interval.ms": 100}).start()
    (server,) = cluster.servers
    (directory,) = server.log_dirs
    deadlines = {"max.compaction.lag.ms": "100", "delete.retention.ms": "100"}
    cluster.create("t", config={"cleanup.policy": "compact"} | deadlines)
    producer = Producer(cluster.client_config())
    for key, value in [("kept", "1"), ("secret", "1"), ("secret", None)]:
        producer.produce("t", value, key)
        assert producer.flush(30) == 0
    eventually(lambda: len(list(directory.glob("t-0/*.log"))) > 1, what="a roll")

    # A new backoff ends the current pause.
    entry = ConfigEntry("log.cleaner.backoff.ms", "50", incremental_operation=AlterConfigOpType.SET)
    admin = AdminClient(cluster.client_config())
    result(admin.incremental_alter_configs([ConfigResource("broker", "1", incremental_configs=[entry])]))
    eventually(lambda: cluster.values("t") == {0: [b"1"]}, 30, what="compaction")

    cluster.stop()
    assert not (directory / "journal.properties").exists()
    (journal,) = directory.glob("journal-*")
    journal.unlink()
    assert cluster.start().values("t") == {0: [b"1"]} and not logged(server, " ERROR ")
    cluster.stop()
    assert [path for path in directory.rglob("*") if path.is_file() and b"secret" in path.read_bytes()] == []
