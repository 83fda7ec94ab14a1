"""Brokers on modelled volumes."""

import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Self

from runner import machine
from runner.launcher import Side
from runner.run import Run, Unavailable
from runner.table import Figures
from runner.target import Target
from Support.ensemble import Ensemble
from Support.faults.modelled_volume import PROFILES, ModelledVolume, VolumeUnavailable, modelled_volume

# A real volume is much larger, and would stay far above the default limits of free space.
PROPERTIES = {"log.retention.check.interval.ms": 1000, "log.dir.throttle.free.bytes": 64 << 20}
SPARE_MEMORY = 3 << 30


class Meter:
    """After a `with` block, it has the block's duration and the mean traffic of the volumes."""

    def __init__(self, volumes: Sequence[ModelledVolume]) -> None:
        self._volumes = volumes
        self.seconds = self.read_bytes = self.written_bytes = self.operations = 0.0

    def __enter__(self) -> Self:
        self._before = self._read()
        return self

    def __exit__(self, *_: object) -> None:
        changes = (last - first for first, last in zip(self._before, self._read(), strict=True))
        self.seconds, self.read_bytes, self.written_bytes, self.operations = changes

    def _read(self) -> list[float]:
        usages = [volume.usage() for volume in self._volumes]
        return [time.monotonic(), *(sum(counts) / len(usages) for counts in zip(*usages, strict=True))]


class VolumeSet:
    """One volume for each broker of a cluster. The sides share them, because memory is short, and take turns."""

    def __init__(self, run: Run, profile: str, brokers: int, file_system: str) -> None:
        """The volumes and their brokers last until `run` closes."""
        self.label, self.bandwidth = f"{profile} model", PROFILES[profile].bytes_per_second
        self._run, self._size = run, run.pick(8 if brokers == 1 else 4, 2) << 30
        needed = brokers * self._size + SPARE_MEMORY
        if not run.options.is_smoke and machine.proc_field("meminfo", "MemAvailable") * 1024 < needed:
            raise Unavailable(f"the modelled volumes and their brokers need {needed >> 30} GiB of available memory")
        self._volumes: list[ModelledVolume] = []
        try:
            for _ in range(brokers):
                volume = modelled_volume(profile, self._size, file_system, run.pick(True, False), run.directory)
                self._volumes.append(run.enter_context(volume))
        except VolumeUnavailable as reason:
            raise Unavailable(reason) from None

    def start(self, sides: Sequence[Side]) -> list[Target]:
        targets = []
        for side in sides:
            cluster = Ensemble(self._run.new_directory(), len(self._volumes), reference=False)
            for server, volume in zip(cluster.servers, self._volumes, strict=True):
                (data := volume.path / cluster.directory.name).mkdir()
                server.log_dirs[0].symlink_to(data)
            targets.append(self._run.start(cluster, side, PROPERTIES | self._run.steady_roles))
        return targets

    def retention(self, partitions: int) -> dict[str, int]:
        """Topic properties that use up to 3/8 of a volume, and keep a segment until it has been written back."""
        return {"segment.bytes": min(1 << 30, self._size // 4 // partitions),
                "retention.bytes": self._size // 8 // partitions}

    def percent(self, bytes_per_second: float) -> float:
        return 100 * bytes_per_second / self.bandwidth

    def write_latency(self) -> Figures:
        """Of durable 16 KiB overwrites, one at a time."""
        self.sync()
        return machine.fsync_loop(self._volumes[0].path, self._run.pick(1, 0.05))

    def replicated_write_latency(self, seconds: float, rate: int) -> Figures:
        """Of the same writes at a fixed rate, on all volumes at once. Each counts until the slowest has it."""
        self.sync()
        start = time.monotonic() + 0.1
        with ThreadPoolExecutor(len(self._volumes)) as pool:
            waits = pool.map(lambda volume: machine.fsync_waits(volume.path, seconds, 1 / rate, start), self._volumes)
            return machine.latencies([max(each) for each in zip(*waits, strict=False)])

    def sync(self) -> None:
        for volume in self._volumes:
            volume.sync()

    def meter(self) -> Meter:
        return Meter(self._volumes)


def volume_sets(run: Run, profiles: Sequence[str], brokers: int, file_system: str) -> Iterator[VolumeSet]:
    """Removes each profile's brokers and volumes before it creates the next."""
    for profile in profiles:
        with run.enter_context(Run(run.options, run.table)) as inner:
            yield VolumeSet(inner, profile, brokers, file_system)
