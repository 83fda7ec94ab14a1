"""Tells a librdkafka consumer when it has read a partition to its end."""

import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, TopicPartition


def end_offset(consumer: Consumer, topic: str, partition: int, timeout: float = 40) -> int:
    """The latest offset at the consumer's isolation level."""
    return offset_range(consumer, topic, partition, timeout)[1]


def offset_range(consumer: Consumer, topic: str, partition: int, timeout: float = 40) -> tuple[int, int]:
    """The earliest and latest offsets. Waits while a new leader does not know the latest (KIP-207)."""
    deadline = time.monotonic() + timeout
    while True:
        try:
            return consumer.get_watermark_offsets(TopicPartition(topic, partition), timeout=5)
        except KafkaException:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.02)


def is_end(event: Message, end: int) -> bool:
    """Whether the event reports the end of its partition, at `end` or later.

    A new leader's high watermark lags until its followers fetch, and librdkafka then reports the end too early.
    """
    error, offset = event.error(), event.offset()
    return error is not None and error.code() == KafkaError._PARTITION_EOF and offset is not None and offset >= end
