"""A partition's fsync under its lock holds up only that partition, also with one log directory."""

import struct
import subprocess

from Support.broker import eventually
from Support.formats.wire import PRODUCE, Connection, batch, frame, produce_body, string

DELETE_RECORDS = 21
# While the file HOLD exists, an fsync of the checkpoints hangs, and creates the file HELD.
LIBRARY = r"""
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
static int hold(int call, int file) {
    char link[64], path[4096] = "";
    sprintf(link, "/proc/self/fd/%d", file);
    if (readlink(link, path, sizeof path - 1) > 0 && strstr(path, "checkpoint-journal"))
        for (; !access(getenv("HOLD"), F_OK); usleep(10000)) close(creat(getenv("HELD"), 0600));
    return syscall(call, file);
}
int fsync(int file) { return hold(SYS_fsync, file); }
int fdatasync(int file) { return hold(SYS_fdatasync, file); }
"""


def test_a_loop_serves_other_partitions_while_a_trim_waits_for_the_disk(new_cluster, tmp_path):
    library, hold, held = (tmp_path / name for name in ("hold.so", "hold", "held"))
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-x", "c", "-"], input=LIBRARY, text=True, check=True)
    cluster = new_cluster(1, {"num.network.threads": 1, "replica.high.watermark.checkpoint.interval.ms": 600_000})
    server = cluster.servers[0]
    server.prefix = ["env", f"LD_PRELOAD={library}", f"HOLD={hold}", f"HELD={held}"]
    cluster.start()
    for topic in "trimmed", "other":
        cluster.create(topic, config={"segment.bytes": str(1 << 20)})
    with Connection(server.address) as admin, Connection(server.address) as writer, Connection(server.address) as other:
        for offset in range(4):
            assert writer.produce("trimmed", 0, batch([bytes(600_000)])) == (0, offset)
        assert other.produce("other", 0, batch([b"first"])) == (0, 0)
        hold.touch()
        trim = struct.pack(">i", 1) + string("trimmed") + struct.pack(">iiqi", 1, 0, 3, 60_000)
        admin.send(frame(DELETE_RECORDS, 1, trim))
        eventually(held.exists, what="the trim's fsync")
        writer.send(frame(PRODUCE, 7, produce_body("trimmed", 0, batch([b"waits"]), timeout_ms=60_000)))
        for offset in range(1, 20):
            assert other.produce("other", 0, batch([b"passes"])) == (0, offset)
        hold.unlink()
        assert struct.unpack_from(">hq", writer.answer(), 21) == (0, 4)
