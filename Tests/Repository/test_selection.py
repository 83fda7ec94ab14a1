"""Every test belongs to a stage of Tests/run."""

import re
import subprocess
import sys

import pytest

from Support import ROOT
from Support.selection import PATTERNS, markers_of, matches, slice_of

TESTS = ROOT / "Tests"


def collect(*arguments):
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", *arguments]
    return [line for line in subprocess.check_output(command, cwd=TESTS, text=True).splitlines() if "::" in line]


def stages_of(*arguments):
    return set(subprocess.check_output([TESTS / "run", "--dry-run", *arguments], text=True).split())


@pytest.fixture(scope="module")
def tests():
    return collect("Interop")


def test_every_python_test_is_in_an_area_or_in_the_repository_stage(tests):
    files = [file for top in ("Tests", "bench", "config") for file in (ROOT / top).rglob("*.py")]
    with_tests = {file for file in files if re.search(r"(?m)^ *def test_", file.read_text())}
    assert with_tests == {TESTS / test.partition("::")[0] for test in tests} | set(TESTS.glob("Repository/test_*.py"))
    assert {test.split("/")[1] for test in tests} <= stages_of("qualify")


def test_every_swift_test_is_in_a_test_target():
    targets = {TESTS / path for path in re.findall(r'Module\("([\w/]+Tests)"', (ROOT / "Package.swift").read_text())}
    files = [file for file in TESTS.rglob("*.swift") if "@Test" in file.read_text()]
    assert files and [file for file in files if targets.isdisjoint(file.parents)] == []


def test_every_stage_belongs_to_one_of_the_three_commands():
    declared = set(re.findall(r"(?m)^(?:check|timed|area) +([a-z]+) ", (TESTS / "run").read_text()))
    assert len(declared) > 20 and declared <= stages_of() | stages_of("ci") | stages_of("qualify")
    # The stages of CI repeat parts of the areas.
    assert declared - stages_of("all") == {"optimized", "slice", "costs"}


def test_the_default_stages_need_only_the_debug_build_and_few_packages():
    setups = set(re.findall(r"(?m)^setup +(\w+)", (TESTS / "run").read_text()))
    assert stages_of() & setups == {"libraries", "clients", "python", "debug"}


def test_areas_narrow_the_qualification():
    assert stages_of("qualify", "mirror") == stages_of("mirror") < stages_of("qualify")
    assert stages_of("qualify", "--dry-run", "mirror") == stages_of("mirror")
    assert stages_of("qualify", "default") == stages_of("all")


def test_every_pattern_matches_a_test(tests):
    patterns = [pattern for listed in PATTERNS.values() for pattern in listed]
    assert [pattern for pattern in patterns if not any(matches(pattern, test) for test in tests)] == []


def test_a_new_test_with_its_own_servers_is_left_to_qualification():
    new = "Interop/protocol/test_admin.py::test_new"
    assert (markers_of(new), markers_of(new, starts_servers=True)) == ({"smoke"}, set())


def test_the_slices_cover_every_test(tests):
    assert {slice_of(test, 10) for test in tests} == set(range(1, 11))
    expected = [test for test in tests if test.startswith("Interop/mirror/") and slice_of(test, 2) == 2]
    assert collect("Interop/mirror", "--slice=2/2", "-m", "slice") == expected != []
