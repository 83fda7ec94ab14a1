"""The implementation of bench/run. It starts servers and injects faults with the package Tests/Support."""

import sys
from pathlib import Path

BENCH = Path(__file__).resolve().parents[1]
sys.path.append(str(BENCH.parent / "Tests"))
