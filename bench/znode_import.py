#!/usr/bin/env python3
"""Times `needletail znode import` of a ZooKeeper snapshot, and `znode export` of the result. Prints Markdown.

    NEEDLETAIL=.build-release/release/needletail .venv/bin/python bench/znode_import.py

Znodes hold 100 bytes, and 1,000 share a parent. The aim is a million in 60 s. Run it on an idle machine.
"""

import argparse
import resource
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "Tests" / "Interop"))

from broker import needletail
from ensemble import Ensemble
from zookeeper_files import create, log, snapshot, znode


def seconds(command: str, path: Path, hosts: str) -> float:
    start = time.monotonic()
    done = needletail("znode", command, str(path), "-z", hosts, timeout=1200)
    if done.returncode != 0:
        sys.exit(done.stderr)
    return time.monotonic() - start


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--znodes", type=int, default=1_000_000)
    parser.add_argument("--brokers", type=int, default=3)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        paths = (f"/d{n // 1000}" + (f"/n{n:010}" if n % 1000 else "") for n in range(options.znodes - 1))
        (directory / "snapshot.1").write_bytes(snapshot(znode(path, 1, bytes(100)) for path in paths))
        (directory / "log.2").write_bytes(log(create(2, "/last")))
        with closing(Ensemble(directory / "cluster", options.brokers, reference=False)) as cluster:
            cluster.start()
            imported = seconds("import", directory, cluster.hosts)
            exported = seconds("export", directory / "backup", cluster.hosts)
            mebibytes = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss >> 10
    print("| znodes | brokers | import | export | the command's peak memory |\n| --- | --- | --- | --- | --- |")
    print(f"| {options.znodes:,} | {options.brokers} | {imported:.1f} s | {exported:.1f} s | {mebibytes} MiB |")


if __name__ == "__main__":
    main()
