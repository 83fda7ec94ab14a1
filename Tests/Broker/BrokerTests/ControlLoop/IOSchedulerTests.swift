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
    @Test func `cached writes are written back as they arrive`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("t", configs: ["write.caching": "true"])
        for _ in 0..<12 { #expect(try harness.produce(8000, to: "t").errorCode == 0) }
        #expect(harness.writebackBytes >= 512 << 10)
    }

    @Test func `cached writes to several logs add up to one fsync`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("t", partitions: 4, configs: ["write.caching": "true"])
        let partitions = try #require(harness.broker.topology.current().byName["t"]).partitions
        let disk = try #require(partitions[0]).disk
        #expect(!disk.isFlushDue(afterCaching: (8 << 20) - 4000))
        for index: Int32 in 0..<4 {
            #expect(try harness.produce(100, to: "t", partition: index).errorCode == 0)
        }
        #expect(partitions.map { $0?.isDurable } == [false, false, true, false])
    }

    @Test func `cached writes of a slow log are written back before the kernel would do it`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("t", configs: ["write.caching": "true"])
        #expect(try harness.produce(3000, to: "t").errorCode == 0)
        for _ in 0..<20 { harness.advance(milliseconds: 1000) }
        #expect(harness.writebackBytes >= 32 << 10)
    }

    @Test(arguments: [false, true])
    func `checkpoints that are due together are spread out beside writes`(isCaching: Bool) throws {
        let harness = try BrokerHarness { $0.journalBytesMax = 4 << 20 }
        try harness.createTopic("t", partitions: 8, configs: ["write.caching": "\(isCaching)"])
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
