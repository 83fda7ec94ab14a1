"""Resets and reassignments that can be previewed, saved in Kafka's file formats and undone."""

import json
import subprocess
from collections import Counter
from contextlib import closing

import pytest

from Support.broker import binary, eventually, needletail
from Support.cluster import Cluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with closing(Cluster(tmp_path_factory.mktemp("plans"), 3)) as cluster:
        cluster.start().create("events", [[1, 2, 3], [2, 3, 1]])
        cluster.write("events", {partition: [b"x"] * 20 for partition in range(2)})
        yield cluster


def reset(cluster, group, *words, stdin=None, code=0):
    done = needletail("group", "reset", group, "-b", cluster.servers[0].bootstrap, *words, stdin=stdin)
    assert done.returncode == code, done.stderr
    return done


def exported(cluster, group):
    return reset(cluster, group, "--export").stdout.split()


def replicas(cluster, topic):
    return [partition.replicas for partition in cluster.topics()[topic]]


def test_offsets_that_look_like_a_shift_or_a_time_are_refused(cluster):
    assert "warning" not in reset(cluster, "doubts", "-t", "events", "--to", 7).stderr
    assert "use --shift-by 1" in reset(cluster, "doubts", "--to", "+1", code=1).stderr
    assert "use --to time:1767268800000" in reset(cluster, "doubts", "--to", 1767268800000, code=1).stderr
    assert exported(cluster, "doubts") == ["events,0,7", "events,1,7"]


def test_shift_by_stays_within_the_log_and_the_printed_command_undoes_it(cluster):
    reset(cluster, "it's", "-t", "events", "--to", 5)
    reset(cluster, "it's", "-t", "events", "-p", 1, "--shift-by", -3)
    assert reset(cluster, "it's", "--shift-by", 16, "--export").stdout.split() == ["events,0,20", "events,1,18"]
    undo = reset(cluster, "it's", "--shift-by", 2**63 - 1).stderr.split("options: ")[1]
    assert exported(cluster, "it's") == ["events,0,20", "events,1,20"]
    command = undo.replace("needletail group reset", f"{binary()} group reset -b {cluster.servers[0].bootstrap}")
    subprocess.run(["sh", "-c", command], check=True, capture_output=True)
    assert exported(cluster, "it's") == ["events,0,5", "events,1,2"]


def test_offsets_come_from_kafkas_csv(cluster):
    reset(cluster, "a,b", "--from-file", "-", stdin='\ufeff"a,b",events,0,7\r\nother,events,1,9\r\n\r\n')
    assert exported(cluster, "a,b") == ["events,0,7"]
    assert "so 99 becomes 20" in reset(cluster, "a,b", "--from-file", "-", stdin="events,1,99").stderr
    reset(cluster, "partial", "-t", "events", "-p", 0, "--to", 5)
    assert "no committed offset: events-1" in reset(cluster, "partial", "--to", "latest").stderr


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "has no offsets"),
        ("events,0,1\nevents,1\n", "line 2: expected"),
        ("events,0,1\nevents,0,2\n", "already has another offset"),
        ("events,0,1\nevents,7,1\n", "has no partition 7"),
        ("events,0,1\nmissing,0,1\n", "missing"),
    ],
)
def test_a_bad_offsets_file_changes_nothing(cluster, text, message):
    assert message in reset(cluster, "untouched", "--from-file", "-", stdin=text, code=1).stderr
    assert "untouched" not in cluster.tool("group", "list")


def test_a_new_replication_factor_keeps_the_leaders_and_spreads_the_replicas(cluster):
    layout = [[1], [2], [3]] * 2
    cluster.create("grown", layout)
    assert "6 partitions" in cluster.tool("topic", "alter", "grown", "--replication-factor", 2, "--dry-run")
    assert "fewer than 4 brokers" in cluster.tool("topic", "alter", "grown", "--replication-factor", 4, code=1)
    assert replicas(cluster, "grown") == layout
    for factor in 2, 3, 1:
        cluster.tool("topic", "alter", "grown", "--replication-factor", factor)
        expected = dict.fromkeys([1, 2, 3], 2 * factor)
        eventually(lambda e=expected: Counter(n for ids in replicas(cluster, "grown") for n in ids) == e, what="spread")
        assert [ids[:1] for ids in replicas(cluster, "grown")] == layout


def test_a_reassignment_is_exported_previewed_and_applied_as_kafkas_json(cluster, tmp_path):
    cluster.create("moved", [[1], [2]])
    plan, file = json.loads(cluster.tool("topic", "reassign", "moved", "--export")), tmp_path / "plan.json"
    assert plan["version"] == 1 and plan["partitions"][1] == {"topic": "moved", "partition": 1, "replicas": [2]}
    assert "leader of all 2" in cluster.tool("topic", "reassign", "moved", "--replicas", "3,1", "--dry-run")
    plan["partitions"][0] |= {"replicas": [3, 1], "log_dirs": ["any", "any"]}
    for change, message in [
        ({"replicas": [9]}, "broker 9 is not registered"),
        ({"replicas": [1.5]}, "needs a topic"),
        ({"partition": 0}, "twice"),
        ({"log_dirs": ["/data"]}, "log_dirs"),
    ]:
        file.write_text(json.dumps({"partitions": [plan["partitions"][0], plan["partitions"][1] | change]}))
        assert message in cluster.tool("topic", "reassign", "--from-file", file, code=1)
    file.write_text(json.dumps(plan))
    assert "3,1" in cluster.tool("topic", "reassign", "--from-file", file, "--dry-run")
    assert replicas(cluster, "moved") == [[1], [2]]
    cluster.tool("topic", "reassign", "--from-file", file, "--wait")
    eventually(lambda: replicas(cluster, "moved") == [[3, 1], [2]], what="the new replicas")
