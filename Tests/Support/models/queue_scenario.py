"""Random operations and faults on one queue, with the checks that no task is lost."""

import hashlib
import json
import random
import subprocess
import time
from collections import Counter
from contextlib import closing
from pathlib import Path
from typing import Any

from confluent_kafka import AcknowledgeType, KafkaError, Message

from Support.broker import binary, eventually, needletail
from Support.clients.librdkafka import Producer
from Support.clients.share_workers import DELIVER_AT, now_ms, poll, share_consumer
from Support.cluster import Cluster, with_retries
from Support.models.queue_model import Contents, QueueModel, check_redrive, contents, place

NAME = "jobs"
BROKER_PROPERTIES = {
    "share.coordinator.state.topic.num.partitions": 2,
    "group.share.min.record.lock.duration.ms": 1000,
    "group.share.record.lock.duration.ms": 1500,
    "group.share.min.heartbeat.interval.ms": 200,
    "group.share.heartbeat.interval.ms": 200,
    "group.share.min.session.timeout.ms": 1000,
    "group.share.session.timeout.ms": 1500,
}
# One value of each is chosen.
TOPIC_CONFIGS: dict[str, list[object]] = {"compression.type": ["producer", "producer", "gzip", "zstd"]}
GROUP_SETTINGS: dict[str, list[object]] = {
    "share.delivery.count.limit": [2, 3, 5],
    "share.record.lock.duration.ms": [1000, 2000],
    "share.retry.backoff.ms": [0, 20],
    "share.isolation.level": ["read_committed", "read_uncommitted"],
    "share.renew.acknowledge.enable": ["true", "false"],
}
BEHAVIOURS = {"good": 12, "slow": 3, "flaky": 3, "failing": 3, "rejected": 4, "killer": 1}
# A task's key ends with its behaviour. All succeed once the file `fixed` exists.
COMMAND = """
[ -e fixed ] || case $NEEDLETAIL_TASK_KEY in
    *slow) sleep 0.4 ;;
    *flaky) [ $NEEDLETAIL_TASK_DELIVERY_COUNT -gt 1 ] || exit 1 ;;
    *failing) exit 1 ;;
    *rejected) exit 65 ;;
    *killer) kill -9 $PPID; exit 1 ;;
esac
echo $NEEDLETAIL_TASK_PARTITION $NEEDLETAIL_TASK_OFFSET $(sha1sum) >> finished
"""


