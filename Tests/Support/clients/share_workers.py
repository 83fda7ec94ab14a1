"""Share consumers and task producers on confluent-kafka. Run as a script, it is a worker that can be killed."""

import json
import os
import sys
import time
from collections.abc import Iterable
from typing import Any

from confluent_kafka import AcknowledgeType, KafkaException, Message, Producer, ShareConsumer

DELIVER_AT = "needletail.deliver-at"


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def share_consumer(config: dict[str, Any], group: str, topic: str, batch: int = 500) -> ShareConsumer:
    own = {"group.id": group, "share.acknowledgement.mode": "explicit", "max.poll.records": batch}
    consumer = ShareConsumer(config | own | {"fetch.wait.max.ms": 50})
    consumer.subscribe([topic])
    return consumer


def produce(
    config: dict[str, Any], topic: str, values: Iterable[bytes], due: dict[bytes, object] | None = None
) -> None:
    """`due` has the delivery-time header of some values."""
    producer = Producer(config | {"enable.idempotence": True, "linger.ms": 20})
    errors: list[object] = []
    for value in values:
        headers: list[tuple[str, Any]] = [(DELIVER_AT, str(due[value]))] if due and value in due else []
        producer.produce(topic, value, headers=headers, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(60) == 0 and not any(errors), errors


def poll(consumer: ShareConsumer, timeout: float = 20) -> list[Message]:
    """The next records, or none within the timeout."""
    deadline = time.monotonic() + timeout
    while time.monotonic() < deadline:
        if messages := list(consumer.poll(0.05)):
            return messages
    return []


def settle(consumer: ShareConsumer, messages: list[Message], verdict: AcknowledgeType = AcknowledgeType.ACCEPT) -> None:
    for message in messages:
        consumer.acknowledge(message, verdict)
    results = consumer.commit_sync(20)
    assert results and not any(results.values()), results


def drain(consumer: ShareConsumer, count: int, verdict: AcknowledgeType = AcknowledgeType.ACCEPT) -> list[Message]:
    """Receives and settles exactly so many records."""
    received: list[Message] = []
    while len(received) < count:
        messages = poll(consumer)
        assert messages, f"received {len(received)} of {count} records"
        settle(consumer, messages, verdict)
        received += messages
    assert len(received) == count
    return received


def work(bootstrap: str, group: str, topic: str, journal: str) -> None:
    """Accepts tasks until it is killed, and appends each delivery and each confirmed accept to the journal."""
    consumer = share_consumer({"bootstrap.servers": bootstrap, "log_level": 0}, group, topic, batch=20)
    descriptor = os.open(journal, os.O_WRONLY | os.O_CREAT | os.O_APPEND)

    def record(event: str, messages: list[Message]) -> None:
        values = [(message.value() or b"").decode() for message in messages]
        os.write(descriptor, json.dumps({"event": event, "time": now_ms(), "tasks": values}).encode() + b"\n")

    while True:
        try:
            messages = [message for message in consumer.poll(0.1) if not message.error()]
            if not messages:
                continue
            record("delivered", messages)
            time.sleep(0.02)
            for message in messages:
                consumer.acknowledge(message)
            confirmed = {(part.topic, part.partition) for part, error in consumer.commit_sync(10).items() if not error}
            record("accepted", [message for message in messages if (message.topic(), message.partition()) in confirmed])
        except KafkaException as error:
            print(error, file=sys.stderr)


if __name__ == "__main__":
    work(*sys.argv[1:])
