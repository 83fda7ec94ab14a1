"""librdkafka follows a failover without waiting for its scan of partitions that have no broker."""

import time

from Support.broker import eventually
from Support.clients.librdkafka import Producer


class WatchedProducer:
    def __init__(self, cluster):
        self.was_stranded = False
        self.client = Producer(cluster.client_config() | {"enable.idempotence": True, "debug": "topic", "logger": self})

    def log(self, level, text, *words):
        self.was_stranded |= words[0] == "QRYLEADER" and "broker is internal" in words[2]

    def send(self):
        for partition in range(2):
            self.client.produce("orders", b"value", partition=partition)

    def is_done(self):
        self.client.poll(0)
        return len(self.client) == 0


def test_producers_move_to_the_successor_of_a_killed_leader(new_cluster):
    cluster = new_cluster(3).start()
    # The broker works around the client's race only for a peer that has been connected this long.
    time.sleep(21)
    controller = cluster.leader()
    dead, other = (server for server in cluster.servers if server is not controller)
    replicas = [dead.number, other.number, controller.number]
    cluster.create("orders", [replicas, replicas[::-1]])
    producers = [WatchedProducer(cluster) for _ in range(12)]

    def write():
        for producer in producers:
            producer.was_stranded = False
            producer.send()
        eventually(lambda: all(producer.is_done() for producer in producers), 30, what="the acknowledgements")

    write()
    dead.kill()
    write()
    # Without the workaround, about half are. A client that is starved for a second can still miss it.
    assert sum(producer.was_stranded for producer in producers) <= 1
    eventually(lambda: dead.number not in producers[0].client.list_topics("orders", 10).brokers, what="its removal")
