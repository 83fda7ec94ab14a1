"""What `produce` reads: text and JSON lines, their errors, and batches that are too large."""

import base64
import json
import os
import random
import subprocess
import time

import pytest

from Support.broker import binary
from Support.clients.clients import confluent_producer, create_topic
from Support.clients.commands import Commands

BOM = b"\xef\xbb\xbf"


@pytest.fixture
def cli(broker):
    return Commands(broker.bootstrap)


def pairs(cli, topic):
    return [(record["key"], record["value"]) for record in cli.records(topic)]


def encoded(data):
    return base64.b64encode(data).decode()


@pytest.mark.parametrize(
    ("data", "options", "expected"),
    [
        (BOM + b"a:1\r\na:2\r\n", ["-K", ":"], [("a", "1"), ("a", "2")]),
        (BOM + b"a:1\r\na:2\r\n", ["-K", ":", "--raw"], [("\ufeffa", "1\r"), ("a", "2\r")]),
        (b"a:1\n \t\r\nb:2\n\n", ["-K", ":"], [("a", "1"), ("b", "2")]),
        (b"a\t1\n", ["-K", r"\t"], [("a", "1")]),
        (b"a\\t1\x1f2\n", ["-K", r"\x1f"], [("a\\t1", "2")]),
        (b"a\\1\n", ["-K", "\\"], [("a", "1")]),
        (b"a\rb\n\nlast", [], [(None, "a\rb"), (None, ""), (None, "last")]),
        (BOM, [], []),
    ],
)
def test_text_lines(cli, topic, data, options, expected):
    cli("produce", topic, *options, stdin=data)
    assert pairs(cli, topic) == expected


def test_utf16_input_is_sent_only_with_raw(cli, topic):
    data = "a\n".encode("utf-16")
    error = cli("produce", topic, stdin=data, code=1).stderr
    assert "line 1" in error and "UTF-16" in error and cli.records(topic) == []
    cli("produce", topic, "--raw", stdin=data)
    assert cli("consume", topic).stdout.encode(errors="surrogateescape") == data + b"\n"


def test_a_carriage_return_does_not_end_a_line(cli, topic):
    assert "so it is one record" in cli("produce", topic, stdin=b"a\rb").stderr
    assert cli("consume", topic).stdout == "a\rb\n"


def test_unreadable_input_is_an_error(broker, topic, tmp_path):
    directory = os.open(tmp_path, os.O_RDONLY)
    command = [binary(), "produce", topic, "-b", broker.bootstrap]
    done = subprocess.run(command, stdin=directory, capture_output=True, text=True, timeout=60, check=False)
    os.close(directory)
    assert done.returncode == 1 and "cannot read standard input" in done.stderr


def test_lines_without_the_separator_are_named_up_to_a_limit(cli, topic):
    errors = cli("produce", topic, "-K", ":", stdin="a:1\n\n" + "bad\n" * 100 + "b:2\n", code=1).stderr.splitlines()
    assert errors[0].startswith("error: line 3: no key separator ':'")
    assert len(errors) == 22 and errors[-1].endswith("100 not delivered")
    assert pairs(cli, topic) == [("a", "1"), ("b", "2")]


def test_json_round_trips_what_another_client_wrote(broker, cli, topic):
    copy = topic + "-copy"
    for name in (topic, copy):
        create_topic(broker.bootstrap, name, 3)
    now = int(time.time() * 1000)
    text = 'line\nbreak\r\0 "quoted" \\ \u2028 \ufeff \U0001f426 e\u0301'.encode()
    headers = [("h", b"1"), ("h", b"1"), ("h", None), ("empty", b""), ("", b"\xff"), ("é", text)]
    producer = confluent_producer(broker.bootstrap)
    fields = [None, b"", text, bytes(range(256))]
    for index, (key, value) in enumerate((key, value) for key in fields for value in fields):
        producer.produce(topic, value, key, partition=index % 3, timestamp=now - index, headers=headers[: index % 7])
    assert producer.flush(30) == 0

    cli("produce", copy, "--format", "json", stdin=cli("consume", topic, "--format", "json").stdout)
    original = cli.records(topic)
    assert len(original) == 16 and max(len(record["headers"]) for record in original) == 6
    assert cli.records(copy) == [record | {"topic": copy} for record in original]


def test_a_header_name_that_is_not_utf8_round_trips(cli, topic):
    cli.write(topic, {"value": "", "headers": [{"nameBase64": encoded(b"a\xff")}]})
    cli.write(topic, *cli.records(topic))
    header = {"name": "a\ufffd", "nameBase64": encoded(b"a\xff"), "value": None}
    assert [record["headers"] for record in cli.records(topic)] == [[header], [header]]


