"""Writes ZooKeeper snapshots and transaction logs, for states that a real server does not produce on demand."""

import struct
import zlib
from collections.abc import Iterable

from Support.formats.jute import OPEN, OPS, acls, flag, i32, i64, text

SESSION = 0x100_0000_0000_0001


def znode(path: str, zxid: int = 0, data: bytes = b"", created: int = 0, pzxid: int = 0, acl: int = -1) -> bytes:
    stat = struct.pack(">qqqqiiiqq", zxid, zxid, 1, 1, 0, created, 0, 0, pzxid or zxid)
    return text(path) + text(data) + i64(acl) + stat


def snapshot(znodes: Iterable[bytes] = ()) -> bytes:
    """Adds the root. The session and ACL tables are empty."""
    body = b"ZKSN" + i32(2) + i64(-1) + i32(0) + i32(0) + znode("") + b"".join(znodes) + text("/")
    return body + i64(zlib.adler32(body)) + text("/")


def record(zxid: int, operation: str, fields: bytes = b"") -> bytes:
    body = i64(SESSION) + i32(0) + i64(zxid) + i64(1) + i32(OPS[operation]) + fields
    return i64(zlib.adler32(body)) + text(body) + b"B"


def create(zxid: int, path: str, counter: int = 1, ephemeral: bool = False) -> bytes:
    return record(zxid, "create", text(path) + text(b"") + acls(OPEN) + flag(ephemeral) + i32(counter))


def log(*records: bytes) -> bytes:
    return b"ZKLG" + i32(2) + i64(0) + b"".join(records) + bytes(10_000)
