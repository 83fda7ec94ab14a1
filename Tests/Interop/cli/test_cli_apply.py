"""`apply`, `export` and `dev --apply`."""

import contextlib
import json
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from Support.broker import ROOT, binary
from Support.clients.commands import Commands, run
from Support.cluster import Cluster
from Support.formats.share_wire import Client

EXAMPLE = re.search(r"```yaml\n(.*?)```", (ROOT / "docs/use/apply.md").read_text(), re.DOTALL)[1]
ORDER = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}
OPEN_AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "schema.registry.listener": "127.0.0.1:0",
}


@pytest.fixture
def example(tmp_path, monkeypatch):
    monkeypatch.setenv("SHOP_PASSWORD", "a secret")
    (tmp_path / "order.avsc").write_text(json.dumps(ORDER))
    (tmp_path / "shop.yaml").write_text(EXAMPLE)
    return tmp_path / "shop.yaml"


@pytest.fixture
def cli(make_broker):
    return Commands(make_broker(**OPEN_AUTHORIZER).bootstrap)


def test_the_manuals_file_is_applied_once_and_drift_is_reported(cli, example):
    empty = cli("export").stdout
    planned = cli("apply", example, "--dry-run", code=2).stdout
    assert cli("export").stdout == empty
    assert cli("apply", example).stdout == planned
    assert [len(topic["partitions"]) for topic in cli.objects("topic", "describe", "orders")] == [6]
    assert "mailers" in cli("queue", "list").stdout and "shop" in cli("user", "list").stdout
    assert len(cli.objects("acl", "list")) == 6 and "10000000" in cli("quota", "list", "--json").stdout
    assert cli.objects("schema", "config", "orders-value")[0]["compatibility"] == "FULL"
    assert cli("apply", example, "--dry-run").stdout == cli("apply", example).stdout == ""
    cli("topic", "alter", "orders", "-c", "retention.ms=1d")
    cli("config", "set", "--group", "mailers", "share.delivery.count.limit=3")
    assert cli("apply", example).stdout.splitlines() == [
        "topic orders: retention.ms from 86400000 to 2592000000",
        "queue mailers: share.delivery.count.limit from 3 to 10",
    ]


def test_an_export_matches_its_cluster_and_builds_another(cli, make_broker, example, monkeypatch):
    cli("apply", example)
    cli("acl", "add", "--user", "null", "--group", "a: \u00e9\x1b\n#", "--prefixed", "--operation", "read", "--deny")
    cli("quota", "set", "--default-client-id", "--request-percentage", "12.5")
    cli("schema", "register", "z", "-", "-f", "protobuf", stdin='syntax = "proto3"; message Z { string a = 1; }')
    text = 'syntax = "proto3"; import "z.proto"; message A { Z z = 1; }'
    cli("schema", "register", "a", "-", "-f", "protobuf", "--reference", "z.proto=z:1", stdin=text)
    exported = cli("export").stdout
    assert "a secret" not in exported and exported.isascii() and "\x1b" not in exported
    cli("apply", "-", "--dry-run", stdin=exported)
    other = Commands(make_broker(**OPEN_AUTHORIZER).bootstrap)
    assert "needs a password" in other("apply", "-", stdin=exported, code=1).stderr
    monkeypatch.setenv("PASSWORD_shop", "another")
    other("apply", "-", stdin=exported)
    assert other("export").stdout == exported


