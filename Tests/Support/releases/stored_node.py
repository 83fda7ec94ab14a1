"""Writes an archive in StoredNodes/: the directory of a node that `cluster init` has set up, with its throwaway keys.

    NEEDLETAIL=BINARY PYTHONPATH=Tests .venv/bin/python Tests/Support/releases/stored_node.py RELEASE

The cluster has had a second node, which was removed, and has the topic `kept` with one record.
"""

import sys
import tarfile
import tempfile
from pathlib import Path

from Support.broker import eventually
from Support.servers.joined_nodes import Machine

NODES = Path(__file__).with_name("StoredNodes")
CLIENT_FILE = "admin.properties"


def placeholders(machine: Machine) -> dict[str, str]:
    return {"@DIRECTORY@": str(machine.node)} | {f":@PORT{n}@": f":{machine.port + n}" for n in range(4)}


def rewrite(machine: Machine, replacements: dict[str, str]) -> None:
    for path in machine.config, machine.node / CLIENT_FILE:
        text = path.read_text()
        for old, new in replacements.items():
            text = text.replace(old, new)
        path.write_text(text)


def unpack(archive: Path, machine: Machine) -> None:
    with tarfile.open(archive) as tar:
        tar.extractall(machine.node)
    rewrite(machine, placeholders(machine))


def main(release: str) -> None:
    with tempfile.TemporaryDirectory() as directory:
        first, second = (Machine(Path(directory, name)) for name in ("first", "second"))
        first.properties["log.retention.ms"] = -1
        try:
            first.run(*first.init_command())
            first.tool("topic", "create", "kept", "-p", 1)
            first.tool("produce", "kept", stdin="record\n")
            second.run(*second.join_command(first, first.token)).stop()
            eventually(lambda: "unregistered" in first.remove("cluster", "unregister", 2, code=None), 30)
            first.tool("cluster", "snapshot")
            first.tool("cluster", "token", "create")
            first.stop()
        finally:
            first.kill()
            second.kill()
        rewrite(first, {value: name for name, value in placeholders(first).items()})
        NODES.mkdir(exist_ok=True)
        with tarfile.open(NODES / f"{release}.tar.xz", "x:xz") as tar:
            tar.add(first.node, ".")


if __name__ == "__main__":
    main(*sys.argv[1:])
