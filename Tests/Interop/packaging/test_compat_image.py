"""Runs the kinds of launch steps, health checks and init steps that projects use with Kafka's images."""

import re

import pytest

from Support.faults.isolation import needs_namespaces, private_network
from Support.packaging.compat_container import Container
from Support.packaging.packages import unpacked_image

pytestmark = needs_namespaces
AT = "--bootstrap-server kafka:9092"
CONFLUENT = "/etc/confluent/docker"
CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"
SINGLE = {
    "KAFKA_BROKER_ID": "1",
    "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
    "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1",
    "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": str(2**63 - 1),
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
}
KRAFT = SINGLE | {
    "KAFKA_NODE_ID": "1",
    "KAFKA_LISTENERS": SINGLE["KAFKA_LISTENERS"] + ",CONTROLLER://0.0.0.0:9094",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094",
}
# Testcontainers learns the published port only after the container has started.
ADVERTISE = "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9093,BROKER://$(hostname -i):9092"
FORMAT = "kafka-storage format -c /etc/kafka/kafka.properties --ignore-formatted -t $(kafka-storage random-uuid)"
EDITED_STEPS = f"""
    cd {CONFLUENT}; . ./bash-config
    sed -i /ZOOKEEPER/d configure; echo '{FORMAT}' >>configure; echo >ensure
    ./configure; exec ./launch"""


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    yield from unpacked_image(tmp_path_factory, "needletail-compat")


@pytest.fixture(autouse=True)
def network():
    with private_network():
        yield


@pytest.fixture
def kafka(image, tmp_path):
    container = Container(image, tmp_path, {"CLUSTER_ID": CLUSTER_ID, "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1"})
    with container.running() as process:
        yield container
        process.terminate()
        assert process.wait(40) == 0


def test_the_added_programs_have_their_notices(image):
    for name in ("bash", "busybox", "libjq1", "netcat-openbsd", "libtinfo6"):
        assert (image.root / f"usr/share/doc/{name}/copyright").is_file()
        assert (image.root / f"var/lib/dpkg/status.d/{name}").is_file()


@pytest.mark.parametrize(
    ("steps", "cluster_id"),
    [
        pytest.param("exec /etc/kafka/docker/run", CLUSTER_ID, id="apache"),
        pytest.param(f"echo >{CONFLUENT}/ensure; exec {CONFLUENT}/run", CLUSTER_ID, id="confluent"),
        pytest.param(EDITED_STEPS, "", id="formats-with-a-random-id"),
        pytest.param(EDITED_STEPS, CLUSTER_ID, id="formats-with-two-ids"),
    ],
)
def test_launch_steps_start_a_broker_that_keeps_its_data(image, tmp_path, steps, cluster_id):
    container = Container(image, tmp_path, KRAFT | ({"CLUSTER_ID": cluster_id} if cluster_id else {}))
    script = f"set -e; {ADVERTISE}; {steps}"
    with container.running(script, until="Transitioning from RECOVERY to RUNNING"):
        container.shell("echo kept | kafka-console-producer --broker-list localhost:9093 --topic t")
    with container.running(script):
        assert container.shell(f"kafka-console-consumer {AT} --topic t --from-beginning --max-messages 1") == "kept\n"


def test_launch_steps_can_start_an_embedded_zookeeper(image, tmp_path):
    container = Container(image, tmp_path, SINGLE | {"KAFKA_ZOOKEEPER_CONNECT": "localhost:2181"})
    container.shell("printf '%s\\n' clientPort=2181 dataDir=/var/lib/zookeeper/data dataLogDir=/tmp/log >zoo.cfg")
    script = f"zookeeper-server-start zoo.cfg & {ADVERTISE}; {CONFLUENT}/run"
    with container.running(script, until="[KafkaServer id=1] started"):
        container.shell("until nc -z localhost 2181; do sleep 0.1; done; needletail znode ls")
        container.shell(f"kafka-topics {AT} --list")


