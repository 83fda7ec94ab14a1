import CommitLog
import Messages
import Metadata
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions
@testable import Replicas

struct SavedTailRetentionTests {
    @Test func `saved tails are deleted after seven days, or when the disk is full`() throws {
        let harness = try BrokerHarness { $0.diskMinFreeBytes = 1000 }
        let disk = harness.disks[0]
        let names = [Int64(8), 6].map {
            "orders-0.5.\(harness.now.timestamp.milliseconds - $0 * 86_400_000)-truncated"
        }
        harness.stop()
        for name in names { disk.setBytes([1], of: name + "/00000000000000000005.log") }
        try harness.restart()
        harness.advance(milliseconds: 1000)
        #expect(names.map(disk.exists) == [false, true])
        disk.setCapacity(disk.usedBytes - disk.reservedBytes)
        for _ in 0..<3 { harness.advance(milliseconds: 1000) }
        #expect(!disk.exists(names[1]))
    }

    @Test func `an unresolved tail is reported, and kept until its marker is removed`() throws {
        let harness = try BrokerHarness { $0.diskMinFreeBytes = 1000 }
        let disk = harness.disks[0]
        let name = "orders-0.5.\(harness.now.timestamp.milliseconds - 8 * 86_400_000)-truncated"
        func reported() throws -> [String] {
            for _ in 0..<3 { harness.advance(milliseconds: 1000) }
            var request = DescribeClusterRequest()
            request.includeStatistics = true
            return try harness.ask(request).unresolvedTails.paths
        }
        harness.stop()
        for file in ["00000000000000000005.log", "unresolved"] { disk.setBytes([1], of: name + "/" + file) }
        try harness.restart()
        #expect(harness.hasLine("may hold acknowledged"))
        disk.setCapacity(disk.usedBytes)
        #expect(try reported() == [disk.name + "/" + name] && disk.exists(name))
        try disk.remove(name + "/unresolved")
        #expect(try reported() == [] && !disk.exists(name))
    }
}
