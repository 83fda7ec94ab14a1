"""Tasks shared by worker processes: some of them are killed, and no task is skipped.

    workers.py --bootstrap 127.0.0.1:9092 --tasks 20000 --workers 4 --kill 2

Each worker writes down what it has done before it commits; at the end all is counted.
"""

import argparse
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewTopic


def work(bootstrap: str, topic: str, group: str, protocol: str, done: Path) -> None:
    """One worker: does tasks until it is told to stop."""
    settings = {"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.offset.store": False,
                "auto.commit.interval.ms": 200, "group.protocol": protocol, "log_level": 0}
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
            file.write(f"{message.value().decode()}\n")
            file.flush()
            consumer.store_offsets(message)
    consumer.close()


def run(bootstrap: str, tasks: int, workers: int, kills: int, protocol: str = "classic", timeout: float = 120, replicas: int = -1,
        disturb=lambda: None) -> dict[str, int]:
    """Has the tasks done, and kills a worker now and then. Gives how many tasks there were, were done, and were done again."""
    topic = f"tasks-{random.randrange(1 << 32):08x}"
    admin = AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})
    admin.create_topics([NewTopic(topic, 8, replicas)])[topic].result(30)
    with tempfile.TemporaryDirectory() as directory:
        files = []

        def start() -> subprocess.Popen:
            files.append(Path(directory) / f"done-{len(files)}")
            return subprocess.Popen([sys.executable, __file__, "--bootstrap", bootstrap, "--be-worker", topic, protocol, str(files[-1])],
                                    stderr=subprocess.DEVNULL)

        crew = [start() for _ in range(workers)]
        doing = list(files)
        try:
            producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 5, "log_level": 0})
            wanted = {str(number) for number in range(tasks)}
            for step, number in enumerate(range(tasks)):
                producer.produce(topic, str(number), key=str(number % 97))
                if step % max(1, tasks // (kills + 1)) == tasks // (kills + 1) - 1 and kills:
                    producer.flush(60)
                    # One that has its share of the work.
                    deadline = time.monotonic() + 60
                    while not (able := [index for index, file in enumerate(doing)
                                        if file.exists() and file.stat().st_size and crew[index].poll() is None]):
                        assert time.monotonic() < deadline, "no worker does anything"
                        time.sleep(0.1)
                    victim = random.choice(able)
                    os.kill(crew[victim].pid, signal.SIGKILL)
                    crew[victim].wait()
                    crew[victim] = start()
                    doing[victim] = files[-1]
                    disturb()
            assert producer.flush(60) == 0
            deadline = time.monotonic() + timeout
            while True:
                done = [line for file in files if file.exists() for line in file.read_text().split("\n") if line]
                if wanted <= set(done):
                    return {"tasks": tasks, "done": len(set(done)), "again": len(done) - len(set(done))}
                if time.monotonic() > deadline:
                    raise AssertionError(f"{len(wanted - set(done))} of {tasks} tasks were not done in time, such as {sorted(wanted - set(done))[:5]}")
                time.sleep(0.2)
        finally:
            for worker in crew:
                worker.terminate()
            for worker in crew:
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
    print(f"{found['done']} of {found['tasks']} tasks done, {found['again']} of them again; {options.kill} of {options.workers} workers were killed")


if __name__ == "__main__":
    main()