@pytest.mark.parametrize(
    ("change", "cause", "can_confirm"),
    [
        ("topics: [{name: new}, {name: orders, config: {retention.ms: 1h}}]", "delete records", True),
        ("topics: [{name: new}, {name: orders, config: {cleanup.policy: [compact, delete]}}]", "delete records", True),
        ("topics: [{name: new}]\nqueues: [{topic: emails, group: mailers, config: {share.keep.tasks.enable: false}}]",
         "weaken a guarantee", True),
        ("topics: [{name: new}]\nqueues: [{topic: emails, group: mailers, config: {share.defaults: kafka}}]",
         "weaken a guarantee", True),
        ("queues: [{topic: new, group: mailers, config: {share.defaults: ' kafka'}}]", "share.defaults", True),
        ("queues: [{topic: emails, group: mailers, dead-letter-topic: other}]", "mailers.dead to other", True),
        ("queues: [{topic: emails, group: mailers, attempts: 2}]", "from 10 to 2", True),
        ("queues: [{topic: emails, group: mailers, config: {share.record.lock.duration.ms: 30s}}]",
         "from the default to 30000", True),
        ("topics: [{name: new}]\nqueues: [{topic: mailers_dead}]", "collides", False),
        ("queues: [{topic: emails, group: mailers, dead-letters: false}]", "from mailers.dead", True),
        ("schemas: [{subject: orders-value, file: ORDER, compatibility: backward}]", "from FULL to BACKWARD", True),
        ("topics: [{name: new}]\nqueues: [{topic: bad name}]", "bad name", False),
        ("topics: [{name: orders, config: {segment.ms: 1d}}]\nqueues: [{topic: q, dead-letter-topic: orders}]",
         "dead-letter topic", False),
        ("topics: [{name: new}]\nqueues: [{topic: q, dead-letter-topic: orders}]", "dead-letter topic", False),
        ("topics: [{name: new}, {name: orders, partitions: 2}]", "cannot fall", False),
        ("topics: [{name: new}, {name: orders, config: {retention: 1}}]", "retention", False),
        ("topics: [{name: new}, {name: wide, replication-factor: 2}]", "wide", False),
        ("topics: [{name: new}]\nqueues: [{topic: emails, attempts: 100000}]", "share.delivery.count.limit", False),
        (
            "topics: [{name: new}]\nschemas: [{subject: orders-value, format: avro, schema: '\"int\"'}]",
            "incompat",
            False,
        ),
        ("topics: [{name: new}]\nschemas: [{subject: other, format: avro, schema: '{'}]", "other", False),
    ],
)
def test_a_refused_entry_changes_nothing(cli, example, change, cause, can_confirm):
    cli("apply", example)
    before, change = cli("export").stdout, change.replace("ORDER", str(example.with_name("order.avsc")))
    assert cause in cli("apply", "-", stdin=change, code=1).stderr
    assert cli("export").stdout == before
    cli("apply", "-", "--yes", stdin=change, code=0 if can_confirm else 1)
    cli("apply", "-", "--dry-run", stdin=change, code=0 if can_confirm else 1)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("topic:\n  - name: a", "-:1: unknown key 'topic'"),
        ("topics:\n  - name: a\n    partition: 3", "-:3: unknown key 'partition'"),
        ("topics:\n  - name: a\n  - name: a", "-:3: topic a is listed twice"),
        ("topics:\n  - name: a\ntopics: []", "-:3: 'topics' is given twice"),
        ("topics:\n  - name: a\n    partitions: many", "-:2: The value 'many'"),
        ("topics:\n  - name: a\n   partitions: 1", "-:3: invalid YAML"),
        ("topics:\n  - name: a\n    config:\n      cleanup.policy: null", "-:4: cleanup.policy needs a value"),
        ("users:\n  - {name: a, password: hunter2}", "passwords stay out of the file"),
        ("acls:\n  - {user: a, topic: t, host: [], producer: true}", "-:2: host needs a value"),
        ("acls:\n  - user: a\n    topic: t, u\n    operation: read", "cannot contain ','"),
        ("acls:\n  - {user: a, topic: t, operation: read, deny: yes}", "deny must be true or false"),
        ("a0: &a0 x\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n" for n in range(60)), "aliases expanded"),
    ],
)
def test_a_mistake_is_named_before_any_connection(text, message):
    errors = run("apply", "-", "-b", "127.0.0.1:1", stdin=text, code=1).stderr
    assert message in errors and "hunter2" not in errors


