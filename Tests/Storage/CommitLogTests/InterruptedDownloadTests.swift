import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

struct InterruptedDownloadTests {
    /// The pages of the second segment have not reached the disk.
    private func reopen(backupEnd: Offset) throws -> Log {
        let disk = SimulatedDisk()
        let stored = try StoredPartition(disk, compacts: true)
        try stored.append(12)
        try disk.truncate(stored.log.segments[1].log, to: 0)
        return try StoredPartition(disk, compacts: true, isOnlyReplica: true, backupEnd: backupEnd).log
    }

    @Test func `a sole replica is truncated at a gap only if the bucket has all that follows`() throws {
        let log = try reopen(backupEnd: 12)
        #expect(log.endOffset == 4 && log.checkpoints?.savedTails.unresolved == [])
        #expect(throws: LogError.self) { try reopen(backupEnd: 11) }
    }
}
