"""A real file system on a model of a network volume, with limited bandwidth and operations, and a fixed latency.

The device is a loop device over modelled_disk.c, which keeps its image in memory. It has no volatile cache. An
operation carries up to 256 KiB, and an idle volume saves up 50 ms of its limits. A real volume differs: it can merge
adjacent writes, its latency varies, and it uses none of the machine's CPU.

A child process in its own session mounts the volume, and removes it when its standard input closes. The cleanup
therefore also happens if the caller is interrupted or killed.
"""

import errno
import fcntl
import json
import os
import shutil
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import astuple, dataclass
from pathlib import Path
from typing import NamedTuple

from Support.faults.mounts import unmount_everywhere

# Without a limit, the page cache of a large machine absorbs a whole run, and retention deletes it unwritten.
DIRTY_BYTES = int(os.environ.get("VOLUME_DIRTY_MIB", "256")) << 20
# Roughly what the loop device and FUSE add to each request.
OVERHEAD_SECONDS = 0.0001
# EXT4_IOC_SHUTDOWN and XFS_IOC_GOINGDOWN, with the flag that flushes neither data nor the file system's log.
SHUTDOWN = (0x8004587D, struct.pack("I", 2))
COUNTERS = struct.Struct("3Q")
# Nothing is left to initialize in the background.
MKFS_OPTIONS = {"xfs": ["-K"], "ext4": ["-m0", "-i65536", "-Enodiscard,lazy_itable_init=0,lazy_journal_init=0"]}


@dataclass(frozen=True)
class Profile:
    bytes_per_second: int
    operations_per_second: int
    latency_seconds: float


# gp3 has the default limits of AWS's volume type of that name.
PROFILES = {"gp3": Profile(125 << 20, 3000, 0.0012), "slow": Profile(100_000_000, 500, 0.005)}


class Usage(NamedTuple):
    read_bytes: int
    written_bytes: int
    operations: int


class VolumeUnavailable(Exception):
    """This machine cannot provide a modelled volume."""


@dataclass(frozen=True)
class ModelledVolume:
    path: Path
    profile: Profile

    def usage(self) -> Usage:
        """What the model has counted against its limits since it started."""
        return Usage(*COUNTERS.unpack(self.path.with_name("counters").read_bytes()))

    def sync(self) -> None:
        _run("sync", "--file-system", self.path)

    def cut_power(self) -> None:
        """Nothing reaches the device any more, and every call fails until `remount`."""
        assert self.path.is_mount()
        descriptor = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(descriptor, *SHUTDOWN)
        finally:
            os.close(descriptor)

    def remount(self) -> None:
        """Empties the page cache. No process may be using the volume."""
        rows = (line.split() for line in Path("/proc/self/mounts").read_text().splitlines())
        device, file_system = next((row[0], row[2]) for row in rows if row[1] == str(self.path))
        unmount_everywhere(self.path, lambda: _is_unused(device))
        _run("mount", "-t", file_system, device, self.path)


@contextmanager
def modelled_volume(profile: str | Profile = "gp3", size: int = 1 << 30, file_system: str = "xfs",
                    populate: bool = False, parent: Path | None = None) -> Iterator[ModelledVolume]:
    """`populate` allocates the image beforehand, so that page faults do not add to the latency."""
    _check_machine(file_system)
    limits = PROFILES[profile] if isinstance(profile, str) else profile
    command = [sys.executable, "-m", "Support.faults.modelled_volume", json.dumps(astuple(limits)), str(size),
               file_system, str(int(populate)), str(parent or tempfile.gettempdir())]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          start_new_session=True) as child:
        assert child.stdin and child.stdout
        try:
            status, _, text = child.stdout.readline().rstrip("\n").partition(" ")
            if status == "unavailable":
                raise VolumeUnavailable(text)
            if status != "mounted":
                raise RuntimeError("cannot create a modelled volume; the cause is on standard error")
            yield ModelledVolume(Path(text), limits)
        finally:
            child.stdin.close()
            child.wait()


