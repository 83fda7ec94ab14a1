"""Names with control characters, quotes and equivalent spellings, in the CLI, the log and /metrics."""

import contextlib
import json
import os
import pty
import random
import re
import shlex
import subprocess
import tty
import unicodedata
import urllib.request

import pytest
from kafka import KafkaConsumer, OffsetAndMetadata, TopicPartition
from prometheus_client.parser import text_string_to_metric_families

from Support.broker import Broker, binary, eventually, needletail
from Support.clients.clients import confluent_consumer, confluent_producer
from Support.clients.coordination import client
from Support.ensemble import four_letters
from Support.formats.segments import written_batches
from Support.ports import free_port

ODD = 'a\r\nb \x1b[31m\x7f\x9b\u202e\u2028"\u0301\\n'
SHOWN = r'a\r\nb \x1b[31m\x7f\u009b\u202e\u2028"' + "\u0301" + r"\\n"
TWINS = ["caf\u00e9", "cafe\u0301"]
_random = random.Random(1)
GROUPS = [ODD, *TWINS, "注文", "x\n", "x\\n"] + [
    f"g{index}" + "".join(_random.choices('\\"\r\n\t\0,}{=#n\u0301\u0600\x85\u2029', k=8)) for index in range(6)
]
PAYLOAD = b"a\x1b[2J\r\n\tb\\\xff\xc2\x9b"
CONTROLS = re.compile("[\0-\x09\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")


def lines(text):
    assert not CONTROLS.search(text), repr(text)
    return text.splitlines()


def run(*words, code=0, **options):
    done = needletail(*words, **options)
    assert done.returncode == code, done.stderr
    output, errors = lines(done.stdout), lines(done.stderr)
    return errors if code else output


def on_terminal(*words):
    master, slave = pty.openpty()
    tty.setraw(slave)
    with open(master, "rb", buffering=0) as screen:
        with open(slave, "wb") as stdout:
            subprocess.run([binary(), *words], stdout=stdout, check=True, timeout=30)
        output = b""
        with contextlib.suppress(OSError):  # EIO marks the end.
            while chunk := screen.read(4096):
                output += chunk
    return output


def unescaped(text):
    return text.encode("ascii", "backslashreplace").decode("unicode_escape")


def width(line):
    visible = [c for c in line if unicodedata.category(c) not in ("Mn", "Cf")]
    return sum(2 if unicodedata.east_asian_width(c) in "WF" else 1 for c in visible)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    port = free_port()
    properties = {
        "broker.rack": "".join(f"\\u{ord(c):04x}" for c in ODD),
        "zookeeper.listeners": f"127.0.0.1:{port}",
        "zookeeper.4lw.commands.whitelist": "*",
        "group.initial.rebalance.delay.ms": 0,
        "offsets.topic.num.partitions": 1,
        "transaction.state.log.num.partitions": 1,
    }
    directory = tmp_path_factory.mktemp("text")
    server = Broker(directory, properties, [directory / 'data"\u0301\u202e']).start()
    server.zookeeper, server.zookeeper_port = properties["zookeeper.listeners"], port
    try:
        run("topic", "create", "K", "--bootstrap", server.bootstrap)
        producer = confluent_producer(server.bootstrap)
        producer.produce("K", key=ODD, value=PAYLOAD, headers=[("h\x1b", PAYLOAD)])
        assert producer.flush(30) == 0
        for group in GROUPS:
            consumer = KafkaConsumer(bootstrap_servers=server.bootstrap, group_id=group, enable_auto_commit=False)
            consumer.commit({TopicPartition("K", 0): OffsetAndMetadata(0, "", -1)})
            consumer.close()
        yield server
    finally:
        server.kill()


@pytest.fixture
def cli(server):
    return lambda *words, **options: run(*words, "--bootstrap", server.bootstrap, **options)


@pytest.mark.parametrize("command", [["list"], ["lag"]])
def test_each_group_is_one_aligned_row(cli, command):
    table = cli("group", *command)
    assert [unescaped(row.split("  ")[0]) for row in table[1:]] == sorted(GROUPS)
    assert len({width(row) for row in table}) == 1
    assert [json.loads(row)["group"] for row in cli("group", *command, "--json")] == sorted(GROUPS)


