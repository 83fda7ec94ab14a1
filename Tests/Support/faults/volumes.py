"""Backups and restores of a broker's log directory."""

import hashlib
import os
import re
import shutil
import subprocess
from pathlib import Path

from Support.ensemble import NeedletailServer


def directory_id(server: NeedletailServer) -> str:
    return re.findall(r"^directory\.id=(.*)$", (server.log_dirs[0] / "meta.properties").read_text(), re.MULTILINE)[0]


def back_up(server: NeedletailServer) -> Path:
    """Copies the log directory. A running broker is frozen meanwhile, which makes the copy a live snapshot."""
    backup = server.directory / "backup"
    if server.is_alive():
        server.pause()
        os.waitid(os.P_PID, server.pid, os.WSTOPPED)
    subprocess.run(["cp", "-a", "--sparse=always", server.log_dirs[0], backup], check=True)
    if server.is_alive():
        server.resume()
    return backup


def restore(server: NeedletailServer, backup: Path) -> None:
    """A file-level restore: every file has a new inode."""
    server.wipe()
    backup.rename(server.log_dirs[0])


def roll_back(server: NeedletailServer, backup: Path) -> None:
    """Imitates a block-level restore: files keep their inodes and birth times."""
    data = server.log_dirs[0]
    assert _digests(data) != _digests(backup), "nothing has changed since the backup"
    for path in sorted(data.rglob("*"), reverse=True):
        if not (backup / path.relative_to(data)).exists():
            path.rmdir() if path.is_dir() else path.unlink()
    shutil.copytree(backup, data, dirs_exist_ok=True)
    shutil.rmtree(backup)


def _digests(directory: Path) -> dict[Path, str]:
    return {path.relative_to(directory): digest for path, (_, digest) in fingerprint(directory).items()}


def fingerprint(directory: Path) -> dict[Path, tuple[int, str]]:
    """Changes with any write to the directory, including a file that is created and deleted again."""
    return {
        path: (path.stat().st_mtime_ns, hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else "")
        for path in [directory, *directory.rglob("*")]
    }


def lose_page_cache(server: NeedletailServer, topic: str) -> None:
    """Leaves a killed broker's files as a power loss can: without the topic's records, and from an earlier boot."""
    min(server.partition_directory(topic).glob("*.log")).write_bytes(b"")
    for directory in server.log_dirs:
        (directory / ".page-cache").write_text("an earlier boot")
