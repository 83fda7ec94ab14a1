"""An idempotent or transactional producer that enters what is acknowledged into the model."""

import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from confluent_kafka import KafkaError, KafkaException, Message

from Support.clients.isolated_reader import Record
from Support.clients.librdkafka import Producer
from Support.cluster import Cluster, with_retries
from Support.models.consistency_model import PartitionModel, Transaction

# Topic, key and value.
Write = tuple[str, bytes, bytes | None]


class Writer:
    """Retries until it has a response, so the outcome of every write is known."""

    def __init__(
        self, cluster: Cluster, models: dict[str, PartitionModel], codec: str, transactional_id: str | None = None
    ) -> None:
        self.name = f"{transactional_id or 'idempotent'}/{codec}"
        self._models = models
        self._is_transactional = transactional_id is not None
        self._transaction = Transaction(self.name, "committed")
        config: dict[str, Any] = {
            "bootstrap.servers": ",".join(server.bootstrap for server in cluster.servers),
            "enable.idempotence": True,
            "compression.type": codec,
            "batch.num.messages": 12,
            # With more, librdkafka can infer a batch's success from the next one, and reports no offsets for it.
            "max.in.flight": 1,
            "retry.backoff.ms": 20,
            "topic.metadata.refresh.interval.ms": 1000,
        }
        if transactional_id:
            config |= {"transactional.id": transactional_id, "transaction.timeout.ms": 900_000}
        self._producer = Producer(cluster.client_config(config))
        if transactional_id:
            with_retries(lambda: self._producer.init_transactions(60))

    @property
    def has_open_transaction(self) -> bool:
        return self._transaction.state == "open"

    def write(self, writes: Sequence[Write], meanwhile: Callable[[], object] = lambda: None) -> None:
        """Begins a transaction if it needs one. `meanwhile` runs while the records are in flight."""
        if self._is_transactional and not self.has_open_transaction:
            self._producer.begin_transaction()
            self._transaction = Transaction(self.name, "open")
        reports: list[tuple[str, Record, KafkaError | None, Message]] = []

        def report(topic: str, record: Record, error: KafkaError | None, message: Message) -> None:
            reports.append((topic, record, error, message))

        for index, (topic, key, value) in enumerate(writes):
            # Timestamps within a batch are out of order.
            timestamp = int(time.time() * 1000) - index % 7
            headers: list[Any] = [("index", b"%d" % index), ("null", None)][: index % 3]
            delivered = partial(report, topic, Record(-1, timestamp, key, value, headers))
            self._producer.produce(topic, value, key, 0, on_delivery=delivered, timestamp=timestamp, headers=headers)
        meanwhile()
        assert self._producer.flush(90) == 0, f"{self.name}: only {len(reports)} of {len(writes)} acknowledgements"
        for topic, record, error, message in reports:
            offset = message.offset()
            assert error is None and offset is not None, f"{self.name} could not write to {topic}: {error}"
            self._models[topic].append(record._replace(offset=offset), self._transaction)

    def end_transaction(self, commit: bool) -> None:
        end = self._producer.commit_transaction if commit else self._producer.abort_transaction
        with_retries(lambda: end(60))
        self._transaction.state = "committed" if commit else "aborted"

    def check_fenced(self) -> None:
        """Another producer has taken the transactional id, so the open transaction must not commit."""
        try:
            self.end_transaction(commit=True)
        except KafkaException as exception:
            assert exception.args[0].code() == KafkaError._FENCED, f"{self.name}: {exception}"
            self._transaction.state = "aborted"
        else:
            raise AssertionError(f"{self.name} committed after it was fenced")
