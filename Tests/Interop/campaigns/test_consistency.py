"""One minute of consistency.py, and proof that its model rejects wrong reads."""

import signal

import pytest

from Support.clients.isolated_reader import Record
from Support.ensemble import is_reference
from Support.models.consistency import check_consistency
from Support.models.consistency_model import PartitionModel, Transaction


@pytest.mark.skipif(is_reference(), reason="ZooKeeper has no brokers")
def test_every_client_reads_the_same_records_from_every_replica():
    # Extends the limit that conftest.py sets: on a loaded machine the two required rounds take longer than a minute.
    signal.alarm(600)
    check_consistency(seed=1, minutes=1)


@pytest.mark.parametrize(
    ("offsets", "message"),
    [
        ([0, 2], "without"),
        ([0, 1], "missing"),
        ([2, 2], "out of order"),
        ([2, 3], "aborted"),
        ([2, 4], "state='open'"),
        ([2, 5], "after the open transaction"),
    ],
)
def test_the_model_rejects_a_wrong_read(offsets, message):
    model = PartitionModel({"cleanup.policy": "compact", "delete.retention.ms": 0})
    log = [Record(n, 0, b"a" if n < 2 else b"b", None if n == 1 else b"v", []) for n in range(6)]
    for record in log:
        model.append(record, Transaction("p", {3: "aborted", 4: "open"}.get(record.offset, "committed")))
    assert model.check([log[2]], "read_committed", 0)["tombstones removed"] == 1
    with pytest.raises(AssertionError, match=message):
        model.check([log[offset] for offset in offsets], "read_committed", 0)
