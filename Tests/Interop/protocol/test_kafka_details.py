"""Details of responses that Kafka's own clients and tools depend on."""

from Support.broker import eventually
from Support.formats.share_wire import Group, call, error

RATE = "leader.replication.throttled.rate"


def test_a_member_is_described_with_the_partitions_that_it_must_revoke(new_cluster):
    cluster = new_cluster(1, {"group.consumer.assignment.interval.ms": 0}).start()
    cluster.create("t", [[1], [1]])
    cluster.commit("other", "t", 0)
    group = Group(cluster)

    def heartbeat(member, epoch=0, **fields):
        first = {"rebalanceTimeoutMs": 60_000, "topicPartitions": []} if epoch == 0 else {}
        return group.call(
            "ConsumerGroupHeartbeat", 1, groupId=group.name, memberId=member, memberEpoch=epoch, **first, **fields
        )

    def count(assignment):
        return sum(len(topic["partitions"]) for topic in assignment["topicPartitions"])

    joined = heartbeat("a", subscribedTopicNames=["t"])
    heartbeat("b", subscribedTopicNames=["t"])
    assert count(joined["assignment"]) == 2
    assert count(eventually(lambda: heartbeat("a", joined["memberEpoch"])["assignment"])) == 1
    members = call(cluster.servers[0], "ConsumerGroupDescribe", 1, groupIds=[group.name])["groups"][0]["members"]
    assert {member["memberId"]: count(member["assignment"]) for member in members} == {"a": 2, "b": 0}
    assert error(heartbeat("idle", subscribedTopicRegex="")) == "NONE"


def test_only_a_known_directory_is_cordoned_and_nothing_moves_into_it(new_cluster, tmp_path):
    directories = [tmp_path / "a", tmp_path / "b"]
    cluster = new_cluster(1, {"log.dirs": ",".join(map(str, directories))}).start()
    assert "entries of log.dirs" in cluster.tool("config", "set", "--broker", 1, "cordoned.log.dirs=/typo", code=1)
    cluster.tool("config", "set", "--broker", 1, f"cordoned.log.dirs={directories[1]}")
    cluster.create("t")
    for directory, expected in zip(directories, ["NONE", "INVALID_REPLICA_ASSIGNMENT"], strict=True):
        move = {"path": str(directory), "topics": [{"name": "t", "partitions": [0]}]}
        response = call(cluster.servers[0], "AlterReplicaLogDirs", 2, dirs=[move])
        assert error(response["results"][0]["partitions"][0]) == expected


def test_a_throttle_rate_is_listed_only_while_it_is_set(new_cluster):
    cluster = new_cluster(1).start()

    def names():
        resource = {"resourceType": 4, "resourceName": "1", "configurationKeys": None}
        (result,) = call(cluster.servers[0], "DescribeConfigs", 4, resources=[resource])["results"]
        return [config["name"] for config in result["configs"]]

    assert RATE not in names() and str(2**63 - 1) in cluster.tool("config", "describe", "--broker", 1, RATE)
    cluster.tool("config", "set", "--broker", 1, f"{RATE}=1000")
    assert RATE in names()


def test_the_empty_group_id_is_deleted_and_a_disabled_protocol_is_refused(new_cluster):
    cluster = new_cluster(1, {"group.coordinator.rebalance.protocols": "classic,consumer"}).start()
    server = cluster.servers[0]
    cluster.create("t")
    cluster.commit("other", "t", 0)
    call(server, "OffsetCommit", 8, groupId="", topics=[{"name": "t", "partitions": [{"committedOffset": 1}]}])
    for expected in ("NONE", "GROUP_ID_NOT_FOUND"):
        assert error(call(server, "DeleteGroups", 2, groupsNames=[""])["results"][0]) == expected

    off = [{"feature": "group.version", "maxVersionLevel": 0, "upgradeType": 2}]
    assert error(call(server, "UpdateFeatures", 2, featureUpdates=off)) == "NONE"
    eventually(lambda: error(call(server, "ConsumerGroupHeartbeat", 1)) == "UNSUPPORTED_VERSION")
    for api in ("ConsumerGroupDescribe", "StreamsGroupDescribe"):
        assert error(call(server, api, 0, groupIds=["other"])["groups"][0]) == "UNSUPPORTED_VERSION"
