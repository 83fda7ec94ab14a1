"""Three brokers in network namespaces, whose links, disks and clocks can fail. Clients always reach every broker."""

import shutil
import struct
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from Support.broker import eventually
from Support.cluster import CLIENT_LOG, Cluster
from Support.ensemble import NeedletailServer
from Support.faults import netns

# Preloaded into each broker. It maps FAULT_FILE, so that a fault can begin and end while the broker runs.
FAULT_LIBRARY = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>

#define FIND_REAL(name) static __typeof__(name) *real; if (!real) real = dlsym(RTLD_NEXT, #name)

static volatile struct { int fsync_ms, clock_seconds, writes_hang, threads_fail, stalls; } none, *fault = &none;

__attribute__((constructor)) static void map_faults(void) {
    fault = mmap(NULL, sizeof none, PROT_READ | PROT_WRITE, MAP_SHARED,
                 open(getenv("FAULT_FILE"), O_RDWR | O_CLOEXEC), 0);
    if (fault == MAP_FAILED) abort();
}

static void stall(void) {
    int ms;
    if (fault->fsync_ms) fault->stalls++;
    while ((ms = fault->fsync_ms) < 0) poll(NULL, 0, 20);
    if (ms > 0) poll(NULL, 0, ms);
}

int fsync(int fd) { FIND_REAL(fsync); stall(); return real(fd); }
int fdatasync(int fd) { FIND_REAL(fdatasync); stall(); return real(fd); }

#define HANGING_WRITE(name) long name(long fd, long data, long count, long at) { \
    FIND_REAL(name); \
    while (fault->writes_hang) { fault->stalls++; poll(NULL, 0, 20); } \
    return real(fd, data, count, at); }
HANGING_WRITE(pwrite)
HANGING_WRITE(pwritev)
HANGING_WRITE(sendfile)

int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *argument) {
    FIND_REAL(pthread_create); return fault->threads_fail ? EAGAIN : real(thread, attributes, run, argument);
}

int clock_gettime(clockid_t id, struct timespec *time) {
    FIND_REAL(clock_gettime);
    int result = real(id, time);
    if (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE) time->tv_sec += fault->clock_seconds;
    return result;
}

