"""Starts Needletail and Kafka clusters with the same properties, and runs Kafka's perf tools in one warm JVM."""

import os
import re
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from processes import cpu_seconds, resident_kib

CLUSTER_ID = "bmVlZGxldGFpbC1iZW5jaA"
LAUNCHER = """
public class Perf {
    public static void main(String[] args) throws Exception {
        for (var in = new java.util.Scanner(System.in); in.hasNext(); System.out.println("done"))
            Class.forName("org.apache.kafka.tools." + in.next()).getMethod("main", String[].class)
                .invoke(null, (Object) in.nextLine().trim().split(" +"));
    }
}
"""


class Broker:
    """A broker's process, which can be killed and started again."""

    def __init__(self, command: list[str | Path], environment: dict[str, str], log: Path, ready_line: str) -> None:
        self._command, self._environment, self._log, self._ready_line = command, environment, log, ready_line
        self._starts = 0
        self.start()

    @property
    def pid(self) -> int:
        return self._process.pid

    def start(self) -> None:
        with self._log.open("a") as out:
            self._process = subprocess.Popen(self._command, stdout=out, stderr=out, env=self._environment)
        self._starts += 1

    def wait_until_ready(self) -> None:
        deadline = time.monotonic() + 120
        while (output := self._log.read_text()).count(self._ready_line) < self._starts:
            if self._process.poll() is not None or time.monotonic() > deadline:
                raise SystemExit(f"{self._command[0]} did not start:\n{output[-2000:]}")
            time.sleep(0.005)

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()


@dataclass(frozen=True)
class Cluster:
    brokers: list[Broker]
    bootstrap: str
    start_seconds: float

    @property
    def pids(self) -> list[int]:
        return [broker.pid for broker in self.brokers]

    def cpu_seconds(self) -> float:
        """User and system time of the brokers, less that of a JVM's JIT compilers."""
        return float(sum(cpu_seconds(pid) for pid in self.pids)) - self.compiler_seconds()

    def compiler_seconds(self) -> float:
        total = 0.0
        for task in (task for pid in self.pids for task in Path(f"/proc/{pid}/task").iterdir()):
            try:
                if re.match("C[12] Compiler", (task / "comm").read_text()):
                    total += int((task / "schedstat").read_text().split()[0]) / 1e9
            except OSError:
                continue  # The thread has exited.
        return total

    def resident_mb(self) -> float:
        return float(sum(resident_kib(pid) for pid in self.pids) * 1024 / 1e6 / len(self.pids))

    def peak_mb(self) -> float:
        """The highest resident memory of any broker since `reset_peak_memory`."""
        statuses = "".join(Path(f"/proc/{pid}/status").read_text() for pid in self.pids)
        return max(int(kib) for kib in re.findall(r"VmHWM:\s*(\d+)", statuses)) * 1024 / 1e6

    def reset_peak_memory(self) -> None:
        for pid in self.pids:
            Path(f"/proc/{pid}/clear_refs").write_text("5")


def free_ports() -> Iterator[int]:
    """Below the range of outgoing connections, which could take a port before its broker does."""
    for port in range(24000, 32768):
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        yield port


def write_properties(directory: Path, brokers: int, is_kafka: bool, extra: dict[str, str]) -> tuple[list[Path], str]:
    ports = free_ports()
    nodes = [(node, next(ports), next(ports)) for node in range(1, brokers + 1)]
    shared = {
        "process.roles": "broker,controller",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": ",".join(f"{node}@127.0.0.1:{port}" for node, _, port in nodes),
        "default.replication.factor": brokers,
        "offsets.topic.replication.factor": brokers,
        "min.insync.replicas": min(2, brokers),
        "share.coordinator.state.topic.replication.factor": brokers,
        "share.coordinator.state.topic.min.isr": min(2, brokers),
        "group.initial.rebalance.delay.ms": 0,
    }
    files = []
    for node, port, controller_port in nodes:
        own = {
            "node.id": node,
            "listeners": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}",
            "log.dirs": directory / f"data-{node}",
        }
        if not is_kafka:
            own["http.listener"] = f"127.0.0.1:{next(ports)}"
        files.append(directory / f"{node}.properties")
        text = "".join(f"{name}={value}\n" for name, value in (shared | own | extra).items())
        files[-1].write_text(text.replace("{dir}", str(own["log.dirs"])))
    return files, ",".join(f"127.0.0.1:{port}" for _, port, _ in nodes)


@contextmanager
def started(program: Path, brokers: int, directory: Path, extra: dict[str, str] | None = None) -> Iterator[Cluster]:
    """`program` is a needletail binary, or the directory of a Kafka distribution.

    `extra` has broker properties, in which `{dir}` stands for the broker's own log directory.
    """
    directory.mkdir()
    is_kafka = program.is_dir()
    files, bootstrap = write_properties(directory, brokers, is_kafka, extra or {})
    # Without the JMX agent, which would listen on every interface.
    environments = [os.environ | {"LOG_DIR": f"{file}.logs", "KAFKA_JMX_OPTS": " "} for file in files]
    start: list[str | Path]
    if is_kafka:
        for file, environment in zip(files, environments, strict=True):
            command: list[str | Path] = [program / "bin/kafka-storage.sh", "format", "-t", CLUSTER_ID, "-c", file]
            subprocess.run(command, check=True, stdout=subprocess.DEVNULL, env=environment)
        start, ready = [program / "bin/kafka-server-start.sh"], "Kafka Server started"
    else:
        subprocess.run([program, "format", *files], check=True, stdout=subprocess.DEVNULL)
        start, ready = [program, "start"], "needletail ready"
    running: list[Broker] = []
    try:
        began = time.monotonic()
        for file, environment in zip(files, environments, strict=True):
            running.append(Broker([*start, file], environment, file.with_suffix(".out"), ready))
        for broker in running:
            broker.wait_until_ready()
        yield Cluster(running, bootstrap, time.monotonic() - began)
    finally:
        for broker in running:
            broker.kill()


class PerfTools:
    """A new JVM for each run would spend much of a short run in its JIT compiler."""

    def __init__(self, kafka: Path, directory: Path) -> None:
        (directory / "Perf.java").write_text(LAUNCHER)
        logging = f"-Dlog4j2.configurationFile={kafka}/config/tools-log4j2.yaml"
        command = ["java", "-Xms512M", "-Xmx512M", logging, "-cp", f"{kafka}/libs/*", f"{directory}/Perf.java"]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def run(self, line: str) -> list[str]:
        """`line` names a tool and its arguments. Returns what the tool has printed."""
        assert self._process.stdin and self._process.stdout
        print(line, file=self._process.stdin, flush=True)
        output: list[str] = []
        for printed in self._process.stdout:
            if printed == "done\n":
                return output
            output.append(printed.strip())
        raise SystemExit(f"{line} failed:\n" + "\n".join(output))

    def close(self) -> None:
        self._process.kill()
        self._process.wait()