@pytest.mark.parametrize(
    "mode",
    [
        {"BROKER_ID": "1", "ZOOKEEPER_CONNECT": "localhost:2181"},
        {"NODE_ID": "5", "NODE_ROLE": "combined", "KAFKA_CONTROLLER_QUORUM_VOTERS": "5@kafka:9093"},
        {"NODE_ID": "5", "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": "kafka:9093"},
    ],
)
def test_debeziums_variables_and_commands_work(image, tmp_path, mode):
    common = {"ADVERTISED_HOST_NAME": "kafka", "CREATE_TOPICS": "early:1:1", "LOG_LEVEL": "WARN"}
    container, node = Container(image, tmp_path, common | mode), mode.get("NODE_ID", "1")
    with container.running("/docker-entrypoint.sh start"):
        assert f"kafka:9092 (id: {node}" in container.shell(f"/kafka/bin/kafka-broker-api-versions.sh {AT}")
        container.shell(f"create-topic -p 2 t; echo v | kafka-console-producer {AT} --topic t")
        assert container.shell("watch-topic -a t --max-messages 1; list-topics") == "v\nearly\nt\n"
        container.shell(f"test -d /kafka/data/{node}/t-1")


def test_launch_steps_can_format_and_start_from_a_file(image, tmp_path):
    container = Container(image, tmp_path, {})
    container.shell("printf '%s\\n' node.id=7 log.dirs=/tmp/kafka-logs log.dir.min.free.bytes=1048576 >file")
    container.shell(f"$KAFKA_HOME/bin/kafka-storage.sh format --cluster-id={CLUSTER_ID} --config file")
    with container.running("kafka-server-start.sh file --override broker.rack=a"):
        assert "(id: 7 rack: a" in container.shell(f"kafka-broker-api-versions {AT}")


def test_scram_users_come_from_a_launch_step_and_from_kafka_configs(image, tmp_path):
    secured = {
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "KAFKA_SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512",
    }
    container = Container(image, tmp_path, KRAFT | secured)
    container.shell(f"""echo '{FORMAT} --add-scram "SCRAM-SHA-512=[name=ann,password=one]"' >>{CONFLUENT}/ensure""")
    login = (
        "printf '%s\\n' security.protocol=SASL_PLAINTEXT sasl.mechanism=SCRAM-SHA-512 sasl.username={} sasl.password={}"
        " >client; kafka-topics --bootstrap-server kafka:9093 --command-config client --list"
    )
    with container.running(f"{ADVERTISE}; {CONFLUENT}/run"):
        container.shell(login.format("ann", "one"))
        for user in ("ann", "bob"):
            entity = f"--entity-type users --entity-name {user}"
            container.shell(f"kafka-configs {AT} --alter {entity} --add-config 'SCRAM-SHA-512=[password=t=o,p]'")
            container.shell(login.format(user, "t=o,p"))
        container.failure(login.format("ann", "one"))


def test_health_checks_pass_only_while_the_broker_runs(image, tmp_path):
    checks = [
        "nc -z localhost 9092",
        "echo >/dev/tcp/kafka/9092",
        f"kafka-topics {AT} --list",
        "/opt/bitnami/kafka/bin/kafka-topics.sh --describe --bootstrap-server=PLAINTEXT://kafka:9092",
        f"/opt/kafka/bin/kafka-broker-api-versions.sh {AT}",
        "kafka-cluster.sh cluster-id --bootstrap-server :9092",
        f"kafka-metadata-quorum {AT} describe --status",
        f"/bin/kafka-consumer-groups {AT} --list",
        f"kafka-configs {AT} --describe --entity-type brokers",
        "cub kafka-ready -b kafka:9092 1 0",
    ]
    container = Container(image, tmp_path, {"CLUSTER_ID": CLUSTER_ID})
    together = "".join(f"timeout 1 sh -c '{check}' &>/dev/null && echo {n} & " for n, check in enumerate(checks))
    # The broker starts in the same process group, so that no waiting check outlives the test.
    with container.running(f"({together} wait) >passed; /etc/kafka/docker/run"):
        assert container.shell("cat passed") == ""
        output = "".join(map(container.shell, checks))
        assert all(text in output for text in (":9092 (id: 1", f"Cluster ID: {CLUSTER_ID}", "LeaderId:"))
        assert "found 1 of 2" in container.failure("cub kafka-ready -b kafka:9092 2 0")


