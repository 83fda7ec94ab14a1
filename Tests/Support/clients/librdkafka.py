"""confluent-kafka's clients, with scaled deadlines and the workarounds for librdkafka's races."""

import time
from collections.abc import Callable
from typing import Any

import confluent_kafka
import confluent_kafka.admin
from confluent_kafka import KafkaError, KafkaException
from confluent_kafka.admin import ClusterMetadata

from Support.deadlines import scaled

# For a consumer whose leader dies: librdkafka 2.16 retries offset validation there until its next periodic refresh.
# Not a default, because it would hide a broker that fails to redirect its clients.
FREQUENT_REFRESH: dict[str, Any] = {"topic.metadata.refresh.interval.ms": 2000, "metadata.max.age.ms": 900_000}


def _deadline(timeout: float) -> float:
    """A timeout below 10 s is a polling interval, or is expected to expire."""
    return scaled(timeout) if timeout >= 10 else timeout


def _metadata(list_topics: Callable[..., ClusterMetadata], topic: str | None, timeout: float) -> ClusterMetadata:
    """A broker that has just recovered may still close connections, and librdkafka does not repeat this request."""
    end = time.monotonic() + _deadline(timeout)
    while True:
        try:
            return list_topics(topic, timeout)
        except KafkaException as exception:
            is_transient = exception.args[0].code() in (KafkaError._TRANSPORT, KafkaError._TIMED_OUT)
            if not is_transient or time.monotonic() + 0.1 > end:
                raise
            time.sleep(0.05)


class AdminClient(confluent_kafka.admin.AdminClient):
    def list_topics(self, topic: str | None = None, timeout: float = 30) -> ClusterMetadata:
        return _metadata(super().list_topics, topic, timeout)


class Consumer(confluent_kafka.Consumer):
    def list_topics(self, topic: str | None = None, timeout: float = 30) -> ClusterMetadata:
        return _metadata(super().list_topics, topic, timeout)

    def poll(self, timeout: float = -1) -> confluent_kafka.Message | None:
        return super().poll(_deadline(timeout))


class Producer(confluent_kafka.Producer):
    def list_topics(self, topic: str | None = None, timeout: float = 30) -> ClusterMetadata:
        return _metadata(super().list_topics, topic, timeout)

    def flush(self, timeout: float = -1) -> int:
        return super().flush(_deadline(timeout))

    def init_transactions(self, timeout: float = -1) -> None:
        super().init_transactions(_deadline(timeout))

    def commit_transaction(self, timeout: float = -1) -> None:
        super().commit_transaction(_deadline(timeout))

    def abort_transaction(self, timeout: float = -1) -> None:
        super().abort_transaction(_deadline(timeout))
