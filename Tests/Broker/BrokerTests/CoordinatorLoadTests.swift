import Messages
import Metadata
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import CoordinatorRuntime
@testable import Partitions
@testable import TransactionAPIs

extension LoopHarness {
    /// In the cluster's metadata, too, which coordinators look at.
    func makeKnown(_ topics: [Topic]) {
        let own = broker.config.nodeID
        broker.topology.update { topology in
            for topic in topics {
                topology.image.replay(.topicCreated(topic.id, name: topic.name, at: 0), at: topology.image.lastOffset + 1)
                for index in topic.partitions.indices {
                    let state = PartitionState(replicas: [own], directories: [.zero], isr: [own], leader: own)
                    topology.image.replay(
                        .partitionCreated(TopicIDPartition(topic: topic.id, partition: Int32(index)), state), at: topology.image.lastOffset + 1)
                }
            }
        }
    }
}

/// Requests that come while their coordinator is being loaded: clients would ask again much later than it takes.
struct CoordinatorLoadTests {
    private let harness = LoopHarness()
    private let peer: LoopHarness.Peer

    init() throws {
        harness.holdsWork = true
        harness.makeKnown([try harness.addTopic(TopicName.transactionState), try harness.addTopic(TopicName.consumerOffsets), try harness.addTopic("orders")])
        peer = harness.connect()
        harness.broker.topology.update { _ in }
        harness.advance(milliseconds: 1)
    }

    private func begin() {
        var request = InitProducerIdRequest()
        (request.transactionalId, request.transactionTimeoutMs) = ("payments", 60_000)
        harness.send(request, version: 5, from: peer)
    }

    private func begun() throws -> ErrorCode? {
        try harness.answer(to: InitProducerIdRequest.self, version: 5, from: peer).map { ErrorCode(rawValue: $0.errorCode)! }
    }

    private func fetchOffsets(_ groups: [String]) {
        var request = OffsetFetchRequest()
        request.groups = groups.map { name in
            var group = OffsetFetchRequest.OffsetFetchRequestGroup()
            (group.groupId, group.topics) = (name, nil)
            return group
        }
        harness.send(request, version: 9, from: peer)
    }

    private func fetched() throws -> [ErrorCode]? {
        try harness.answer(to: OffsetFetchRequest.self, version: 9, from: peer).map { $0.groups.map { ErrorCode(rawValue: $0.errorCode)! } }
    }

    @Test func `they are answered once it is loaded, and producer ids are there`() throws {
        begin()
        #expect(try begun() == nil)
        harness.releaseWork()
        harness.advance(milliseconds: 5)
        #expect(try begun() == nil)
        harness.loops[0].deliver(ProducerIDBlock(ids: 5000..<6000), now: harness.now)
        harness.settle()
        #expect(try begun() == ErrorCode.none)
        #expect(!harness.loops[0].services.part(TransactionCoordinator.self).runtime.hasWaitingRequests)
    }

    @Test func `they are refused when it takes too long`() throws {
        begin()
        fetchOffsets([])
        harness.advance(milliseconds: 1990)
        #expect(try begun() == nil)
        harness.advance(milliseconds: 15)
        #expect(try begun() == .coordinatorLoadInProgress)
    }

    @Test func `one that names many groups waits, and is refused, as a whole`() throws {
        fetchOffsets((0..<1000).map { "g\($0)" })
        #expect(try fetched() == nil)
        harness.advance(milliseconds: 2001)
        #expect(try fetched() == Array(repeating: .coordinatorLoadInProgress, count: 1000))
        fetchOffsets(["g"])
        harness.releaseWork()
        harness.advance(milliseconds: 5)
        #expect(try fetched() == [ErrorCode.none])
    }

    @Test func `who waits for one that goes elsewhere hears so at once`() throws {
        begin()
        let topic = try #require(harness.broker.topology.current().topic(named: TopicName.transactionState))
        var away = PartitionState(replicas: [9], directories: [.zero], isr: [9], leader: 9)
        (away.leaderEpoch, away.partitionEpoch) = (1, 1)
        _ = topic.partitions[0]!.become(away, on: harness.broker.config.nodeID)
        harness.broker.topology.update { _ in }
        harness.advance(milliseconds: 5)
        #expect(try begun() == .notCoordinator)
    }
}