// An fsync through io_uring would bypass the wrappers above.
long syscall(long number, long a, long b, long c, long d, long e, long f) {
    FIND_REAL(syscall);
    if (number == SYS_io_uring_setup) { errno = ENOSYS; return -1; }
    return real(number, a, b, c, d, e, f);
}
"""
DAY = 86_400


def unavailable_reason() -> str | None:
    return netns.is_possible() or (None if shutil.which("cc") else "no C compiler for the fault library")


def preload_faults(directory: Path, servers: list[NeedletailServer]) -> None:
    library = directory / "faults.so"
    command = ["cc", "-shared", "-fPIC", "-o", str(library), "-x", "c", "-", "-ldl"]
    subprocess.run(command, input=FAULT_LIBRARY, text=True, check=True)
    for server in servers:
        (server.directory / "faults").write_bytes(bytes(20))
        server.prefix = [*server.prefix, "env", f"LD_PRELOAD={library}", f"FAULT_FILE={server.directory / 'faults'}"]


def set_fault(
    server: NeedletailServer,
    fsync_ms: int = 0,
    clock_seconds: int = 0,
    writes_hang: bool = False,
    threads_fail: bool = False,
) -> None:
    if server.is_alive() and (fsync_ms or clock_seconds or writes_hang or threads_fail):
        # The dynamic loader only warns about a library that it cannot preload.
        assert "/faults.so" in Path(f"/proc/{server.pid}/maps").read_text(), "the fault library is not loaded"
    # In place: truncating a mapped file would kill the broker with SIGBUS.
    with (server.directory / "faults").open("r+b") as file:
        file.write(struct.pack("iiii", fsync_ms, clock_seconds, writes_hang, threads_fail))


class FaultyCluster(Cluster):
    def __init__(self, directory: Path, properties: dict[str, Any] | None = None) -> None:
        super().__init__(directory, 3, properties)
        self._network = netns.Hosts(3)
        self._cleanup = ExitStack()
        self._cleanup.callback(self._network.close)
        for server, address, prefix in zip(self.servers, self._network.addresses, self._network.prefixes, strict=True):
            server.host, server.prefix = address, prefix
        preload_faults(directory, self.servers)
        self.change_ports()

    def close(self) -> None:
        super().close()
        self._cleanup.close()

    def default_client_config(self) -> dict[str, Any]:
        """Unlike `client_config`, this keeps librdkafka's backoffs."""
        return {"bootstrap.servers": ",".join(server.bootstrap for server in self.servers), "logger": CLIENT_LOG}

    def peers(self, server: NeedletailServer) -> list[NeedletailServer]:
        return [peer for peer in self.servers if peer is not server]

    def roles(self) -> list[NeedletailServer]:
        """The active controller, then the other brokers."""
        controller = self.leader()
        return [controller, *self.peers(controller)]

    def deleted_records(self, topic: str) -> int:
        """The records that at least one replica has deleted. A consumer would not notice those of a follower."""
        return sum(
            max(min(int(file.stem) for file in s.partition_directory(topic, p.id).glob("*.log")) for s in self.servers)
            for p in self.topics()[topic]
        )

    # --- faults ---

    def cut(self, one: NeedletailServer, other: NeedletailServer) -> None:
        self._drop(one, other)
        self._drop(other, one)

    def isolate(self, server: NeedletailServer) -> None:
        self._network.isolate(server.number - 1)

    def block_kafka_port(self, server: NeedletailServer, senders: list[NeedletailServer] | None = None) -> None:
        """Its peers still reach its controller listener."""
        for peer in senders or self.peers(server):
            self._drop(peer, server, f"-p tcp --dport {server.port}")

    def drop_large_packets(self, server: NeedletailServer) -> None:
        """As with a wrong MTU between the broker and its peers."""
        for peer in self.peers(server):
            for sender, receiver in (server, peer), (peer, server):
                self._drop(sender, receiver, "-m length --length 1401:")

    def hang_fsync(self, server: NeedletailServer) -> None:
        set_fault(server, fsync_ms=-1)

    def hang_writes(self, server: NeedletailServer) -> None:
        """As a file system does some time after its device has stopped."""
        set_fault(server, fsync_ms=-1, writes_hang=True)

    def refuse_threads(self, server: NeedletailServer) -> None:
        set_fault(server, threads_fail=True)

    def slow_fsync(self, server: NeedletailServer, milliseconds: int) -> None:
        set_fault(server, fsync_ms=milliseconds)

    def shift_clock(self, server: NeedletailServer, seconds: int) -> None:
        set_fault(server, clock_seconds=seconds)

    def wait_for_stalled_call(self, server: NeedletailServer) -> None:
        """Proves that a write or fsync has hung or been delayed."""
        eventually(lambda: any((server.directory / "faults").read_bytes()[16:]), 30, what="a stalled call")

    def wait_for_dropped_packet(self) -> None:
        self._network.wait_for_dropped_packet()

    def heal(self) -> None:
        self._network.heal()
        for server in self.servers:
            set_fault(server)

    def use_large_packets(self) -> None:
        """Otherwise the delay line's time per packet limits the throughput."""
        self._network.set_mtu(65000)

    def add_round_trip(self, server: NeedletailServer, milliseconds: int) -> None:
        """Delays the broker's packets to its peers. Distance is not a fault, so `heal` does not remove it."""
        script = str(Path(__file__).with_name("delay_line.py"))
        command = [sys.executable, script, str(milliseconds), server.host, *(peer.host for peer in self.peers(server))]
        process = subprocess.Popen([*self._network.prefixes[server.number - 1], *command], stdout=subprocess.PIPE)
        self._cleanup.enter_context(process)
        self._cleanup.callback(process.kill)
        assert process.stdout and process.stdout.readline(), "the delay line did not start"

    def _drop(self, sender: NeedletailServer, receiver: NeedletailServer, match: str = "") -> None:
        rule = f"iptables -w -A INPUT -s {sender.host} {match} -j DROP"
        netns.run(*self._network.prefixes[receiver.number - 1], *rule.split())