class QueueScenario:
    """The seed fixes the operations. Their timing against the workers varies from run to run."""

    def __init__(self, cluster: Cluster, directory: Path, seed: int) -> None:
        self._cluster, self._directory, self._random = cluster, directory, random.Random(seed)
        self._model = QueueModel()
        self._partitions = self._random.choice([1, 2, 4])
        self._workers: list[subprocess.Popen[bytes]] = []
        self._letter_topics = [f"{NAME}.dead"]
        self._missing_topic: str | None = None
        self._task_count = 0
        (directory / "finished").touch()
        configs = [f"--config={name}={self._random.choice(values)}" for name, values in TOPIC_CONFIGS.items()]
        cluster.tool("queue", "create", NAME, "-p", self._partitions, "--attempts", 3, "--backoff", "10ms", *configs)

    def run(self, extra_steps: int) -> None:
        """Each operation once, and so many more, in random order."""
        weights = {
            self.produce: 7,
            self.start_worker: 5,
            self.end_worker: 2,
            self.consume: 1,
            self.drain: 2,
            self.redrive: 4,
            self.reset: 1,
            self.change_setting: 2,
            self.switch_letter_topic: 1,
            self.add_partition: 0.5,
            self.fail_broker: 1.5,
        }
        chosen = [*weights, *self._random.choices(list(weights), list(weights.values()), k=extra_steps)]
        self._random.shuffle(chosen)
        for operation in [self.produce, self.produce, self.drain, *chosen]:
            print(operation.__name__)
            operation()
        self._cluster.start()
        if self._missing_topic:
            self.switch_letter_topic()
        self._drain_and_check()
        (self._directory / "fixed").touch()
        for topic in self._letter_topics:
            self._redrive(topic)
        self._drain_and_check()

    def close(self) -> None:
        for worker in self._workers:
            worker.kill()
            worker.wait()

    # --- operations ---

    def produce(self) -> None:
        choose = self._random
        codec = choose.choice(["none", "gzip", "snappy", "lz4", "zstd"])
        transaction = choose.choice([None, None, "commit", "abort"])
        config = {"compression.type": codec, "enable.idempotence": True, "message.max.bytes": 10_000_000}
        config |= {"batch.size": 100_000} | ({"transactional.id": NAME} if transaction else {})
        producer = Producer(self._cluster.client_config(config))
        producer.list_topics(NAME, timeout=30)
        if transaction:
            with_retries(lambda: producer.init_transactions(30))
            producer.begin_transaction()
        results: list[tuple[KafkaError | None, Message, Contents]] = []
        for _ in range(choose.randint(1, 10)):
            self._task_count += 1
            key = f"{self._task_count}-{choose.choices(list(BEHAVIOURS), list(BEHAVIOURS.values()))[0]}".encode()
            value = key + choose.randbytes(choose.choices([0, 200, 1_000_000], [10, 10, 1])[0])
            # Above max.message.bytes until it is compressed.
            if codec != "none" and choose.random() < 0.04:
                value = key + bytes(3_000_000)
            headers: list[tuple[str, Any]] = [("trace", key)]
            task = (key, hashlib.sha1(value).hexdigest(), tuple(headers))
            if choose.random() < 0.2:
                headers.append((DELIVER_AT, str(now_ms() + choose.randint(-100, 1000))))
            producer.produce(
                NAME,
                value,
                key,
                partition=choose.randrange(self._partitions),
                headers=headers,
                on_delivery=lambda error, message, task=task: results.append((error, message, task)),  # type: ignore[misc]
            )
        assert producer.flush(60) == 0 and not any(error for error, _, _ in results), results
        if transaction:
            with_retries(
                lambda: (producer.abort_transaction if transaction == "abort" else producer.commit_transaction)(30)
            )
        if transaction != "abort":
            self._model.accepted |= {place(message): task for _, message, task in results}

    def start_worker(self) -> None:
        options = self._random.choice([[], [], ["--count", "3"], ["--timeout", "200ms"], ["--idle-exit", "0s"]])
        self._start_worker("-j", str(self._random.choice([1, 3, 8])), *options)

    def end_worker(self) -> None:
        signals = self._random.choice([[9], [9], [15], [15, 2]])
        if not self._running_workers():
            self._start_worker("-j", "4")
        for worker in self._running_workers()[:1]:
            for index, number in enumerate(signals):
                time.sleep(0.6 * index)  # An earlier signal would count as a duplicate.
                worker.send_signal(number)

    def consume(self) -> None:
        """A Kafka client takes some tasks, and may leave without acknowledging them."""
        choose = random.Random(self._random.random())
        with closing(share_consumer(self._cluster.client_config(), NAME, NAME, batch=5)) as consumer:
            for message in poll(consumer, 1):
                verdict = choose.choice([AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT, None])
                if message.error() or verdict is None:
                    continue
                if verdict == AcknowledgeType.ACCEPT:
                    self._model.finished.add((place(message), contents(message)[1]))
                consumer.acknowledge(message, verdict)

    def drain(self) -> None:
        if not self._missing_topic:
            self._drain_and_check()

    def redrive(self) -> None:
        choose = self._random
        start = choose.choice([None, None, None, 0, choose.randrange(8)])
        count = choose.choice([None, None, 1, 3])
        self._redrive(choose.choice(self._letter_topics), start, count, is_dry=choose.random() < 0.15)

    def reset(self) -> None:
        choose = self._random
        words = ["--to", choose.choice(["earliest", "latest", choose.randrange(10)]), "--json"]
        words += choose.choice([[], ["--topic", NAME, "--partition", choose.randrange(self._partitions)]])
        drops = choose.random() < 0.25
        self._stop_workers()

        def attempt() -> subprocess.CompletedProcess[str] | None:
            done = self._queue("reset", *words, *["--drop-unfinished"] * drops)
            return None if "has active members" in done.stderr else done

        done = eventually(attempt, 30, 0.2, "a group without members")
        assert done.returncode == 0 or "pass --drop-unfinished" in done.stderr, done.stderr
        for change in map(json.loads, done.stdout.splitlines() if drops else []):
            self._model.dropped |= {
                (change["partition"], offset) for offset in range(change["from"] or 0, change["to"])
            }

    def change_setting(self) -> None:
        name = self._random.choice(list(GROUP_SETTINGS))
        self._cluster.tool("config", "set", "--group", NAME, f"{name}={self._random.choice(GROUP_SETTINGS[name])}")

    def switch_letter_topic(self) -> None:
        """Names a dead-letter topic that does not exist. The next call creates it."""
        if self._missing_topic:
            self._cluster.start()
            self._cluster.wait_in_sync()
            self._cluster.tool("queue", "create", NAME)
            self._letter_topics.append(self._missing_topic)
            self._missing_topic = None
        else:
            self._missing_topic = f"{NAME}.dead{len(self._letter_topics)}"
            setting = f"errors.deadletterqueue.topic.name={self._missing_topic}"
            self._cluster.tool("config", "set", "--group", NAME, setting)

    def add_partition(self) -> None:
        cluster = self._cluster.start()
        cluster.wait_in_sync()
        self._partitions += 1
        cluster.tool("topic", "alter", NAME, "--partitions", self._partitions)
        eventually(lambda: all(len(cluster.topics(s)[NAME]) == self._partitions for s in cluster.running), 30)

    def fail_broker(self) -> None:
        """One of three brokers may stay away until the next fault."""
        cluster = self._cluster.start()
        cluster.wait_in_sync()
        server, fault = self._random.choice(cluster.servers), self._random.choice(["kill", "kill", "stop", "kill all"])
        if fault == "stop":
            server.stop(40)
        else:
            cluster.crash(*[server] * (fault == "kill"))
        if self._random.random() < 0.5 or len(cluster.running) < 2:
            cluster.start()
        cluster.wait_in_sync()

    # --- commands and checks ---

    def _bootstrap(self) -> str:
        return ",".join(server.bootstrap for server in self._cluster.servers)

    def _queue(self, command: str, *words: object) -> subprocess.CompletedProcess[str]:
        done = needletail("queue", command, NAME, "-b", self._bootstrap(), *map(str, words), timeout=60)
        if command != "describe":
            print(" ", *words, "->", done.returncode, done.stdout, done.stderr)
        return done

    def _running_workers(self) -> list[subprocess.Popen[bytes]]:
        return [worker for worker in self._workers if worker.poll() is None]

    def _start_worker(self, *options: str) -> None:
        words = [binary(), "queue", "work", NAME, "-b", self._bootstrap(), "-q", *options, "--", "sh", "-c", COMMAND]
        self._workers.append(subprocess.Popen(words, cwd=self._directory))

    def _stop_workers(self) -> None:
        for worker in self._running_workers():
            worker.terminate()
        for worker in self._workers:
            worker.wait(60)

    def _records(self, topic: str) -> list[Message]:
        return [message for messages in self._cluster.read(topic).values() for message in messages]

    def _redrive(self, topic: str, start: int | None = None, count: int | None = None, is_dry: bool = False) -> None:
        group = f"{NAME}.redrive"
        known, letter_count = set(map(place, self._records(NAME))), len(self._records(topic))
        before = max(0, self._cluster.committed(group, topic))
        words: list[object] = ["--json", "--dead-letter-topic", topic, *["--dry-run"] * is_dry]
        words += ["--from", start] * (start is not None) + ["--count", count] * (count is not None)
        done = self._queue("redrive", *words)
        assert done.returncode == 0, done.stderr
        result = json.loads(done.stdout)
        # Transaction markers are written late, and hide the records after them from a read_committed consumer.
        produced: dict[tuple[int, int], Message] = {}

        def has_all() -> bool:
            new = (m for m in self._records(NAME) if place(m) not in known and place(m) not in self._model.accepted)
            produced.update({place(message): message for message in new})
            return is_dry or len(produced) >= result["redriven"]

        eventually(has_all, 20, what="the redriven tasks")
        positions = (before, max(0, self._cluster.committed(group, topic)))
        if is_dry:
            assert not produced and positions[1] == before, "a dry run changed something"
            return
        tasks = Counter((partition, contents(message)) for (partition, _), message in produced.items())
        assert tasks.total() == result["redriven"]
        check_redrive(self._records(topic), letter_count, start, count, positions, tasks, done.stderr)
        self._model.accepted |= {key: contents(message) for key, message in produced.items()}

    def _drain_and_check(self) -> None:
        deadline = time.monotonic() + 60
        while True:
            done = self._queue("describe", "--json")
            counts = ("waiting", "scheduled", "inFlight", "deadLettersPending")
            if done.returncode == 0 and all(json.loads(done.stdout)[name] == 0 for name in counts):
                break
            assert time.monotonic() < deadline, f"the queue does not drain: {done.stdout}{done.stderr}"
            for _ in range(2 - len(self._running_workers())):
                self._start_worker("-j", "4")
            time.sleep(0.1)
        for partition, offset, digest, _ in map(str.split, (self._directory / "finished").read_text().splitlines()):
            self._model.finished.add(((int(partition), int(offset)), digest))
        self._model.check([letter for topic in self._letter_topics for letter in self._records(topic)])
