"""CSV, other tools' dumps and offsets files, and finding one key."""

import csv
import io
import json
import random
import subprocess

import pytest

from Support.clients.commands import Commands


@pytest.fixture
def cli(broker):
    return Commands(broker.bootstrap)


def contents(cli, topic):
    return [(record["key"], record["value"], record["headers"]) for record in cli.records(topic)]


@pytest.mark.parametrize(("delimiter", "ending"), [(",", "\n"), (";", "\r\n"), ("\t", "\r\n")])
def test_csv_is_read_as_python_wrote_it(cli, topic, delimiter, ending):
    chance, text = random.Random(1), io.StringIO()
    pieces = ["a", " ", "007", '"', ",", ";", "\t", "\n", "\r\n", "\u00e9", "\u0301", "\\"]
    rows = [{"id": str(n), "note": "".join(chance.choices(pieces, k=n % 40)), "z": ""} for n in range(5000)]
    writer = csv.DictWriter(text, list(rows[0]), delimiter=delimiter, lineterminator=ending)
    writer.writeheader()
    writer.writerows(rows)
    cli("produce", topic, "-f", "csv", "--key-field", "id", "-p", 0, stdin="\ufeff" + text.getvalue())
    assert [(key, json.loads(value)) for key, value, _ in contents(cli, topic)] == [(row["id"], row) for row in rows]


def test_bad_rows_are_named_by_their_line_and_kept_with_the_header(cli, topic, tmp_path):
    rows = ["name,total", '"a\nb",1.50', "short", "c,x", '5" disk,2', "d,", '"open,1']
    options = ["-f", "csv", "--json-column", "total", "--key", "k", "--rejects", tmp_path / "rejects"]
    errors = cli("produce", topic, *options, stdin="\n".join(rows), code=1).stderr.splitlines()
    assert [line.split(": ")[1] for line in errors[:-1]] == ["line 4", "line 5", "line 6", "line 8"]
    assert contents(cli, topic) == [("k", '{"name":"a\\nb","total":1.50}', []), ("k", '{"name":"d","total":null}', [])]
    assert (tmp_path / "rejects").read_text().splitlines() == [rows[n] for n in (0, 2, 3, 4, 6)]
    assert "header" in cli("produce", topic, *options, stdin="total,name\n1,a\nshort\n", code=1).stderr
    assert len(contents(cli, topic)) == 2


def test_a_spreadsheets_empty_rows_and_last_column_are_left_out(cli, topic):
    cli("produce", topic, "-f", "csv", stdin="a; b;;\r\n1;2;;\r\n;;;\r\n")
    assert contents(cli, topic) == [(None, '{"a":"1","b":"2"}', [])]


@pytest.mark.parametrize("text", ['\ufeff"a\nb",c\n1,2\n', 'c;"a\nb"\n2;1\n'])
def test_a_columns_name_can_have_a_line_break(cli, topic, text):
    cli("produce", topic, "-f", "csv", stdin=text)
    assert [json.loads(value) for _, value, _ in contents(cli, topic)] == [{"a\nb": "1", "c": "2"}]


def test_only_an_unquoted_empty_field_is_null(cli, topic):
    cli("produce", topic, "-f", "csv", "--null", "", stdin='a,b,c\n1,,""\n')
    assert contents(cli, topic) == [(None, '{"a":"1","b":null,"c":""}', [])]


@pytest.mark.parametrize(("rows", "cause"), [
    ("\ufeffid,n", "repeats the header"), (",2", "field id is empty"), ('"2,2\n3,3\n4,4', "the next 2 lines")])
def test_rows_that_would_become_wrong_records_are_refused(cli, topic, rows, cause):
    errors = cli("produce", topic, "-f", "csv", "--key-field", "id", stdin=f"id,n\n1,1\n{rows}\n", code=1).stderr
    assert "line 3: " in errors and cause in errors
    assert [key for key, _, _ in contents(cli, topic)] == ["1"]


@pytest.mark.parametrize("text", ["a,a\n1,2\n", "a,b;c\n1,2;3\n", "a,b\r1,2\r", "sep=;\na;b\n"])
def test_a_bad_header_sends_nothing(cli, topic, text):
    assert "line 1: the header" in cli("produce", topic, "-f", "csv", stdin=text, code=1).stderr
    assert contents(cli, topic) == []