def test_members_are_escaped_in_the_cli_and_the_log(server, cli):
    group = "live" + ODD
    consumer = confluent_consumer(server.bootstrap, **{"group.id": group, "client.id": ODD})
    consumer.subscribe(["K"])
    eventually(lambda: (consumer.poll(0.05), consumer.assignment())[1], timeout=30)
    title, _, row, _, *history = cli("group", "describe", group, "--history")
    assert title.startswith("live" + SHOWN) and SHOWN in row and SHOWN in history[-1]
    assert json.loads(*cli("group", "describe", group, "--json"))["members"][0]["client"] == ODD
    consumer.close()
    assert json.loads(*cli("group", "reset", group, "-t", "K", "--to", "0", "--json"))["group"] == group
    assert cli("group", "delete", group) == ["deleted live" + SHOWN]

    log = lines(server.log())[1:]
    assert all(re.match(r"\d{4}-\d\d-\d\dT", line) for line in log)
    assert group in [json.JSONDecoder().raw_decode(line.split(" group=")[1])[0] for line in log if ' group="' in line]


def test_transactional_ids_are_escaped(server, cli):
    for name in [*TWINS, ODD]:
        producer = confluent_producer(server.bootstrap, **{"transactional.id": name, "enable.idempotence": True})
        producer.init_transactions(30)
    cli("topic", "create", "open")
    producer.begin_transaction()
    producer.produce("open", b"x")
    assert producer.flush(30) == 0
    names = sorted([*TWINS, ODD])
    assert [unescaped(row.split("  ")[0]) for row in cli("transaction", "list")[1:]] == names
    assert [json.loads(row)["transactionalId"] for row in cli("transaction", "list", "--json")] == names
    assert cli("transaction", "describe", ODD)[0].startswith(SHOWN)
    assert SHOWN in cli("transaction", "abort", ODD)[0]


@pytest.mark.parametrize(
    "command",
    [
        "group describe", "group lag", "group reset --to 0", "transaction describe",
        "transaction abort", "topic create", "topic describe", "topic elect",
        "topic reassign --replicas 1", "topic alter K --config", "consume", "produce",
    ],
)  # fmt: skip
def test_an_error_is_one_line(cli, command):
    [error] = cli(*command.split(), "cleanup.policy=" + ODD, code=1, stdin="x\n")
    assert r"a\r\nb \x1b[31m" in error


@pytest.mark.parametrize("kind", ["group", "topic"])
def test_so_is_a_warning(server, kind):
    [warning] = lines(needletail(kind, "delete", "absent" + ODD, "--bootstrap", server.bootstrap).stderr)
    assert warning.startswith("warning: ") and SHOWN in warning


@pytest.mark.parametrize("command", ["start", "format", "log dump", "cluster recover"])
def test_a_file_name_in_an_error_is_escaped(command):
    [error] = run(*command.split(), ODD, code=1)
    assert SHOWN in error


@pytest.mark.parametrize("command", ["znode get", "consume K --count", "group list", "dev --brokers"])
def test_a_usage_error_escapes_the_argument(command):
    error, *usage = run(*command.split(), ODD, code=64)
    assert SHOWN in error and any(line.startswith("Usage: ") for line in usage)


def test_the_kelvin_sign_does_not_name_topic_k(cli):
    [error] = cli("topic", "describe", "K", "\u212a", code=1)
    assert "\u212a" in error


def test_a_rack_is_escaped(server, cli):
    assert SHOWN in cli("cluster", "brokers")[1]
    assert json.loads(*cli("cluster", "brokers", "--json"))["rack"] == ODD
    assert json.loads(*run("znode", "get", "/brokers/ids/1", "-z", server.zookeeper))["rack"] == ODD


def test_payloads_are_exact_in_a_pipe_and_escaped_on_a_terminal(server, cli):
    shown = b"a\\x1b[2J\\r\n\tb\\\\xff\\u009b"
    consume = ["consume", "K", "--bootstrap", server.bootstrap, "--format", "%v|%h\\0"]
    assert os.fsencode(needletail(*consume).stdout) == PAYLOAD + b"|h\x1b=" + PAYLOAD + b"\0"
    assert on_terminal(*consume) == shown + b"|h\\x1b=" + shown + b"\0"
    assert json.loads(*cli("consume", "K", "--format", "json"))["key"] == ODD

    run("znode", "create", "/data", "--file", "-", "-z", server.zookeeper, stdin=PAYLOAD)
    get = ["znode", "get", "/data", "-z", server.zookeeper]
    assert os.fsencode(needletail(*get).stdout) == PAYLOAD + b"\n"
    assert on_terminal(*get) == shown + b"\n"
    assert on_terminal(*get, "--raw") == PAYLOAD