def test_an_init_step_waits_for_the_broker(image, tmp_path):
    script = f"(sleep 0.5; /etc/kafka/docker/run) & kafka-topics {AT} --create --topic early && wait"
    container = Container(image, tmp_path, KRAFT)
    with container.running(f"{ADVERTISE}; {script}", until="Created topic early."):
        assert container.shell(f"kafka-topics {AT} --list --exclude-internal") == "early\n"


def test_init_steps_manage_topics(kafka):
    topics = f"kafka-topics {AT}"
    create = f"{topics} --create --topic a.b --partitions 2 --replication-factor 1 --config retention.ms=9000"
    assert kafka.shell(f"{create} --config cleanup.policy=compact,delete") == "Created topic a.b.\n"
    assert kafka.shell(f"{create} --if-not-exists") == ""
    assert "already exists" in kafka.failure(create)
    kafka.shell(f"{topics} --alter --topic a.b --partitions 3; {topics} -create -topic a-b")
    summary, *partitions = kafka.shell(f"{topics} --describe --topic a.b").splitlines()
    assert summary.endswith("Count: 3\tReplicationFactor: 1\tConfigs: cleanup.policy=compact,delete,retention.ms=9000")
    assert partitions == [f"\tTopic: a.b\tPartition: {n}\tLeader: 1\tReplicas: 1\tIsr: 1" for n in range(3)]
    assert kafka.shell(f"{topics} --describe --under-replicated-partitions") == ""
    kafka.shell(f"{topics} --delete --topic a.b; {topics} --delete --topic '' --if-exists")
    assert "does not exist" in kafka.failure(f"{topics} --describe --topic a.b")
    assert kafka.shell(f"{topics} --list --topic 'a.*'") == "a-b\n"


def test_init_steps_change_configs(kafka):
    configs = f"kafka-configs {AT} --entity-type topics --entity-name t"
    kafka.shell("needletail topic create t")
    kafka.shell(f"{configs} --alter --add-config 'cleanup.policy=[compact,delete],retention.ms=-1'")
    assert "retention.ms=-1" in kafka.shell(f"{configs} --describe")
    kafka.shell(f"{configs} --alter --delete-config retention.ms")
    expected = "Dynamic configs for topic t are:\n  cleanup.policy=compact,delete sensitive=false\n"
    assert kafka.shell(f"{configs} --describe") == expected
    assert "Completed" not in kafka.failure(f"{configs} --alter --add-config retention.ms=soon")
    kafka.shell(f"kafka-configs {AT} --alter --entity-type brokers --entity-default --add-config log.retention.ms=9000")
    assert "log.retention.ms=9000" in kafka.shell(f"kafka-configs {AT} --describe --broker 1 --all")


