#!/usr/bin/env python3
"""Runs a Kafka Streams application with group.protocol=streams on Needletail and Kafka, and prints Markdown.

    .venv/bin/python bench/streams_groups.py joining failures --kafka KAFKA_DIRECTORY

joining   Time from start() until an instance runs its share of the active tasks, for a new application's first and
          second instance. One broker with default group settings, and a warm JVM. The sides alternate.
failures  An exactly-once count with a repartition topic and one standby replica, on three brokers and three instances.
          Kills each of them with SIGKILL. Checks every committed count, the stores and the interactive query metadata.
"""

import argparse
import random
import shutil
import statistics
import subprocess
import tempfile
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic
from peers import Cluster, started

PARTITIONS = 6
TASKS = 2 * PARTITIONS
WORDS = [f"word-{number}" for number in range(50)]
HEARTBEAT_SECONDS = 5
TIMEOUT_SECONDS = 180
FAILOVER_PROPERTIES = {
    "group.streams.num.standby.replicas": "1",
    "group.streams.min.session.timeout.ms": "15000",
    "group.streams.session.timeout.ms": "15000",
}
# Without a cache, every input record produces a count.
EXACTLY_ONCE = "processing.guarantee=exactly_once_v2 statestore.cache.max.bytes=0 commit.interval.ms=500"


class Application:
    """A JVM that runs WordCounter.java, which describes the commands."""

    def __init__(self, kafka: Path, directory: Path) -> None:
        directory.mkdir(exist_ok=True)
        self._log = directory / "log"
        command: list[str | Path] = [
            "java", "-Xmx512M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", f"-Djava.io.tmpdir={directory}",
            f"-Dlog4j2.configurationFile={kafka}/config/tools-log4j2.yaml", "-cp", f"{kafka}/libs/*",
            Path(__file__).with_name("WordCounter.java"), directory]
        with self._log.open("a") as log:
            self._process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def request(self, command: str) -> str:
        assert self._process.stdin and self._process.stdout
        if self._process.poll() is None:
            print(command, file=self._process.stdin, flush=True)
        if response := self._process.stdout.readline():
            return response.strip()
        raise SystemExit(f"The application exited. The end of {self._log}:\n{self._log.read_text()[-3000:]}")

    def close(self) -> None:
        self._process.kill()
        self._process.wait()


class WordProducer:
    """Produces 200 random words a second until it is closed, and counts those that are acknowledged."""

    def __init__(self, bootstrap: str) -> None:
        self._producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "log_level": 0})
        self._acknowledged: Counter[str] = Counter()
        self._sent = 0
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self) -> None:
        while not self._stop.wait(0.1):
            for word in random.choices(WORDS, k=20):
                self._sent += 1
                self._producer.produce("words", word, partition=self._sent % PARTITIONS, on_delivery=self._count)
            self._producer.poll(0)

    def _count(self, error: KafkaError | None, message: Message) -> None:
        if error is None:
            self._acknowledged[(message.value() or b"").decode()] += 1

    def acknowledged(self) -> Counter[str]:
        return self._acknowledged.copy()

    def finish(self) -> Counter[str]:
        self.close()
        self._producer.flush(TIMEOUT_SECONDS)
        if self._acknowledged.total() != self._sent:
            raise SystemExit(f"Only {self._acknowledged.total()} of {self._sent} words were acknowledged.")
        return self.acknowledged()

    def close(self) -> None:
        self._stop.set()
        self._thread.join()


class CountChecker:
    """Reads the committed output, in which each word's counts must be 1, 2, 3 and so on."""

    def __init__(self, bootstrap: str) -> None:
        self._consumer = Consumer({
            "bootstrap.servers": bootstrap, "group.id": "checker", "enable.auto.commit": False,
            "isolation.level": "read_committed", "auto.offset.reset": "earliest", "log_level": 0})
        self._consumer.assign([TopicPartition("counts", index, OFFSET_BEGINNING) for index in range(PARTITIONS)])
        self._counts: Counter[str] = Counter()

    def read(self, seconds: float = 0.1) -> Counter[str]:
        for message in self._consumer.consume(100_000, seconds):
            if message.error():
                continue  # The consumer retries, and a missed record would leave a gap.
            word, count = (message.key() or b"").decode(), int(message.value() or 0)
            if count != self._counts[word] + 1:
                raise SystemExit(f"The count of {word} went from {self._counts[word]} to {count}.")
            self._counts[word] = count
        return self._counts.copy()

    def wait_for(self, expected: Counter[str]) -> None:
        wait_until_resolved(lambda: [f"{word} lacks {n} counts" for word, n in (expected - self.read()).items()])

    def close(self) -> None:
        self._consumer.close()


