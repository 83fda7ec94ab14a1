"""The web console in Chromium against three brokers, compared with what a Kafka client sees."""

import re
import time
import urllib.request
from contextlib import closing, contextmanager, nullcontext

import pytest
from confluent_kafka import AcknowledgeType, TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    ConfigResource,
    NewTopic,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from playwright.sync_api import expect

from Support.broker import ROOT, eventually
from Support.clients.administration import result
from Support.clients.browser import Console, chromium, segment
from Support.clients.coordination import client
from Support.clients.http_api import API
from Support.clients.librdkafka import AdminClient, Consumer, Producer
from Support.clients.share_workers import DELIVER_AT, drain, now_ms, poll, settle, share_consumer
from Support.cluster import Cluster, with_retries
from Support.faults.isolation import HAS_NAMESPACES, private_network
from Support.servers.secured import SecuredCluster, password

ASSETS = ROOT / "Sources/Server/CAssets/console"
MARKUP = "<img src=x onerror=alert(1)><b>\"'&amp;"
HOUR_AGO = int(time.time() - 3600) * 1000
SECTIONS = ["topics", "groups", "queues", "transactions", "brokers", "clients", "reassignments", "healing", "znodes"]
SECTIONS += ["schemas", "users", "acls", "quotas"]
# The lowest contrast ratio of any text on the page, by WCAG's formula.
LOWEST_CONTRAST = """() => {
    const channels = colour => colour.match(/[\\d.]+/g).map(Number);
    const linear = value => (value /= 255) <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4;
    const luminance = ([r, g, b]) => 0.2126 * linear(r) + 0.7152 * linear(g) + 0.0722 * linear(b) + 0.05;
    const background = element => {
        const colour = channels(getComputedStyle(element).backgroundColor);
        return colour[3] === 0 ? background(element.parentElement) : colour;
    };
    const hasText = element => [...element.childNodes].some(node => node.data?.trim());
    return Math.min(...[...document.querySelectorAll("#app *")].filter(hasText).map(element => {
        const ratio = luminance(channels(getComputedStyle(element).color)) / luminance(background(element));
        return Math.max(ratio, 1 / ratio);
    }));
}"""


@pytest.fixture(scope="module", autouse=True)
def network():
    """Chromium aborts its requests whenever an interface appears, and tests in other workers create some."""
    with private_network() if HAS_NAMESPACES else nullcontext():
        yield


@pytest.fixture(scope="module")
def browser():
    with chromium() as browser:
        yield browser


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with closing(Cluster(tmp_path_factory.mktemp("console"))) as cluster:
        yield cluster.start()


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    cluster = SecuredCluster(tmp_path_factory.mktemp("secured-console"))
    try:
        yield cluster.start()
    finally:
        cluster.shut_down()


@pytest.fixture
def new_console(browser):
    """Any script error, CSP violation or element made from markup fails the test."""
    consoles = []

    def make(server, **options):
        consoles.append(Console(browser, server.http, **options))
        return consoles[-1]

    yield make
    injected = sum(console.page.locator("b, img[src=x]").count() for console in consoles)
    for console in consoles:
        console.context.close()
    assert [error for console in consoles for error in console.errors] == [] and not injected


@pytest.fixture
def console(new_console, cluster):
    return new_console(cluster.servers[0])


@pytest.fixture
def admin(cluster):
    return AdminClient(cluster.client_config())


def produce(cluster, topic, records):
    producer = Producer(cluster.client_config({"enable.idempotence": True}))
    for record in records:
        producer.produce(topic, **{"partition": 0} | record)
    assert producer.flush(30) == 0


def topic_config(admin, topic, name):
    resource = ConfigResource(ResourceType.TOPIC, topic)
    return admin.describe_configs([resource])[resource].result(30)[name]


def open_record(console, offset):
    console.click(f"Record at partition 0, offset {offset}")
    return console.region("Value").locator("pre")


@contextmanager
def member(cluster, group, topic, client_id):
    config = {"group.id": group, "client.id": client_id, "enable.auto.commit": False}
    with Consumer(cluster.client_config(config)) as consumer:
        consumer.subscribe([topic])
        eventually(lambda: (consumer.poll(0.05), consumer.assignment())[1], 30, what="an assignment")
        yield consumer


def test_the_binary_serves_every_file_byte_for_byte(cluster):
    for file in filter(lambda path: path.is_file(), ASSETS.rglob("*")):
        path = "" if file.name == "index.html" else f"assets/{file.relative_to(ASSETS)}"
        with urllib.request.urlopen(f"{cluster.servers[0].http}/{path}", timeout=30) as response:
            assert response.read() == file.read_bytes(), f"{file} differs: list it in console.c, and build again"
            assert path or "default-src 'none'" in response.headers["content-security-policy"]


# --- overview and brokers ---


def test_the_overview_agrees_with_a_client(console, cluster, topic):
    cluster.create(topic)
    console.open()
    console.expect_text("The cluster is healthy")
    console.expect_text(cluster.id)
    topics = cluster.topics()
    partitions = [partition for partitions in topics.values() for partition in partitions]
    expect(console.figure("Topics")).to_have_text(str(sum(not name.startswith("__") for name in topics)))
    expect(console.figure("Partitions")).to_have_text(str(len(partitions)))
    console.expect_rows("Brokers", ["Broker", "Leaders", "Replicas"], [
        (f"Broker {n}", sum(p.leader == n for p in partitions), sum(n in p.replicas for p in partitions))
        for n in (1, 2, 3)
    ])
    console.expect_rows("Quorum members", ["Node"], [(voter,) for voter in sorted(cluster.voters())])


