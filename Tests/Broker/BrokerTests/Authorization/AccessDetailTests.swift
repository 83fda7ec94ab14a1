import Messages
import Metadata
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions
@testable import Requests

/// The rules that do not fit the permission table: alternatives, and what a response may reveal.
struct AccessDetailTests {
    private let broker: SecuredBroker

    init() throws { broker = try SecuredBroker() }

    private func metadata(_ names: [String]?, creates: Bool = false) -> MetadataRequest {
        var request = MetadataRequest()
        request.allowAutoTopicCreation = creates
        request.topics = names?.map { name in filled(.init()) { $0.name = name } }
        return request
    }

    private func deletion(name: String? = nil, id: TopicID = .zero, as user: String) throws
        -> DeleteTopicsResponse.DeletableTopicResult
    {
        var request = DeleteTopicsRequest()
        request.timeoutMs = 10_000
        request.topics = [filled(.init()) { ($0.name, $0.topicId) = (name, id) }]
        return try #require(try broker.ask(request, as: user).responses.first)
    }

    @Test func `a denial wins, and prefixes and hosts narrow an allowance`() throws {
        _ = try broker.harness.createTopic("ab")
        try broker.create([
            ACLBinding("u", .topic(.read), pattern: .prefixed, host: "10.0.0.1"),
            ACLBinding("u", .topic(.describe, "ab"), .deny),
        ])
        #expect(try broker.ask(metadata(nil), as: "u").topics.map(\.name) == ["a"])
        broker.harness.peer.identified(as: "u", address: "10.0.0.2")
        #expect(try broker.ask(metadata(nil), as: "u").topics.isEmpty)
    }

    @Test func `allow.everyone.if.no.acl.found opens only resources without ACLs`() throws {
        let open = try SecuredBroker(allowsIfNoACL: true)
        try open.allow("other", .topic(.read), .cluster(.describe))
        #expect(try open.ask(metadata(nil), as: "u").topics.map(\.name) == ["b"])
        let request = filled(InitProducerIdRequest()) { $0.transactionalId = nil }
        #expect(try open.errors(request, as: "u").isEmpty)
        try open.allow("other", .topic(.read, "*"))
        #expect(try open.errors(request, as: "u") == [.clusterAuthorizationFailed])
    }

    @Test func `a permission on the cluster replaces those on topics and groups`() throws {
        try broker.addGroupsAndTransactions()
        try broker.allow("u", .cluster(.create), .cluster(.delete), .cluster(.alter))
        #expect(try broker.errors(BrokerHarness.creation(of: "c", 1), version: 4, as: "u").isEmpty)
        #expect(try deletion(name: "c", as: "u").errorCode == 0)
        #expect(try broker.ask(ListGroupsRequest(), as: "u").groups.map(\.groupId).sorted() == ["a", "b"])
        #expect(try broker.errors(AccessRule.abortion, as: "u").isEmpty)
        try broker.allow("follower", .clusterAction)
        var epochs = OffsetForLeaderEpochRequest()
        epochs.topics = [filled(.init()) { ($0.topic, $0.partitions) = ("a", [.init()]) }]
        #expect(try broker.errors(epochs, as: "follower").isEmpty)
        #expect(broker.audit(.denial).isEmpty)
    }

    @Test func `writing to any topic permits an idempotent producer`() throws {
        try broker.allow("u", .topic(.write, "future"))
        let request = filled(InitProducerIdRequest()) { $0.transactionalId = nil }
        #expect(try broker.errors(request, as: "u").isEmpty)
        try broker.create([ACLBinding("u", .topic(.write, "fut"), .deny, pattern: .prefixed)])
        #expect(try broker.errors(request, as: "u") == [.clusterAuthorizationFailed])
    }

    @Test func `automatic creation needs DESCRIBE and CREATE`() throws {
        try broker.allow(
            "u", .topic(.create, "c"), .topic(.describe, "d"), .topic(.create, "e"), .topic(.describe, "e"))
        let topics = try broker.ask(metadata(["c", "d", "e"], creates: true), as: "u").topics
        let denied = ErrorCode.topicAuthorizationFailed.rawValue
        #expect(topics.map(\.errorCode) == [denied, denied, 0])
        #expect(try broker.ask(metadata(nil)).topics.map(\.name) == ["a", "b", "e"])
        #expect(broker.audit(.change).last.map { [$0["principal"], $0["resource"]] } == ["User:u", "e"])
    }

