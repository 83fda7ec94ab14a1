"""`needletail log replay` on saved tails that the tests write themselves."""

import base64
import json
import random
import struct
import time

import pytest

from Support.broker import eventually, needletail
from Support.formats.share_wire import Topic, batches, one_broker, record


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    yield from one_broker(tmp_path_factory.mktemp("replay"))


def plain(*values):
    return {"records": [record(value) if isinstance(value, bytes) else value for value in values]}


def transactional(producer, *values):
    return plain(*values) | {"transactional": True, "producerId": producer, "producerEpoch": 0, "baseSequence": 0}


def marker(producer, is_commit):
    return transactional(producer, record(bytes(6), struct.pack(">hh", 0, is_commit))) | {"control": True}


def save(parent, topic, *contents, partition=0):
    """A saved tail as a broker leaves it, from offset 10 on."""
    data, offset = b"", 10
    for batch in contents:
        data += batches.encode_batch(batch | {"baseOffset": offset})
        offset += len(batch["records"])
    directory = parent / f"{topic.name}-{partition}.10.1-truncated"
    directory.mkdir()
    (directory / f"{10:020}.log").write_bytes(data)
    topic_id = base64.urlsafe_b64encode(topic.id).decode().rstrip("=")
    (directory / "origin").write_text(f"0\n1\n{topic.name} {partition} {topic_id} {len(data)}\n")
    (directory / "unresolved").touch()
    return directory


def values(topic):
    return [found["value"] for found in topic.read()]


def test_records_keep_their_contents_and_are_replayed_once(cluster, tmp_path):
    topic = Topic(cluster, config={"retention.ms": -1})
    records = [
        record(b"v", b"k", headers=[(b"h", b"\xff"), (b"h", None)], timestamp=1_700_000_000_000),
        record(None, b"deleted"),
        record(b"large" * 8000),
        record(b"", b""),
    ]
    saved = save(tmp_path, topic, plain(*records))
    assert "would replay 4 records" in cluster.tool("log", "replay", saved, "--dry-run")
    assert topic.read() == [] and (saved / "unresolved").exists()
    assert "replayed 4 records" in cluster.tool("log", "replay", saved)
    assert not (saved / "unresolved").exists()
    assert "skipped 4 records that an earlier run replayed" in cluster.tool("log", "replay", saved)
    assert topic.read() == [one | {"offset": offset} for offset, one in enumerate(records)]


def test_a_tail_of_an_earlier_release_goes_to_the_partition_in_its_name(cluster, tmp_path):
    topic = Topic(cluster, 3)
    saved = save(tmp_path, topic, plain(b"a", b"b"), partition=2)
    for name in ("origin", "unresolved"):
        (saved / name).unlink()
    cluster.tool("log", "replay", saved)
    assert cluster.values(topic.name) == {0: [], 1: [], 2: [b"a", b"b"]}


def test_aborted_records_are_never_replayed_and_undecided_ones_only_on_request(cluster, tmp_path):
    topic = Topic(cluster)
    saved = save(
        tmp_path,
        topic,
        transactional(1, b"aborted"),
        transactional(2, b"committed"),
        marker(1, False),
        transactional(1, b"retried"),
        marker(2, True),
        marker(1, True),
        transactional(2, b"undecided"),
        plain(b"plain"),
    )
    done = needletail("log", "replay", saved, "--json", "-b", cluster.running[0].bootstrap)
    counts = {"replayed": 3, "skippedAborted": 1, "skippedUndecided": 1, "controlBatches": 3}
    assert done.returncode == 1 and json.loads(done.stdout).items() >= counts.items()
    assert "--undecided" in done.stderr and (saved / "unresolved").exists()
    cluster.tool("log", "replay", saved, "--undecided")
    assert values(topic) == [b"committed", b"retried", b"plain", b"undecided"]
    assert not (saved / "unresolved").exists()


def test_a_corrupt_abort_marker_does_not_commit_its_records(cluster, tmp_path):
    topic = Topic(cluster)
    abort = marker(1, False) | {"corrupt": True}
    saved = save(tmp_path, topic, transactional(1, b"aborted"), abort, transactional(1, b"next"), marker(1, True))
    assert "checksum mismatch in the batch at offset 11" in cluster.tool("log", "replay", saved, code=1)
    assert topic.read() == []
    assert "skipped 1 corrupt part" in cluster.tool("log", "replay", saved, "--skip-corrupt", code=1)
    assert values(topic) == [b"next"] and (saved / "unresolved").exists()


