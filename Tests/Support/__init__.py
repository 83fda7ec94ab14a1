"""Servers, clients, proxies, faults and models, for Tests/Interop and bench. Its parent must be on Python's path."""

import os
from pathlib import Path

ROOT: Path = Path(__file__).resolve().parents[2]

# Several modules run themselves as child processes, which import this package too.
_paths = [*os.environ.get("PYTHONPATH", "").split(os.pathsep), str(ROOT / "Tests")]
os.environ["PYTHONPATH"] = os.pathsep.join(dict.fromkeys(filter(None, _paths)))
