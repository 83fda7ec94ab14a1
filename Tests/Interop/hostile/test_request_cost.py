"""Limits on the work that three brokers do for one request. `bench/run request-cost` prints the details."""

import json
import os
import subprocess
import sys

import pytest

from Support.broker import ROOT

# The counts repeat within about 10%. Lower a limit when a change lowers its count.
LIMITS = {
    "single": {"allocations": 32, "system calls": 35},
    "keyed": {"allocations": 22, "system calls": 25},
    "wide": {"allocations": 45, "system calls": 34},
}
# From Linux 6.15 on, the loops wait in io_uring, and one call does more.
RING_CALLS = {"single": 22, "keyed": 15, "wide": 28}


def is_within_limits(load, figures):
    limits = LIMITS[load] | ({"system calls": RING_CALLS[load]} if figures["polls"] < 2 else {})
    return all(0 < figures[name] <= limit for name, limit in limits.items())


def count(loads, saved):
    words = f"request-cost --count libc --loops 2 --steps 200 --loads {','.join(loads)} --json"
    environment = os.environ | {"PYTHONPATH": str(ROOT / "bench"), "KAFKA_HOME": ""}
    subprocess.run([sys.executable, "-m", "runner", *words.split(), saved], env=environment, check=True)
    return {row["case"].split(",")[0]: row["figures"] for row in map(json.loads, saved.read_text().splitlines())}


def test_requests_stay_within_their_limits(tmp_path):
    """An overloaded machine adds periodic work and second fetches, so a load that is over a limit gets new brokers."""
    loads = list(LIMITS)
    for attempt in range(3):
        counts = count(loads, tmp_path / f"{attempt}.json")
        if any(not figures["io_uring calls"] and figures["file calls"] > 1 for figures in counts.values()):
            pytest.skip("without io_uring, the journal's writes take another path")
        loads = [load for load in loads if not is_within_limits(load, counts[load])]
        if not loads:
            break
    assert not loads, {load: counts[load] for load in loads}