    @Test func `a denied topic looks the same whether it exists or not`() throws {
        let topics = try broker.ask(metadata(["a", "z"]), as: "u").topics
        #expect(topics.allSatisfy { $0.errorCode == ErrorCode.topicAuthorizationFailed.rawValue })
        #expect(topics.allSatisfy { $0.topicId == .zero && $0.partitions.isEmpty })
        for name in ["a", "z"] {
            let result = try deletion(name: name, as: "u")
            #expect(
                result.errorCode == ErrorCode.topicAuthorizationFailed.rawValue && result.topicId == .zero)
            var produce = makeProduce(broker.topic("a"), makeBatch(["x"]))
            produce.topicData[0].name = name
            #expect(try broker.errors(produce, version: 12, as: "u") == [.topicAuthorizationFailed])
            var fetch = makeFetch(broker.topic("a"), from: 0)
            fetch.topics[0].topic = name
            #expect(try broker.errors(fetch, version: 12, as: "u") == [.topicAuthorizationFailed])
        }
        try broker.allow("u", .topic(.describe, "z"))
        #expect(try deletion(name: "z", as: "u").errorCode == ErrorCode.unknownTopicOrPartition.rawValue)
    }

    @Test func `only a principal that may describe a topic learns the name behind its id`() throws {
        let id = broker.topic("a").id
        var request = MetadataRequest()
        request.topics = [filled(.init()) { ($0.name, $0.topicId) = (nil, id) }]
        #expect(try broker.ask(request, as: "u").topics.map(\.name) == [nil])
        #expect(try deletion(id: id, as: "u").name == nil)
        try broker.allow("u", .topic(.describe))
        let result = try deletion(id: id, as: "u")
        #expect(result.name == "a" && result.errorCode == ErrorCode.topicAuthorizationFailed.rawValue)
        #expect(
            try deletion(id: TopicID(high: 9, low: 9), as: "u").errorCode == ErrorCode.unknownTopicId.rawValue
        )
    }

    @Test func `a created topic's configuration needs DESCRIBE_CONFIGS`() throws {
        try broker.allow("u", .cluster(.create), .topic(.describeConfigs, "d"))
        let hidden = try broker.ask(BrokerHarness.creation(of: "c", 2), as: "u").topics[0]
        #expect(
            hidden.errorCode == 0
                && hidden.topicConfigErrorCode == ErrorCode.topicAuthorizationFailed.rawValue)
        #expect(hidden.numPartitions == -1 && (hidden.configs ?? []).isEmpty)
        let shown = try broker.ask(BrokerHarness.creation(of: "d", 2), as: "u").topics[0]
        #expect(shown.numPartitions == 2 && shown.configs?.isEmpty == false)
    }

    @Test func `a page of topics skips hidden ones, and its cursor names none`() throws {
        for name in ["c", "d"] { _ = try broker.harness.createTopic(name) }
        try broker.allow("u", .topic(.describe, "a"), .topic(.describe, "d"))
        var request = DescribeTopicPartitionsRequest()
        request.responsePartitionLimit = 1
        let page = try broker.ask(request, as: "u")
        #expect(page.topics.map(\.name) == ["a"] && page.nextCursor?.topicName == "d")
    }

    @Test func `authorized operations follow the ACLs`() throws {
        try broker.addGroupsAndTransactions()
        try broker.allow("u", .topic(.write), .group(.read), .cluster(.create))
        var request = metadata(["a"])
        (request.includeTopicAuthorizedOperations, request.includeClusterAuthorizedOperations) = (true, true)
        let (write, read, create, describe): (Int32, Int32, Int32, Int32) = (16, 8, 32, 256)
        var response = try broker.ask(request, version: 10, as: "u")
        #expect(response.topics[0].topicAuthorizedOperations == write | describe)
        #expect(response.clusterAuthorizedOperations == 0)
        try broker.allow("u", .cluster(.describe))
        response = try broker.ask(request, version: 10, as: "u")
        #expect(response.clusterAuthorizedOperations == create | describe)
        let cluster = filled(DescribeClusterRequest()) { $0.includeClusterAuthorizedOperations = true }
        #expect(try broker.ask(cluster, as: "u").clusterAuthorizedOperations == create | describe)
        let page = try broker.ask(DescribeTopicPartitionsRequest(), as: "u")
        #expect(page.topics.map(\.topicAuthorizedOperations) == [write | describe])
        let groups = filled(DescribeGroupsRequest()) {
            ($0.groups, $0.includeAuthorizedOperations) = (["a"], true)
        }
        #expect(try broker.ask(groups, as: "u").groups[0].authorizedOperations == read | describe)

        let open = try BrokerHarness()
        try open.createTopic("a")
        response = try open.ask(request, version: 10)
        #expect(
            [response.topics[0].topicAuthorizedOperations, response.clusterAuthorizedOperations] == [
                3576, 8096,
            ])
    }

    @Test func `internal topics stay closed, even to a super user`() throws {
        try broker.addGroupsAndTransactions()
        let offsets = broker.topic(TopicName.consumerOffsets)
        #expect(try broker.errors(makeProduce(offsets, makeBatch(["x"]))) == [.invalidTopicException])
        var addition = AddPartitionsToTxnRequest()
        addition.v3AndBelowTransactionalId = "a"
        addition.v3AndBelowTopics = [offsets.name, "a", "z"].map { name in
            filled(.init()) { ($0.name, $0.partitions) = (name, [0]) }
        }
        let expected: [ErrorCode] = [
            .topicAuthorizationFailed, .operationNotAttempted, .unknownTopicOrPartition,
        ]
        #expect(try broker.errors(addition, version: 3) == expected)
    }

    @Test func `a group is not described if its members read a hidden topic`() throws {
        try broker.addGroupsAndTransactions()
        var join = makeJoiningHeartbeat("g")
        join.subscribedTopicNames = ["a", "b"]
        #expect(try broker.errors(join).isEmpty)
        try broker.allow("u", .group(.describe, "g"), .topic(.describe))
        let request = filled(ConsumerGroupDescribeRequest()) { $0.groupIds = ["g"] }
        let hidden = try broker.ask(request, as: "u").groups[0]
        #expect(hidden.errorCode == ErrorCode.topicAuthorizationFailed.rawValue && hidden.members.isEmpty)
        try broker.allow("u", .topic(.describe, "b"))
        #expect(try broker.ask(request, as: "u").groups[0].members.count == 1)
    }

    @Test func `a pattern matches only the topics that its member may describe`() throws {
        try broker.addGroupsAndTransactions()
        try broker.allow("u", .group(.read, "g"), .topic(.describe, "a"))
        try broker.allow("v", .group(.read, "g"), .topic(.describe, "b"))
        var members: [String: (epoch: Int32, owned: [ConsumerGroupHeartbeatResponse.TopicPartitions])] = [:]
        var everAssigned: [String: Set<TopicID>] = [:]
        func assignments() throws -> [[TopicID]] {
            for _ in 0..<4 {
                for user in ["u", "v"] {
                    var request = makeJoiningHeartbeat("g")
                    (request.memberId, request.memberEpoch) = (user, members[user]?.epoch ?? 0)
                    (request.subscribedTopicNames, request.subscribedTopicRegex) = ([], ".*")
                    request.topicPartitions = (members[user]?.owned ?? []).map { owned in
                        filled(.init()) { ($0.topicId, $0.partitions) = (owned.topicId, owned.partitions) }
                    }
                    let response = try broker.ask(request, as: user)
                    try #require(response.errorCode == 0)
                    let owned = response.assignment?.topicPartitions ?? []
                    members[user] = (response.memberEpoch, owned)
                    everAssigned[user, default: []].formUnion(owned.map(\.topicId))
                }
                broker.harness.advance(milliseconds: 1100)
            }
            return ["u", "v"].map { members[$0]!.owned.map(\.topicId) }
        }
        let (a, b) = (broker.topic("a").id, broker.topic("b").id)
        #expect(try assignments() == [[a], [b]])
        try broker.harness.restart()
        broker.reconnect()
        broker.harness.advance(milliseconds: 1)
        #expect(try assignments() == [[a], [b]])
        #expect(everAssigned == ["u": [a], "v": [b]])
        try broker.revoke("u", .topic(.describe, "a"))
        #expect(try assignments() == [[], [b]])
    }
}
