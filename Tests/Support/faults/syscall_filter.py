"""Runs a command under a seccomp filter, as container runtimes and systemd do.

Usage: syscall_filter.py (no-io-uring | old-io-uring | no-ipv6 | no-cachestat | only=NAME,NAME,...) COMMAND...
"""

import ctypes
import errno
import os
import socket
import sys

ALLOW, ERRNO, EQUALS = 0x7FFF0000, 0x00050000, 4
# The same on every architecture, and newer than some versions of libseccomp.
CACHESTAT = 451


class Comparison(ctypes.Structure):
    _fields_ = [("index", ctypes.c_uint), ("op", ctypes.c_int), ("a", ctypes.c_uint64), ("b", ctypes.c_uint64)]


def prefix(policy: str) -> list[str]:
    return [sys.executable, __file__, policy]


def load(policy: str) -> None:
    library = ctypes.CDLL("libseccomp.so.2")
    library.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(library.seccomp_init(ERRNO | errno.EPERM if policy.startswith("only=") else ALLOW))

    def number(name: str) -> int:
        return int(library.seccomp_syscall_resolve_name(name.encode()))

    def add(action: int, call: int, *comparisons: Comparison) -> None:
        array = (Comparison * len(comparisons))(*comparisons)
        assert library.seccomp_rule_add_array(context, action, call, len(comparisons), array) == 0

    if policy == "no-io-uring":
        add(ERRNO | errno.EPERM, number("io_uring_setup"))
    elif policy == "old-io-uring":
        add(ERRNO | errno.EINVAL, number("io_uring_register"))
    elif policy == "no-ipv6":
        add(ERRNO | errno.EAFNOSUPPORT, number("socket"), Comparison(0, EQUALS, socket.AF_INET6, 0))
    elif policy == "no-cachestat":
        add(ERRNO | errno.ENOSYS, CACHESTAT)
    else:
        for call in map(number, policy.removeprefix("only=").split(",")):
            if call >= 0:  # Negative for the calls of other architectures.
                add(ALLOW, call)
    assert library.seccomp_load(context) == 0


if __name__ == "__main__":
    load(sys.argv[1])
    os.execvp(sys.argv[2], sys.argv[2:])
