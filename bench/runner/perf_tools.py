"""Kafka's perf tools in one JVM. A new JVM for each run would spend much of it in the JIT compiler."""

import base64
import os
import re
from pathlib import Path

from runner import machine
from runner.run import Run
from runner.table import Figures
from runner.target import Target

RECORD_BYTES = 1024
TOTALS = re.compile(r"(\d+) .*?sent, ([\d.]+) records/sec.* (\d+) ms 50th.* (\d+) ms 99th")


def java(kafka: Path) -> list[str]:
    logging = f"-Dlog4j2.configurationFile={kafka}/config/tools-log4j2.yaml"
    return ["java", "-Xms512M", "-Xmx512M", "-Duser.language=en", logging, "-cp", f"{kafka}/libs/*"]


class PerfTools:
    def __init__(self, run: Run) -> None:
        source = Path(__file__).with_name("Perf.java")
        self._process = run.enter_context(machine.background(*java(run.kafka), source, piped=True))
        # With --record-size, the tool would spend most of its time generating random letters.
        self._payload = run.directory / "payload"
        self._payload.write_bytes(base64.b64encode(os.urandom(RECORD_BYTES * 3 // 4)))

    def call(self, tool: str, target: Target, topic: str, records: int, *options: object) -> str:
        """The last line that the tool prints."""
        assert self._process.stdin and self._process.stdout
        print(tool, "--bootstrap-server", target.bootstrap, "--topic", topic, "--num-records", records, *options,
              sep="\t", file=self._process.stdin, flush=True)
        lines = [""]
        for line in self._process.stdout:
            if line == "done\n":
                return lines[-1]
            lines.append(line)
        raise RuntimeError(f"{tool} failed:\n{''.join(lines)}")

    def produce(self, target: Target, topic: str, records: int, rate: int = -1, warmup: int = 0) -> Figures:
        total, broker, client = records + warmup, target.cpu_seconds(), self._cpu_seconds()
        line = self.call("ProducerPerformance", target, topic, total, "--throughput", rate, "--warmup-records", warmup,
                         "--payload-file", self._payload, "--command-property", "acks=all")
        if not (found := TOTALS.match(line)) or int(found[1]) < records:
            raise RuntimeError(f"{target.name} did not acknowledge {records} records: {line}")
        return {"MB/s": float(found[2]) * RECORD_BYTES / 1e6, "p50 ms": float(found[3]), "p99 ms": float(found[4]),
                "CPU µs/record": (target.cpu_seconds() - broker) / total * 1e6,
                "client CPU µs/record": (self._cpu_seconds() - client) / total * 1e6}

    def consume(self, target: Target, topic: str, records: int) -> Figures:
        """The rate excludes the time to join the group."""
        fields = self.call("ConsumerPerformance", target, topic, records).split(", ")
        if int(fields[4]) < records:
            raise RuntimeError(f"{target.name} delivered {fields[4]} of {records} records")
        return {"MB/s": float(fields[-1]) * RECORD_BYTES / 1e6, "records": int(fields[4])}

    def _cpu_seconds(self) -> float:
        return machine.cpu_seconds(self._process.pid) - machine.compiler_seconds(self._process.pid)