def wait_until_resolved(find_problems: Callable[[], list[str]]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while problems := find_problems():
        if time.monotonic() > deadline:
            raise SystemExit(f"{len(problems)} problems remain after {TIMEOUT_SECONDS} s:\n" + "\n".join(problems[:10]))
        time.sleep(0.2)


def query_problems(instances: dict[str, Application], expected: Counter[str] | None = None) -> list[str]:
    """All instances must name the same two live hosts for a word, and both hosts must store its expected count."""
    problems = []
    for word in WORDS:
        views = {name: instance.request(f"query {word}").split() for name, instance in instances.items()}
        hosts = next(iter(views.values()))[:2]
        if any(view[:2] != hosts for view in views.values()) or len(instances.keys() & hosts) != 2:
            problems.append(f"{word} has no agreed active and standby host: {views}")
        elif expected and any(views[host][2] != str(expected[word]) for host in hosts):
            problems.append(f"{word} should have the count {expected[word]}: {views}")
    return problems


def create_topics(cluster: Cluster) -> None:
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    topics = [NewTopic(name, PARTITIONS, len(cluster.brokers)) for name in ("words", "counts")]
    for created in admin.create_topics(topics).values():
        created.result(60)


def time_two_instances(application: Application, cluster: Cluster, pause: float) -> dict[str, float]:
    properties = f"bootstrap.servers={cluster.bootstrap} application.id=joining-{time.time_ns()}"
    first = float(application.request(f"start first {TASKS} {properties}"))
    time.sleep(pause)
    added = float(application.request(f"start added {TASKS // 2} {properties}"))
    application.request("close")
    return {"first instance": first, "added instance": added}


def measure_joining(programs: dict[str, Path], kafka: Path, rounds: int, directory: Path) -> None:
    rows: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    with ExitStack() as stack:
        clusters = {side: stack.enter_context(started(path, 1, directory / side)) for side, path in programs.items()}
        application = stack.enter_context(closing(Application(kafka, directory / "application")))
        for cluster in clusters.values():
            create_topics(cluster)
            time_two_instances(application, cluster, pause=0)  # Loads classes, and creates the offsets topic.
        for index in range(rounds):
            # The result depends on when the first instance's next heartbeat is due, so cover a whole interval.
            pause = HEARTBEAT_SECONDS * (1 + (index + 0.5) / rounds)
            for side in sorted(clusters, reverse=index % 2 == 1):
                for row, seconds in time_two_instances(application, clusters[side], pause).items():
                    rows[row][side].append(seconds)
    print("| seconds until its tasks run: median (range) | " + " | ".join(programs) + " |")
    print("| --- |" + " ---: |" * len(programs))
    for row, times in rows.items():
        cells = [f"{statistics.median(t):.2f} ({min(t):.2f} to {max(t):.2f})" for t in (times[s] for s in programs)]
        print("| " + " | ".join([row, *cells]) + " |")
    print(flush=True)


def check_failures(side: str, program: Path, kafka: Path, directory: Path) -> None:
    with started(program, 3, directory, FAILOVER_PROPERTIES) as cluster, ExitStack() as stack:
        create_topics(cluster)
        producer = stack.enter_context(closing(WordProducer(cluster.bootstrap)))
        checker = stack.enter_context(closing(CountChecker(cluster.bootstrap)))
        properties = f"bootstrap.servers={cluster.bootstrap} application.id=failures {EXACTLY_ONCE}"
        names = ["instance-1", "instance-2", "instance-3"]
        instances: dict[str, Application] = {}

        def start_instance(name: str) -> None:
            instances[name] = stack.enter_context(closing(Application(kafka, directory / name)))
            instances[name].request(f"start {name} 1 {properties}")

        def await_recovery(event: str) -> None:
            began, before = time.monotonic(), producer.acknowledged()
            checker.wait_for(before + Counter(WORDS))
            checker.wait_for(producer.acknowledged())
            wait_until_resolved(lambda: query_problems(instances))
            print(f"| {event} | {time.monotonic() - began:.1f} |", flush=True)

        print(f"| {side} | seconds until counts and metadata are current |\n| --- | ---: |", flush=True)
        for name in names:
            start_instance(name)
        await_recovery("started three instances")
        for number, (broker, name) in enumerate(zip(cluster.brokers, names, strict=True), 1):
            broker.kill()
            # In the last round, both fail at once.
            if name != names[-1]:
                await_recovery(f"killed broker {number}")
            instances.pop(name).close()
            await_recovery(f"killed {name}" if name != names[-1] else f"killed broker {number} and {name}")
            broker.start()
            broker.wait_until_ready()
            start_instance(name)
            await_recovery("restarted both")
        expected = producer.finish()
        checker.wait_for(expected)
        wait_until_resolved(lambda: query_problems(instances, expected))
        if surplus := checker.read(seconds=5) - expected:
            raise SystemExit(f"Some records were counted twice: {dict(surplus)}")
        print(f"\n{side} counted {expected.total():,} records exactly once.\n", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("modes", nargs="+", choices=["joining", "failures"])
    parser.add_argument("--kafka", type=Path, required=True, help="directory of a Kafka 4.3 distribution")
    parser.add_argument("--needletail", type=Path, default=Path(".build-release/release/needletail"))
    parser.add_argument("--only", choices=["needletail", "kafka"], help="run one side")
    parser.add_argument("--rounds", type=int, default=5, help="measured rounds of joining")
    parser.add_argument("--directory", help="where data and logs go; default: the temporary directory")
    options = parser.parse_args()
    kafka = options.kafka.resolve()
    if not any(kafka.glob("libs/kafka-streams-*.jar")):
        parser.error(f"{kafka} has no libs/kafka-streams-*.jar")
    sides = {"Needletail": options.needletail.resolve(), "Kafka": kafka}
    programs = {side: program for side, program in sides.items() if options.only in (None, side.lower())}
    directory = Path(tempfile.mkdtemp(prefix="streams-groups-", dir=options.directory)).resolve()
    try:
        if "joining" in options.modes:
            measure_joining(programs, kafka, options.rounds, directory)
        if "failures" in options.modes:
            for side, program in programs.items():
                check_failures(side, program, kafka, directory / f"{side}-failures")
    except SystemExit as failure:
        raise SystemExit(f"{failure}\nThe logs are in {directory}.") from None
    shutil.rmtree(directory)


if __name__ == "__main__":
    main()