def test_the_charts_show_what_was_produced(console, cluster, topic):
    cluster.create(topic)
    console.open()
    expect(console.page.locator("canvas")).to_have_count(4)
    cluster.write(topic, {0: [b"x"] * 40, 1: [b"x"] * 40})
    total = """canvas => Chart.getChart(canvas).data.datasets[0].data.reduce((sum, point) => sum + point.y, 0)"""
    console.wait(lambda: console.region("Produce rate").locator("canvas").evaluate(total) >= 80)


def test_a_lag_chart_opens_with_its_history(console, cluster, topic):
    cluster.create(topic, [[1, 2, 3]])
    cluster.write(topic, {0: [b"x"] * 9})
    cluster.commit(topic, topic, 2)
    api = API(cluster.servers[0].http_port)
    eventually(lambda: api.get(f"groups/{topic}", history="true")["history"], 30, every=0.5)
    cluster.commit(topic, topic, 9)
    console.open(f"groups/{topic}")
    oldest = "canvas => Chart.getChart(canvas).data.datasets[0].data[0].y"
    assert console.region("Lag in records").locator("canvas").evaluate(oldest) == 7


def test_a_build_without_chart_js_says_so(console):
    console.page.route("**/assets/chart.js", lambda route: route.fulfill(body="", content_type="text/javascript"))
    console.open()
    expect(console.region("Throughput")).to_contain_text("This build has no Chart.js")


def test_a_broker_page_shows_disks_and_configuration(console, cluster):
    server = cluster.servers[1]
    console.open("brokers")
    console.expect_row("Brokers", {"Broker": "Broker 2", "Address": server.bootstrap})
    console.follow("Broker 2")
    console.expect_rows("Disks", ["Log directory"], [(server.log_dirs[0],)])
    expect(console.page.locator("canvas")).to_have_count(4)
    console.follow("Configuration")
    console.fill({"Filter properties": "node.id"})
    console.expect_row("Configuration", {"Value": "2", "Source": "Properties file"})


# --- topics ---


def test_a_compacted_topic_with_records_grows_only_when_forced(console, cluster, topic):
    cluster.create(topic, [[1, 2, 3]], {"cleanup.policy": "compact"})
    produce(cluster, topic, [{"key": "k", "value": "v"}])
    console.open(f"topics/{topic}")
    console.click("Add partitions")
    console.click("Add partitions")
    expect(console.dialog.get_by_role("alert").last).to_contain_text("tombstones")
    console.dialog.get_by_label("Force the change").check()
    console.confirm("Add partitions")
    expect(console.figure("Partitions")).to_have_text("2")


def test_a_topic_is_created_altered_and_deleted(console, cluster, admin, topic):
    console.open("topics")
    console.click("Create topic")
    console.click("Add setting")
    console.fill({"Name": topic, "Partitions": 2, "Replication factor": 4})
    console.fill({"Setting 1 name": "retention.ms", "Setting 1 value": 7_200_000})
    console.click("Create topic")
    expect(console.dialog.get_by_role("alert")).to_contain_text(re.compile("replica", re.IGNORECASE))
    console.fill({"Replication factor": 2})
    console.confirm("Create topic")
    expect(console.page.get_by_role("heading", level=1)).to_have_text(topic)
    assert [len(partition.replicas) for partition in cluster.topics()[topic]] == [2, 2]
    eventually(lambda: all(topic in cluster.topics(server) for server in cluster.servers), 30)
    assert topic_config(admin, topic, "retention.ms").value == "7200000"

    console.click("Add partitions")
    console.fill({"New partition count": 5})
    console.confirm("Add partitions")
    expect(console.figure("Partitions")).to_have_text("5")
    eventually(lambda: len(cluster.topics()[topic]) == 5, 30)

    console.follow("Configuration")
    console.click("Edit retention.ms")
    expect(console.dialog).to_contain_text("deleted permanently")
    console.fill({"Value": 86_400_000})
    console.confirm("Save")
    console.expect_row("Configuration", {"Value": "86400000 (1 d)", "Source": "Topic"})
    eventually(lambda: topic_config(admin, topic, "retention.ms").value == "86400000", 30)
    console.click("Edit retention.ms")
    console.dialog.get_by_label("Restore the default").check()
    console.confirm("Save")
    console.expect_text("Restored the default")
    eventually(lambda: topic_config(admin, topic, "retention.ms").is_default, 30)

    console.click("Delete topic")
    console.fill({"Type the topic's name to confirm": "another"})
    expect(console.button("Delete topic")).to_be_disabled()
    console.page.keyboard.press("Enter")
    assert topic in cluster.topics()
    console.fill({"Type the topic's name to confirm": topic})
    console.confirm("Delete topic")
    console.expect_text(f"Deleted topic {topic}")
    eventually(lambda: topic not in cluster.topics(), 30)


def test_partitions_and_clients_agree_with_a_client(console, cluster, topic):
    cluster.create(topic)
    cluster.write(topic, {0: [b"a"] * 3, 2: [b"b"] * 5})
    console.open(f"topics/{topic}/partitions")
    ends = cluster.values(topic)
    console.expect_rows("Partitions", ["Partition", "Leader", "ISR", "End offset"], [
        (p.id, f"Broker {p.leader}", ", ".join(map(str, p.isrs)), len(ends[p.id])) for p in cluster.topics()[topic]
    ])
    expect(console.figure("Records")).to_have_text("8")

    console.follow("Clients")
    producer = Producer(cluster.client_config({"client.id": MARKUP}))

    def is_listed():
        producer.produce(topic, b"x" * 1000)
        producer.flush(30)
        return [row["Client id"] for row in console.rows("Clients")][:1] == [MARKUP]

    console.wait(is_listed, "Clients")


