"""Times and offsets on the command line: `consume --from`, `group reset` and `topic trim`."""

import pytest

from Support.clients.clients import create_topic
from Support.clients.commands import Commands, on_terminal

NOON = 1767268800000  # 2026-01-01T12:00Z
HOUR = 3_600_000


@pytest.fixture
def cli(broker):
    return Commands(broker.bootstrap)


@pytest.fixture
def hourly(broker, cli, topic):
    """Partition 0 has records from 10:00 to 14:00, and partition 1 from 10:00 to 11:00."""
    create_topic(broker.bootstrap, topic, 2, retention_ms=-1)
    hours = [(0, hour) for hour in range(10, 15)] + [(1, 10), (1, 11)]
    cli.write(topic, *({"value": str(h), "partition": p, "timestamp": NOON + (h - 12) * HOUR} for p, h in hours))
    return topic


def starts(cli, topic):
    return [partition["start"] for partition in cli.objects("topic", "describe", topic)[0]["partitions"]]


TIMES = {
    "2026-01-01": NOON - 12 * HOUR,
    "2026-1-1T12:00": NOON,
    "2026-01-01T12": NOON,
    "2026-01-01t12:00:30z": NOON + 30_000,
    "2026-01-01T13:00+01:00": NOON,
    "2026-01-01T13:00:00+01": NOON,
    "2026-01-01T06:30-0530": NOON,
    "2026-01-01 12:00:00 UTC": NOON,
    "2026-01-01 13:00:00 +0100": NOON,
    "2026-01-01T12:00:00.5Z": NOON + 500,
    "2026-01-01T12:00:00,123456789Z": NOON + 123,
    "20260101T130000+0100": NOON,
    "2025-12-31T24:00": NOON - 12 * HOUR,
    "2016-12-31T23:59:60Z": 1483228800000,
    "2024-02-29": 1709164800000,
    "1969-12-31T23:00-01:00": 0,
}
BAD_TIMES = [
    "2026-02-31T99:99", "2026-02-29", "2100-02-29", "2026-04-31", "2026-13-01", "2026-01-01T24:01", "2026-01-01T12:60",
    "2026-01-01T12:00:60", "2026-01-01T12:00+24:00", "2026-01-01T12:00+1", "2026-01-01T12:00Z+01", "2026-01-01T",
    "2026-01-01T12:00:00.", "2026-01-01T12:00 CET", "01/02/2026", "26-01-01", "1969-12-31", "2026-01",
]  # fmt: skip


def test_iso_8601_times_have_the_right_value_or_are_refused(broker, cli, topic):
    create_topic(broker.bootstrap, topic, retention_ms=-1)
    lines = "".join(f'{{"value":"{text}","timestamp":"{text}"}}\n' for text in [*TIMES, *BAD_TIMES])
    assert cli("produce", topic, "-f", "json", stdin=lines, code=1).stderr.count(": timestamp: ") == len(BAD_TIMES)
    assert {record["value"]: record["timestamp"] for record in cli.records(topic)} == TIMES


def test_every_option_that_takes_a_time_reads_it_the_same_way(cli, hourly):
    for time in ["2026-01-01T13:00+01:00", "time:2026-01-01T07:00-05:00", f"time:{NOON}"]:
        for option in ["--from", "--timestamp"]:
            assert cli("consume", hourly, option, time).stdout.split() == ["12", "13", "14"]
        for command in [("group", "reset", "g", "-t", hourly, "--to"), ("topic", "trim", hourly, "--before")]:
            assert [row["to"] for row in cli.objects(*command, time, "--dry-run")] == [2, 2]
    for command in ["consume t --from", "consume t --timestamp", "group reset g --to", "topic trim t --before"]:
        assert "the day is 31, but must be 1 to 28" in cli(*command.split(), "time:2026-02-31T99:99", code=64).stderr


def test_group_reset_includes_partitions_without_a_commit(cli, hourly):
    def lag():
        [described] = cli.objects("group", "describe", hourly)
        rows = cli.objects("group", "lag", hourly)
        assert [row["lag"] for row in described["lags"]] == [row["lag"] for row in rows]
        return [row["lag"] for row in rows]

    cli("group", "reset", hourly, "--topic", hourly, "--partition", 0, "--to", 4)
    assert lag() == [1, 2]
    rows = cli.objects("group", "reset", hourly, "--to", "latest")
    assert [(row["partition"], row["from"], row["to"]) for row in rows] == [(0, 4, 5), (1, None, 2)]
    assert lag() == [0, 0]


def test_trim_by_offset_time_and_end(cli, hourly):
    [row] = cli.objects("topic", "trim", hourly, "--partition", 0, "--before", 1, "--yes")
    assert row == {"topic": hourly, "partition": 0, "from": 0, "to": 1, "end": 5, "done": True}
    assert starts(cli, hourly) == [1, 0]
    assert "trimmed 2 partitions" in cli("topic", "trim", hourly, "--before", "2026-01-01T12:30Z", "--yes").stdout
    assert cli("consume", hourly).stdout.split() == ["13", "14"]
    assert "no records to delete" in cli("topic", "trim", hourly, "--before", 1).stderr
    cli("topic", "trim", hourly, "--before", "end", "--yes")
    assert starts(cli, hourly) == [5, 2]


def test_trim_deletes_nothing_without_confirmation_or_with_a_mistake(broker, cli, hourly):
    trim = ("topic", "trim", hourly, "--before")
    assert [row["done"] for row in cli.objects(*trim, "end", "--dry-run", "--yes")] == [False, False]
    assert "pass --yes" in cli(*trim, "end", code=1, stdin="yes\n").stderr
    assert on_terminal(*trim, "end", "-b", broker.bootstrap, answer="no").returncode == 1
    assert f"after the end of {hourly}-1, which is 2" in cli(*trim, 3, "--yes", code=1).stderr
    assert "no partition 2" in cli(*trim, 1, "-p", 0, "-p", 2, "--yes", code=1).stderr
    assert "does not exist" in cli("topic", "trim", "no-such", "--before", 1, "--yes", code=1).stderr
    assert "internal topic" in cli("topic", "trim", "__consumer_offsets", "--before", 1, "--yes", code=64).stderr
    assert starts(cli, hourly) == [0, 0]

    done = on_terminal(*trim, 1, "-b", broker.bootstrap, answer="yes")
    assert done.returncode == 0 and f"2 records of {hourly} on {broker.bootstrap}" in done.stderr
    assert starts(cli, hourly) == [1, 1]


def test_a_dry_run_reports_that_a_compacted_topic_cannot_be_trimmed(broker, cli, topic):
    create_topic(broker.bootstrap, topic, cleanup_policy="compact")
    assert "compact,delete" in cli("topic", "trim", topic, "--before", "end", "--dry-run", code=1).stderr


def test_trim_needs_a_unit_for_an_age(cli, topic):
    assert "needs a unit" in cli("topic", "trim", topic, "--before", "ago:30", "--yes", code=64).stderr


def test_a_group_that_starts_at_the_end_gets_what_arrives_between_two_runs(cli, hourly):
    command = ("consume", hourly, "--group", hourly, "--from", "end")
    assert cli(*command).stdout == ""
    cli.write(hourly, {"value": "between"})
    assert cli(*command).stdout == "between\n"
