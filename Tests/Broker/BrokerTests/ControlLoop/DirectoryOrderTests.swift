import CommitLog
import HashTreeCollections
import Messages
import Metadata
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import Replicas

/// What the reconciler has done in the log directories takes as long as a disk likes, and the control loop goes on.
struct DirectoryOrderTests {
    private func deletion(of name: String) -> DeleteTopicsRequest {
        var topic = DeleteTopicsRequest.DeleteTopicState()
        topic.name = name
        var request = DeleteTopicsRequest()
        request.topics = [topic]
        request.timeoutMs = 10_000
        return request
    }

    @Test func `logs that are slow to be made hold up nothing else`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("orders")
        let first = harness.peer
        harness.holdsWork = true
        harness.send(BrokerHarness.creation(of: "new", 2))
        harness.peer = harness.connect()
        #expect(try harness.alter(2, "orders", [("max.message.bytes", 0, "10")]).errorCode == 0)
        #expect(try harness.produce(1, to: "orders").errorCode == ErrorCode.messageTooLarge.rawValue)
        harness.peer = first
        #expect(try harness.answer(to: CreateTopicsRequest.self) == nil)
        #expect(!harness.disks[0].exists("new-0"))
        harness.releaseWork()
        #expect(try harness.answer(to: CreateTopicsRequest.self)?.topics.first?.errorCode == 0)
        #expect(try harness.produce(1, to: "new", partition: 1).errorCode == 0)
    }

    @Test func `a setting that is changed while a log is made holds for it`() throws {
        let harness = try BrokerHarness()
        harness.holdsWork = true
        harness.send(BrokerHarness.creation(of: "new", 1))
        harness.peer = harness.connect()
        harness.send(Self.retention(of: "new", "12345"))
        harness.releaseWork()
        let partition = try #require(harness.broker.topology.current().byName["new"]?.partition(0))
        #expect(try partition.withLog { log, _ in log.config.retentionMs } == 12345)
    }

    private static func retention(of topic: String, _ value: String) -> IncrementalAlterConfigsRequest {
        var config = IncrementalAlterConfigsRequest.AlterableConfig()
        (config.name, config.value) = ("retention.ms", value)
        var resource = IncrementalAlterConfigsRequest.AlterConfigsResource()
        (resource.resourceType, resource.resourceName, resource.configs) = (2, topic, [config])
        var request = IncrementalAlterConfigsRequest()
        request.resources = [resource]
        return request
    }

    @Test func `a topic deleted while its logs are made is out of the way of the next of its name`() throws {
        let harness = try BrokerHarness()
        harness.holdsWork = true
        let clients = [harness.peer, harness.connect(), harness.connect()]
        harness.send(BrokerHarness.creation(of: "wide", 2))
        harness.peer = clients[1]
        harness.send(deletion(of: "wide"))
        #expect(try harness.answer(to: DeleteTopicsRequest.self) == nil)
        harness.peer = clients[2]
        harness.send(BrokerHarness.creation(of: "wide", 1))
        harness.releaseWork()
        #expect(try harness.answer(to: CreateTopicsRequest.self)?.topics.first?.errorCode == 0)
        harness.peer = clients[1]
        #expect(try harness.answer(to: DeleteTopicsRequest.self)?.responses.first?.errorCode == 0)
        #expect(try harness.produce(1, to: "wide").errorCode == 0)
        for _ in 0..<3 { harness.advance(milliseconds: 60_000) }
        #expect(try harness.disks[0].list("").map(\.name).filter { $0.hasPrefix("wide") } == ["wide-0"])
        #expect(harness.control.loop.directories[0].partitionCount == 1)
        try harness.restart()
        #expect(try harness.endOffset("wide") == 1)
    }

    /// A snapshot may tell of both at once, in any order.
    @Test func `a topic that has another's name has its directories too, though its id is the lower one`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("orders")
        #expect(try harness.produce(3, to: "orders").errorCode == 0)
        var image = harness.control.loop.image
        let old = try #require(image.topicIDs["orders"])
        let new = TopicID(high: 0, low: 1)
        try #require(new < old)
        let state = try #require(image.partition(old, 0))
        let records: [MetadataRecord] = [
            .topicDeleted(old), .topicCreated(new, name: "orders", at: 0),
            .partitionCreated(TopicIDPartition(topic: new, partition: 0), state),
        ]
        image.replay(records, at: image.lastOffset + 1)
        harness.control.deliver(QuorumNews.replaced(image), now: harness.now)
        harness.settle()
        #expect(try harness.produce(1, to: "orders").baseOffset == 0)
        for _ in 0..<3 { harness.advance(milliseconds: 60_000) }
        #expect(try harness.disks[0].list("").map(\.name).filter { $0.hasPrefix("orders") } == ["orders-0"])
    }

    @Test(arguments: 0...2) func `a stop amid the making of logs loses none of them`(made: Int) throws {
        let harness = try BrokerHarness()
        harness.holdsWork = true
        harness.send(BrokerHarness.creation(of: "orders", 2))
        let work = try #require(harness.heldWork.lazy.compactMap { $0.work as? DirectoryWork }.first)
        for _ in 0..<made { _ = work.step() }
        harness.stop()
        #expect(!work.step())
        #expect(work.outcomes.count == made, "no directory is changed once the broker has stopped")
        harness.holdsWork = false
        try harness.restart()
        #expect(harness.lines.count { $0.message.contains("the replica starts empty") } == 2 - made)
        for partition in 0..<2 { #expect(try harness.produce(1, to: "orders", partition: Int32(partition)).errorCode == 0) }
    }

    @Test func `a disk that is slow to say how full it is is asked once, and known to be full when it has`() throws {
        let harness = try BrokerHarness {
            $0.diskMinFreeBytes = 1000
            $0.diskThrottleFreeBytes = 1000
        }
        harness.holdsWork = true
        harness.disks[0].limitSpace(to: 500)
        for _ in 0..<5 { harness.advance(milliseconds: 1000) }
        #expect(harness.heldWork.count { $0.work is SpaceCheck } == 1)
        #expect(harness.broker.disks[0].standing == .open)
        harness.releaseWork()
        #expect(harness.broker.disks[0].standing == .full)
        harness.disks[0].limitSpace(to: nil)
        harness.advance(milliseconds: 1000)
        #expect(harness.broker.disks[0].standing == .open)
    }
}
