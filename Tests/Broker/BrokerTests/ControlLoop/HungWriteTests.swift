import CommitLog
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

/// The control loop keeps working while a write to one partition hangs.
struct HungWriteTests {
    private let harness: BrokerHarness
    /// In the second log directory.
    private let partition: Partition

    init() throws {
        harness = try BrokerHarness(disks: [SimulatedDisk(name: "a"), SimulatedDisk(name: "b")])
        try harness.createTopic("other")
        try harness.createTopic("t", configs: ["write.caching": "true"])
        _ = try harness.produce(3, to: "t")
        partition = try #require(harness.broker.topology.current().topic(named: "t")?.partition(0))
    }

    @Test func `the latest config reaches the log after the write`() throws {
        try partition.duringHungWrite { () throws in
            #expect(try harness.alter(2, "t", [("retention.ms", 0, "5000000")]).errorCode == 0)
            #expect(
                try harness.alter(2, "t", [("retention.ms", 0, "7000000"), ("write.caching", 0, "false")])
                    .errorCode == 0)
            harness.advance(milliseconds: 2)
        }
        #expect(!partition.isDurable)
        harness.advance(milliseconds: 2)
        #expect(try partition.withLog { log, _ in log.config.retentionMs } == 7_000_000)
        #expect(partition.isDurable)
    }

    @Test func `an fsync begins and completes after the write`() {
        harness.holdsSyncs = true
        partition.duringHungWrite {
            harness.control.services.syncer.sync(partition)
            harness.settle()
        }
        harness.advance(milliseconds: 2)
        partition.duringHungWrite { harness.releaseSyncs() }
        #expect(!partition.isDurable)
        harness.advance(milliseconds: 2)
        #expect(partition.isDurable)
    }

    @Test func `a failed directory goes offline at once and does not block shutdown`() throws {
        try partition.duringHungWrite { () throws in
            harness.control.services.disks.failed(partition.disk, DiskError(.offline, "write", "t-0"))
            #expect(partition.offlineReason != nil)
            #expect(try harness.produce(1, to: "other").errorCode == 0)
            harness.stop()
        }
        #expect(throws: Partition.Failure.self) { try partition.withLog { _, _ in } }
    }

    @Test func `a deleted partition keeps its directory until the write ends`() throws {
        let deleter = harness.peer
        var request = DeleteTopicsRequest()
        (request.topicNames, request.timeoutMs) = (["t"], 10_000)
        try partition.duringHungWrite { () throws in
            harness.send(request, version: 5)
            #expect(partition.offlineReason != nil)
            harness.peer = harness.connect()
            #expect(try harness.createTopic("new", partitions: 2).errorCode == 0)
            #expect(harness.disks[1].exists("t-0"))
        }
        harness.advance(milliseconds: 2)
        #expect(!harness.disks[1].exists("t-0"))
        harness.peer = deleter
        #expect(
            try harness.answer(to: DeleteTopicsRequest.self, version: 5)?.responses.map(\.errorCode) == [0])
    }

    @Test func `log directories are described during the write`() throws {
        let size = try partition.withLog { log, _ in log.sizeBytes }
        var request = DescribeLogDirsRequest()
        request.topics = nil
        try partition.duringHungWrite { () throws in
            let described = try harness.ask(request).results[1].topics.flatMap(\.partitions)
            #expect(described.map(\.partitionSize) == [size])
        }
    }

    @Test func `a move to another log directory finishes after the write`() throws {
        partition.duringHungWrite {
            harness.queueMove(of: partition.key, to: 0)
            harness.settle()
            #expect(partition.offlineReason == nil)
        }
        harness.advance(milliseconds: 2)
        #expect(harness.control.loop.schedule.partition(partition.key)?.disk.disk.name == "a")
        #expect(try harness.endOffset("t") == 3)
    }
}
