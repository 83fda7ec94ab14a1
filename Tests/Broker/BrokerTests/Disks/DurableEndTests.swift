import CommitLog
import Messages
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

/// A batch of 20,000 records bypasses the journal, and the broker crashes before a checkpoint.
struct DurableEndTests {
    private static let segment = "t-0/00000000000000000000.log"
    private let harness: BrokerHarness
    private var disk: SimulatedDisk { harness.disks[1] }

    init() throws {
        harness = try BrokerHarness.withTopicOnSecondDisk()
        #expect(try harness.produce(1, to: "t").errorCode == 0)
        #expect(try harness.produce(20_000, to: "t").errorCode == 0)
    }

    private func crash(changing change: (inout [UInt8]) -> Void) throws {
        var generator = SeededGenerator(seed: 1)
        for disk in harness.disks { disk.crash(.power, using: &generator) }
        var bytes = try #require(disk.bytes(of: Self.segment))
        change(&bytes)
        disk.setBytes(bytes, of: Self.segment)
        try harness.restart()
    }

    @Test(arguments: [false, true])
    func `damage to the last acknowledged batch is corruption`(isShortened: Bool) throws {
        try crash {
            isShortened
                ? $0.removeLast(10)
                : $0.replaceSubrange(8192..<12288, with: [UInt8](repeating: 0, count: 4096))
        }
        #expect(try harness.replica(of: "t").offlineReason?.contains("durable up to offset 20001") == true)
    }

    @Test func `a hole after the last acknowledged batch is a torn write`() throws {
        var later = makeBatch(["v"])
        later[5] = 1
        try crash { $0 += [UInt8](repeating: 0, count: 4096) + later }
        #expect(try harness.intactRecords(in: "t") == 20_001)
        let tails = try #require(harness.broker.disks[1].savedTails)
        #expect(!tails.isEmpty && tails.unresolved.isEmpty)
    }
}
