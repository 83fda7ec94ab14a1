"""A pytest plugin that marks the tests as Tests/Interop/markers.toml says, and distributes them over the workers."""

import functools
import re
import tomllib
import zlib
from typing import Any

import pytest
from xdist.scheduler import LoadScopeScheduling

from Support import ROOT

PATTERNS: dict[str, list[str]] = tomllib.loads((ROOT / "Tests/Interop/markers.toml").read_text())
OWN_SERVERS: set[str] = {"make_broker", "make_ensemble", "new_cluster"}


@functools.cache
def _compiled(pattern: str) -> re.Pattern[str]:
    return re.compile("Interop/" + ".*".join(map(re.escape, pattern.split("*"))) + r"($|/|::|\[)")


def matches(pattern: str, test_id: str) -> bool:
    return bool(_compiled(pattern).match(test_id))


def markers_of(test_id: str, starts_servers: bool = False) -> set[str]:
    needs_name = {"main_path", "smoke"} if starts_servers else set()
    return {
        marker
        for marker, patterns in PATTERNS.items()
        if any(matches(pattern, test_id) for pattern in patterns if "::" in pattern or marker not in needs_name)
    }


@functools.cache
def _shares_fixtures(file: str) -> bool:
    return bool(re.search(r'scope="(module|class|session)"|coordination_trio', (ROOT / "Tests" / file).read_text()))


def unit_of(test_id: str) -> str:
    """What must run on one worker: the whole file if its tests share servers, or else the test alone."""
    file = test_id.partition("::")[0]
    return file if _shares_fixtures(file) else test_id


def slice_of(test_id: str, slices: int) -> int:
    return zlib.crc32(unit_of(test_id).encode()) % slices + 1


class _UnitScheduling(LoadScopeScheduling):
    def _split_scope(self, nodeid: str) -> str:
        return unit_of(nodeid)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--slice", metavar="K/N", default="1/1", help="give the Kth of N parts the marker 'slice'")


def pytest_configure(config: pytest.Config) -> None:
    for marker in PATTERNS:
        config.addinivalue_line("markers", f"{marker}: see Tests/Interop/markers.toml")
    config.addinivalue_line("markers", "slice: see --slice")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Function]) -> None:
    chosen = re.fullmatch(r"(\d+)/(\d+)", config.getoption("slice"))
    if not chosen or not 1 <= int(chosen[1]) <= int(chosen[2]):
        raise pytest.UsageError("--slice needs K/N, with K from 1 to N.")
    for item in items:
        for marker in markers_of(item.nodeid, not OWN_SERVERS.isdisjoint(item.fixturenames)):
            item.add_marker(marker)
        if slice_of(item.nodeid, int(chosen[2])) == int(chosen[1]):
            item.add_marker("slice")


def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> LoadScopeScheduling | None:
    return _UnitScheduling(config, log) if config.getoption("dist") == "load" else None
