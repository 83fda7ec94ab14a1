"""A commit of a negative offset, with which applications on Sarama rewind a group."""

from Support.broker import eventually, needletail
from Support.features.mirroring import RunningMirror
from Support.formats.share_wire import call


def test_a_cleared_position_is_mirrored_and_counts_as_unread(new_cluster, tmp_path):
    source, target = (new_cluster(1).start() for _ in range(2))
    source.create("t")
    source.write("t", {0: [b"a", b"b"]})
    source.commit("g", "t", 2)
    with RunningMirror(source, target, tmp_path):
        eventually(lambda: target.committed("g", "t") == 2, 30, what="the copied offset")
        topics = [{"name": "t", "partitions": [{"committedOffset": -2}]}]
        call(source.servers[0], "OffsetCommit", 8, groupId="g", topics=topics)
        eventually(lambda: target.committed("g", "t") == -2, 30, what="the cleared offset")
    warning = needletail("topic", "delete", "t", "-b", source.servers[0].bootstrap).stderr
    assert "2 records that group g has not read" in warning