def test_a_marker_after_a_gap_between_files_does_not_commit_earlier_records(cluster, tmp_path):
    topic = Topic(cluster)
    saved = save(tmp_path, topic, transactional(1, b"aborted"))
    later = [transactional(1, b"next") | {"baseOffset": 12}, marker(1, True) | {"baseOffset": 13}]
    (saved / f"{11:020}.log").write_bytes(b"".join(map(batches.encode_batch, later)))
    origin = (saved / "origin").read_text().rsplit(" ", 1)[0]
    (saved / "origin").write_text(f"{origin} {sum(file.stat().st_size for file in saved.glob('*.log'))}\n")
    cluster.tool("log", "replay", saved, code=None)
    assert values(topic) == [b"next"] and (saved / "unresolved").exists()


@pytest.mark.parametrize(
    ("damage", "message"),
    [
        (lambda data: data[:-3], "truncated batch at offset 11"),
        (lambda data: data[: len(data) // 2 + 20], "invalid batch header"),
        (lambda data: data[: len(data) // 2], "were saved"),
        (lambda data: data[: len(data) // 2] + bytes(len(data) // 2), "are zeros"),
    ],
)
def test_a_torn_file_is_refused_unless_its_intact_part_is_wanted(cluster, tmp_path, damage, message):
    topic = Topic(cluster)
    saved = save(tmp_path, topic, plain(b"a"), plain(b"b"))
    (file,) = saved.glob("*.log")
    file.write_bytes(damage(file.read_bytes()))
    output = cluster.tool("log", "replay", saved, code=1)
    assert message in output and "nothing was produced" in output
    cluster.tool("log", "replay", saved, "--skip-corrupt", code=1)
    assert values(topic) == [b"a"]


def test_a_replay_stops_at_a_record_that_is_too_large_and_continues_there(cluster, tmp_path):
    topic = Topic(cluster, config={"max.message.bytes": 20_000})
    large = random.Random(1).randbytes(30_000)
    saved = save(tmp_path, topic, plain(b"a", large, b"b"))
    assert "offset 11 exceeds max.message.bytes" in cluster.tool("log", "replay", saved, code=1)
    assert values(topic) == [b"a"]
    cluster.tool("topic", "alter", topic.name, "--config", "max.message.bytes=100000")
    eventually(lambda: "error" not in cluster.tool("log", "replay", saved, code=None), what="the replay")
    assert values(topic) == [b"a", large, b"b"]


def test_a_replay_passes_an_invalid_record_and_tries_it_again_later(cluster, tmp_path):
    topic = Topic(cluster, config={"key.schema.validation": "id"})
    saved = save(tmp_path, topic, plain(b"a", record(b"keyed", b"k"), b"b"))
    assert "offset 11 is refused" in cluster.tool("log", "replay", saved, code=1)
    assert values(topic) == [b"a", b"b"] and (saved / "unresolved").exists()
    cluster.tool("topic", "alter", topic.name, "--config", "key.schema.validation=off")
    eventually(lambda: "error" not in cluster.tool("log", "replay", saved, code=None), what="the replay")
    assert values(topic) == [b"a", b"b", b"keyed"] and not (saved / "unresolved").exists()


def test_a_doubtful_target_needs_an_option(cluster, tmp_path):
    compacted, other = Topic(cluster, config={"cleanup.policy": "compact"}), Topic(cluster)
    saved = save(tmp_path, compacted, plain(record(b"v", b"k")))
    assert "--allow-compacted" in cluster.tool("log", "replay", saved, code=1)
    cluster.tool("log", "replay", saved, "--topic", other.name)
    assert values(other) == [b"v"] and compacted.read() == [] and (saved / "unresolved").exists()
    assert "internal topic" in cluster.tool("log", "replay", saved, "--topic", "__consumer_offsets", code=1)

    other.id = compacted.id
    assert "another topic named" in cluster.tool("log", "replay", save(tmp_path, other, plain(b"a")), code=1)
    assert "not a saved copy" in cluster.tool("log", "replay", tmp_path, code=1)
    assert "no such file" in needletail("log", "dismiss", tmp_path / "missing").stderr


def test_records_that_retention_would_delete_need_new_timestamps(cluster, tmp_path):
    topic = Topic(cluster, config={"retention.ms": 86_400_000})
    saved = save(tmp_path, topic, plain(record(b"old", timestamp=1_700_000_000_000)))
    assert "--new-timestamps" in cluster.tool("log", "replay", saved, code=1)
    assert topic.read() == [] and (saved / "unresolved").exists()
    began = int(time.time() * 1000)
    cluster.tool("log", "replay", saved, "--new-timestamps")
    assert [(one["value"], one["timestamp"] >= began) for one in topic.read()] == [(b"old", True)]
