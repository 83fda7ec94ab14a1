import Messages
import Metadata
import Partitions
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerRuntime

/// Broker 1 has lost its quorum connection to broker 2, which leads partition 1 of "orders".
struct FailoverMetadataTests {
    private let brokers: PeeredBrokers = PeeredBrokers()
    private let topic: TopicID
    private let client: LoopHarness.Peer
    private var lostPeers: LostPeers { brokers.harnesses[0].broker.quorum.lostPeers }

    init() throws {
        topic = try brokers.addTopic("orders").id
        client = brokers.connect(to: 0)
        lostPeers.disconnected(2, at: brokers.harnesses[0].now.instant)
    }

    private func send(_ name: String) {
        var (request, topic) = (MetadataRequest(), MetadataRequest.MetadataRequestTopic())
        topic.name = name
        (request.topics, request.allowAutoTopicCreation) = ([topic], false)
        brokers.send(request, version: 12, to: 0, from: client)
    }

    private func response(afterMs: Int64) throws -> MetadataResponse? {
        brokers.advance(milliseconds: afterMs)
        return try brokers.answer(to: MetadataRequest.self, version: 12, by: 0, from: client)
    }

    @Test func `a response waits for the new leader`() throws {
        send("orders")
        #expect(try response(afterMs: 100) == nil)
        var change = PartitionChange(partitionEpoch: 1)
        (change.leader, change.leaderEpoch, change.isr, change.replicas) = (3, 1, [3], [3])
        brokers.replay(.partitionChanged(TopicIDPartition(topic: topic, partition: 1), change))
        brokers.replay(.brokerFenced(2, epoch: 1))
        let first = try #require(try response(afterMs: 5))
        #expect(first.topics[0].partitions.map(\.leaderId) == [1, 3, 3])
        #expect(first.brokers.map(\.nodeId) == [1, 3])
    }

    @Test(arguments: [true, false])
    func `the wait ends when the broker reconnects or is not fenced in time`(reconnects: Bool) throws {
        send("orders")
        #expect(try response(afterMs: 100) == nil)
        if reconnects { lostPeers.connected(2) }
        let late = try response(afterMs: reconnects ? 5 : LostPeers.windowMs)
        #expect(late?.topics[0].partitions.map(\.leaderId) == [1, 2, 3])
    }

    @Test(arguments: [true, false])
    func `a request for other topics does not wait`(isStopping: Bool) throws {
        if isStopping { brokers.harnesses[0].broker.quorum.beginStopping() }
        send("other")
        #expect(try response(afterMs: 0) != nil)
        #expect(!client.connection.isClosing)
    }

    @Test(arguments: [true, false])
    func `a stopping broker closes the connection instead of responding`(stopsFirst: Bool) throws {
        let quorum = brokers.harnesses[0].broker.quorum
        if stopsFirst { quorum.beginStopping() }
        send("orders")
        quorum.beginStopping()
        #expect(try response(afterMs: 5) == nil)
        #expect(client.connection.isClosing)
        #expect(try response(afterMs: LostPeers.windowMs) == nil)
    }
}
