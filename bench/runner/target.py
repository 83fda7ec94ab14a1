"""A running cluster, as the load generators see it."""

import json
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Self

from runner import machine
from runner.launcher import Side
from runner.table import Figures
from Support.broker import eventually

Result = dict[str, Any]
DELETION_SECONDS = 15


@dataclass(frozen=True)
class Target:
    """`cluster` is an Ensemble or a subclass, or None if the user started the brokers."""

    side: Side
    client: Path
    bootstrap: str
    cluster: Any = None
    external_pids: tuple[int, ...] = ()
    client_properties: dict[str, str] = field(default_factory=dict)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.cluster.close()
        shutil.rmtree(self.cluster.directory)

    @property
    def name(self) -> str:
        return self.side.name

    @property
    def server(self) -> Any:
        return self.cluster.servers[0]

    @property
    def pids(self) -> list[int]:
        return [s.pid for s in self.cluster.servers if s.is_alive()] if self.cluster else list(self.external_pids)

    @property
    def settings(self) -> dict[str, Any]:
        """For librdkafka."""
        return {"bootstrap.servers": self.bootstrap, "log_level": 0, **self.client_properties}

    def command(self, words: str) -> list[str]:
        overrides = [word for name, value in self.client_properties.items() for word in ("-X", f"{name}={value}")]
        address = ["-z", self.cluster.hosts] if words.startswith("bench znode") else ["-b", self.bootstrap]
        return [str(self.client), *words.split(), *address, *overrides]

    def tool(self, words: str) -> str:
        return machine.output(*self.command(words))

    def bench(self, words: str, allow_failure: bool = False) -> Result:
        command = self.command(f"bench {words} --json=-") + [f"--broker-pid={pid}" for pid in self.pids]
        return json.loads(machine.output(*command, allow_failure=allow_failure))

    def create(self, topic: str, partitions: int, config: dict[str, Any] | None = None, replicas: int = 0) -> None:
        config = {"file.delete.delay.ms": 0} | (config or {}) | self.side.topic_config
        options = [f"--config={name}={value}" for name, value in config.items()]
        options += [f"--replication-factor={replicas}"] if replicas else []
        machine.output(*self.command(f"topic create {topic} --partitions={partitions}"), *options)
        time.sleep(1 if self.side.is_kafka else 0)  # Kafka responds before its brokers know the topic.
        if self.cluster and len(self.cluster.servers) > 1:
            eventually(lambda: self._is_known(topic), 60, what=f"{topic} on every broker")

    def _is_known(self, topic: str) -> bool:
        from Support.formats.share_wire import call  # It needs packages, and --help must not.

        responses = (call(server, "Metadata", 12, topics=[{"name": topic}], allowAutoTopicCreation=False)
                     for server in self.cluster.servers if server.is_alive())
        return not any(response["topics"][0]["errorCode"] for response in responses)

    @contextmanager
    def topic(self, partitions: int, config: dict[str, Any] | None = None, replicas: int = 0) -> Iterator[str]:
        """A temporary topic that has some small records, because a pipelining producer can stall on a new Kafka log."""
        name = f"load-{time.time_ns()}"
        self.create(name, partitions, config, replicas)
        try:
            self.bench(f"produce --topic={name} --like-client --in-flight=1 --keys=1000000 --record-size=8 "
                       f"--records={12 * partitions} --drain=2m")  # Kafka may still be creating the logs.
            yield name
        except RuntimeError:
            with suppress(RuntimeError):  # The first error is the cause.
                self._delete(name)
            raise
        self._delete(name)

    def _delete(self, topic: str) -> None:
        """Waits for the files to go, because freeing their blocks would stall the fsyncs of the next run."""
        self.tool(f"topic delete {topic}")
        for _ in machine.during(DELETION_SECONDS):
            if not any(any(server.log_dirs[0].glob(f"{topic}-*")) for server in self.cluster.servers):
                break
            time.sleep(0.1)

    def segments(self, topic: str) -> list[Path]:
        return [path for server in self.cluster.servers for path in server.directory.glob(f"*/{topic}-*/*.log")]

    def cpu_seconds(self) -> float:
        """Of all brokers, without JIT compilers."""
        return sum(machine.cpu_seconds(pid) - machine.compiler_seconds(pid) for pid in self.pids)

    def cpu_percent(self, work: Callable[..., object], *arguments: object) -> float:
        before, seconds = self.cpu_seconds(), machine.timed(work, *arguments)
        return 100 * (self.cpu_seconds() - before) / seconds

    def cost(self, unit: str, work: Callable[[], float]) -> Figures:
        """`work` returns the number of units that it completed."""
        cpu, began, count = self.cpu_seconds(), time.monotonic(), work()
        rate = {f"{unit}s/s": count / (time.monotonic() - began)}
        return rate | ({f"CPU µs/{unit}": (self.cpu_seconds() - cpu) / count * 1e6} if self.pids else {})

    def memory_mb(self, kind: str = "VmRSS") -> float:
        """Of the largest broker."""
        return max(machine.proc_field(f"{pid}/status", kind) for pid in self.pids) * 1024 / 1e6

    def reset_peak_memory(self) -> None:
        for pid in self.pids:
            Path(f"/proc/{pid}/clear_refs").write_text("5")
