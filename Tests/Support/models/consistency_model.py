"""What a consumer must and may read from a partition, given everything that was acknowledged."""

import time
from collections import Counter
from dataclasses import dataclass
from typing import Any, Literal

from Support.clients.isolated_reader import Record


class DeletedKeyReturned(AssertionError):
    """A consumer read a value, but not the tombstone that follows it."""


@dataclass
class Transaction:
    """Records written outside a transaction count as committed."""

    producer: str
    state: Literal["open", "committed", "aborted"]


class PartitionModel:
    def __init__(self, config: dict[str, Any]) -> None:
        self.config = config
        self.is_compacted = "compact" in config["cleanup.policy"]
        self.allows_deletion = "delete" in config["cleanup.policy"]
        self.end = 0
        # The highest offset of a successful DeleteRecords request.
        self.deleted_before = 0
        self._log: dict[int, tuple[Record, Transaction]] = {}

    def append(self, record: Record, transaction: Transaction) -> None:
        assert record.offset >= self.end, f"{record} was acknowledged below offset {self.end}"
        self._log[record.offset] = (record, transaction)
        self.end = record.offset + 1

    def stable_end(self, start: int = 0) -> int:
        """The first offset from `start` on that is in an open transaction, or the end."""
        return next((at for at, (_, t) in self._log.items() if at >= start and t.state == "open"), self.end)

    def dump(self) -> str:
        return "".join(f"{record} {transaction}\n" for record, transaction in self._log.values())

    def check(self, records: list[Record], isolation: str, log_start: int) -> Counter[str]:
        """Fails unless `records` is a correct read, and counts the reasons for which records were absent.

        `log_start` is the replica's log start offset after the read.
        """
        committed_only = isolation == "read_committed"
        # A replica need not know of an open transaction whose records have all been deleted.
        stable = self.stable_end(log_start)
        self._check_present(records, committed_only, stable)
        end = self.stable_end() if committed_only else self.end
        present = {record.offset for record in records}
        first_value = {r.key: r.offset for r in reversed(records) if r.value is not None and r.offset >= log_start}
        latest = {r.key: at for at, (r, t) in self._log.items() if t.state == "committed" and at < stable}
        reasons = Counter({"records read": len(records)})
        now = time.time() * 1000
        for offset, (record, transaction) in self._log.items():
            if offset in present:
                continue
            age = now - record.timestamp
            is_cleanable = self.is_compacted and offset < stable
            if offset < self.deleted_before:
                reasons["removed by DeleteRecords"] += 1
            elif offset < log_start and self.allows_deletion and 0 <= self.config["retention.ms"] <= age:
                reasons["removed by retention"] += 1
            elif offset >= end:
                reasons["hidden by an open transaction"] += 1
            elif transaction.state == "aborted" and (committed_only or is_cleanable):
                reasons["aborted and hidden" if committed_only else "aborted and removed"] += 1
            elif is_cleanable and latest.get(record.key, -1) > offset:
                reasons["compacted away"] += 1
            elif is_cleanable and record.value is None and age >= self.config["delete.retention.ms"]:
                if first_value.get(record.key, offset) < offset:
                    raise DeletedKeyReturned(f"read {self._log[first_value[record.key]]} without {record}")
                reasons["tombstones removed"] += 1
            else:
                raise AssertionError(f"missing: {record} of {transaction}; stable end {stable}, end {self.end}")
        return reasons

    def _check_present(self, records: list[Record], committed_only: bool, stable: int) -> None:
        lowest = self.deleted_before
        for record in records:
            assert record.offset >= lowest, f"deleted or out of order: {record} is below offset {lowest}"
            assert record.offset in self._log, f"never acknowledged at this offset: {record}"
            written, transaction = self._log[record.offset]
            assert record == written, f"read {record}, but wrote {written}"
            if committed_only:
                assert transaction.state == "committed", f"read {record} of {transaction}"
                assert record.offset < stable, f"read {record} after the open transaction at {stable}"
            lowest = record.offset + 1