def _check_machine(file_system: str) -> None:
    if os.geteuid() != 0:
        raise VolumeUnavailable("a modelled volume needs root")
    for device in "/dev/fuse", "/dev/loop-control":
        if not os.path.exists(device):
            raise VolumeUnavailable(f"a modelled volume needs {device}")
    programs = ("cc", "pkg-config", "losetup", f"mkfs.{file_system}")
    if missing := [program for program in programs if not shutil.which(program)]:
        raise VolumeUnavailable(f"install {' and '.join(missing)}")
    if subprocess.run(["pkg-config", "--atleast-version=3.12", "fuse3"], check=False).returncode:
        raise VolumeUnavailable("install libfuse3-dev 3.12 or later")


def _run(*words: object) -> str:
    return subprocess.run(list(map(str, words)), check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def _is_unused(device: str) -> bool:
    try:
        os.close(os.open(device, os.O_RDONLY | os.O_EXCL))
    except OSError as error:
        if error.errno != errno.EBUSY:
            raise
        return False
    return True


def _unmount(path: Path) -> None:
    """If a process still uses it, the kernel finishes when that process exits."""
    _run("umount", "--lazy", path)


def _await_exit(server: subprocess.Popen[bytes]) -> None:
    with suppress(subprocess.TimeoutExpired):  # Killing it would fail the writes of the volume's last user.
        server.wait(10)


def _serve_image(stack: ExitStack, root: Path, profile: Profile, size: int, populate: bool) -> Path:
    program, image, counters = root / "modelled_disk", root / "image", root / "counters"
    flags = _run("pkg-config", "--cflags", "--libs", "fuse3").split()
    _run("cc", "-O2", "-o", program, Path(__file__).with_name("modelled_disk.c"), *flags)
    image.touch()
    counters.write_bytes(bytes(COUNTERS.size))
    words = (program, image, counters, size, profile.bytes_per_second, profile.operations_per_second,
             profile.latency_seconds - OVERHEAD_SECONDS, int(populate))
    server = subprocess.Popen(list(map(str, words)), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
    stack.callback(_await_exit, server)
    while not image.stat().st_size:
        if server.poll() is not None:
            raise VolumeUnavailable("cannot mount a FUSE file system")
        time.sleep(0.01)
    stack.callback(_unmount, image)
    return image


def _attach(stack: ExitStack, image: Path) -> str:
    try:
        device = _run("losetup", "--find", "--show", "--direct-io=on", "--sector-size=4096", image)
    except subprocess.CalledProcessError:
        raise VolumeUnavailable("cannot attach a loop device") from None
    stack.callback(_run, "losetup", "--detach", device)
    settings = Path("/sys/block", Path(device).name)
    if not os.access(settings / "bdi/strict_limit", os.W_OK):
        raise VolumeUnavailable("a modelled volume needs Linux 6.2 or later, and a writable /sys")
    # These would outlast the attachment. The kernel stores max_bytes as a ratio.
    for name in "queue/write_cache", "bdi/strict_limit", "bdi/max_ratio_fine":
        stack.callback((settings / name).write_text, (settings / name).read_text())
    (settings / "queue/write_cache").write_text("write through")
    (settings / "bdi/strict_limit").write_text("1")
    if int((settings / "bdi/max_bytes").read_text()) > DIRTY_BYTES:
        (settings / "bdi/max_bytes").write_text(str(DIRTY_BYTES))
    return device


def _main(profile: str, size: str, file_system: str, populate: str, parent: str) -> None:
    with ExitStack() as stack:
        root = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="modelled-volume-", dir=parent))).resolve()
        try:
            limits = Profile(*json.loads(profile))
            device = _attach(stack, _serve_image(stack, root, limits, int(size), populate == "1"))
        except VolumeUnavailable as reason:
            return print("unavailable", reason, flush=True)
        (path := root / "volume").mkdir()
        _run(f"mkfs.{file_system}", "-q", *MKFS_OPTIONS[file_system], device)
        _run("mount", "-t", file_system, device, path)
        stack.callback(_unmount, path)
        with suppress(BrokenPipeError):  # The caller has exited.
            os.write(1, f"mounted {path}\n".encode())
        sys.stdin.read()


if __name__ == "__main__":
    _main(*sys.argv[1:])
