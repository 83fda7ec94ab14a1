import CommitLog
import Messages
import Metadata
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions
@testable import Replicas

struct FailingDiskTests {
    private static let segment = "t-0/00000000000000000000.log"

    @Test func `the simulated disk shows the pages of a failed write-back until its cache is dropped`() throws
    {
        let disk = SimulatedDisk()
        let file = try disk.writeWhole("f", [1, 2, 3])
        disk.fail(.sync, with: .io(5))
        #expect(throws: DiskError.self) { try disk.sync(.file(file)) }
        disk.crash()
        let reopened = try disk.open("f", .existing)
        try disk.sync(.file(reopened))
        #expect(disk.bytes(of: "f") == [1, 2, 3])
        disk.dropCache(reopened, in: 0..<3)
        #expect(disk.bytes(of: "f") == [0, 0, 0])
    }

    /// 20,000 records are too many for the journal.
    @Test(arguments: [
        (".log", 1000), (".log", 20_000), (".index", 1000), (".timeindex", 1000), (".snapshot", 1000),
        ("checkpoint-journal", 1000),
    ])
    func `what is served after a failed write-back and a restart survives a power loss`(
        file: String, count: Int
    ) throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk {
            $0.properties["log.flush.offset.checkpoint.interval.ms"] = "1000"
        }
        let disk = harness.disks[1]
        #expect(try harness.produce(1000, to: "t").errorCode == 0)
        disk.fail(.sync, with: .io(5), pathSuffix: file == "checkpoint-journal" ? file + ".tmp" : file)
        harness.sendProduce(count, to: "t")
        harness.pass(seconds: 10)
        try #require(harness.broker.disks[1].standing == .offline)

        try harness.crashAndRestart(.process)
        let served = try Int(harness.replica(of: "t").highWatermark.value)
        #expect(served == 1000 + count || count > 1000 && served == 1000)
        harness.stop()
        let files = disk.paths.map(disk.bytes)
        var generator = SeededGenerator(seed: 1)
        let paths = disk.paths
        disk.crash(.power, using: &generator)
        #expect(zip(paths, files).filter { disk.bytes(of: $0) != $1 }.map(\.0) == [])
        try harness.restart()
        #expect(try harness.intactRecords(in: "t") == served)
    }

    @Test func `recovery writes again the records that no journal has`() throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk { $0.journalBytesMax = 0 }
        harness.disks[1].fail(.sync, with: .io(5), pathSuffix: ".log")
        #expect(try harness.produce(1000, to: "t").errorCode != 0)
        try harness.crashAndRestart(.process)
        #expect(try harness.produce(1, to: "t").baseOffset == 1000)
        try harness.crashAndRestart(.power)
        #expect(try harness.intactRecords(in: "t") == 1001)
    }

    @Test func `a journal that cannot be replayed is kept for the next start`() throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk()
        #expect(try harness.produce(5, to: "t").errorCode == 0)
        for disk in harness.disks { disk.crash() }
        harness.disks[1].makeUnreadable(Self.segment)
        harness.disks[1].fail(.write, with: .io(5), times: .max, pathSuffix: Self.segment)
        try harness.restart()
        #expect(harness.broker.disks[1].standing == .offline)
        harness.disks[1].makeAllReadable()
        harness.disks[1].clearFaults()
        try harness.crashAndRestart(.process)
        #expect(try harness.intactRecords(in: "t") == 5)
    }

    @Test func `a directory continues without its failed journal device, and loses nothing`() throws {
        let journals = [SimulatedDisk(name: "ja"), SimulatedDisk(name: "jb")]
        let harness = try BrokerHarness.withTopicOnSecondDisk(journals: journals)
        #expect(
            try harness.produce(5, to: "t").errorCode == 0 && harness.disks[1].bytes(of: Self.segment) == [])
        journals[1].fail(.write, with: .io(5), times: .max)
        for offset in [5, 10] as [Int64] { #expect(try harness.produce(5, to: "t").baseOffset == offset) }
        #expect(harness.hasLine("A journal's device failed") && harness.broker.disks[1].standing == .open)
        journals[1].wipe()
        try harness.crashAndRestart(.power)
        #expect(try harness.intactRecords(in: "t") == 15)
    }

    @Test(arguments: [segment, "t-0/partition.metadata"], [false, true])
    func `an unreadable file takes only its replica offline`(path: String, isClosed: Bool) throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk {
            $0.properties["log.idle.close.min.replicas"] = "0"
        }
        #expect(try harness.produce(5, to: "t").errorCode == 0)
        if isClosed { for _ in 0..<60 { harness.advance(milliseconds: 10_000) } }
        try #require(harness.replica(of: "t").reader?.isClosed == isClosed)
        harness.disks[1].makeUnreadable(path)
        if !isClosed { try harness.crashAndRestart(.process) }
        #expect(try harness.produce(1, to: "t").errorCode == ErrorCode.kafkaStorageError.rawValue)
        harness.pass(seconds: 2)
        #expect(
            try harness.replica(of: "t").offlineReason != nil && harness.broker.disks[1].standing == .open)

        harness.disks[1].makeAllReadable()
        try harness.crashAndRestart(.process)
        #expect(try harness.intactRecords(in: "t") == 5)
    }

    @Test func `retention that meets a read error keeps the directory online, and runs again`() throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk(["retention.ms": "3000"]) {
            $0.properties["log.retention.check.interval.ms"] = "1000"
        }
        #expect(try harness.produce(5, to: "t").errorCode == 0)
        harness.disks[1].makeUnreadable(Self.segment)
        harness.pass(seconds: 400)
        #expect(harness.hasLine("cannot be read") && harness.broker.disks[1].standing == .open)
        #expect(try harness.replica(of: "t").reader?.startOffset == 0)
        harness.disks[1].makeAllReadable()
        harness.pass(seconds: 3)
        #expect(try harness.replica(of: "t").reader?.startOffset == 5)
    }

    @Test func `new partitions avoid a directory that may be the mount point of a missing volume`() throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk()
        harness.stop()
        harness.disks[1].wipe()
        try harness.restart()
        try #require(harness.replica(of: "t").offlineReason != nil)
        try harness.createTopic("new", partitions: 4)
        #expect((0..<4).allSatisfy { harness.disks[0].exists("new-\($0)") })
    }
}
