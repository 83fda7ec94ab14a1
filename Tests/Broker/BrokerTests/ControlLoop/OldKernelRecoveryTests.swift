import Messages
import SimulatedDisk
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerRuntime

struct OldKernelRecoveryTests {
    /// With a journal its replay syncs the logs; without one the control loop does.
    @Test(arguments: [true, false])
    func `recovery of many logs does not rely on an unreliable syncfs`(hasJournal: Bool) throws {
        let disk = SimulatedDisk(isSyncAllReliable: false)
        let harness = try BrokerHarness(disks: [disk]) { if !hasJournal { $0.journalBytesMax = 0 } }
        let partitions = 0..<70 as Range<Int32>
        try harness.createTopic("t", partitions: 70)
        harness.holdsPartitionSyncs = !hasJournal
        for partition in partitions { harness.sendProduce(1, to: "t", partition: partition) }
        harness.holdsPartitionSyncs = true
        disk.crash()
        if hasJournal {
            _ = try BrokerStart(config: harness.broker.config, disks: [disk], seed: 1)
        } else {
            try harness.restart()
        }
        var generator = SeededGenerator(seed: 1)
        disk.crash(.power, using: &generator)
        try harness.restart()
        #expect(try partitions.filter { try harness.endOffset("t", $0) != 1 } == [])
    }
}
