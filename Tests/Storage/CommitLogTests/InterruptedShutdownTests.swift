import Journal
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

struct InterruptedShutdownTests {
    /// Journals six batches, truncates four of them and closes the log.
    private func truncatedLog(on disk: SimulatedDisk) throws -> (LogDirectory, LogMarks) {
        let home = try LogDirectory.open(disk, identity: StoredPartition.identity)
        let journal = try #require(
            try home.beginJournal(on: disk, id: UUID128(high: 0, low: 1), settings: .init(bytesMax: 64 << 12))
        )
        let log = try Log.create(
            disk: disk, checkpoints: home.checkpoints, topicPartition: partition, topicID: topicID,
            config: LogConfig(), now: 0)
        try log.syncAll()
        for _ in 0..<6 { _ = try log.append(all: [batch()], epoch: 0, into: journal) }
        let (write, _) = try #require(journal.nextWrite())
        try disk.write([write.bytes], to: write.file, at: write.position)
        try log.truncate(to: 2, now: 0)
        try log.close()
        return (home, LogMarks(log, highWatermark: 2))
    }

    @Test func `truncated records are not replayed wherever the shutdown ends`() throws {
        for operations in 0... {
            let disk = SimulatedDisk()
            let (home, marks) = try truncatedLog(on: disk)
            disk.stop(after: operations)
            if (try? home.checkpoints.close([(partition, topicID, marks)])) != nil { try? home.markClean() }
            let wasInterrupted = disk.hasStopped
            disk.crash()
            #expect(wasInterrupted || !disk.exists(CheckpointJournal.fileName))
            let stored = try StoredPartition(disk)
            #expect(stored.log.endOffset == 2, "after \(operations)")
            #expect(!stored.home.hasUnreportedLoss)
            if !wasInterrupted { return }
        }
    }
}
