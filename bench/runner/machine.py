"""Measurements of this machine and its processes."""

import os
import platform
import re
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

from runner.table import Figures, latencies


def output(*words: object, allow_failure: bool = False) -> str:
    """Runs a command. With `allow_failure`, it only has to print something."""
    command = [str(word) for word in words]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode and not (allow_failure and done.stdout):
        raise RuntimeError(f"{' '.join(command)} exited with status {done.returncode}:\n{done.stderr or done.stdout}")
    return done.stdout


def command_cost(*words: object) -> tuple[float, float, float]:
    """Runs a command, and returns its elapsed seconds, CPU seconds and peak resident MB."""
    def sample() -> None:  # ru_maxrss would include the memory of this process, from which the command was forked.
        with suppress(OSError, IndexError):
            peaks.append(proc_field(f"{process.pid}/status", "VmHWM"))

    began, peaks = time.monotonic(), [0]
    with background(*words) as process, repeating(sample, 0.05):
        _, code, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(code)
    if process.returncode:
        raise RuntimeError(f"{process.args!r} exited with status {process.returncode}")
    return time.monotonic() - began, usage.ru_utime + usage.ru_stime, peaks[-1] * 1024 / 1e6


@contextmanager
def background(*words: object, piped: bool = False, stderr: IO[str] | None = None) -> Iterator[subprocess.Popen[str]]:
    """Kills the process at the end of the block."""
    stream = subprocess.PIPE if piped else subprocess.DEVNULL
    with subprocess.Popen(list(map(str, words)), stdin=stream, stdout=stream, stderr=stderr, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


@contextmanager
def repeating(step: Callable[[], object], pause: float = 0) -> Iterator[None]:
    """Calls `step` on a thread, at least once, until the end of the block. Its exception is raised there."""
    stop = threading.Event()

    def repeat() -> None:
        step()
        while not stop.wait(pause):
            step()

    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(repeat)
        try:
            yield
        finally:
            stop.set()
        future.result()


def timed(work: Callable[..., object], *arguments: object) -> float:
    began = time.monotonic()
    work(*arguments)
    return time.monotonic() - began


def during(seconds: float) -> Iterator[int]:
    """Counts from 0 until the time is up."""
    count, end = 0, time.monotonic() + seconds
    while count == 0 or time.monotonic() < end:
        yield count
        count += 1


def proc_field(path: str | Path, name: str) -> int:
    return int(re.findall(rf"^{name}:\s*(\d+)", Path("/proc", path).read_text(), re.MULTILINE)[0])


def cpu_seconds(pid: int) -> float:
    return time.clock_gettime(~pid << 3 | 2)  # The id that clock_getcpuclockid(3) returns.


def compiler_seconds(pid: int) -> float:
    """The CPU time of a JVM's JIT compilers."""
    total = 0.0
    for task in Path(f"/proc/{pid}/task").iterdir():
        with suppress(OSError):  # The thread has exited.
            if re.match("C[12] Compiler", (task / "comm").read_text()):
                total += int((task / "schedstat").read_text().split()[0]) / 1e9
    return total


def cpu_ticks() -> list[int]:
    """Summed over the cores: user, nice, system, idle, iowait, irq, softirq and steal."""
    return [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]


def steal_percent(since: list[int]) -> float:
    """The share of time in which a virtual machine's cores waited for their host."""
    ticks = [after - before for before, after in zip(since, cpu_ticks(), strict=True)]
    return 100 * ticks[-1] / max(1, sum(ticks))


def idle_seconds() -> float:
    """The mean over the cores, including waits for I/O."""
    return sum(cpu_ticks()[3:5]) / os.sysconf("SC_CLK_TCK") / (os.cpu_count() or 1)


def device_bytes(directory: Path) -> tuple[int, int]:
    """Bytes read and written by all processes, or zeros without a block device."""
    device = directory.stat().st_dev
    with suppress(FileNotFoundError):
        fields = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()
        return int(fields[2]) * 512, int(fields[6]) * 512
    return 0, 0


def fill_page_cache(path: Path) -> None:
    """Reads a sparse file until no memory is free. A virtual machine fills free memory several times more slowly
    than it reuses cached pages, which would flatter direct I/O.
    """
    total, buffer = proc_field("meminfo", "MemTotal") * 1024, memoryview(bytearray(32 << 20))
    with path.open("a+b", buffering=0) as ballast:
        ballast.truncate(total)
        ballast.seek(0)
        for _ in range(total // len(buffer)):  # Under a memory limit, the machine always has free memory.
            if proc_field("meminfo", "MemFree") * 1024 < total // 50:
                return
            os.readv(ballast.fileno(), [buffer])


def fsync_loop(directory: Path, seconds: float, period: float = 0) -> Figures:
    return latencies(fsync_waits(directory, seconds, period))


def fsync_waits(directory: Path, seconds: float, period: float, start: float | None = None) -> list[float]:
    """Durable overwrites of 16 KiB. With a period, each counts from when it was due, as a record does."""
    block, waits = os.urandom(16 << 10), []
    with tempfile.TemporaryFile(dir=directory, buffering=0) as file:
        file.write(block)
        os.fsync(file)
        start = start or time.monotonic()
        for index in during(seconds):
            due = start + index * period if period else time.monotonic()
            if (early := due - time.monotonic()) > 0:
                time.sleep(early)
            os.pwrite(file.fileno(), block, 0)
            os.fdatasync(file)
            waits.append(time.monotonic() - due)
    return waits


def hardware(directory: Path) -> str:
    model = [*re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text()), platform.machine()][0]
    memory, files = proc_field("meminfo", "MemTotal") / 2**20, output("df", "--output=fstype", directory).split()[-1]
    kernel = platform.release().split("-")[0]
    return f"{len(os.sched_getaffinity(0))} cores of {model}, {memory:.0f} GiB of memory, {files}, Linux {kernel}"
