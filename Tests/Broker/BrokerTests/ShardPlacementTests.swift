import Messages
import Metadata
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import CoordinatorRuntime
@testable import GroupAPIs
@testable import Partitions
@testable import Requests
@testable import TransactionAPIs

/// Six partitions of each coordinator on three data loops.
struct ShardPlacementTests {
    private let harness = LoopHarness(loops: 3)
    private let groups = (0..<6).map { groupID(inPartition: $0, of: 6) }

    init() throws {
        harness.makeKnown([
            try harness.addTopic(TopicName.consumerOffsets, partitions: 6),
            try harness.addTopic(TopicName.transactionState, partitions: 6), try harness.addTopic("orders"),
        ])
        harness.advance(milliseconds: 1)
    }

    private func commitEverywhere(from client: LoopHarness.Peer) throws {
        for (index, group) in groups.enumerated() {
            let response = try harness.ask(makeCommit(group, offset: Int64(index)), version: 9, from: client)
            #expect(response.firstError == ErrorCode.none)
        }
    }

    @Test func `each loop runs a third of the shards`() {
        let expected: [[Int32]] = [[0, 3], [1, 4], [2, 5]]
        let services = harness.loops.map(\.services)
        #expect(
            services.map { $0.part(GroupCoordinator.self).runtime.loadedShards().shards.map(\.index) }
                == expected)
        #expect(
            services.map { $0.part(TransactionCoordinator.self).runtime.loadedShards().shards.map(\.index) }
                == expected)
    }

    @Test(arguments: 0..<3)
    func `results from several loops are in the order of the request`(loop: Int) throws {
        let client = harness.connect(loop: loop)
        try commitEverywhere(from: client)
        let order = [4, 0, 5, 1, 3, 2]
        let names = order.map { groups[$0] }
        let fetched = try harness.ask(makeOffsetFetch(names), version: 9, from: client)
        #expect(fetched.groups.map(\.groupId) == names)
        #expect(fetched.offsets == order.map(Int64.init))

        var describe = DescribeGroupsRequest()
        describe.groups = names
        let described = try harness.ask(describe, from: client).groups
        #expect(described.map(\.groupId) == names)
        #expect(described.allSatisfy { $0.groupState == "Empty" })
    }

    private func commit(_ count: Int, to group: Int, from client: LoopHarness.Peer) throws {
        for offset in 0..<Int64(count) {
            let response = try harness.ask(
                makeCommit(groups[group], offset: offset), version: 9, from: client)
            #expect(response.firstError == ErrorCode.none)
        }
    }

    @Test func `a connection moves after eight consecutive requests to one other loop`() throws {
        let client = harness.connect()
        for (group, count) in [(0, 9), (1, 7), (2, 7), (1, 7)] {
            try commit(count, to: group, from: client)
            #expect(client.connection.targetLoop == nil)
        }
        try commit(1, to: 4, from: client)
        #expect(client.connection.targetLoop == LoopID(1))
        _ = try harness.ask(ListGroupsRequest(), from: client)
        #expect(client.connection.targetLoop == nil)
    }

    @Test(arguments: [true, false])
    func `a connection that has produced or fetched never moves`(produces: Bool) throws {
        let topic = try #require(harness.loops[0].loop.topology.topic(named: "orders"))
        let client = harness.connect()
        try commit(8, to: 1, from: client)
        if produces {
            _ = try harness.ask(makeProduce(topic, makeBatch(["a"]), partition: 0), from: client)
        } else {
            _ = try harness.ask(makeFetch(topic, 0, from: 0), version: 12, from: client)
        }
        #expect(client.connection.targetLoop == nil)
        try commit(20, to: 1, from: client)
        #expect(client.connection.targetLoop == nil)
    }

    @Test func `a second ApiVersions request keeps the broker that the client means`() throws {
        let client = harness.connect()
        var request = ApiVersionsRequest(clientSoftwareName: "needletail", clientSoftwareVersion: "1")
        (request.clusterId, request.nodeId) = (harness.broker.clusterID, harness.broker.config.nodeID.value)
        _ = try harness.ask(request, version: 5, from: client)
        (request.clusterId, request.nodeId) = (nil, -1)
        _ = try harness.ask(request, version: 5, from: client)
        #expect(client.connection.client.origin.intendedBroker == harness.broker.config.nodeID)
    }

    @Test func `a moved connection keeps its identity, and is slow to move again`() throws {
        let connection = harness.connect().connection
        connection.client.origin = RequestOrigin(
            kind: .peer, principal: Principal("User:ann"), listener: "PLAINTEXT", address: "192.0.2.1",
            connection: connection.client.origin.connection, intendedBroker: BrokerID(3))
        let origin = harness.loops[0].release(connection)
        let client = harness.adopt(
            harness.loops[1].adopt(origin, peer: "127.0.0.1", now: harness.now), loop: 1)
        #expect(harness.loops.map(\.services.connections.count) == [0, 1, 0])

        let moved = client.connection.client.origin
        #expect(moved.kind == .peer && moved.principal == Principal("User:ann"))
        #expect(moved.address == "192.0.2.1" && moved.intendedBroker == BrokerID(3))
        #expect(harness.loops[1].services.connections[moved.connection] === client.connection)
        try commit(999, to: 2, from: client)
        #expect(client.connection.targetLoop == nil)
        try commit(1, to: 2, from: client)
        #expect(client.connection.targetLoop == LoopID(2))
    }

    @Test func `a repeated group gets the offsets of all its entries`() throws {
        let client = harness.connect()
        try commitEverywhere(from: client)
        var request = makeOffsetFetch([groups[1], groups[1]])
        for (index, name) in ["other", "orders"].enumerated() {
            var topic = OffsetFetchRequest.OffsetFetchRequestTopics()
            (topic.name, topic.partitionIndexes) = (name, [0])
            request.groups[index].topics = [topic]
        }
        let topics = try harness.ask(request, version: 9, from: client).groups.flatMap(\.topics)
        #expect(topics.map { $0.partitions[0].committedOffset } == [-1, 1])
    }

    @Test func `listing and deletion cover all loops`() throws {
        let client = harness.connect(loop: 1)
        try commitEverywhere(from: client)
        #expect(
            try harness.ask(ListGroupsRequest(), from: client).groups.map(\.groupId).sorted()
                == groups.sorted())
        var delete = DeleteGroupsRequest()
        delete.groupsNames = Array(groups.dropFirst())
        #expect(try harness.ask(delete, from: client).results.map(\.errorCode) == [0, 0, 0, 0, 0])
        #expect(try harness.ask(ListGroupsRequest(), from: client).groups.map(\.groupId) == [groups[0]])
    }

    @Test func `a commit on another loop waits for its fsync, and is counted once`() throws {
        let client = harness.connect(loop: 0)
        harness.holdsSyncs = true
        harness.send(makeCommit(groups[2], offset: 1), version: 9, from: client)
        harness.advance(milliseconds: 7)
        #expect(try harness.answer(to: OffsetCommitRequest.self, version: 9, from: client) == nil)
        harness.releaseSyncs()
        let response = try harness.answer(to: OffsetCommitRequest.self, version: 9, from: client)
        #expect(response?.firstError == ErrorCode.none)
        harness.advance(milliseconds: 0)
        let counted = harness.loops.map { $0.loop.counters.requests[Int(OffsetCommitRequest.apiKey)] }
        #expect(counted.map(\.count) == [1, 0, 0])
        #expect(counted[0].nanoseconds == 7_000_000)
    }

    @Test func `the errors of a split request are counted once each`() throws {
        var delete = DeleteGroupsRequest()
        delete.groupsNames = groups
        _ = try harness.ask(delete, from: harness.connect(loop: 2))
        let errors = harness.loops.map { $0.loop.counters.requests[Int(DeleteGroupsRequest.apiKey)].errors }
        #expect(errors == [[:], [:], [.groupIdNotFound: 6]])
    }
}
