"""The client commands while brokers are down, and while topics change under them."""

import signal
import subprocess

from Support.broker import binary, eventually
from Support.clients.commands import Commands, run
from Support.cluster import SHORT_WAITS

QUICK_GROUPS = {
    "offsets.topic.num.partitions": 1,
    "group.consumer.min.heartbeat.interval.ms": 100,
    "group.consumer.heartbeat.interval.ms": 200,
}


def committed(cli, group):
    return [row["committed"] for row in cli.objects("group", "lag", group)]


def test_follow_survives_an_outage_that_is_longer_than_its_timeout(make_broker, tmp_path):
    broker = make_broker(**QUICK_GROUPS)
    cli = Commands(broker.bootstrap)
    cli("produce", "t", stdin="before\n")
    options = ("t", "--request-timeout", 1500)
    with (
        cli.follow(tmp_path / "alone", *options) as alone,
        cli.follow(tmp_path / "member", *options, "-g", "g") as member,
        cli.follow(tmp_path / "quitter", *options, "-g", "q") as quitter,
    ):
        for follower in (alone, member, quitter):
            follower.wait_for("before")
        broker.kill()
        alone.wait_for("does not respond; retrying")
        for follower in (member, quitter):
            follower.wait_for("is unavailable")
        assert quitter.interrupt() == 0

        broker.start()
        cli("produce", "t", stdin="after\n")
        member.wait_for("reconnected to the coordinator")
        for follower in (alone, member):
            follower.wait_for("after")
            assert follower.interrupt() == 0
            assert follower.lines == ["before", "after"] and "error:" not in follower.errors
    assert committed(cli, "g") == [2]


def test_follow_reads_a_recreated_topic_and_added_partitions_from_their_beginning(make_broker, tmp_path):
    cli = Commands(make_broker(**QUICK_GROUPS).bootstrap)
    cli("produce", "t", stdin="old0\nold1\n")
    with cli.follow(tmp_path / "alone", "t") as alone, cli.follow(tmp_path / "member", "t", "-g", "g") as member:
        for follower in (alone, member):
            follower.wait_for("old1")
        cli("topic", "delete", "t")
        # More records than before, so that the old offset is valid in the new topic.
        cli("produce", "t", stdin="new0\nnew1\nnew2\n")
        for follower in (alone, member):
            follower.wait_for("new2", "was re-created")
        cli("topic", "alter", "t", "--partitions", 2)
        cli("produce", "t", "--partition", 1, stdin="added\n")
        for follower in (alone, member):
            follower.wait_for("added")
            assert follower.interrupt() == 0
            assert follower.lines == ["old0", "old1", "new0", "new1", "new2", "added"]
    assert committed(cli, "g") == [3, 1]


def test_follow_continues_after_its_group_was_deleted_or_its_offset_was_trimmed(make_broker, tmp_path):
    session = {"group.consumer.min.session.timeout.ms": 1000, "group.consumer.session.timeout.ms": 1500}
    cli = Commands(make_broker(**QUICK_GROUPS, **session).bootstrap)
    cli("produce", "t", stdin="first\n")
    with cli.follow(tmp_path / "alone", "t") as alone, cli.follow(tmp_path / "member", "t", "-g", "g") as member:
        for follower in (alone, member):
            follower.wait_for("first")
        with alone.paused(), member.paused():
            eventually(lambda: cli.objects("group", "list")[0]["state"] == "Empty", 30, 0.3, "an expired session")
            cli("group", "delete", "g")
            # A fetch that was under way may still return the first of these.
            for _ in range(2):
                cli("produce", "t", stdin="trimmed\n")
            cli("topic", "trim", "t", "--before", "end", "--yes")
            cli("produce", "t", stdin="last\n")
        alone.wait_for("last", "no longer in the log")
        member.wait_for("last")
        eventually(lambda: [row["committed"] for row in cli.objects("group", "lag")] == [4], 30, 0.3, "a new commit")


def test_commands_while_the_bootstrap_broker_is_down(new_cluster, tmp_path):
    cluster = new_cluster(properties=SHORT_WAITS | {"min.insync.replicas": 1}).start()
    cluster.create("pair", [[3, 1]])
    cluster.create("alone", [[3]])
    cli = Commands(cluster.servers[0].bootstrap)

    def cordoned():
        return [row["cordoned"] for row in cli.objects("cluster", "brokers", "--fenced")]

    cli("cluster", "cordon", 2)
    eventually(lambda: cordoned() == [False, True, False], 30, what="a cordoned broker")
    assert [row.endswith(",cordoned") for row in cli("cluster", "brokers").stdout.splitlines()[1:]] == [0, 1, 0]

    cli("produce", "pair", stdin="before\n")
    with Commands(cluster.servers[2].bootstrap).follow(tmp_path / "follower", "pair") as follower:
        follower.wait_for("before")
        cluster.servers[2].stop()
        cli("produce", "pair", stdin="after\n")
        follower.wait_for("after")

    eventually(lambda: cluster.topics()["alone"][0].leader == -1, 30, what="no leader")
    assert "the election failed for 1 partition" in cli("topic", "elect", "pair", code=1).stderr
    assert "cannot get the offsets of alone-0: no leader" in cli("topic", "describe", "alone").stderr
    assert "has no leader" in cli("topic", "trim", "alone", "--before", "end", "--yes", code=1).stderr
    eventually(lambda: cordoned() == [False, True, None], 30, what="a fenced broker")


def test_a_benchmark_does_not_start_if_it_cannot_save_its_result(broker, topic, tmp_path):
    cli = Commands(broker.bootstrap)
    for path in (tmp_path / "missing" / "result.json", tmp_path):
        error = cli("bench", "produce", "--topic", topic, "--create-topic", "--json", path, code=1).stderr
        assert f"cannot write {path}" in error
        assert run("bench", "disk", tmp_path, "--json", path, code=1).stdout == ""
    assert topic not in cli("topic", "list").stdout.split()


def test_an_interrupted_disk_benchmark_says_so(tmp_path):
    command = [binary(), "bench", "disk", tmp_path, "--max-bytes", "64MiB", "--keep-free", "0", "--progress"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
        assert "measuring" in process.stderr.readline()
        process.send_signal(signal.SIGINT)
        assert "interrupted" in process.stderr.read() and process.wait(60) == 130