def test_a_list_keeps_its_filter_and_page_in_the_url(console, admin):
    names = [f"paged-{index:02}" for index in range(55)]
    for future in admin.create_topics([NewTopic(name, 1, 1) for name in names]).values():
        future.result(60)
    try:
        console.open("topics")
        console.fill({"Filter topics": "paged-"})
        # The filter applies after a delay, and the unfiltered list may start with the same rows.
        console.wait(lambda: "paged-" in console.route)
        console.expect_text("1–50 of 55")
        console.expect_rows("Topics", ["Name"], [(name,) for name in names[:50]])
        console.click("Next page")
        console.page.reload()
        console.expect_rows("Topics", ["Name"], [(name,) for name in names[50:]])
        console.page.go_back()
        console.expect_text("1–50 of 55")
    finally:
        # With one replica, these topics would have no leader when a later test kills a broker.
        for future in admin.delete_topics(names).values():
            future.result(60)
    console.expect_text("No matches")


# --- records ---


def test_records_are_found_by_offset_time_and_text(console, cluster, topic):
    cluster.create(topic)
    produce(cluster, topic, [{"value": f"value-{n}.", "timestamp": HOUR_AGO + 1000 * n} for n in range(120)])

    def expect_offsets(offsets):
        console.expect_rows("Records", ["Offset", "Value"], [(n, f"value-{n}.") for n in offsets])

    console.open(f"topics/{topic}")
    expect_offsets(range(119, 69, -1))
    console.click("Next page")
    expect_offsets(range(69, 19, -1))
    expect(console.button("Record at partition 0, offset 69")).to_be_in_viewport()
    console.click("Previous page")
    expect_offsets(range(119, 69, -1))
    console.fill({"Partition": 0, "Start from": "Offset", "Offset": 115})
    console.click("Read")
    expect_offsets(range(115, 120))
    moment = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(HOUR_AGO // 1000 + 110))
    console.fill({"Start from": "Time", "Local time": moment.removesuffix(":00")})
    console.click("Read")
    expect_offsets(range(110, 120))
    console.fill({"Start from": "Oldest", "Contains": "value-7"})
    console.click("Read")
    console.page.reload()
    expect_offsets([7, *range(70, 80)])
    with console.page.expect_download() as download:
        console.click("Download results")
    printed = cluster.tool("consume", topic, "--format", "json").splitlines()
    assert download.value.path().read_text().splitlines() == [line for line in printed if "value-7" in line]


def test_records_are_shown_exactly_and_only_as_text(console, cluster, topic):
    cluster.create(topic)
    large = b"x" * 20_000 + b"the end"
    values = [MARKUP, '{"id":12345678901234567890,"id":1.10,"a":[]}', b"\xff\x00A", "a\u202eb\x07", large]
    values += ["[" * 100_000 + "]" * 100_000, None]
    produce(cluster, topic, [{"key": MARKUP, "value": value, "headers": [(MARKUP, MARKUP)]} for value in values])
    console.open(f"topics/{topic}/records")
    console.expect_row("Records", {"Offset": "0", "Key": MARKUP, "Value": MARKUP})
    console.expect_row("Records", {"Offset": "6", "Value": "null"})
    indented = '{\n  "id": 12345678901234567890,\n  "id": 1.10,\n  "a": []\n}'
    dump = "00000000  ff 00 41".ljust(60) + "..A"
    for offset, text in enumerate([MARKUP, indented, dump, "a\\u202Eb\\u0007", large.decode()]):
        assert open_record(console, offset).text_content() == text
        console.expect_rows("Headers", ["Name", "Value"], [(MARKUP, MARKUP)])
        open_record(console, offset)
    expect(open_record(console, 5)).to_be_visible()
    console.expect_text("Only the start is shown")
    console.region("Value").get_by_role("button", name="Hex").click()
    expect(console.region("Value")).to_contain_text("5b 5b 5b")
    with console.page.expect_download() as download:
        console.click("Download value")
    assert download.value.path().read_text() == values[5]


def test_a_produced_record_reaches_a_consumer(console, cluster, topic):
    cluster.create(topic)
    console.open(f"topics/{topic}")
    console.expect_text("No records")
    console.click("Produce record")
    console.click("Add header")
    console.fill({"Key": MARKUP, "Value": "/wA=", "Value format": "Base64", "Partition": 2})
    console.fill({"Header 1 name": "trace", "Header 1 value": "é"})
    console.confirm("Produce")
    console.expect_rows("Records", ["Partition", "Key", "Value"], [(2, MARKUP, "hex ff 00")])
    (record,) = cluster.read(topic)[2]
    assert (record.key(), record.value()) == (MARKUP.encode(), b"\xff\x00")
    assert record.headers() == [("trace", "é".encode())]


def test_the_tail_follows_pauses_and_skips(console, cluster, topic):
    cluster.create(topic)
    cluster.write(topic, {0: [b"old"]})
    console.open(f"topics/{topic}")
    console.click("Live tail")
    status = console.page.get_by_role("group", name="Tail status")
    expect(status).to_contain_text("Live")
    cluster.write(topic, {1: [b"first"]})
    console.expect_rows("Records", ["Value"], [("first",)])
    console.click("Pause")
    cluster.write(topic, {2: [b"second"]})
    console.expect_rows("Records", ["Value"], [("first",)])
    console.click("Resume")
    console.expect_rows("Records", ["Value"], [("second",), ("first",)])
    console.click("Pause")
    produce(cluster, topic, [{"value": str(n)} for n in range(1000)])
    console.click("Resume")
    expect(status).to_contain_text("skipped")
    console.expect_row("Records", {"Value": "999"})
    assert len(console.rows("Records")) <= 100


@pytest.mark.parametrize("query", ["", "?live=true"], ids=["stored", "tail"])
def test_a_recreated_topic_shows_only_its_own_records(console, cluster, admin, topic, query):
    cluster.create(topic)
    cluster.write(topic, {0: [b"old"]})
    console.open(f"topics/{topic}/records{query}")
    if query:
        console.expect_text("Waiting for records")
        expect(console.page.get_by_role("group", name="Tail status")).to_contain_text("Live")
        cluster.write(topic, {0: [b"old"]})
    console.expect_rows("Records", ["Value"], [("old",)])
    # The page must not notice the topic's absence.
    held, pattern = [], f"**/api/v1/topics/{topic}"
    console.page.route(pattern, lambda route: held.append(route))
    console.wait(lambda: held)
    result(admin.delete_topics([topic]))
    eventually(lambda: all(topic not in cluster.topics(server) for server in cluster.servers), 30)
    cluster.create(topic, [[1, 2, 3]])
    cluster.write(topic, {0: [b"new"]})
    console.page.unroute(pattern)
    expect(console.figure("Partitions")).to_have_text("1")
    if query:
        expect(console.page.get_by_role("group", name="Tail status")).to_contain_text("Live0 received")
        cluster.write(topic, {0: [b"new"]})
    console.expect_rows("Records", ["Value"], [("new",)])


def test_times_large_numbers_and_spaces_are_kept(new_console, cluster, topic):
    # New York has this local time twice, an hour apart.
    second, nanoseconds = 1_762_065_000_123, 1_700_000_000_123_456_789
    cluster.create(topic, config={"message.timestamp.after.max.ms": str(2**63 - 1), "retention.ms": "-1"})
    console = new_console(cluster.servers[0], timezone_id="America/New_York")
    times = [second - 3_600_000, second, nanoseconds]
    produce(cluster, topic, [{"key": "a   b", "value": "{\n  1\n}", "timestamp": time} for time in times])
    console.open(f"topics/{topic}/records?timestamp={second}")
    console.expect_rows("Records", ["Timestamp"], [("2025-11-02 01:30:00.123",), (nanoseconds,)])
    console.expect_text("Times in America/New_York")
    assert console.main.locator("td.clipped").all_inner_texts()[:2] == ["a   b", "{ 1 }"]
    console.fill({"Contains": "a"})
    console.click("Read")
    console.wait(lambda: "search=a" in console.route)
    assert f"timestamp={second}" in console.route


# --- groups ---


def test_a_group_shows_members_lag_and_rebalances(console, cluster, topic):
    group = f"{MARKUP}/%2F#?"
    cluster.create(topic, [[1, 2, 3]])
    produce(cluster, topic, [{"value": "x", "timestamp": HOUR_AGO}] * 10)
    with member(cluster, group, topic, MARKUP) as consumer:
        with_retries(lambda: consumer.commit(offsets=[TopicPartition(topic, 0, 4)], asynchronous=False))
        console.open(f"topics/{topic}/groups")
        console.expect_rows("Consumer groups", ["Group", "State", "Members", "Lag"], [(group, "Stable", 1, 6)])
        console.follow(group)
        console.expect_rows("Offsets", ["Consumer", "Committed", "End offset", "Lag"], [(MARKUP, 4, 10, 6)])
        expect(console.figure("Time lag")).to_contain_text("1 h")
        expect(console.page.locator("canvas")).to_have_count(2)
        console.follow("Members")
        console.expect_rows("Members", ["Client and member id", "Host", "Assigned partitions"], [
            (MARKUP + consumer.memberid(), "127.0.0.1", f"{topic} 0")
        ])
        console.follow("Rebalances")
        console.wait(lambda: any("join" in row["Cause"].lower() for row in console.rows("Rebalances")), "Rebalances")
        console.click("Delete group")
        expect(console.dialog).to_contain_text("Stop its consumers first")
        expect(console.button("Delete group")).to_be_disabled()


@pytest.mark.parametrize("group", ["..", f"a/{MARKUP}%"], ids=["dots", "markup"])
def test_offsets_are_reset_as_previewed_and_the_group_is_deleted(console, cluster, admin, topic, group):
    cluster.create(topic, [[1, 2, 3]])
    cluster.write(topic, {0: [b"x"] * 10})
    cluster.commit(group, topic, 7)
    console.open(f"groups/{segment(group)}/offsets")
    console.click("Reset offsets")
    console.click("Preview")
    console.expect_rows("Preview", ["Committed", "New offset", "Effect"], [(7, 0, "Rereads 7")])
    console.fill({"Reset to": "An offset", "Offset": 9})
    console.click("Preview")
    console.expect_rows("Preview", ["New offset", "Effect"], [(9, "Skips 2")])
    assert cluster.committed(group, topic) == 7
    console.confirm("Reset offsets")
    console.expect_rows("Offsets", ["Committed", "Lag"], [(9, 1)])
    assert cluster.committed(group, topic) == 9

    console.click("Delete group")
    console.confirm("Delete group")
    console.expect_text(f"Deleted group {group}")
    assert group not in [listed.group_id for listed in admin.list_consumer_groups().result(30).valid]


def test_a_reset_is_not_committed_from_an_outdated_preview(console, cluster, admin, topic):
    cluster.create(topic, [[1, 2, 3]])
    cluster.write(topic, {0: [b"x"] * 10})
    cluster.commit(topic, topic, 2)
    result(admin.delete_records([TopicPartition(topic, 0, 6)]))
    console.open(f"groups/{topic}/offsets")
    console.click("Reset offsets")
    console.fill({"Reset to": "Latest"})
    console.click("Preview")
    console.expect_rows("Preview", ["New offset", "Effect"], [(10, "Skips 4")])
    cluster.write(topic, {0: [b"x"] * 10})
    cluster.commit(topic, topic, 15)
    console.click("Reset offsets")
    expect(console.dialog).to_contain_text("nothing was reset")
    console.expect_rows("Preview", ["Committed", "New offset"], [(15, 20)])
    assert cluster.committed(topic, topic) == 15
    # Records that arrive after the preview are not skipped.
    cluster.write(topic, {0: [b"x"]})
    console.confirm("Reset offsets")
    assert cluster.committed(topic, topic) == 20


# --- transactions, znodes and quotas ---


def test_a_transaction_is_open_until_it_commits(console, cluster, topic):
    cluster.create(topic)
    producer = Producer(cluster.client_config({"transactional.id": MARKUP}))
    producer.init_transactions(30)
    producer.begin_transaction()
    producer.produce(topic, b"x", partition=1)
    producer.flush(30)
    console.open(f"topics/{topic}")
    console.expect_text("An open transaction hides")
    console.open("transactions?open=true")
    console.expect_row("Transactions", {"Transactional id": MARKUP, "State": "Ongoing", "Partitions": f"{topic} 1"})
    producer.commit_transaction(30)
    console.expect_text("No open transactions")
    console.main.get_by_label("Open only").uncheck()
    console.expect_row("Transactions", {"Transactional id": MARKUP, "State": "Complete commit"})


def test_the_znode_tree_agrees_with_a_client(console, cluster):
    with client(cluster.servers[0].zookeeper) as zookeeper:
        zookeeper.create(f"/app/{MARKUP}", MARKUP.encode(), makepath=True, ephemeral=True)
        console.open("znodes")
        console.click("Children of /app")
        console.follow(MARKUP)
        expect(console.region("Data").locator("pre")).to_have_text(MARKUP)
        expect(console.figure("Ephemeral owner")).to_contain_text(f"{zookeeper.client_id[0] % 2**64:x}")
        console.follow("app")
        console.expect_rows("Children", ["Child", "Size"], [(f"{MARKUP} Ephemeral", f"{len(MARKUP)} B")])


def test_a_connected_client_is_listed(console, cluster):
    producer = Producer(cluster.client_config({"client.id": MARKUP}))
    producer.list_topics(timeout=10)
    console.open("clients")
    console.expect_row("Clients", {"Client id": MARKUP, "Principal": "User:ANONYMOUS 127.0.0.1"})


def test_quotas_are_listed_and_acls_say_that_they_are_not_enforced(console, cluster):
    console.open("quotas")
    console.expect_text("No quotas")
    cluster.tool("quota", "set", "--user", MARKUP, "--producer-byte-rate", 2**20)
    console.expect_rows("Quotas", ["Applies to", "Limits"], [(f"User {MARKUP}", "producer_byte_rate 1 MiB/s")])
    console.open("acls")
    console.expect_text("ACLs are not enforced")


# --- keyboard, themes and states ---


def test_a_topic_is_created_and_read_by_keyboard_alone(console, cluster, topic):
    keyboard = console.page.keyboard

    def activate(target):
        console.tab_to(target)
        keyboard.press("Enter")

    console.open()
    activate(console.page.get_by_role("link", name="Topics", exact=True))
    activate(console.button("Create topic"))
    expect(console.dialog).to_be_visible()
    keyboard.press("Escape")
    expect(console.main.get_by_role("button", name="Create topic")).to_be_focused()
    expect(console.page.locator("dialog")).to_have_count(0)
    keyboard.press("Enter")
    keyboard.type(f"{topic}\n")
    expect(console.page.get_by_role("heading", level=1)).to_have_text(topic)
    activate(console.button("Produce record"))
    console.tab_to(console.dialog.get_by_label("Value", exact=True))
    keyboard.type("typed")
    activate(console.button("Produce"))
    expect(console.dialog).to_have_count(0)
    activate(console.button("Record at partition 0, offset 0"))
    expect(console.region("Value").locator("pre")).to_have_text("typed")
    assert cluster.values(topic) == {0: [b"typed"]}


def test_a_refresh_keeps_focus_typed_text_and_open_rows(console, cluster, topic):
    cluster.create(topic)
    cluster.write(topic, {0: [b"kept"]})
    console.open(f"topics/{topic}")
    value = open_record(console, 0)
    console.fill({"Contains": "unfinished"})
    cluster.write(topic, {1: [b"new"]})
    expect(console.figure("Records")).to_have_text("2")
    expect(console.main.get_by_label("Contains")).to_be_focused()
    expect(console.main.get_by_label("Contains")).to_have_value("unfinished")
    expect(value).to_have_text("kept")


@pytest.mark.parametrize(("system", "other"), [("light", "dark"), ("dark", "light")])
def test_every_section_is_legible_in_a_narrow_window_and_the_theme_can_change(new_console, cluster, system, other):
    console = new_console(cluster.servers[2], color_scheme=system, viewport={"width": 800, "height": 700})
    for section in ["", *SECTIONS]:
        console.open(section)
        expect(console.main.locator(".card").first).to_be_visible()
        expect(console.main.get_by_text("Loading…")).to_have_count(0)
        assert console.page.evaluate(LOWEST_CONTRAST) >= 4.5, section
        assert console.page.evaluate("document.documentElement.scrollWidth") <= 800, section
    expect(console.page.locator("html")).to_have_attribute("data-theme", system)
    console.click(f"Use the {other} theme")
    console.page.reload()
    expect(console.page.locator("html")).to_have_attribute("data-theme", other)


def test_a_view_has_loading_error_and_missing_states(console):
    held = []
    console.page.route("**/api/v1/users?*", lambda route: held.append(route))
    console.open("users")
    expect(console.region("Users")).to_contain_text("Loading…")
    console.wait(lambda: held)
    held.pop().fulfill(status=503, json={"error": {"code": "UNAVAILABLE", "message": MARKUP}})
    console.expect_text(f"Cannot load the data{MARKUP}")
    with console.page.expect_request("**/api/v1/users?*"):
        console.click("Try again")

    def has_loaded():
        while held:
            held.pop().continue_()
        return console.main.get_by_text("No SCRAM users").count()

    console.wait(has_loaded)
    for route in ["nothing", "topics/missing", "brokers/9", f"topics/{segment(MARKUP)}"]:
        console.open(route)
        console.page.reload()
        expect(console.main).to_contain_text(re.compile("Not found|Cannot load"))


def test_a_controller_node_points_to_a_broker(console):
    session = {"isController": True}
    console.page.route("**/api/v1/session", lambda route: route.fulfill(json=route.fetch().json() | session))
    console.open("topics")
    console.expect_text("Open the console on the HTTP port of a broker")


def test_a_restricted_listener_shows_its_pages_and_says_why_the_rest_is_missing(new_console, new_cluster):
    cluster = new_cluster(1).start()
    server = cluster.servers[0]
    cluster.create("orders")
    cluster.commit("readers", "orders", 0)
    # The broker trusts only literal loopback addresses. This spelling of 127.0.0.1 keeps the test off the network.
    server.properties["http.listener"] = f"[::ffff:127.0.0.1]:{server.http_port}"
    server.restart(clean=True)
    console = new_console(server)
    console.open("topics")
    console.expect_text("http.api.allow.anonymous=true")
    expect(console.button("Create topic")).to_be_disabled()
    expect(console.page.get_by_role("link", name="Znodes")).to_be_disabled()
    for route, table, cells in [
        ("topics", "Topics", {"Name": "orders"}),
        ("topics/orders/partitions", "Partitions", {"Leader": "Broker 1", "End offset": "0"}),
        ("groups", "Consumer groups", {"Group": "readers", "Lag": "0"}),
        ("groups/readers/offsets", "Offsets", {"Topic": "orders", "Committed": "0"}),
        ("brokers", "Brokers", {"Broker": "Broker 1"}),
    ]:
        console.open(route)
        console.expect_row(table, cells)


# --- task queues ---


def test_a_queue_shows_its_tasks_by_state_and_its_workers(console, cluster, topic):
    group, due = f"{MARKUP}/{topic}", now_ms() + 3_600_000
    cluster.create(topic, [[1, 2, 3]])
    cluster.tool("queue", "reset", group, "--topic", topic, "--to", "earliest")
    producer = Producer(cluster.client_config())
    for number in range(7):
        headers = {DELIVER_AT: str(due)} if number < 2 else None
        producer.produce(topic, b"task", headers=headers, timestamp=HOUR_AGO)
    assert producer.flush(20) == 0
    console.open(f"queues/{segment(group)}/partitions")
    console.expect_text("Tasks are waiting, but the group has no workers.")
    expect(console.main.locator(".page-header .badge")).to_have_text("No workers")
    console.follow("Dead letters")
    console.expect_text("No dead-letter topic")
    console.open("groups")
    console.expect_row("Consumer groups", {"Group": group, "State": "No workers"})
    console.open(f"queues/{segment(group)}/partitions")
    with closing(share_consumer(cluster.client_config({"client.id": "mailer"}), group, topic, batch=1)) as worker:
        settle(worker, poll(worker), AcknowledgeType.REJECT)
        assert len(poll(worker)) == 1
        counts = {"Waiting": "3", "Scheduled": "2", "In flight": "1", "Dead": "1"}
        console.expect_row("Partitions", counts | {"Topic": topic, "Start offset": "0", "End offset": "7"})
        queue = API(cluster.servers[1].http_port).get("queues/-", id=group)
        assert (queue["nextDueTime"], queue["members"], queue["oldestWaitingMs"] // 3_600_000) == (due, 1, 1)
        console.open("queues")
        console.expect_row("Task queues", counts | {"Group": group, "Workers": "1"})
        console.open("groups")
        console.follow(group)
        expect(console.figure("Scheduled")).to_have_text("2")
        console.open(f"queues/{segment(group)}/workers")
        console.wait(lambda: ["mailer" in str(row) for row in console.rows("Members")] == [True])
    assert API(cluster.servers[1].http_port).send("GET", "queues/absent").error == (404, "GROUP_ID_NOT_FOUND")
    cluster.tool("group", "delete", group)


def test_dead_letters_are_shown_as_text_and_redriven_and_the_queue_is_reset(console, cluster):
    group, topic, dead = f"{MARKUP}/mailers", "emails", "emails.dead"
    cluster.tool("queue", "create", topic, "--group", group, "--dead-letter-topic", dead)
    produce(cluster, topic, [{"key": MARKUP, "value": f"{MARKUP}{number}"} for number in range(3)])
    with closing(share_consumer(cluster.client_config(), group, topic)) as worker:
        drain(worker, 3, AcknowledgeType.REJECT)
        console.open(f"queues/{segment(group)}/partitions?dialog=reset")
        console.expect_text("Stop its workers first.")
        console.click("Cancel")
    eventually(lambda: len(cluster.values(dead)[0]) == 3, 30, what="the letters")
    forged = {"group": group, "topic": MARKUP, "partition": "0", "offset": "0", "message": MARKUP}
    produce(cluster, dead, [{"headers": {f"__dlq.errors.{name}": value for name, value in forged.items()}}])
    console.follow("Dead letters")
    rejected = [(f"emails-0@{number}", "Rejected by the consumer.", f"{MARKUP}{number}") for number in (2, 1, 0)]
    console.expect_rows("Dead letters", ["Origin", "Reason", "Task"], [(f"{MARKUP}-0@0", MARKUP, "No copy"), *rejected])
    assert open_record(console, 1).text_content() == f"{MARKUP}1"

    console.click("Redrive")
    console.fill({"Number of tasks": 1})
    console.click("Preview")
    console.expect_text("Would redrive 1 task; 0 skipped. More tasks remain.")
    console.confirm("Redrive")
    console.expect_rows("Dead letters", ["Redrive"], [("Pending",)] * 3 + [("Passed",)])
    console.click("Redrive")
    console.click("Preview")
    console.click("Redrive")
    console.expect_text("Redrove 2 tasks; 1 skipped.")
    reason = f"{MARKUP}-0 is not a partition of the group; start a worker on it"
    console.expect_rows("Skipped letters", ["Offset", "Reason"], [(3, reason)])
    console.confirm("Close")
    assert cluster.values(topic)[0][3:] == [f"{MARKUP}{number}".encode() for number in range(3)]

    expect(console.figure("Waiting")).to_have_text("3")
    console.click("Reset queue")
    console.fill({"Reset to": "Latest"})
    console.click("Preview")
    console.expect_row("Preview", {"Partition": "0", "New offset": "6", "Effect": "Drops up to 3"})
    expect(console.button("Reset queue")).to_be_disabled()
    produce(cluster, topic, [{"value": "after the preview"}])
    console.dialog.get_by_label("Drop the unfinished tasks").check()
    console.confirm("Reset queue")
    expect(console.figure("Waiting")).to_have_text("1")
    cluster.tool("group", "delete", group)


@pytest.mark.parametrize("has_letters", [True, False])
def test_single_tasks_are_shown_as_text_cancelled_and_redriven(console, cluster, topic, has_letters):
    def act(table, value, action):
        row = console.main.get_by_role("table", name=table, exact=True).get_by_role("row").filter(has_text=value)
        row.get_by_role("button", name=action).click()
        expect(console.dialog).to_contain_text(value)
        console.confirm(action)

    group, values = f"{MARKUP}/{topic}", [f"{MARKUP}{number}" for number in range(4)]
    cluster.tool("queue", "create", topic, "--group", group, "--dead-letter-topic", f"{topic}.dead")
    if not has_letters:
        cluster.tool("config", "set", "--group", group, "errors.deadletterqueue.topic.name=")
    produce(cluster, topic, [{"key": MARKUP, "value": value} for value in values])
    console.open(f"queues/{segment(group)}/tasks")
    console.expect_rows("Tasks", ["State", "Key", "Value"], [("Waiting", MARKUP, value) for value in values])
    act("Tasks", values[0], "Cancel task")
    console.expect_rows("Tasks", ["Task"], [(f"{topic}-0@{offset}",) for offset in (1, 2, 3)])
    with closing(share_consumer(cluster.client_config(), group, topic)) as worker:
        drain(worker, 3, AcknowledgeType.REJECT)
    expect(console.figure("Dead")).to_have_text("3")
    expect(console.figure("Expired locks")).to_have_text("0")

    console.follow("Dead tasks")
    console.expect_rows("Dead tasks", ["State", "Attempts", "Value"], [("Dead", 1, value) for value in values[1:]])
    assert all("reject" in row["Reason"].lower() for row in console.rows("Dead tasks"))
    act("Dead tasks", values[3], "Redrive task")
    act("Dead tasks", values[2], "Cancel task")
    console.expect_rows("Dead tasks", ["Value"], [(values[1],)])
    console.click("Redrive")
    console.click("Preview")
    console.expect_text("Would redrive 1 task")
    console.confirm("Redrive")
    console.expect_text("No dead tasks")
    expect(console.figure("Dead")).to_have_text("0")
    console.follow("Tasks")
    console.wait(lambda: sorted(row["Value"] for row in console.rows("Tasks")) == [values[1], values[3]], "Tasks")
    cluster.tool("group", "delete", group)


# --- outages and draining ---


def test_a_killed_broker_is_reported_until_it_returns(console, new_console, cluster, topic):
    cluster.create(topic)
    victim = cluster.servers[2]
    own = new_console(victim)
    for one in (console, own):
        one.open()
        one.expect_text("The cluster is healthy")
    try:
        victim.pause()
        own.expect_text("Broker 3 does not respond")
        own.expect_text("stale since")
        victim.kill()
        expect(console.figure("Brokers up")).to_have_text("2 of 3")
        expect(console.region("Health").get_by_role("group", name="Consequences")).to_contain_text("under-replicated")
        expect(console.region("Health").get_by_role("status")).to_contain_text("1 problem")
        cluster.wait_in_sync()
        console.open(f"topics/{topic}/partitions")
        partitions = cluster.topics()[topic]
        console.expect_rows("Partitions", ["ISR"], [(", ".join(map(str, p.isrs)),) for p in partitions])
        console.expect_text("3 under-replicated")
    finally:
        victim.kill()
        cluster.start()
    cluster.wait_in_sync()
    own.expect_text("The cluster is healthy")


def test_the_pages_say_how_much_of_the_cluster_is_unavailable(new_console, new_cluster):
    cluster = new_cluster().start()
    cluster.create("single", [[3]], {"min.insync.replicas": "1"})
    cluster.create("pair", [[2, 3]], {"min.insync.replicas": "2"})
    overview, tail, partitions = (new_console(cluster.servers[0]) for _ in range(3))
    tail.open("topics/single/records?live=true")
    expect(tail.page.get_by_role("group", name="Tail status")).to_contain_text("Live")
    cluster.servers[2].kill()
    overview.open()
    partitions.open("topics/pair/partitions")
    expect(overview.region("Health").get_by_role("heading")).to_have_text("1 partition is unavailable")
    overview.expect_text("Excludes past and present traffic of broker 3")
    partitions.expect_rows("Partitions", ["Leader", "ISR"], [("Broker 2", "2 Under min ISR")])
    partitions.expect_text("1 under min ISR")
    tail.expect_text("No leader responded for partition 0")

    cluster.servers[1].kill()
    overview.expect_text("The cluster is unavailable")
    partitions.expect_text("are the last known state")
    partitions.expect_rows("Partitions", ["Leader"], [("Broker 2 Unreachable",)])


def test_a_broker_is_cordoned_and_drained_as_planned(new_console, new_cluster):
    # The shared cluster has topics with a replica on every broker, which cannot move.
    cluster = new_cluster().start()
    cluster.create("moved", [[1, 2]])
    cluster.write("moved", {0: [b"x"] * 10})
    console = new_console(cluster.servers[0])
    console.open("brokers/2")
    console.click("Cordon")
    expect(console.dialog).to_contain_text("more than 2 replicas cannot be created")
    console.confirm("Cordon broker")
    console.click("Uncordon")
    expect(console.button("Cordon")).to_be_visible()
    console.click("Drain")
    console.expect_rows("Planned moves", ["Topic", "New replicas"], [("moved", "1, 3")])
    assert cluster.topics()["moved"][0].replicas == [1, 2]
    console.fill({"Rate limit (MiB/s)": 1.5})
    with console.page.expect_request("**/drain") as sent:
        console.confirm("Drain broker")
    assert sent.value.post_data_json["bytesPerSecond"] == 1.5 * 2**20
    console.expect_text("started 1 reassignment")
    eventually(lambda: cluster.topics()["moved"][0].replicas == [1, 3], 30)
    console.expect_text("No reassignments in progress")

    # A move to a stopped broker stays in progress.
    console.open("brokers/2")
    console.click("Uncordon")
    expect(console.button("Cordon")).to_be_visible()
    cluster.servers[1].kill()
    # The command fails while the metadata still names the killed broker as the controller.
    eventually(lambda: "moving to" in cluster.tool("topic", "reassign", "moved", "--replicas", "1,2", code=None), 30)
    console.open("reassignments")
    console.expect_rows("Reassignments", ["Topic", "Partition"], [("moved", 0)])
    console.expect_text("2 adding")
    console.expect_text("3 removing")


def test_the_healing_page_shows_a_lost_broker_and_its_repair(new_console, new_cluster):
    slow_repair = {"balancer.mode": "repair", "balancer.interval.ms": 500, "balancer.max.bytes.per.second": 1}
    cluster = new_cluster(3, slow_repair | {"balancer.broker.timeout.ms": 1000}).start()
    cluster.create("repaired", [[1, 3]])
    cluster.write("repaired", {0: [bytes(500_000)] * 60})
    cluster.servers[2].stop()
    console = new_console(cluster.servers[0])
    console.open("healing")
    console.expect_rows("Nodes", ["Node", "State"], [(1, "Active"), (2, "Active"), (3, "Lost")])
    console.expect_rows("Moves", ["Topic", "Replicas", "State"], [("repaired", "1, 3 → 1, 2", "Moving")])
    console.expect_rows(
        "Automatic actions", ["Action", "Subject"], [("Moves started", "1 partition"), ("Node lost", "Node 3")]
    )


# --- authentication ---


def test_a_login_returns_to_the_requested_page_and_can_end(new_console, secured):
    admin = AdminClient(secured.client_config())
    credential = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096)
    result(admin.alter_user_scram_credentials([UserScramCredentialUpsertion(MARKUP, credential, b"secret")]))
    resource = (ResourceType.GROUP, MARKUP, ResourcePatternType.PREFIXED)
    result(admin.create_acls([AclBinding(*resource, f"User:{MARKUP}", "*", AclOperation.READ, AclPermissionType.DENY)]))

    console = new_console(secured.servers[0])
    console.open("users?search=img")
    console.log_in("admin", "wrong")
    expect(console.main.get_by_role("alert")).to_be_visible()
    console.log_in("admin", password("admin"))
    console.expect_rows("Users", ["Name", "Credentials"], [(MARKUP, "SCRAM-SHA-256 4,096 iterations")])
    console.open("acls")
    console.page.reload()
    acl = {"Principal": f"User:{MARKUP}", "Permission": "Deny", "Resource name": MARKUP, "Pattern": "Prefixed"}
    console.expect_row("ACLs", acl)

    token = console.page.evaluate("Object.values(localStorage)[0]")
    headers = {"Authorization": f"Bearer {token}", "X-Requested-With": "needletail-console"}
    assert console.context.request.delete(f"{console.url}/api/v1/session", headers=headers).ok
    console.expect_text("Your session has ended")
    console.click("OAuth token")
    console.fill({"Access token": secured.provider.keys[0].token("admin")})
    console.click("Log in")
    console.expect_row("ACLs", acl)
    console.click("Log out")
    expect(console.button("Log in")).to_be_visible()
    assert console.page.evaluate("localStorage.length") == 0 and console.route == "acls"


def test_a_limited_user_can_use_the_permitted_topics(new_console, secured):
    for name in ("allowed", "hidden"):
        secured.create(name)
    secured.write("allowed", {0: [b"visible"]})
    resource = (ResourceType.TOPIC, "allowed", ResourcePatternType.LITERAL)
    binding = AclBinding(*resource, "User:alice", "*", AclOperation.READ, AclPermissionType.ALLOW)
    admin = AdminClient(secured.client_config())
    result(admin.create_acls([binding]))

    console = new_console(secured.servers[1])
    console.open()
    console.log_in("alice", password("alice"))
    console.expect_text("Permission denied")
    console.follow("Go to your topics")
    console.expect_rows("Topics", ["Name", "Records", "Size"], [("allowed", 1, "–")])
    console.follow("allowed")
    console.expect_rows("Records", ["Value"], [("visible",)])
    console.click("Produce record")
    console.click("Produce")
    expect(console.dialog.get_by_role("alert")).to_be_visible()
    console.click("Cancel")
    console.follow("Configuration")
    console.expect_text("Permission denied")
    assert secured.values("allowed") == {0: [b"visible"], 1: [], 2: []}
