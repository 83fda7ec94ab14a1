import CommitLog
import Messages
import Metadata
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import Replicas

struct FullDiskTests {
    private static func smallLimits(_ config: inout BrokerConfig) {
        (config.diskMinFreeBytes, config.diskThrottleFreeBytes, config.tailBytesMax) = (
            1 << 20, 1 << 20, 1 << 20
        )
        config.properties["log.retention.check.interval.ms"] = "1000"
    }

    @Test func `preallocation stays within an eighth of the free space, and returns when space is low`()
        throws
    {
        let disk = SimulatedDisk()
        disk.setCapacity(16 << 20)
        let harness = try BrokerHarness(disks: [disk], Self.smallLimits)
        let reserve = disk.reservedBytes
        try harness.createTopic("t", partitions: 100, configs: ["preallocate": "true"])
        for index in 0..<100 as Range<Int32> {
            #expect(try harness.produce(1, to: "t", partition: index).errorCode == 0)
        }
        #expect((1 << 20...2 << 20).contains(disk.reservedBytes - reserve))
        disk.setCapacity(disk.usedBytes + 500_000)
        harness.pass(seconds: 1)
        #expect(disk.reservedBytes == reserve && harness.broker.disks[0].standing == .open)
    }

    @Test func `a write that finds the disk full takes the blocks that another log has preallocated`() throws
    {
        let harness = try BrokerHarness(disks: [SimulatedDisk()], Self.smallLimits)
        try harness.createTopic("t", partitions: 2, configs: ["preallocate": "true"])
        #expect(try harness.produce(1, to: "t", partition: 0).errorCode == 0)
        harness.disks[0].setCapacity(harness.disks[0].usedBytes)
        #expect(try harness.produce(1000, to: "t", partition: 1).errorCode == 0)
    }

    enum Deletion: CaseIterable { case byTime, bySize, records, topic }

    /// A log of one segment can only be emptied with the reserve.
    @Test(arguments: Deletion.allCases, [(segments: 4, hasReserve: false), (4, true), (1, true)])
    func `deletions need no free space`(deletion: Deletion, layout: (segments: Int, hasReserve: Bool)) throws
    {
        let harness = try BrokerHarness.withTopicOnSecondDisk(
            ["segment.ms": "1000000", "file.delete.delay.ms": "0"], Self.smallLimits)
        let disk = harness.disks[1]
        for index in 0..<layout.segments {
            if index > 0 { harness.advance(milliseconds: 1_000_001) }
            #expect(try harness.produce(1000, to: "t").errorCode == 0)
        }
        harness.stop()
        try harness.restart()
        func segmentsWithRecords() -> Int {
            disk.paths.count { $0.contains(".log") && disk.bytes(of: $0) != [] }
        }
        try #require(segmentsWithRecords() == layout.segments)
        if !layout.hasReserve { try disk.remove(ReservedSpace.fileName) }
        try disk.syncAll()
        disk.setCapacity(disk.usedBytes)
        harness.pass(seconds: 2)

        switch deletion {
        case .byTime: try harness.alter(2, "t", [("retention.ms", 0, "1")])
        case .bySize: try harness.alter(2, "t", [("retention.bytes", 0, "0")])
        case .topic: #expect(try harness.deleteTopic("t").errorCode == 0)
        case .records:
            var (request, topic, partition) = (
                DeleteRecordsRequest(), DeleteRecordsRequest.DeleteRecordsTopic(),
                DeleteRecordsRequest.DeleteRecordsPartition()
            )
            partition.offset = -1
            (topic.name, topic.partitions) = ("t", [partition])
            request.topics = [topic]
            #expect(try harness.ask(request).topics[0].partitions[0].errorCode == 0)
        }
        harness.pass(seconds: 12)
        #expect(segmentsWithRecords() == 0)
        if deletion == .topic { return }
        disk.setCapacity(1 << 40)
        try harness.crashAndRestart(.power)
        #expect(try harness.replica(of: "t").reader?.startOffset.value == Int64(1000 * layout.segments))
        #expect(try harness.produce(1, to: "t").baseOffset == Int64(1000 * layout.segments))
    }

    @Test func `a start on a full disk releases the reserve that is kept for it`() throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk([:], Self.smallLimits)
        let disk = harness.disks[1]
        #expect(try harness.produce(5, to: "t").errorCode == 0)
        harness.stop()
        // Another program has taken what the running broker gave back.
        try disk.remove(ReservedSpace.fileName)
        try disk.syncAll()
        disk.setCapacity(disk.usedBytes)
        let reserved = disk.reservedBytes
        try harness.restart()
        #expect(disk.reservedBytes < reserved / 2)
        #expect(try harness.intactRecords(in: "t") == 5)
    }

    @Test(arguments: [true, false])
    func `a corrupt replica's files are kept on a full disk`(hasReserve: Bool) throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk([:], Self.smallLimits)
        let (disk, provisioner) = (harness.disks[1], harness.control.services.provisioner)
        #expect(try harness.produce(5, to: "t").errorCode == 0)
        harness.pass(seconds: 5)
        let records = try #require(disk.bytes(of: "t-0/00000000000000000000.log"))
        let partition = try harness.replica(of: "t")
        let topic = try #require(harness.control.services.topics[partition.topicID])
        _ = partition.takeOffline("its log is corrupt")
        if !hasReserve { disk.fail(.rename, with: .noSpace, times: .max) }
        disk.setCapacity(disk.usedBytes)
        provisioner.enqueue(.saveCorrupt, 0, of: topic, in: 1)
        provisioner.createLog(0, of: topic, in: 1)
        provisioner.start()
        harness.settle()
        let kept = disk.paths.filter { disk.bytes(of: $0) == records }
        #expect(!records.isEmpty && kept.map { $0.contains("-truncated/") } == [hasReserve])
        if hasReserve { return }

        disk.clearFaults()
        disk.setCapacity(1 << 40)
        harness.pass(seconds: 30)
        #expect(try harness.replica(of: "t").offlineReason == nil)
        #expect(
            disk.paths.filter { disk.bytes(of: $0) == records }.map { $0.contains("-truncated/") } == [true])
    }

    @Test(arguments: [false, true])
    func `a directory does not keep a deleted partition for its preallocation`(isDeleted: Bool) throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk(["preallocate": "true"], Self.smallLimits)
        #expect(try harness.produce(1, to: "t").errorCode == 0)
        if isDeleted { #expect(try harness.deleteTopic("t").errorCode == 0) }
        #expect(try harness.broker.disks[1].preallocations.releaseAll() == !isDeleted)
    }
}
