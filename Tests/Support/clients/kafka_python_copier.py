"""Copies the topic `source` to `target` in transactions, with kafka-python in a child process.

After a broker failure kafka-python 3.0.12 can hang, and its threads cannot be stopped. For example, it drops a
transactional request if connecting to the coordinator fails, and then waits for the response forever.
"""

import os
import select
import subprocess
import sys
import time
from collections.abc import Callable

import kafka

# Longer than the session timeout, for which a new consumer waits after its predecessor was killed.
STALL_SECONDS = 12


def copy_with_kafka_python(bootstrap: str, is_over: Callable[[], bool]) -> None:
    """Raises RuntimeError if the child exits or stops committing."""
    with subprocess.Popen([sys.executable, __file__, bootstrap], stdout=subprocess.PIPE) as child:
        assert child.stdout
        try:
            last_commit = time.monotonic()
            while not is_over():
                if select.select([child.stdout], [], [], 0.1)[0]:
                    if not os.read(child.stdout.fileno(), 4096):
                        raise RuntimeError("the copier exited")
                    last_commit = time.monotonic()
                elif time.monotonic() > last_commit + STALL_SECONDS:
                    raise RuntimeError("the copier stalled")
        finally:
            child.kill()


def _copy(bootstrap: str) -> None:
    consumer = kafka.KafkaConsumer(
        "source",
        bootstrap_servers=bootstrap,
        group_id="copiers",
        auto_offset_reset="earliest",
        enable_auto_commit=False,
        isolation_level="read_committed",
        session_timeout_ms=6000,
        heartbeat_interval_ms=500,
    )
    producer = kafka.KafkaProducer(
        bootstrap_servers=bootstrap, transactional_id="copier", transaction_timeout_ms=10_000
    )
    producer.init_transactions()
    while True:
        if not (found := consumer.poll(200, max_records=50)):
            continue
        producer.begin_transaction()
        for messages in found.values():
            for message in messages:
                producer.send("target", message.value, partition=message.partition)
        offsets = {place: kafka.OffsetAndMetadata(messages[-1].offset + 1, "", -1) for place, messages in found.items()}
        producer.send_offsets_to_transaction(offsets, consumer.group_metadata())
        producer.commit_transaction()
        print("committed", flush=True)


if __name__ == "__main__":
    _copy(sys.argv[1])