def test_an_export_keeps_references_rules_and_a_history_under_older_levels(cli, make_broker):
    for kind in "int", "long", "double":
        money = {"type": "record", "name": "Money", "fields": [{"name": "cents", "type": kind}]}
        cli("schema", "register", "money", "-", "-f", "avro", stdin=json.dumps(money))
    rules = {"domainRules": [{"name": "pii", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": "ENCRYPT"}]}
    order = {"type": "record", "name": "Order", "fields": [{"name": "total", "type": "Money"}]}
    entry = {"subject": "order", "format": "avro", "schema": json.dumps(order), "reference": "Money=money:2"}
    cli("apply", "-", stdin=json.dumps({"schemas": [entry | {"rules": json.dumps(rules)}]}))
    cli("schema", "delete", "money", 1)
    cli("schema", "config", "--compatibility", "full")
    exported, other = cli("export").stdout, Commands(make_broker(**OPEN_AUTHORIZER).bootstrap)
    other("apply", "-", stdin=exported)
    for each in cli, other:
        each("apply", "-", "--dry-run", stdin=exported)
    renumbered = exported.replace("version: 2", "version: 1").replace("version: 3", "version: 2")
    assert other("export").stdout == renumbered.replace("money:2", "money:1")
    assert "ENCRYPT" in exported and exported.count("compatibility: FULL") == 2


def test_a_queue_can_have_a_dead_letter_topic_of_the_file(cli):
    cli("apply", "-", stdin="topics: [{name: q.dead, partitions: 2}]\nqueues: [{topic: q}]")
    assert "retention.ms: -1" in cli("export").stdout


SAFER_AND_RISKIER = {
    "retention.ms": (-1, "1d"),
    "retention.bytes": ("2GB", "1GB"),
    "min.compaction.lag.ms": ("30d", "0\n"),
    "delete.retention.ms": ("30d", 0),
    "segment.ms": ("7d", "1s"),
    "segment.bytes": ("1GiB", "1MiB"),
    "min.insync.replicas": (2, 1),
    "write.caching": (False, True),
    "unclean.leader.election.enable": (False, True),
    "deletion.protection.enable": (True, False),
    "errors.deadletterqueue.group.enable": (True, False),
}
NEVER_SAFE = {
    "cleanup.policy": ("delete", ["compact", "delete"]),
    "flush.messages": (1000, 1),
    "message.timestamp.before.max.ms": ("1d", "1h"),
    "message.timestamp.type": ("LogAppendTime", "CreateTime"),
}


def test_only_changes_that_are_known_to_be_safe_need_no_confirmation(cli):
    def file(configs, side, **more):
        topics = [{"name": name, "config": {name: values[side]} | more} for name, values in configs.items()]
        return json.dumps({"topics": topics})

    def refused(text):
        return re.findall(r"topic (\S+): \1 from .* pass --yes", cli("apply", "-", stdin=text, code=1).stderr)

    cli("apply", "-", stdin=file(SAFER_AND_RISKIER | NEVER_SAFE, 1))
    cli("apply", "-", stdin=file(SAFER_AND_RISKIER, 0, **{"compression.type": "zstd", "cleanup.policy": "delete"}))
    cli("apply", "-", "--dry-run", stdin=file(SAFER_AND_RISKIER, 0))
    assert refused(file(SAFER_AND_RISKIER, 1)) == list(SAFER_AND_RISKIER)
    assert refused(file(NEVER_SAFE, 0)) == list(NEVER_SAFE)
    cli("apply", "-", "--yes", stdin=file(SAFER_AND_RISKIER, 1))
    cli("apply", "-", "--dry-run", stdin=file(SAFER_AND_RISKIER, 1))


def test_more_partitions_need_confirmation_once_a_topic_has_records(cli):
    for count in 1, 2:
        cli("apply", "-", stdin=f"topics: [{{name: t, partitions: {count}}}]")
    cli("produce", "t", stdin="record\n")
    file = "topics: [{name: t, partitions: 3}]"
    assert "can overtake" in cli("apply", "-", stdin=file, code=1).stderr
    assert cli("apply", "-", "--yes", stdin=file).stdout == "topic t: partitions from 2 to 3\n"


def test_a_level_that_was_chosen_before_the_first_version_is_not_weakened(cli):
    cli("schema", "config", "chosen", "--compatibility", "full")
    for subject, code in ("chosen", 1), ("other", 0):
        entry = {"subject": subject, "format": "avro", "schema": '"int"', "compatibility": "none"}
        cli("apply", "-", stdin=json.dumps({"schemas": [entry]}), code=code)
    assert cli.objects("schema", "config", "chosen")[0]["compatibility"] == "FULL"


def test_a_group_with_members_gets_a_position_in_a_further_topic(make_broker):
    cli = Commands(bootstrap := make_broker().bootstrap)
    cli("apply", "-", stdin="queues: [{topic: a, group: g}]")
    cli("produce", "a", stdin="task\n")
    command = [binary(), "queue", "work", "a", "-g", "g", "-b", bootstrap, "--", "echo", "running"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as worker:
        try:
            assert worker.stdout.readline() == "running\n"
            cli("apply", "-", stdin=(file := "queues: [{topic: a, group: g}, {topic: b, group: g}]"))
            cli("apply", "-", "--dry-run", stdin=file)
        finally:
            worker.terminate()


def test_a_queue_is_completed_in_any_order(cli):
    cli("topic", "create", "old.dead", "-c", "errors.deadletterqueue.group.enable=true")
    cli("apply", "-", stdin="queues: [{topic: plain, dead-letters: false, config: {share.defaults: kafka}}]")
    exported = cli("export", "--only", "queues").stdout
    assert "dead-letters: false" in exported and "plain.dead" not in cli("topic", "list").stdout
    cli("apply", "-", "--dry-run", stdin=exported)
    file = "queues: [{topic: q.dead, group: triage}, {topic: q}, {topic: old}, {topic: plain}]"
    assert "dead tasks of plain would move" in cli("apply", "-", stdin=file, code=1).stderr
    cli("apply", "-", "--yes", stdin=file)
    cli("apply", "-", "--dry-run", stdin=file)
    for name in "q.dead", "old.dead", "plain.dead":
        cli("apply", "-", "--dry-run", stdin=f"topics: [{{name: {name}, config: {{retention.ms: -1}}}}]")


def test_a_new_group_does_not_shorten_the_hold_on_other_groups_tasks(cli):
    cli("apply", "-", stdin="topics: [{name: q, config: {retention.ms: 90d}}]\nqueues: [{topic: q}]")
    cli("apply", "-", stdin="queues: [{topic: q, group: other, config: {share.defaults: kafka}}]")
    assert f"share.retention.max.ms: {104 * 86_400_000}" in cli("export", "--only", "topics").stdout


def test_an_export_leaves_out_a_mirrors_state(cli):
    cli("topic", "create", "copy", "-c", "mirror.source=elsewhere")
    assert "mirror" not in cli("export", "--only", "topics").stdout


def test_a_run_that_was_killed_within_a_subjects_history_can_be_repeated(cli):
    entries = [{"subject": "s", "format": "avro", "schema": f'"{kind}"', "compatibility": "full"}
               for kind in ("int", "string", "long")]
    cli("apply", "-", stdin=json.dumps({"schemas": [entries[0] | {"compatibility": "none"}]}))
    cli("apply", "-", stdin=(file := json.dumps({"schemas": entries})))
    cli("apply", "-", "--dry-run", stdin=file)
    assert len(cli.objects("schema", "list", "s")) == 3
    assert cli.objects("schema", "config", "s")[0]["compatibility"] == "FULL"


def test_a_queue_keeps_the_files_settings_and_gets_a_deleted_dead_letter_topic_back(cli):
    file = "queues: [{topic: q, config: {errors.deadletterqueue.copy.record.enable: false}}]"
    cli("apply", "-", stdin=file)
    cli("apply", "-", "--dry-run", stdin=file)
    cli("topic", "delete", "q.dead", "--yes", "--force")
    assert cli("apply", "-", stdin=file).stdout == "queue q: dead-letter topic q.dead\n"
    cli("apply", "-", "--dry-run", stdin=file)
    assert "q.dead" in cli("topic", "list").stdout


def test_each_partitions_replicas_count(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 2).start()) as cluster:
        cluster.create("t", [[1, 2], [1, 2]])
        cli = Commands(cluster.servers[0].bootstrap)
        cli("topic", "reassign", "t", "-p", 1, "--replicas", 1, "--wait")
        assert "replication-factor" not in cli("export", "--only", "topics").stdout
        done = cli("apply", "-", "--dry-run", stdin="topics: [{name: t, replication-factor: 1}]", code=1)
        assert "from 1 and 2 to 1" in done.stdout and "fewer copies" in done.stderr
        cli("apply", "-", "--dry-run", stdin="topics: [{name: t, replication-factor: 2}]", code=2)


def test_a_failure_leaves_no_subject_unchecked(cli):
    money = {"type": "record", "name": "Money", "fields": []}
    entries = [{"subject": "money", "version": 1, "schema": json.dumps(money)},
               {"subject": "order", "compatibility": "full", "schema": '"int"'},
               {"subject": "order", "schema": '["Mony"]', "reference": "Money=money:1"}]
    cli("apply", "-", stdin=json.dumps({"schemas": [entry | {"format": "avro"} for entry in entries]}), code=1)
    assert cli.objects("schema", "config", "order")[0]["compatibility"] == "FULL"


def test_a_return_to_an_older_schema_gets_a_warning(cli):
    first, second = (f"schemas: [{{subject: s, format: avro, schema: '\"{kind}\"'}}]" for kind in ("int", "long"))
    assert "warning" not in cli("apply", "-", stdin=first).stderr + cli("apply", "-", stdin=second).stderr
    assert "version 2 stays the latest" in cli("apply", "-", stdin=first).stderr


def test_an_acl_that_can_never_match_does_not_spoil_an_export(make_broker):
    cli = Commands((broker := make_broker(**OPEN_AUTHORIZER)).bootstrap)
    acl = {"resourceType": 3, "resourceName": "g", "principal": "User:a", "permissionType": 3}
    acls = [acl | {"host": host, "operation": operation} for host, operation in (("*", 3), ("*", 4), ("a.example", 3))]
    Client(("127.0.0.1", broker.port)).call("CreateAcls", 3, creations=acls)
    exported = cli("export")
    assert exported.stderr.count("can never match") == 2 and "User:a" in exported.stdout
    cli("apply", "-", "--dry-run", stdin=exported.stdout)


def test_several_runs_can_apply_one_file_at_once(cli):
    file = json.dumps({"topics": [{"name": f"t{number}", "partitions": 2} for number in range(20)],
                       "queues": [{"topic": "q"}]})
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda _: cli("apply", "-", stdin=file), range(3)))
    cli("apply", "-", "--dry-run", stdin=file)


def test_entries_can_share_values(cli):
    cli("apply", "-", stdin="topics:\n  - &first {name: a, partitions: 3}\n  - {<<: *first, name: b}")
    assert [len(topic["partitions"]) for topic in cli.objects("topic", "describe")] == [3, 3]


@pytest.mark.parametrize("options", [[], ["--brokers", "3"], ["--secure"]])
def test_a_development_broker_is_ready_when_the_file_is_applied(tmp_path, example, options):
    command = [binary(), "dev", "--port", "0", "--data", tmp_path / "data", "--apply", example, *options]
    with contextlib.ExitStack() as stack:
        process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
        stack.callback(process.terminate)
        address = re.search(r"kafka=(\S+)", process.stdout.readline())[1]
        login = ["--command-config", tmp_path / "data/security/client.properties"]
        only = [f"--only={name}" for name in ("topics", "queues", "schemas", "quotas")]
        run("apply", example, "--dry-run", "-b", address, *(login if "--secure" in options else only))


@pytest.mark.parametrize("options", [[], ["--brokers", "2"]])
def test_it_stops_if_the_file_is_refused(tmp_path, example, options):
    example.write_text("topics: [{name: a, config: {retention: 1}}]")
    done = run("dev", "--port", 0, "--data", tmp_path / "data", "--apply", example, *options, code=1)
    assert done.stdout == "" and "nothing was changed" in done.stderr


def test_other_commands_succeed_if_the_wanted_state_is_there(cli):
    for _ in range(2):
        cli("topic", "create", "t", "-p", 2, "-c", "retention.ms=1d")
        cli("topic", "alter", "t", "-p", 2)
    assert "does not match --partitions 3" in cli("topic", "create", "t", "-p", 3, code=1).stderr
    for command in (
        "topic delete absent",
        "topic reassign t --cancel",
        "group delete absent",
        "schema delete absent",
        "user delete absent",
        "quota remove --user absent",
        "acl remove --user absent --topic t --operation read",
    ):
        assert "warning: " in cli(*command.split()).stderr
