"""Shares tasks among the workers of a consumer group, kills some of them, and checks that no task is skipped.

    python docs/examples/workers.py --bootstrap 127.0.0.1:9092 --tasks 20000 --workers 4 --kill 2

A worker appends each task to a file before it stores the task's offset. At the end, the files are counted.
"""

import argparse
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewTopic


def work(bootstrap: str, topic: str, group: str, protocol: str, done: Path) -> None:
    """Runs one worker until SIGTERM."""
    settings: dict[str, Any] = {
        "bootstrap.servers": bootstrap,
        "group.id": group,
        "auto.offset.reset": "earliest",
        "enable.auto.offset.store": False,
        "auto.commit.interval.ms": 200,
        "group.protocol": protocol,
        "log_level": 0,
    }
    # Frequent metadata refreshes end librdkafka's stalls after a broker dies (docs/reference/compatibility.md).
    settings |= {"topic.metadata.refresh.interval.ms": 2000, "metadata.max.age.ms": 900_000}
    if protocol == "classic":
        settings |= {"session.timeout.ms": 6000, "heartbeat.interval.ms": 500}
    consumer = Consumer(settings)
    consumer.subscribe([topic])
    stopping = []
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    with done.open("a") as file:
        while not stopping:
            message = consumer.poll(0.2)
            if message is None or message.error():
                continue
            file.write(f"{(message.value() or b'').decode()}\n")
            file.flush()
            consumer.store_offsets(message)
    consumer.close()


def run(
    bootstrap: str,
    tasks: int,
    workers: int,
    kills: int,
    protocol: str = "classic",
    timeout: float = 120,
    replicas: int = -1,
    disturb: Callable[[], object] = lambda: None,
) -> dict[str, int]:
    """Returns how many tasks were produced, done and repeated. Calls `disturb` after each kill."""
    topic = f"tasks-{random.randrange(1 << 32):08x}"
    admin = AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})
    admin.create_topics([NewTopic(topic, 8, replicas)])[topic].result(30)
    with tempfile.TemporaryDirectory() as directory:
        files: list[Path] = []

        def start() -> subprocess.Popen:
            files.append(Path(directory) / f"done-{len(files)}")
            return subprocess.Popen(
                [sys.executable, __file__, "--bootstrap", bootstrap, "--be-worker", topic, protocol, str(files[-1])],
                stderr=subprocess.DEVNULL,
            )

        processes = [start() for _ in range(workers)]
        current_files = list(files)
        try:
            producer = Producer(
                {"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 5, "log_level": 0}
            )
            wanted = {str(number) for number in range(tasks)}
            for step, number in enumerate(range(tasks)):
                producer.produce(topic, str(number), key=str(number % 97))
                if step % max(1, tasks // (kills + 1)) == tasks // (kills + 1) - 1 and kills:
                    producer.flush(60)
                    # Kill only a worker that has done a task.
                    deadline = time.monotonic() + 60
                    while not (
                        active := [
                            index
                            for index, file in enumerate(current_files)
                            if file.exists() and file.stat().st_size and processes[index].poll() is None
                        ]
                    ):
                        assert time.monotonic() < deadline, "no worker has done a task"
                        time.sleep(0.1)
                    victim = random.choice(active)
                    os.kill(processes[victim].pid, signal.SIGKILL)
                    processes[victim].wait()
                    processes[victim] = start()
                    current_files[victim] = files[-1]
                    disturb()
            assert producer.flush(60) == 0
            deadline = time.monotonic() + timeout
            while True:
                done = [line for file in files if file.exists() for line in file.read_text().split("\n") if line]
                if wanted <= set(done):
                    return {"tasks": tasks, "done": len(set(done)), "again": len(done) - len(set(done))}
                if time.monotonic() > deadline:
                    missing = sorted(wanted - set(done))
                    raise AssertionError(f"{len(missing)} of {tasks} tasks were not done in time: {missing[:5]}")
                time.sleep(0.2)
        finally:
            for worker in processes:
                worker.terminate()
            for worker in processes:
                try:
                    worker.wait(10)
                except subprocess.TimeoutExpired:
                    worker.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--bootstrap", default="127.0.0.1:9092")
    parser.add_argument("--tasks", type=int, default=20000)
    parser.add_argument("--workers", type=int, default=4)
    parser.add_argument("--kill", type=int, default=2, help="number of workers to kill")
    parser.add_argument("--protocol", choices=["classic", "consumer"], default="classic")
    parser.add_argument("--be-worker", nargs=3, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.be_worker:
        topic, protocol, file = options.be_worker
        return work(options.bootstrap, topic, f"workers-of-{topic}", protocol, Path(file))
    found = run(options.bootstrap, options.tasks, options.workers, options.kill, options.protocol)
    print(
        f"{found['done']} of {found['tasks']} tasks done, {found['again']} of them again;"
        f" {options.kill} of {options.workers} workers were killed"
    )


if __name__ == "__main__":
    main()
