import CommitLog
import HashTreeCollections
import Messages
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

struct IOSchedulerTests {
    @Test func `checkpoints that are due together are spread out beside a busy journal`() throws {
        let harness = try BrokerHarness { $0.journalBytesMax = 4 << 20 }
        try harness.createTopic("t", partitions: 8)
        let partitions = try #require(harness.broker.topology.current().byName["t"]).partitions.compactMap(
            \.self)
        for partition in partitions {
            #expect(try harness.produce(1, to: "t", partition: partition.id.partition).errorCode == 0)
        }
        var counts: Set<Int> = []
        for _ in 0..<170 {
            #expect(try harness.produce(1, to: "t").errorCode == 0)
            harness.advance(milliseconds: 500)
            let files = try partitions.map { try harness.disks[0].list("\($0.id)") }
            counts.insert(files.count { $0.contains { $0.name.hasSuffix(".snapshot") } })
        }
        #expect(counts == Set(0...8))
    }

    @Test func `a full disk gets the space of deleted files at once`() throws {
        let harness = try BrokerHarness {
            ($0.diskMinFreeBytes, $0.diskThrottleFreeBytes) = (1 << 20, 1 << 20)
        }
        try harness.createTopic("t")
        let disk = harness.disks[0]
        for _ in 0..<3 {
            #expect(try harness.produce(1, to: "t").errorCode == 0)
            harness.advance(milliseconds: 500)
        }
        #expect(disk.reserve(try disk.open("large", .create), upTo: 8 << 30))
        try disk.remove("large")
        #expect(disk.reclaimableBytes >= 8 << 30)
        disk.limitSpace(to: 1000)
        for _ in 0..<2 { harness.advance(milliseconds: 1000) }
        #expect(disk.reclaimableBytes == 0)
    }
}
