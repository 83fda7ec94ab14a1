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
    private var now: Instant { brokers.harnesses[0].now.instant }

    init() throws {
        topic = try brokers.addTopic("orders").id
        client = brokers.connect(to: 0)
        lostPeers.disconnected(2, at: now)
    }

    private func send(_ name: String, allowsCreation: Bool = false) {
        var (request, topic) = (MetadataRequest(), MetadataRequest.MetadataRequestTopic())
        topic.name = name
        (request.topics, request.allowAutoTopicCreation) = ([topic], allowsCreation)
        brokers.send(request, version: 12, to: 0, from: client)
    }

    private func response(afterMs: Int64) throws -> MetadataResponse? {
        brokers.advance(milliseconds: afterMs)
        return try brokers.answer(to: MetadataRequest.self, version: 12, by: 0, from: client)
    }

    private func failOver() {
        var change = PartitionChange(partitionEpoch: 1)
        (change.leader, change.leaderEpoch, change.isr, change.replicas) = (3, 1, [3], [3])
        brokers.replay(.partitionChanged(TopicIDPartition(topic: topic, partition: 1), change))
        brokers.replay(.brokerFenced(2, epoch: 1))
    }

    /// Starts over, with broker 2 connected for this time.
    private func reconnect(forMs milliseconds: Int64, software: String, version: String = "2.16.1") throws {
        let hello = ApiVersionsRequest(clientSoftwareName: software, clientSoftwareVersion: version)
        _ = try brokers.ask(hello, version: 3, to: 0, from: client)
        lostPeers.connected(2, at: now)
        brokers.advance(milliseconds: milliseconds)
        // Brokers can have two connections to each other.
        lostPeers.connected(2, at: now)
    }

    private func listedBrokers(isProducer: Bool = true) throws -> [Int32]? {
        send("orders", allowsCreation: isProducer)
        return try response(afterMs: 5)?.brokers.map(\.nodeId).sorted()
    }

    @Test func `a response waits for the new leader`() throws {
        send("orders")
        #expect(try response(afterMs: 100) == nil)
        failOver()
        let first = try #require(try response(afterMs: 5))
        #expect(first.topics[0].partitions.map(\.leaderId) == [1, 3, 3])
        #expect(first.brokers.map(\.nodeId) == [1, 3])
    }

    @Test(arguments: [
        ("librdkafka", "2.16.1", true), ("confluent-kafka-python", "2.16.1-rdkafka-2.16.1", true),
        ("my-service", "1.0-librdkafka-2.16.1", true), ("apache-kafka-java", "4.3.1", false),
        ("kgo", "1", false),
    ])
    func `only a librdkafka producer is told of a dead broker, and only for a second`(
        software: String, version: String, isListed: Bool
    ) throws {
        try reconnect(forMs: 20_000, software: software, version: version)
        lostPeers.disconnected(2, at: now)
        #expect(try listedBrokers() == nil)
        failOver()
        #expect(try response(afterMs: 5)?.brokers.map(\.nodeId).sorted() == (isListed ? [1, 2, 3] : [1, 3]))
        #expect(try listedBrokers(isProducer: false) == [1, 3])
        brokers.advance(milliseconds: LostPeers.windowMs)
        #expect(try listedBrokers() == [1, 3])
    }

    @Test func `a broker that dies again soon is dropped, which resets the backoff of librdkafka`() throws {
        try reconnect(forMs: 19_000, software: "librdkafka")
        lostPeers.disconnected(2, at: now)
        failOver()
        #expect(try listedBrokers() == [1, 3])
    }

    @Test func `a silent broker is dropped, which ends the requests of librdkafka to it`() throws {
        try reconnect(forMs: 20_000, software: "librdkafka")
        failOver()
        #expect(try listedBrokers() == [1, 3])
    }

    @Test(arguments: [true, false])
    func `the wait ends when the broker reconnects or is not fenced in time`(reconnects: Bool) throws {
        send("orders")
        #expect(try response(afterMs: 100) == nil)
        if reconnects { lostPeers.connected(2, at: now) }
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
