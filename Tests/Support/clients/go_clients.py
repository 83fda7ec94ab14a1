"""Sarama and kafka-go, through the program in Tests/Interop/go/driver. Run this file to build it in .build/go.

Debian 12's versions are too old, so the libraries and the compiler are unpacked from a later release. The libraries
are source code and the compiler is linked statically, so they need nothing else of that release.
"""

import fcntl
import functools
import json
import os
import platform
import re
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, Self

from Support.broker import ROOT, eventually
from Support.deadlines import scaled
from Support.faults.isolation import run
from Support.packaging.debian_root import mirror

RELEASE = "forky"
PACKAGES = ["golang-go", "golang-github-ibm-sarama-dev", "golang-github-segmentio-kafka-go-dev"]
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
BUILD = ROOT / ".build" / "go"


@functools.cache
def build_driver() -> Path:
    """Go's build cache makes this quick when nothing has changed."""
    BUILD.mkdir(parents=True, exist_ok=True)
    root, program = BUILD / RELEASE, BUILD / "driver"
    with open(BUILD / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not root.exists():
            _unpack(root)
        (toolchain,) = root.glob("usr/lib/go-*")
        environment = os.environ | {
            "GOROOT": str(toolchain),
            "GOPATH": str(root / "usr/share/gocode"),
            "GOCACHE": str(BUILD / "cache"),
            "GO111MODULE": "off",
            "GOTOOLCHAIN": "local",
            "GOENV": "off",
            "GOFLAGS": "",
            "CGO_ENABLED": "0",
        }
        sources = sorted((ROOT / "Tests/Interop/go/driver").glob("*.go"))
        run(toolchain / "bin/go", "build", "-o", program, *sources, env=environment, timeout=1200)
    return program


def _unpack(root: Path) -> None:
    """apt verifies the signatures. It has the host's mirror and proxies, but its own state and no hooks."""
    work = root.with_suffix(".partial")
    shutil.rmtree(work, ignore_errors=True)
    for name in ("lists", "archives"):
        (work / name / "partial").mkdir(parents=True)
    address = mirror(platform.freedesktop_os_release()["VERSION_CODENAME"])
    (work / "sources.list").write_text(f"deb [signed-by={KEYRING} target=Packages] {address} {RELEASE} main\n")
    (work / "status").touch()
    (work / "apt.conf").write_text(
        "#clear APT::Update;\n#clear APT::Default-Release;\n#clear DPkg;\n"
        f'Dir::State "{work}"; Dir::State::status "{work}/status"; Dir::Cache "{work}"; Dir::Log "{work}";\n'
        f'Dir::Etc {{ sourcelist "{work}/sources.list"; sourceparts "/dev/null"; }};\n'
        'Dir::Etc { preferences "/dev/null"; preferencesparts "/dev/null"; };\n'
    )
    apt = ["apt-get", "--config-file", str(work / "apt.conf"), "--yes"]
    run(*apt, "update", "--error-on=any", timeout=300)
    run(*apt, "install", "--download-only", "--no-install-recommends", *PACKAGES, timeout=900)
    wanted = re.compile(r"golang-.*-(dev|go|src)_")
    archives = sorted(path for path in (work / "archives").iterdir() if wanted.match(path.name))
    for archive in archives:
        run("dpkg-deb", "--extract", archive, work / "root", timeout=300)
    (work / "root/versions.txt").write_text("".join(f"{archive.stem}\n" for archive in archives))
    (work / "root").rename(root)
    shutil.rmtree(work)


class Delivery(NamedTuple):
    partition: int
    offset: int
    key: str
    # Empty for a tombstone.
    value: str


class RunningConsumer:
    """A driver's `consume` command. Leaving the `with` block kills it."""

    def __init__(self, command: list[str]) -> None:
        self._directory = Path(tempfile.mkdtemp(prefix="needletail-go-"))
        with open(self._directory / "out", "w") as output, open(self._directory / "log", "w") as log:
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output, stderr=log)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.communicate()
        print(self._log())
        shutil.rmtree(self._directory)

    def delivered(self) -> list[Delivery]:
        assert not self._process.poll(), f"the consumer crashed: {self._log()}"
        lines = (self._directory / "out").read_text().split("\n")[:-1]
        return [Delivery(*json.loads(line)) for line in lines]

    def expect(self, records: list[Delivery], timeout: float = 20) -> None:
        """Since its start, the consumer must deliver exactly these records, in order within each partition."""
        eventually(lambda: len(self.delivered()) >= len(records), timeout, what=f"{len(records)} records")
        found = sorted(self.delivered(), key=lambda record: record.partition)
        assert found == sorted(records), f"delivered {len(found)} records, expected {len(records)}: {found[:12]}"

    def stop(self) -> list[Delivery]:
        """A group member commits and leaves."""
        self._process.communicate(timeout=scaled(30))
        return self.delivered()

    def _log(self) -> str:
        return (self._directory / "log").read_text(errors="replace")[-3000:]


@dataclass(frozen=True)
class GoClient:
    """Keyword arguments are the driver's flags."""

    program: Path
    name: str
    bootstrap: str

    def run(self, action: str, topic: str, lines: list[str] | None = None, **flags: object) -> str:
        stdin = "".join(f"{line}\n" for line in lines or [])
        return run(*self._command(action, topic, flags), stdin=stdin, timeout=scaled(60))

    def consume(self, topic: str, **flags: object) -> RunningConsumer:
        return RunningConsumer(self._command("consume", topic, flags))

    def _command(self, action: str, topic: str, flags: dict[str, object]) -> list[str]:
        flags = {"client": self.name, "bootstrap": self.bootstrap, "topic": topic} | flags
        return [str(self.program), *(f"-{name}={value}" for name, value in flags.items()), action]


if __name__ == "__main__":
    build_driver()
