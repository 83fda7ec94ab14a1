"""Consumers that replay the bucket share the memory for responses."""

from Support.broker import eventually
from Support.cluster import metric
from Support.features.tiering import TIERED, numbered, properties, wait_evicted
from Support.formats.share_wire import Client, records_in

PARTITIONS = 32
USED = 'broker_memory_used_bytes{purpose="responses"}'


def test_slow_consumers_get_smaller_responses_and_keep_their_connections(new_cluster, tmp_path):
    cluster = new_cluster(1, properties(f"file://{tmp_path}/bucket") | {"memory.budget.bytes": 256 << 20}).start()
    server, values = cluster.servers[0], numbered(10, size=90_000)
    cluster.create("t", [[1]] * PARTITIONS, TIERED)
    cluster.write("t", dict.fromkeys(range(PARTITIONS), values))
    wait_evicted(cluster, "t")
    limit = metric(server, USED.replace("used", "limit"))

    partitions = [{"partition": index, "fetchOffset": 0, "partitionMaxBytes": 1 << 20} for index in range(PARTITIONS)]
    clients = [Client(server.address) for _ in range(16)]
    for client in clients:
        client.send("Fetch", 12, maxWaitMs=20_000, minBytes=1, maxBytes=50 << 20,
                    topics=[{"topic": "t", "partitions": partitions}])
    eventually(lambda: metric(server, USED) > 0, 30)
    for client in clients:
        assert metric(server, USED) < 1.5 * limit
        answers = client.receive()["responses"][0]["partitions"]
        assert {answer["errorCode"] for answer in answers} == {0}
        assert next(records_in(answer["records"]) for answer in answers if answer["records"])[0]["value"] == values[0]
        client.disconnect()
    eventually(lambda: metric(server, USED) == 0, 30)
