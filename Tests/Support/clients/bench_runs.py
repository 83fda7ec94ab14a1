"""Starts `needletail bench` commands, and checks the books of every result."""

import json
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from Support.broker import binary

WORKLOAD: dict[str, object] = {
    "name": "small",
    "topics": 1,
    "partitionsPerTopic": 2,
    "messageSize": 100,
    "producersPerTopic": 2,
    "subscriptionsPerTopic": 1,
    "consumerPerSubscription": 1,
    "producerRate": 200,
    "warmupDurationMinutes": 0,
    "testDurationMinutes": 0.01,
}


def workload_file(directory: Path, **changes: object) -> Path:
    path = directory / "workload.yaml"
    path.write_text("".join(f"{key}: {value}\n" for key, value in (WORKLOAD | changes).items()))
    return path


class BenchProcess:
    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process

    def wait_for_records(self) -> None:
        assert self._process.stderr
        assert any(" records, " in line and ": 0 records" not in line for line in self._process.stderr)

    def result(self, code: int = 0) -> dict[str, Any]:
        output, errors = self._process.communicate(timeout=90)
        assert self._process.returncode == code, errors
        result: dict[str, Any] = json.loads(output)
        if books := result.get("books"):
            assert books["scheduled"] == books["acknowledged"] + books["failed"] + books["unfinished"]
            assert sum(result["series"]["failed"]) == result["failedRecords"]
        if books and "subscriptions" in books:
            assert books["acknowledged"] * books["subscriptions"] == books["received"] + books["lost"] + books["unread"]
        return result


@contextmanager
def started(arguments: str, bootstrap: str, prefix: Sequence[str] = ()) -> Iterator[BenchProcess]:
    command = [*prefix, binary(), "bench", *arguments.split(), "-b", bootstrap, "--progress", "--json=-"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        try:
            yield BenchProcess(process)
        finally:
            process.kill()


def measure(arguments: str, bootstrap: str, code: int = 0) -> dict[str, Any]:
    with started(arguments, bootstrap) as run:
        return run.result(code)
