"""What must be true of a queue's tasks, dead letters and redrives."""

import hashlib
from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from confluent_kafka import Message

from Support.clients.share_workers import DELIVER_AT

Place = tuple[int, int]  # partition and offset
Contents = tuple[bytes | None, str, tuple[tuple[str, Any], ...]]  # key, digest of the value, own headers
LETTER_PREFIX = "__dlq.errors."


def place(message: Message) -> Place:
    return message.partition() or 0, message.offset() or 0


def headers(message: Message) -> dict[str, Any]:
    return dict(message.headers() or [])


def contents(message: Message) -> Contents:
    own = (pair for pair in headers(message).items() if not pair[0].startswith((LETTER_PREFIX, DELIVER_AT)))
    return message.key(), hashlib.sha1(message.value() or b"").hexdigest(), tuple(own)


def origin(letter: Message) -> Place:
    return int(headers(letter)[LETTER_PREFIX + "partition"]), int(headers(letter)[LETTER_PREFIX + "offset"])


@dataclass
class QueueModel:
    # Acknowledged to a producer or a redrive, and not aborted.
    accepted: dict[Place, Contents] = field(default_factory=dict)
    # With the digest of the value that the worker received.
    finished: set[tuple[Place, str]] = field(default_factory=set)
    # Passed by a reset with --drop-unfinished.
    dropped: set[Place] = field(default_factory=set)

    def check(self, letters: list[Message]) -> None:
        """For a queue without unfinished tasks."""
        recoverable = {(origin(letter), contents(letter)) for letter in letters}
        lost = {
            at: task[0]
            for at, task in self.accepted.items()
            if (at, task[1]) not in self.finished and (at, task) not in recoverable and at not in self.dropped
        }
        print(f"{len(self.accepted)} accepted, {len(self.finished)} finished, {len(letters)} letters")
        assert not lost, f"neither finished nor recoverable: {lost}"


def check_redrive(
    letters: list[Message],
    known_count: int,
    start: int | None,
    count: int | None,
    positions: tuple[int, int],
    produced: Counter[tuple[int, Contents]],
    warnings: str,
) -> None:
    """One run, on a dead-letter topic with one partition that had at least `known_count` letters when it began.

    `positions` are the stored ones before and after it. `produced` has the new tasks with their partitions.
    """
    before, after = positions
    if "before --from" in warnings:
        assert start is not None and start > known_count and not produced and after == before
        return
    start = before if start is None else start
    if start > before:
        assert f"offsets {before} to {start - 1}: --from skips" in warnings, "letters were skipped silently"
    if start < before:
        assert "tasks may repeat" in warnings, "letters were repeated silently"
    # A failover or a reset can repeat a letter. A run produces the first.
    firsts: dict[tuple[Place, Contents], int] = {}
    for offset, letter in list(enumerate(letters))[start:]:
        firsts.setdefault((origin(letter), contents(letter)), offset)
    taken, left = list(firsts.items())[: produced.total()], list(firsts.values())[produced.total() :]
    assert produced == Counter((at[0], task) for (at, task), _ in taken), "the tasks differ from their letters"
    assert produced.total() <= (count or len(letters))
    assert produced.total() == count or all(offset >= known_count for offset in left), "letters were left out"
    assert after >= max([before, *(offset + 1 for _, offset in taken)]), "the next run would repeat letters"
    assert after <= max(before, min([len(letters), *left])), "the next run would skip letters"
