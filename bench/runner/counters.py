"""Counts what brokers do, with counters.c. It misses system calls that glibc makes internally, such as futex."""

import mmap
import platform
import re
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

from runner.machine import output, proc_field
from Support.ensemble import Ensemble

SYSTEM_CALLS = ["polls", "receives", "sends", "eventfd writes", "file calls", "io_uring calls", "other calls"]
RUNTIME = {
    "retains and releases": r"swift_(?:(?:bridgeObjectR|unownedR|r)(?:etain|elease)|unownedRetainStrong)(?:_n)?",
    "uniqueness checks": r"swift_isUniquelyReferenced_nonNull_native",
    "exclusivity checks": r"swift_beginAccess",
    "metadata lookups": r"swift_get(?:GenericMetadata|WitnessTable|Associated(?:Type|Conformance)Witness)",
    "dynamic casts": r"swift_dynamicCast",
    "SipHash runs": r"\$ss6HasherV(?:9_finalizeSiyF|8finalizeSiyF|5_hash4seed.*FZ)",
    "checksummed bytes": r"checksums_crc32c",
}
LIBC = [*SYSTEM_CALLS, "allocations", "memcpy bytes", "clock reads"]
SLOTS = [*LIBC, *RUNTIME, "slow since"]
LEVELS = ("libc", "runtime", "instructions")


class Counters:
    """Create it before the cluster starts. The level `runtime` needs an unstripped x86-64 build."""

    def __init__(self, cluster: Ensemble, program: Path, level: str, slowdown: int) -> None:
        self._cluster, self._level, self._slots = cluster, level, list[memoryview]()
        symbols = output("nm", "-p", program) if level == "runtime" and platform.machine() == "x86_64" else ""
        functions = {address: name for name, pattern in RUNTIME.items()
                     for address in re.findall(rf"\n(\w+) [tT] {pattern}(?=\n)", symbols)}
        self._names = [name for name in SLOTS if name in LIBC or name in functions.values()]
        text = [int(address, 16) for address in re.findall(r"\n(\w+) [tT] ", symbols)] or [0]
        start, library = min(text) & -mmap.PAGESIZE, cluster.directory / "counters.so"
        output("cc", "-O1", "-w", "-fno-builtin", "-fno-strict-aliasing", "-shared", "-fPIC", "-o", library,
               "-DSLOTS=" + ",".join(SLOTS).upper().replace(" ", "_"), f"-DSLOWDOWN={slowdown}",
               f"-DUNDER_VALGRIND={int(level == 'instructions')}",
               "-DFUNCTIONS=" + ",".join(f"{{0x{at}, {SLOTS.index(name)}}}" for at, name in functions.items()),
               f"-DTEXT_START={start}", f"-DTEXT_BYTES={max(text) - start}", Path(__file__).with_suffix(".c"), "-ldl")
        for server in cluster.servers:
            with (server.directory / "counters").open("w+b") as file:
                file.truncate(8 * len(SLOTS))
                self._slots.append(memoryview(mmap.mmap(file.fileno(), 0)).cast("q"))
            server.prefix = ["env", f"LD_PRELOAD={library}", f"COUNTERS_FILE={file.name}"]
            if level == "instructions":
                server.prefix += ["valgrind", "--tool=callgrind", f"--callgrind-out-file={server.directory}/profile",
                                  f"--vgdb-prefix={server.directory}/vgdb"]

    def slow_clocks(self) -> None:
        now = time.monotonic_ns()
        for slots in self._slots:
            slots[SLOTS.index("slow since")] = now

    def read(self) -> dict[str, int]:
        """The sums over the brokers since their start."""
        if self._level == "instructions":
            reports = "".join(output("vgdb", f"--vgdb-prefix={s.directory}/vgdb", f"--pid={s.pid}", "status internal")
                              for s in self._cluster.servers)
            return {"instructions": sum(map(int, re.findall(r"\nevents-\d+: (\d+)", reports)))}
        counts = Counter({name: sum(slots[SLOTS.index(name)] for slots in self._slots) for name in self._names})
        for task in (task for server in self._cluster.servers for task in Path(f"/proc/{server.pid}/task").iterdir()):
            with suppress(OSError):  # The thread has exited.
                if (task / "comm").read_text().startswith("loop-"):
                    counts["loop wake-ups"] += proc_field(task / "status", "voluntary_ctxt_switches")
                    counts["disk bytes"] += proc_field(task / "io", "write_bytes")
        return {"system calls": sum(counts[name] for name in SYSTEM_CALLS), **counts}