def test_init_steps_manage_acls(image, tmp_path):
    authorizer = {"KAFKA_AUTHORIZER_CLASS_NAME": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    kafka = Container(image, tmp_path, authorizer | {"KAFKA_SUPER_USERS": "User:ANONYMOUS"})
    acls, ann = f"kafka-acls {AT}", r"--allow-principal 'User:CN=a\, n'"

    def operations(flags=""):
        return " ".join(sorted(re.findall(r"operation=(\w+)", kafka.shell(f"{acls} --list {flags}"))))

    with kafka.running():
        roles = f"{ann} --producer --idempotent --consumer --topic t --group g --resource-pattern-type PREFIXED"
        kafka.shell(f"{acls} --add {roles}")
        assert kafka.shell(f"{acls} --add {roles}").count("already exists") == 6
        assert operations("--topic t1 --resource-pattern-type match") == "CREATE DESCRIBE READ WRITE"
        kafka.shell(f"{acls} --add --deny-principal User:b --deny-host 127.0.0.2 --topic 't*' --cluster kafka-cluster")
        assert kafka.shell(f"{acls} --list --topic 't*' --topic t") == (
            "Current ACLs for resource `ResourcePattern(resourceType=TOPIC, name=t*, patternType=LITERAL)`:\n"
            "\t(principal=User:b, host=127.0.0.2, operation=ALL, permissionType=DENY)\n\n"
        )
        assert "has no operation" in kafka.failure(f"{acls} --add {ann} --topic u --cluster --operation Read")
        assert "--force" in kafka.failure(f"{acls} --remove --cluster </dev/null")
        kafka.shell(f"{acls} --remove --force {roles}; echo y | {acls} --remove --cluster")
        assert operations() == "ALL"


def test_a_group_consumes_and_is_reset_only_with_execute(kafka):
    keyed = f"{AT} --topic t --property key.separator=%"
    kafka.shell(f"printf '%s\\n' a%1 b%2 c%3 | kafka-console-producer.sh {keyed} --property parse.key=true")
    consume = f"kafka-console-consumer.sh {keyed} --property print.key=true --consumer.config client --max-messages 2"
    assert kafka.shell(f"printf 'group.id = g\\nauto.offset.reset=earliest' >client; {consume}") == "a%1\nb%2\n"
    group = f"kafka-consumer-groups {AT} --group g"
    for flag, row in (("", "g t 0 2 3 1 - - -"), ("--execute", "g t 0 0 3 3 - - -")):
        kafka.shell(f"{group} --reset-offsets --to-earliest --topic t:0 {flag}")
        assert kafka.shell(f"{group} --describe").splitlines()[-1].split() == row.split()
    listing = f"kafka-consumer-groups {AT} --list"
    assert kafka.shell(f"{listing}; {group} --delete >/dev/null; {listing}") == "g\n"


def test_a_consumer_waits_for_its_topic(kafka):
    consume = f"kafka-console-consumer {AT} --topic later"
    assert kafka.shell(f"{consume} --timeout-ms 1") == ""
    produce = f"until [ -s said ]; do sleep 0.1; done; echo first | kafka-console-producer {AT} --topic later"
    assert kafka.shell(f"({produce}) & {consume} --max-messages 1 2>said") == "first\n"


def test_a_consumer_with_a_timeout_prints_every_byte_and_reports_errors(kafka):
    kafka.shell(f"(printf '\\0\\377\\n\\n'; seq 50000) | tee sent | kafka-console-producer {AT} --topic t")
    consume = f"kafka-console-consumer {AT} --topic t --from-beginning"
    kafka.shell(f"{consume} --timeout-ms 60000 --max-messages 50002 >received; cmp sent received")
    assert kafka.shell(f"kafka-console-consumer {AT} --topic t --timeout-ms 1") == ""
    kafka.failure(f"{consume} --timeout-ms 60000 --partition 5")


@pytest.mark.parametrize(
    ("script", "command"),
    [
        ("kafka-topics --zookeeper localhost:2181 --list", "topic"),
        ("kafka-topics --alter --topic t --partitions 2 --config a=b", "topic"),
        ("kafka-configs --alter --user ann --add-config producer_byte_rate=1", "quota"),
        ("kafka-consumer-groups --describe --group g --members", "group"),
        ("kafka-console-producer --topic t --property parse.headers=true", "produce"),
        ("kafka-console-consumer --include 't.*'", "consume"),
        ("kafka-acls.sh --list --authorizer-properties zookeeper.connect=localhost", "acl"),
    ],
)
def test_other_flags_get_an_error_that_names_our_command(image, tmp_path, script, command):
    assert f"'needletail {command} --help'" in Container(image, tmp_path, {}).failure(script)
