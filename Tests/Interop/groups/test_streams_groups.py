"""Streams groups with ACLs, transactions, restarts, the CLI, the console and the metrics."""

import json
import re
from contextlib import closing, nullcontext

import pytest
from playwright.sync_api import expect

from Support.broker import eventually
from Support.clients.browser import chromium
from Support.clients.http_api import API
from Support.cluster import Cluster, http_get
from Support.faults.isolation import HAS_NAMESPACES, private_network
from Support.formats.share_wire import Group, Topic, call, error
from Support.servers.secured import AUTHORIZER

PROPERTIES = {
    "authorizer.class.name": AUTHORIZER,
    "allow.everyone.if.no.acl.found": "true",
    "http.api.allow.anonymous": "true",
    "http.metrics.allow.anonymous": "true",
    "auto.create.topics.enable": "false",
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 1,
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    network = private_network() if HAS_NAMESPACES else nullcontext()
    with network, closing(Cluster(tmp_path_factory.mktemp("streams"), 1, PROPERTIES)) as cluster:
        yield cluster.start()
        cluster.check_alive()


class Application:
    """One thread, which reads two topics of different sizes."""

    def __init__(self, cluster, **changelog):
        self.group = Group(cluster, {"streams.initial.rebalance.delay.ms": 0, "streams.assignment.interval.ms": 0})
        self.name, self.wide, self.narrow = self.group.name, Topic(cluster, 2), Topic(cluster)
        self.changelog = {"name": f"{self.name}-changelog"} | changelog
        self.epoch = self.join("one")["memberEpoch"]

    def send(self, member, epoch, **fields):
        return self.group.call(
            "StreamsGroupHeartbeat", 0, groupId=self.name, memberId=member, memberEpoch=epoch, **fields
        )

    def join(self, member):
        sources = [self.wide.name, self.narrow.name]
        part = {"subtopologyId": "0", "sourceTopics": sources, "stateChangelogTopics": [self.changelog]}
        fields = {"activeTasks": [], "standbyTasks": [], "warmupTasks": [], "rebalanceTimeoutMs": 60_000}
        fields |= {"processId": "<b>\x1b", "userEndpoint": {"host": "app", "port": 8080}}
        return self.send(member, 0, topology={"subtopologies": [part]}, **fields)

    def status(self):
        response = self.send("one", self.epoch)
        assert error(response) == "NONE"
        self.epoch = response["memberEpoch"]
        return " ".join(status["statusDetail"] for status in response["status"])

    def run(self):
        eventually(lambda: not self.status(), what="the tasks")
        return self


def test_tools_show_tasks_lag_and_problems(cluster):
    server = cluster.servers[0]
    app, stalled = Application(cluster).run(), Application(cluster, replicationFactor=3)
    eventually(lambda: "failed" in stalled.status())
    for each in (app, stalled):
        each.wide.put(b"unread")

    described = json.loads(cluster.tool("group", "describe", app.name, "--json"))
    (member,) = described["members"]
    assert (described["type"], described["state"], len(member["partitions"])) == ("streams", "Stable", 3)
    assert (member["streams"]["activeTasks"], member["streams"]["endpoint"]) == (["0_0", "0_1"], "app:8080")
    assert "differ in partition count" in described["problem"]
    text = cluster.tool("group", "describe", app.name, stalled.name)
    assert "0_0,0_1" in text and "NotReady" in text and "replication factor" in text and "\x1b" not in text
    assert "streams" in cluster.tool("group", "list")
    api = API(server.http_port)
    assert api.items(f"groups/{app.name}/members")[0]["streams"] == member["streams"]

    with chromium() as browser:
        page = browser.new_page()
        page.goto(f"http://127.0.0.1:{server.http_port}/#/groups/{app.name}/tasks")
        expect(page.get_by_role("row").filter(has_text="0_0, 0_1")).to_contain_text("<b>", timeout=20_000)
        page.goto(f"http://127.0.0.1:{server.http_port}/#/groups/{stalled.name}/offsets")
        expect(page.get_by_text("replication factor")).to_be_visible(timeout=20_000)

    for each in (app, stalled):
        assert api.get(f"groups/{each.name}")["lagRecords"] == 1
        series = f'group_lag_records{{group="{each.name}",topic="{each.wide.name}",partition="0"}} 1\n'
        eventually(lambda series=series: series in http_get(server, "/metrics")[1], 40)


def test_internal_topics_need_the_members_permissions(cluster):
    def acl(verb, *words):
        cluster.tool("acl", verb, "--user", "ANONYMOUS", *words)

    acl("add", "--operation", "all", "--cluster")
    acl("add", "--deny", "--operation", "create", "--cluster")
    acl("add", "--operation", "describe", "--topic", "guarded")
    app = Application(cluster, name="guarded")
    assert "needs CREATE on guarded" in app.status() and "guarded" not in cluster.topics()
    acl("add", "--operation", "create", "--topic", "guarded", "--prefixed")
    own = {"name": "guarded-too", "numPartitions": 1, "replicationFactor": 1}
    (created,) = call(cluster.servers[0], "CreateTopics", 7, topics=[own])["topics"]
    assert (error(created), error(created, "topicConfigErrorCode")) == ("NONE", "TOPIC_AUTHORIZATION_FAILED")
    app.run()
    assert not re.search("createTopics.*AUTHORIZATION", http_get(cluster.servers[0], "/metrics")[1])
    acl("add", "--deny", "--operation", "describe", "--topic", "guarded")
    hidden = app.group.call("StreamsGroupDescribe", 0, "groups", groupIds=[app.name])
    assert (error(hidden), hidden["topology"], hidden["members"]) == ("TOPIC_AUTHORIZATION_FAILED", None, [])
    assert error(app.join("two")) == "TOPIC_AUTHORIZATION_FAILED"


def test_a_transaction_commits_only_its_members_tasks_after_a_crash(cluster):
    server, app = cluster.servers[0], Application(cluster).run()
    before = app.epoch
    app.join("two")
    kept = [{"subtopologyId": "0", "partitions": [0]}]
    app.epoch = app.send("one", before, activeTasks=kept, standbyTasks=[], warmupTasks=[])["memberEpoch"]
    cluster.crash()
    cluster.start()
    assert not app.status() and app.epoch > before

    call(server, "FindCoordinator", 3, key="t", keyType=1)
    ids = app.group.call("InitProducerId", 5, transactionalId="t", transactionTimeoutMs=60_000)
    producer = {"transactionalId": "t", "producerId": ids["producerId"], "producerEpoch": ids["producerEpoch"]}
    member = {"groupId": app.name, "memberId": "one", "generationIdOrMemberEpoch": before}
    topic = {"name": app.wide.name, "partitions": [{"partitionIndex": n, "committedOffset": 5} for n in (0, 1)]}
    response = call(server, "TxnOffsetCommit", 5, topics=[topic], **producer, **member)
    assert [error(part) for part in response["topics"][0]["partitions"]] == ["NONE", "ILLEGAL_GENERATION"]
    assert error(app.group.call("EndTxn", 5, committed=True, **producer)) == "NONE"
    eventually(lambda: cluster.committed(app.name, app.wide.name) == 5)
