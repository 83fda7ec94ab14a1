"""Tests/canaries, with a stand-in for the simulator."""

import os
import shutil
import subprocess

import pytest

from Support import ROOT

SIMULATE = """#!/bin/sh
case "$*" in
--canaries) printf 'fresh\\nstale\\n' ;;
*broken) echo "canary broken: fails without the bug too"; exit 1 ;;
*crashing) exit 64 ;;
*fresh) echo "canary fresh: found with seed 1" ;;
*"stale --seeds"* | *"broken --seeds"* | *"crashing --seeds"*) echo "canary $5: found with seed 7" ;;
*) exit 1 ;;
esac
"""
TABLE = "fresh 1 voters=1\nstale 2 voters=1\n"


@pytest.fixture
def canaries(tmp_path):
    shutil.copy(ROOT / "Tests/canaries", tmp_path)
    (tmp_path / "canaries.txt").write_text(TABLE)
    (tmp_path / "simulate").write_text(SIMULATE)
    os.chmod(tmp_path / "simulate", 0o755)
    return lambda words: subprocess.run(
        ["./canaries", *words.split()], cwd=tmp_path, capture_output=True, text=True, check=False
    )


def test_a_stale_seed_is_replaced_for_the_run_and_stored_on_request(canaries, tmp_path):
    done = canaries("./simulate")
    assert done.returncode == 0 and done.stdout.count("NOTE: ") == 1 and "found with seed 7" in done.stdout
    assert (tmp_path / "canaries.txt").read_text() == TABLE
    assert canaries("--search ./simulate").returncode == 0
    assert (tmp_path / "canaries.txt").read_text() == TABLE.replace("stale 2", "stale 7")


@pytest.mark.parametrize("name", ["hidden", "broken", "crashing"])
def test_a_bug_that_no_seed_finds_and_a_seed_that_fails_without_it_are_failures(canaries, name):
    assert canaries(f"./simulate fresh {name}").returncode == 1
