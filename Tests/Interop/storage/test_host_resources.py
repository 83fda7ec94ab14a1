"""The broker under the conditions of a container: few CPUs, little memory, overlayfs, no io_uring."""

import os
import re
import subprocess
from pathlib import Path

import pytest
from confluent_kafka.admin import ConfigResource

from Support.broker import eventually, needletail
from Support.clients.librdkafka import AdminClient
from Support.faults import syscall_filter
from Support.faults.isolation import needs_namespaces, with_mounts

MIB = 1 << 20


def threads(broker, name):
    names = [path.read_text() for path in Path(f"/proc/{broker.pid}/task").glob("*/comm")]
    return sum(each.startswith(name) for each in names)


def ready_field(broker, key):
    return int(re.search(rf"The broker is ready.* {re.escape(key)}=(\d+)", broker.log())[1])


def test_threads_follow_the_affinity_mask(make_broker):
    broker = make_broker(started=False)
    broker.prefix = ["taskset", "--cpu-list", str(min(os.sched_getaffinity(0)))]
    broker.start(60).stop(40)
    assert (ready_field(broker, "cpus"), ready_field(broker, "data.loops")) == (1, 1)


@needs_namespaces
def test_threads_and_memory_follow_the_cgroup_limits(make_broker, tmp_path):
    """Only the broker sees these limits: files in the place of the machine's cgroups, of either version."""
    limits = {
        "cpu.max": "50000 100000",
        "memory.max": 256 * MIB,
        "cpu.cfs_quota_us": 50000,
        "cpu.cfs_period_us": 100000,
        "memory.limit_in_bytes": 256 * MIB,
    }
    for name, value in limits.items():
        (tmp_path / name).write_text(f"{value}\n")
    points = re.findall(r"(?m)^\S+ (\S+) cgroup2? ", Path("/proc/self/mounts").read_text())
    if not points:
        pytest.skip("no cgroups are mounted")
    broker = make_broker(started=False, **{"log.cleaner.dedupe.buffer.size": 100 * MIB})
    broker.prefix = with_mounts(*(["--bind", tmp_path, point] for point in points))
    broker.start(60)

    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    [future] = admin.describe_configs([ConfigResource("broker", "1")]).values()
    configs = future.result(60)
    names = ["queued.max.request.bytes", "offsets.memory.max.bytes", "log.cleaner.dedupe.buffer.size"]
    assert [int(configs[name].value) for name in names] == [32 * MIB, 32 * MIB, 100 * MIB]
    assert threads(broker, "loop-") == 1
    broker.stop(40)
    assert (ready_field(broker, "cpus"), ready_field(broker, "memory.bytes")) == (1, 256 * MIB)


def test_a_denied_io_uring_is_logged_once_with_the_reason(make_broker):
    broker = make_broker(started=False, **{"num.network.threads": 3})
    broker.prefix = syscall_filter.prefix("no-io-uring")
    broker.start(60)
    for number in range(6):
        assert needletail("produce", "t", "-b", broker.bootstrap, stdin=f"{number}\n").returncode == 0
    assert needletail("consume", "t", "-b", broker.bootstrap).stdout.split() == list("012345")
    broker.stop(40)
    [line] = [line for line in broker.log().splitlines() if "io_uring is unavailable" in line]
    assert "seccomp" in line


@pytest.mark.parametrize("is_enabled", [True, False])
def test_a_property_turns_io_uring_off(make_broker, is_enabled):
    broker = make_broker(**{"io.uring.enable": str(is_enabled).lower()})
    assert needletail("produce", "t", "-b", broker.bootstrap, stdin="value\n").returncode == 0
    assert needletail("consume", "t", "-b", broker.bootstrap).stdout == "value\n"
    has_ring = "[io_uring]" in Path(f"/proc/{broker.pid}/maps").read_text()
    assert (has_ring or "io_uring is unavailable" in broker.log()) == is_enabled


@needs_namespaces
@pytest.mark.parametrize("has_cachestat", [True, False])
def test_on_overlayfs_only_cold_data_goes_to_the_page_pool(make_broker, tmp_path, has_cachestat):
    for name in ("lower", "upper", "work", "merged"):
        (tmp_path / name).mkdir()
    options = f"lowerdir={tmp_path}/lower,upperdir={tmp_path}/upper,workdir={tmp_path}/work"
    overlay = with_mounts(["-t", "overlay", "overlay", "-o", options, tmp_path / "merged"])
    if subprocess.run([*overlay, "true"], capture_output=True, check=False).returncode:
        pytest.skip("cannot mount overlayfs on the temporary directory")
    broker = make_broker(started=False, log_dirs=[tmp_path / "merged/data"])
    broker.prefix = overlay + ([] if has_cachestat else syscall_filter.prefix("no-cachestat"))
    records = ("x" * 100_000 + "\n") * 20
    assert needletail("produce", "t", "-b", broker.start(60).bootstrap, stdin=records).returncode == 0

    # These are the log's last batches. Older ones are read for their checksums, and so never cold when they are sent.
    def wakes_the_pool():
        def switches():
            texts = [(task / "status").read_text() for task in Path(f"/proc/{broker.pid}/task").iterdir()]
            pool = [text for text in texts if "\tpages-" in text]
            return sum(int(text.split("\nvoluntary_ctxt_switches:")[1].split()[0]) for text in pool)

        before = switches()
        assert needletail("consume", "t", "-b", broker.bootstrap).stdout == records
        return switches() > before

    [segment] = (tmp_path / "upper/data/t-0").glob("*.log")
    eventually(lambda: segment.stat().st_size > len(records), what="a written segment")
    with open(segment, "rb") as file:
        os.fsync(file.fileno())
        # The kernel may evict pages at any time.
        eventually(lambda: segment.read_bytes() and not wakes_the_pool(), 20, what="a warm read on the event loop")
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        assert wakes_the_pool()
