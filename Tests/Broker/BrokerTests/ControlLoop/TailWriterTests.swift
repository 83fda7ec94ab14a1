import CommitLog
import HashTreeCollections
import Messages
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

struct TailWriterTests {
    private func broker(_ change: (inout BrokerConfig) -> Void = { _ in }) throws -> (
        BrokerHarness, Partition
    ) {
        let harness = try BrokerHarness(disks: [SimulatedDisk()], change)
        try harness.createTopic("t")
        return (harness, try #require(harness.broker.topology.current().byName["t"]?.partition(0)))
    }

    private func unwrittenBytes(_ harness: BrokerHarness, _ partition: Partition) throws -> Int {
        let stored = try #require(harness.disks[0].bytes(of: "t-0/00000000000000000000.log"))
        return Int(try partition.withLog { log, _ in log.sizeBytes }) - stored.count
    }

    @Test func `small appends write only the journal, and reach the segment within a second`() throws {
        let (harness, partition) = try broker()
        for _ in 0..<20 { #expect(try harness.produce(1, to: "t").errorCode == 0) }
        #expect(try unwrittenBytes(harness, partition) == Int(partition.reader?.byteCount ?? 0))
        harness.advance(milliseconds: 1000)
        #expect(try unwrittenBytes(harness, partition) == 0 && partition.disk.tails.budget.usedBytes == 0)
    }

    @Test func `a killed broker restores its tail from the journal`() throws {
        let (harness, _) = try broker()
        #expect(try harness.produce(5, to: "t").errorCode == 0)
        try harness.restart()
        #expect(try harness.endOffset("t") == 5)
    }

    @Test func `a record with acks 1 survives a kill, even after one that waits for the journal`() throws {
        let (harness, partition) = try broker()
        harness.holdsSyncs = true
        harness.sendProduce(2, to: "t")
        #expect(try unwrittenBytes(harness, partition) > 0)
        harness.peer = harness.connect()
        harness.sendProduce(3, to: "t", acks: 1)
        #expect(try harness.answer(to: ProduceRequest.self, version: 9) != nil)
        harness.holdsSyncs = false
        try harness.restart()
        #expect(try harness.endOffset("t") == 5)
    }

    @Test func `turning write caching on commits a record only once the page cache has it`() throws {
        let (harness, partition) = try broker()
        (harness.holdsPartitionSyncs, harness.holdsWork) = (true, true)
        harness.sendProduce(2, to: "t")
        harness.peer = harness.connect()
        #expect(try harness.alter(2, "t", [("write.caching", 0, "true")]).errorCode == 0)
        #expect(partition.highWatermark == 0)
        harness.releaseWork()
        for _ in 0..<2 { harness.advance(milliseconds: 1000) }
        #expect(try partition.highWatermark == 2 && unwrittenBytes(harness, partition) == 0)
    }

    @Test(arguments: [false, true]) func `tails stay within their budget`(poolHangs: Bool) throws {
        let (harness, partition) = try broker { $0.tailBytesMax = 32 << 10 }
        harness.holdsWork = poolHangs
        var most = 0
        for _ in 0..<50 {
            #expect(try harness.produce(100, to: "t").errorCode == 0)
            most = max(most, try unwrittenBytes(harness, partition))
        }
        #expect((poolHangs ? 24 << 10...32 << 10 : 12 << 10...16 << 10).contains(most))
    }

    @Test func `a tail outlasts a lack of descriptors, and the journal is released afterwards`() throws {
        let (harness, partition) = try broker { $0.journalBytesMax = 256 << 10 }
        harness.holdsWork = true
        // More than half of the journal, which starts a round of fsyncs.
        for _ in 0..<40 { #expect(try harness.produce(1, to: "t").errorCode == 0) }
        harness.disks[0].fail(.write, with: .tooManyOpenFiles, times: 1000)
        harness.releaseWork()
        harness.advance(milliseconds: 1000)
        #expect(harness.hasLine("Out of file descriptors") && partition.offlineReason == nil)
        #expect(try unwrittenBytes(harness, partition) > 0)
        #expect(
            try partition.reader?.batches(from: 0, maxBytes: 1 << 20).count
                == partition.reader.map { Int($0.byteCount) })
        harness.disks[0].clearFaults()
        for _ in 0..<3 { harness.advance(milliseconds: 1000) }
        #expect(try partition.withLog { log, _ in log.syncedOffset } == 40)
        let journaled = try (0..<100).count { _ in
            try harness.produce(1, to: "t").errorCode == 0 && unwrittenBytes(harness, partition) > 0
        }
        #expect(journaled > 80)
    }

    @Test func `a deleted topic returns its memory`() throws {
        let (harness, partition) = try broker()
        #expect(try harness.produce(5, to: "t").errorCode == 0)
        try harness.deleteTopic("t")
        harness.advance(milliseconds: 1000)
        #expect(partition.disk.tails.budget.usedBytes == 0 && partition.disk.standing == .open)
    }

    @Test func `an idle log frees its buffers until the next append`() throws {
        let (harness, partition) = try broker()
        for round in 0..<2 as Range<Int64> {
            #expect(try harness.produce(5, to: "t").baseOffset == 5 * round)
            #expect(try partition.withLog { log, _ in !log.isIdle })
            for _ in 0..<80 { harness.advance(milliseconds: 5000) }
            #expect(try partition.withLog { log, _ in log.isIdle && log.tail == nil })
            #expect(
                try partition.reader?.batches(from: 0, maxBytes: 1 << 20).count
                    == partition.reader.map { Int($0.byteCount) })
        }
    }

    @Test func `a large tail is written up to an aligned position, without waiting for the timer`() throws {
        let (harness, partition) = try broker()
        for _ in 0..<12 { #expect(try harness.produce(6000, to: "t").errorCode == 0) }
        let stored = try #require(harness.disks[0].bytes(of: "t-0/00000000000000000000.log")).count
        #expect(stored > 0 && stored.isMultiple(of: 64 << 10))
        #expect(try (1..<640 << 10).contains(unwrittenBytes(harness, partition)))
        try harness.restart()
        #expect(try harness.endOffset("t") == 72_000)
    }

    @Test(arguments: [1, 2])
    func `small appends that bypass the journal are written by their fsync, and commit only then`(
        directories: Int
    ) throws {
        let harness = try BrokerHarness(disks: (0..<directories).map { SimulatedDisk(name: "disk\($0)") })
        try harness.createTopic("t")
        let partition = try #require(harness.broker.topology.current().byName["t"]?.partition(0))
        func isInTail() throws -> Bool { try partition.withLog { log, _ in log.tail?.unwrittenFrom != nil } }
        harness.holdsSyncs = true
        harness.sendProduce(40_000, to: "t")
        #expect(try !isInTail())
        for _ in 0..<3 { harness.sendProduce(10, to: "t") }
        #expect(try isInTail() && partition.highWatermark == 0)
        harness.releaseSyncs()
        #expect(try !isInTail() && partition.highWatermark == 40_030)
        #expect(try partition.withLog { log, _ in log.syncedOffset } == 40_030)
    }
}