def test_log_dump_prints_keys_as_json_strings(server):
    written_batches(server.partition_directory("K"), 1)
    dump = run("log", "dump", "--records", server.partition_directory("K"))
    assert [json.JSONDecoder().raw_decode(line.split(" key ")[1])[0] for line in dump if " key " in line] == [ODD]


@pytest.mark.parametrize(("text", "code"), [("0\n1\n0 0\n\n", 0), ("0\r\n1\r\n0 0\r\n", 1)])
def test_log_dump_splits_a_checkpoint_into_lines_as_the_broker_does(tmp_path, text, code):
    (tmp_path / "leader-epoch-checkpoint").write_text(text)
    done = needletail("log", "dump", tmp_path)
    assert done.returncode == code
    assert [unescaped(line[2:]) for line in lines(done.stdout)[1:4]] == text.split("\n")[:3]


def test_znode_names_are_escaped_and_distinct(server):
    def znode(*words):
        return run("znode", *words, "-z", server.zookeeper)

    assert znode("create", r"/users/corp\tom", "--parents") == [r"/users/corp\tom"]
    assert znode("ls", "/users") == [r"corp\tom"]

    names = sorted([*TWINS, "\u0301a", "b\u202e\u2028\\"])
    for index, name in enumerate(names):
        path = f"/names/{name}/{index}"
        assert unescaped(*znode("create", path, "--parents")) == path
        assert unescaped(*znode("set", path, "")) == f"set {path} to version 1"
    assert [unescaped(line) for line in znode("ls", "/names")] == names
    assert json.loads(*znode("ls", "/names", "--format", "json"))["children"] == names
    tree = [line for index, name in enumerate(names) for line in (f"  {name}", f"    {index}")]
    assert [unescaped(line) for line in znode("tree", "/names")[1:]] == tree

    command = [binary(), "znode", "watch", "/names", "--recursive", "--count", "1", "-z", server.zookeeper]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as watch:
        try:
            watch.stderr.readline()
            assert znode("delete", f"/names/{names[0]}/0") == [r"deleted /names/b\u202e\u2028\\/0"]
            assert lines(watch.stdout.read()) == [r"NodeDeleted /names/b\u202e\u2028\\/0"]
        finally:
            watch.kill()


def test_four_letter_words_escape_paths(server):
    with client(server.zookeeper) as kazoo:
        kazoo.get(kazoo.create("/e\u202e\u2028", ephemeral=True), watch=lambda event: None)
        for word in ["dump", "wchc", "wchp", "conf", "envi"]:
            response = four_letters(("127.0.0.1", server.zookeeper_port), word)
            assert any(r"\u202e" in line for line in lines(response.replace("\n\t", "\n"))), word


def test_a_suggested_command_quotes_its_arguments(make_broker):
    stopped = make_broker()
    stopped.stop()
    file = stopped.write_properties().rename(stopped.directory / "it's a\\file")
    arguments = [str(file), "--override", "broker.rack=$a b"]
    [step] = [line for line in run("cluster", "recover", *arguments, "--yes") if "Start this broker: " in line]
    assert shlex.split(step.split(": ", 1)[1]) == ["needletail", "start", *arguments]


def test_a_suggested_command_hides_secrets(make_broker):
    stopped = make_broker()
    stopped.stop()
    done = needletail("cluster", "recover", stopped.write_properties(), "--override", "ssl.key.password=s3=cr", "--yes")
    assert done.returncode == 0, done.stderr
    assert "ssl.key.password=[hidden]" in done.stdout and "s3=cr" not in done.stdout + done.stderr


def test_each_group_is_one_series(server):
    def get(route):
        with urllib.request.urlopen(server.http + route, timeout=10) as response:
            return response.read().decode()

    def labels(metric, label):
        [family] = [f for f in text_string_to_metric_families(get("/metrics")) if f.name == metric]
        return sorted(sample.labels[label] for sample in family.samples)

    # Lag is sampled every ten seconds.
    eventually(lambda: labels("group_lag_records", "group") == sorted(GROUPS), timeout=30, every=0.25)
    directory = str(server.log_dirs[0])
    assert labels("broker_log_dir_online", "dir") == [directory]
    assert json.loads(*lines(get("/health")))["log_dirs"][0]["dir"] == directory
