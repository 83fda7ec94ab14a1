"""Delays a network namespace's outgoing packets through a TUN device, because some kernels lack netem.

    ip netns exec NAME python delay_line.py MILLISECONDS OWN_ADDRESS DESTINATION...
"""

import fcntl
import os
import select
import struct
import sys
import time
from collections import deque
from pathlib import Path

from Support.faults.netns import run

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000


def main(milliseconds: str, source: str, *destinations: str) -> None:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"slow", IFF_TUN | IFF_NO_PI))
    # A delayed packet re-enters with a local source address, and must be forwarded.
    for name, value in {"all/forwarding": 1, "slow/accept_local": 1, "slow/rp_filter": 0, "all/rp_filter": 0}.items():
        Path("/proc/sys/net/ipv4/conf", name).write_text(str(value))
    mtu = max(int(file.read_text()) for file in Path("/sys/class/net").glob("*/mtu") if file.parent.name != "lo")
    run("ip", "link", "set", "slow", "mtu", str(mtu), "txqueuelen", "10000", "up")
    run("ip", "route", "add", "default", "dev", "slow", "src", source, "table", "100")
    for destination in destinations:
        run("ip", "rule", "add", "iif", "lo", "to", destination, "table", "100")
    print("ready", flush=True)
    delay = int(milliseconds) / 1000
    packets: deque[tuple[float, bytes]] = deque()
    while True:
        if select.select([device], [], [], max(0, packets[0][0] - time.monotonic()) if packets else None)[0]:
            packets.append((time.monotonic() + delay, os.read(device, 65536)))
        while packets and packets[0][0] <= time.monotonic():
            os.write(device, packets.popleft()[1])


if __name__ == "__main__":
    main(*sys.argv[1:])
