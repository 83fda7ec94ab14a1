"""A pytest plugin that prints each file's wall and CPU time. A server's CPU time counts when its process ends."""

import os
from collections import defaultdict

import pytest

_counted: float = 0.0
_wall: defaultdict[str, float] = defaultdict(float)
_cpu: defaultdict[str, float] = defaultdict(float)


def _cpu_seconds_since_last_call() -> float:
    global _counted
    before, _counted = _counted, sum(os.times()[:4])
    return _counted - before


def pytest_collection_finish() -> None:
    _cpu_seconds_since_last_call()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> None:
    if call.when == "teardown":
        item.user_properties.append(("cpu_seconds", _cpu_seconds_since_last_call()))


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    _wall[report.fspath] += report.duration
    if isinstance(seconds := dict(report.user_properties).get("cpu_seconds"), float):
        _cpu[report.fspath] += seconds


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    if len(_wall) > 1:
        terminalreporter.section("wall and CPU seconds by file")
        for file in sorted(_wall, key=_wall.__getitem__, reverse=True):
            terminalreporter.write_line(f"{_wall[file]:6.0f} {_cpu[file]:6.0f}  {file}")
