import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

/// A power loss can leave zeros in a `.txnindex`, which read as an aborted transaction of producer 0.
struct ZeroedAbortedIndexTests {
    private func entries(of log: Log) throws -> [AbortedEntry] {
        var found: [AbortedEntry] = []
        for segment in log.segments { try segment.aborted.forEach(log.disk) { found.append($0) } }
        return found
    }

    /// With the recovery point at 8, an earlier release has already accepted the zeros.
    @Test(arguments: [Offset(0), 4, 6, 8]) func `recovery restores a zeroed entry`(recoveryPoint: Offset)
        throws
    {
        let replica = try CompactedReplica()
        for number in 0..<4 {
            if number == 2 { try replica.roll() }
            try replica.write(["a": "1"], transaction: 7)
            try replica.end(7, commit: false)
        }
        let expected = try entries(of: replica.log)
        try replica.log.close()
        let file = try replica.disk.open(path(4, ".txnindex"), .existing)
        try replica.disk.writeBytes(
            [UInt8](repeating: 0, count: AbortedEntry.byteCount), to: file, at: Int64(AbortedEntry.byteCount))
        replica.disk.close(file)
        let (log, _) = try Log.open(
            disk: replica.disk, topicPartition: partition, topicID: topicID, config: replica.log.config,
            start: RecoveryStart(recoveryPoint: recoveryPoint, logStartOffset: 0, clean: recoveryPoint == 8),
            now: 0)
        #expect(try entries(of: log) == expected && expected.count == 4)
    }
}