def test_options_override_the_fields_of_json_records(broker, cli, topic):
    create_topic(broker.bootstrap, topic, 2, retention_ms=-1)
    record = {"value": "v", "partition": 9, "timestamp": "2026-01-01T13:00+01:00", "headers": [{"name": "own"}]}
    line = json.dumps(record)
    cli("produce", topic, "-f", "json", "--partition", 1, "--header", "added=1", stdin=line)
    [first] = cli.records(topic)
    assert (first["partition"], first["timestamp"]) == (1, 1767268800000)
    assert [header["name"] for header in first["headers"]] == ["own", "added"]
    before = int(time.time() * 1000)
    cli("produce", topic, "-f", "json", "--ignore", "partition", "--ignore", "timestamp", stdin=line)
    assert max(record["timestamp"] for record in cli.records(topic)) >= before
    assert "--format json" in cli("produce", topic, "-f", "json", "-K", ":", code=64).stderr


def test_numbers_may_be_strings_and_a_timestamp_in_seconds_gets_a_warning(broker, cli, topic):
    create_topic(broker.bootstrap, topic, 2, retention_ms=-1)
    times = {"1767268800000": 1767268800000, "20260101": 1767225600000, 1767268800: 1767268800}
    lines = "".join(json.dumps({"value": "", "partition": "1", "timestamp": time}) + "\n" for time in times)
    assert "warning: line 3: timestamp 1767268800 is in 1970" in cli("produce", topic, "-f", "json", stdin=lines).stderr
    assert [record["timestamp"] for record in cli.records(topic, "--partition", 1)] == list(times.values())


BAD_JSON = {
    '{"value":"cut': "invalid JSON at column",
    '{"value":"a"}{"value":"b"}': "invalid JSON",
    '{"value":"a","value":"b"}': "duplicate",
    '"text"': "must be a JSON object",
    '{"key":"k"}': "has no value",
    '{"value":"v","kye":"k"}': "unknown field 'kye'",
    '{"value":{"a":1}}': "value must be a string or null",
    '{"value":"v","valueBase64":"AA=="}': "both value and valueBase64",
    '{"valueBase64":"A"}': "standard Base64",
    '{"value":"v","headers":{"a":"b"}}': "headers must be an array",
    '{"value":"v","headers":[{"name":"a"},{"value":"b"}]}': "header 2: a header needs a name",
    '{"value":"v","timestamp":1.5}': "timestamp must be",
    '{"value":"v","timestamp":"2026-02-31"}': "the day is 31",
    '{"value":"v","partition":-1}': "partition must be",
    '{"value":"v","partition":1}': "has no partition 1",
}


def test_each_bad_json_line_is_named_and_the_others_are_sent(broker, cli, topic):
    create_topic(broker.bootstrap, topic)
    lines = ['{"value":"first"}', "", *BAD_JSON, '\ufeff{"value":"last"}']
    *errors, summary = cli("produce", topic, "-f", "json", stdin="\r\n".join(lines), code=1).stderr.splitlines()
    for number, (error, cause) in enumerate(zip(errors, BAD_JSON.values(), strict=True), 3):
        assert error.startswith(f"error: line {number}: ") and cause in error
    assert summary.endswith(f"{len(BAD_JSON)} not delivered")
    assert pairs(cli, topic) == [(None, "first"), (None, "last")]


@pytest.mark.parametrize("options", [[], ["--compression", "zstd"], ["--acks", "1"]])
def test_oversized_batches_are_split_in_order_and_an_oversized_record_is_named(broker, cli, topic, options):
    create_topic(broker.bootstrap, topic, 2, max_message_bytes=4000)
    chance = random.Random(1)
    too_large = {1, 400, 401, 900}
    values = [encoded(chance.randbytes(6000 if line in too_large else 150)) for line in range(1, 901)]
    records = [
        {"key": str(index), "value": value, "partition": index % 2, "headers": [{"name": "h", "value": None}]}
        | {"timestamp": int(time.time() * 1000) - index}
        for index, value in enumerate(values)
    ]
    lines = "".join(json.dumps(record) + "\n" for record in records)
    done = cli("produce", topic, "-f", "json", "--batch-bytes", 20_000, *options, stdin=lines, code=1)
    *errors, summary = done.stderr.splitlines()
    assert sorted(int(error.split()[2].rstrip(":")) for error in errors) == sorted(too_large)
    assert all("MESSAGE_TOO_LARGE" in error for error in errors) and summary.startswith("896 records delivered")
    expected = [record for line, record in enumerate(records, 1) if line not in too_large]
    found = [{name: record[name] for name in records[0]} for record in cli.records(topic)]
    assert found == sorted(expected, key=lambda record: record["partition"])


def test_a_group_name_with_control_characters_is_one_escaped_row(cli, topic):
    cli("produce", topic, stdin="x\n")
    name = f"{topic}\ntwo \x1b[31mred"
    cli("consume", topic, "-g", name)
    listing = cli("group", "list").stdout
    [row] = [line for line in listing.splitlines() if topic in line]
    assert row.startswith(rf"{topic}\ntwo \x1b[31mred ") and "\x1b" not in listing
    assert name in [group["group"] for group in cli.objects("group", "list")]
