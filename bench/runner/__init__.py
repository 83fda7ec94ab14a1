"""The implementation of bench/run. It starts servers and injects faults with the fixtures of Tests/Interop."""

import sys
from pathlib import Path

BENCH = Path(__file__).resolve().parents[1]
# First, because some scripts in bench have the names of fixtures.
sys.path.insert(0, str(BENCH.parent / "Tests/Interop"))
