import Messages
import Metadata
import Synchronization
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Requests

/// Brokers behind one address. Group `i` has its coordinator on the broker at index `i`.
struct CoordinatorForwardingTests {
    private let authorizer = RecordingAuthorizer(isEveryoneBroker: true)
    private let cluster: PeeredBrokers
    private let groups = (0..<3).map { groupID(inPartition: $0, of: 3) }

    init() throws {
        cluster = PeeredBrokers { [authorizer] in $0.authorizer = authorizer }
        _ = try cluster.addTopic(TopicName.consumerOffsets)
        _ = try cluster.addTopic("orders")
        cluster.replay(.featureSet(name: FeatureRange.groupVersion, level: 1))
        cluster.advance(milliseconds: 1)
    }

    private func commitEverywhere() throws {
        let client = cluster.connect(to: 0)
        for (index, group) in groups.enumerated() {
            let request = makeCommit(group, offset: Int64(index))
            #expect(try cluster.ask(request, version: 9, to: 0, from: client).firstError == ErrorCode.none)
        }
    }

    /// A client of the first broker that wanted another (KIP-1242).
    private func connect(intending id: Int32) throws -> LoopHarness.Peer {
        var request = ApiVersionsRequest()
        (request.clientSoftwareName, request.clientSoftwareVersion, request.nodeId) = ("test", "1", id)
        let client = cluster.connect(to: 0)
        #expect(try cluster.ask(request, version: 5, to: 0, from: client).errorCode == 0)
        return client
    }

    @Test(arguments: 0..<3)
    func `any broker serves and lists all groups`(broker: Int) throws {
        try commitEverywhere()
        let client = cluster.connect(to: broker)
        let fetched = try cluster.ask(
            makeOffsetFetch(groups.reversed()), version: 9, to: broker, from: client)
        #expect(fetched.offsets == [2, 1, 0])
        let listed = try cluster.ask(ListGroupsRequest(), to: broker, from: client)
        #expect(listed.groups.map(\.groupId).sorted() == groups.sorted())
    }

    @Test func `a client that names its broker gets only that broker's groups`() throws {
        try commitEverywhere()
        let listed = try cluster.ask(ListGroupsRequest(), to: 0, from: connect(intending: 3))
        #expect(listed.groups.map(\.groupId) == [groups[2]])
    }

    @Test func `the coordinator sees the client's id, address and principal`() throws {
        let client = cluster.connect(to: 0)
        let own = client.connection.client.origin
        client.connection.client.origin = RequestOrigin(
            kind: .client, principal: Principal("User:app"), listener: own.listener, address: "192.0.2.7",
            connection: own.connection)
        #expect(try cluster.ask(makeJoiningHeartbeat(groups[1]), to: 0, from: client).errorCode == 0)
        let checks = authorizer.checks.withLock { $0 }.filter { $0.access == Access(.read, group: groups[1]) }
        #expect(checks.map(\.origin.kind) == [.client, .peer])
        #expect(checks.allSatisfy { $0.origin.principal == Principal("User:app") })

        var describe = ConsumerGroupDescribeRequest()
        describe.groupIds = [groups[1]]
        let member = try #require(try cluster.ask(describe, to: 0, from: client).groups[0].members.first)
        #expect((member.clientId, member.clientHost) == ("test", "/192.0.2.7"))
    }

    @Test func `an unreachable coordinator fails only its own groups, and the list is an error`() throws {
        try commitEverywhere()
        cluster.kill(1)
        let client = cluster.connect(to: 0)
        let fetched = try cluster.ask(makeOffsetFetch(groups), version: 9, to: 0, from: client)
        #expect(fetched.groups.map(\.errorCode) == [0, ErrorCode.coordinatorNotAvailable.rawValue, 0])
        cluster.send(ListGroupsRequest(), to: 0, from: client)
        cluster.advance(milliseconds: 1000)
        let listed = try cluster.answer(to: ListGroupsRequest.self, by: 0, from: client)
        #expect(listed?.errorCode == ErrorCode.coordinatorNotAvailable.rawValue)
    }

    @Test func `a request to a silent broker fails as soon as that is fenced`() throws {
        let client = cluster.connect(to: 0)
        cluster.isCut = true
        cluster.send(makeCommit(groups[1], offset: 1), version: 9, to: 0, from: client)
        cluster.advance(milliseconds: 100)
        #expect(try cluster.answer(to: OffsetCommitRequest.self, version: 9, by: 0, from: client) == nil)
        cluster.replay(.brokerFenced(BrokerID(2), epoch: 1))
        cluster.advance(milliseconds: 1)
        let response = try cluster.answer(to: OffsetCommitRequest.self, version: 9, by: 0, from: client)
        #expect(response?.firstError == .coordinatorNotAvailable)
    }

    @Test func `broker configs come from the broker that they name`() throws {
        var request = DescribeConfigsRequest()
        request.resources = ["3", "1", "2"].map { id in
            var resource = DescribeConfigsRequest.DescribeConfigsResource()
            (resource.resourceType, resource.resourceName, resource.configurationKeys) = (4, id, ["node.id"])
            return resource
        }
        let results = try cluster.ask(request, to: 0, from: cluster.connect(to: 0)).results
        #expect(results.map(\.resourceName).sorted() == ["1", "2", "3"])
        #expect(results.map(\.errorCode) == [0, 0, 0])
    }

    private func makeMove(_ name: String, partitions: [Int32]) -> AlterReplicaLogDirsRequest {
        var topic = AlterReplicaLogDirsRequest.AlterReplicaLogDirTopic()
        (topic.name, topic.partitions) = (name, partitions)
        var directory = AlterReplicaLogDirsRequest.AlterReplicaLogDir()
        (directory.path, directory.topics) = ("/data", [topic])
        var request = AlterReplicaLogDirsRequest()
        request.dirs = [directory]
        return request
    }

    /// For each broker, how many requests its control loop has received.
    private var controlRequests: [Int] {
        cluster.harnesses.map { $0.control.count { $0 is RoutedRequest } }
    }

    @Test func `log directory requests for a fenced broker do not run on another`() throws {
        let client = try connect(intending: 2)
        cluster.replay(.brokerFenced(BrokerID(2), epoch: 1))
        let described = try cluster.ask(DescribeLogDirsRequest(), to: 0, from: client)
        #expect(described.errorCode == ErrorCode.brokerNotAvailable.rawValue)
        for (client, partition) in [(client, 0), (cluster.connect(to: 0), 1 as Int32)] {
            let moved = try cluster.ask(makeMove("orders", partitions: [partition]), to: 0, from: client)
            #expect(moved.results[0].partitions[0].errorCode == ErrorCode.replicaNotAvailable.rawValue)
        }
        #expect(controlRequests == [0, 0, 0])
    }

    @Test func `a log move goes to the only broker that it can be for`() throws {
        let request = makeMove("orders", partitions: [0, 1])
        let moved = try cluster.ask(request, to: 0, from: cluster.connect(to: 0))
        #expect(moved.results[0].partitions.allSatisfy { $0.errorCode == ErrorCode.invalidRequest.rawValue })
        cluster.send(makeMove("orders", partitions: [2]), to: 0, from: cluster.connect(to: 0))
        #expect(controlRequests == [0, 0, 1])
        cluster.send(makeMove("unknown", partitions: [0]), to: 0, from: cluster.connect(to: 0))
        #expect(controlRequests == [1, 0, 1])
    }
}
