import CommitLog
import HashTreeCollections
import Messages
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import Replicas

/// The upkeep costs what changes, however many partitions there are.
struct IdleLogTests {
    /// Logs visited while so many seconds go by.
    private func visits(_ harness: BrokerHarness, seconds: Int) -> UInt64 {
        let before = harness.broker.metrics.control.logVisits
        for _ in 0..<seconds { harness.advance(milliseconds: 1000) }
        return harness.broker.metrics.control.logVisits - before
    }

    @Test func `an idle log is not visited, and one that changes costs no other a visit`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("wide", partitions: 200)
        try harness.createTopic("flushed", partitions: 50, configs: ["flush.ms": "500"])
        #expect(visits(harness, seconds: 30) >= 250)
        #expect(visits(harness, seconds: 400) == 0)
        #expect(try harness.produce(3, to: "wide", partition: 7).errorCode == 0)
        #expect((1...20).contains(visits(harness, seconds: 400)))
        #expect(visits(harness, seconds: 400) == 0)
        let counters = harness.broker.metrics.control
        #expect((counters.partitions, counters.segments, counters.offlinePartitions) == (250, 250, 0))
        #expect(counters.logBytes > 0)
    }

    @Test func `numbers follow what goes away and what fails`() throws {
        let harness = try BrokerHarness(disks: [SimulatedDisk(name: "/a"), SimulatedDisk(name: "/b")])
        try harness.createTopic("orders", partitions: 4)
        try harness.createTopic("gone", partitions: 4)
        for partition in 0..<4 as Range<Int32> {
            for topic in ["orders", "gone"] { #expect(try harness.produce(3, to: topic, partition: partition).errorCode == 0) }
        }
        harness.advance(milliseconds: 6000)
        let bytes = harness.broker.metrics.control.logBytes
        #expect(bytes > 0)
        try harness.deleteTopic("gone")
        harness.advance(milliseconds: 6000)
        #expect(harness.broker.metrics.control.logBytes == bytes / 2)
        harness.disks[1].fail(.sync, with: .io(5))
        for partition in 0..<4 as Range<Int32> { _ = try harness.produce(1, to: "orders", partition: partition) }
        harness.advance(milliseconds: 6000)
        let counters = harness.broker.metrics.control
        #expect((counters.partitions, counters.offlinePartitions, counters.segments) == (4, 2, 2))
    }

    @Test func `an idle log's records go when their time has come`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("orders", configs: ["retention.ms": "3600000"])
        #expect(try harness.produce(3, to: "orders").errorCode == 0)
        let partition = try #require(harness.broker.topology.current().byName["orders"]?.partition(0))
        for _ in 0..<59 { harness.advance(milliseconds: 60_000) }
        #expect(try partition.withLog { log, _ in log.startOffset } == 0)
        for _ in 0..<7 { harness.advance(milliseconds: 60_000) }
        #expect(try partition.withLog { log, _ in log.startOffset } == 3)
    }

    @Test func `what changes while the checkpoints wait for room is written down later`() throws {
        let harness = try BrokerHarness {
            $0.diskMinFreeBytes = 1000
            $0.diskThrottleFreeBytes = 1000
        }
        try harness.createTopic("orders")
        #expect(try harness.produce(3, to: "orders").errorCode == 0)
        harness.disks[0].fail(.write, with: .noSpace, times: 3)
        harness.advance(milliseconds: 5000)
        #expect(harness.disks[0].hasFailed)
        harness.disks[0].clearFaults()
        for _ in 0..<12 { harness.advance(milliseconds: 1000) }
        let partition = try #require(harness.broker.topology.current().byName["orders"]?.partition(0))
        let checkpoints = try #require(harness.control.loop.directories[0].directory?.checkpoints)
        #expect(checkpoints.marks(of: partition.id, partition.topicID).highWatermark == 3)
    }
}