def test_the_key_comes_from_a_field_of_json_lines(cli, topic):
    lines = '{"id":"a"}\n\n{"id":12345678901234567890}\n{"other":1}\n'
    errors = cli("produce", topic, "--key-field", "id", "-p", 0, stdin=lines, code=1).stderr
    assert "line 4: the value has no field 'id'" in errors
    assert [key for key, _, _ in contents(cli, topic)] == ["a", "12345678901234567890"]


def test_the_dumps_of_kcat_and_rpk_are_loaded(cli, broker, topic):
    headers = [{"name": "h", "value": "x"}, {"name": "h", "value": "y"}]
    cli.write(topic, {"key": "k", "value": "v\n\u00e9", "headers": headers}, {"key": "k", "value": None})
    kcat = subprocess.check_output(["kcat", "-b", broker.bootstrap, "-CeqJ", "-t", topic])
    first = {"topic": topic, "key": "k", "partition": 0, "offset": 0}
    rpk = [first | {"value": "v\n\u00e9", "headers": [{"key": "h", "value": value} for value in "xy"]}, first]
    for name, dump in ("kcat", kcat), ("rpk", "".join(json.dumps(record, indent=2) + "\n" for record in rpk)):
        cli("produce", f"{topic}-{name}", "-f", "json", "--ignore", "partition", stdin=dump)
        assert contents(cli, f"{topic}-{name}") == contents(cli, topic)


def test_records_are_not_loaded_under_another_clusters_schema(make_broker):
    here, there = (Commands(make_broker(**{"schema.registry.listener": "127.0.0.1:0"}).bootstrap) for _ in range(2))
    for cli, schema in (here, '"long"'), (there, '"int"'):
        cli("topic", "create", "t", "copy", "-p", 1)
        cli("schema", "register", "t-value", "-", "-f", "avro", stdin=schema)
        cli("produce", "t", "--value-subject", "t-value", stdin="1\n")
    dump = here("consume", "t", "-f", "json").stdout
    assert "schema id 1 of another cluster" in there("produce", "copy", "-f", "json", stdin=dump, code=1).stderr
    assert there.records("copy") == []
    # An untagged first record gets through, and must not make the next attempt look like a local copy.
    here("produce", "mixed", stdin="untagged\n")
    here("produce", "mixed", "--value-subject", "t-value", stdin="1\n")
    there("topic", "create", "mixed", "-p", 1)
    for _ in range(2):
        there("produce", "mixed", "-f", "json", stdin=here("consume", "mixed", "-f", "json").stdout, code=1)
    there("produce", "copy", "-f", "json", "--keep-schema-ids", stdin=dump)
    here("produce", "copy", "-f", "json", stdin=dump)
    assert contents(here, "copy") == contents(there, "copy") == contents(here, "t")


def test_consume_finds_one_key_in_any_partition(cli, topic):
    cli("topic", "create", topic, "-p", 2)
    keys = {1200: "alice", 2301: "alice", 5: "alice2", 6: None}
    cli.write(topic, *({"key": keys.get(n, "bob"), "value": str(n), "partition": n % 2} for n in range(3000)))
    assert sorted(cli("consume", topic, "--key", "alice").stdout.split()) == ["1200", "2301"]
    assert len(cli("consume", topic, "--key", "bob", "--count", 3).stdout.split()) == 3
    assert "--decode" not in cli("consume", topic, "--key", "carol").stderr
    cli.write(topic, {"key": "\0\0\0\0\x01\ncarol", "value": "v"})
    assert "add --decode key" in cli("consume", topic, "--key", "carol").stderr
    cli("consume", topic, "--key", "alice", "--group", "g", code=64)


@pytest.mark.parametrize(
    "text",
    [
        "TOPIC,PARTITION,OFFSET\n@,0,1\n",
        "@;0;1\r\n;;\r\n",
        'offset\ttopic\tpartition\n\n1\t"@"\t0\n',
        "g, @, 0, 1\nh,@,0,2\n",
    ],
)
def test_offsets_files_of_spreadsheets_are_read(cli, topic, text):
    cli("produce", topic, "-p", 0, stdin="a\nb\n")
    done = cli("group", "reset", "g", "--export", "--from-file", "-", stdin=text.replace("@", topic))
    assert done.stdout == f"{topic},0,1\n"
    assert ("left out 1 row" in done.stderr) == ("h," in text)


def test_a_plans_syntax_error_has_a_position(cli):
    assert (
        "-, line 2, column "
        in cli("topic", "reassign", "--from-file", "-", stdin='{"partitions":[\n{},]}', code=1).stderr
    )
