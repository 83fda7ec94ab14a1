import Ports
import Records
import SimulatedDisk
import TestSeeds
import Testing
import Vocabulary

@testable import CommitLog

struct LogReopeningTests {
    private final class Owner: LogOwner { func openLog() {} }

    private let disk = SimulatedDisk()
    private let table: ClosedLogTable

    init() throws {
        var warnings: [String] = []
        table = ClosedLogTable(disk: disk, checkpoints: try Checkpoints.load(disk, &warnings))
    }

    private func close(_ log: Log) throws -> ClosedLog? {
        _ = try log.removeDeletedFiles(now: 1_000_000)
        for _ in 0..<15 {
            try log.syncAll(checkpoint: true)
            try log.releaseIfIdle()
            if let closed = try ClosedLog.close(log, in: table, owner: Owner()) { return closed }
        }
        return nil
    }

    /// The model is a log that stays open.
    @Test(arguments: someSeeds(of: 0..<10 as Range<UInt64>))
    func `closing changes neither records, duplicates, epochs nor the expiry of producers`(seed: UInt64)
        throws
    {
        var random = SeededGenerator(seed: seed)
        var log = try makeLog(disk) { ($0.segmentBytes, $0.producerIDExpirationMs) = (20_000, 12) }
        let model = try makeLog(SimulatedDisk()) { $0 = log.config }
        var sequences: [Int32] = [0, 0, 0, 0]
        for step in 0..<60 as Range<Int64> {
            let (id, now) = (Int.random(in: 0..<4, using: &random), Timestamp(milliseconds: step))
            // Otherwise the batch is a retry.
            if Int.random(in: 0..<3, using: &random) > 0 { sequences[id] += 2 }
            let bytes = batch(
                2, size: 700, time: step, producer: Producer(id: Int64(id), sequence: sequences[id]))
            let epoch = LeaderEpoch(Int32(step / 9))
            #expect(
                try log.append(bytes, epoch: epoch, now: now) == model.append(bytes, epoch: epoch, now: now))
            for each in [log, model] {
                if step % 25 == 24 { try each.deleteRecords(before: each.startOffset + 7, now: now) }
                each.expireProducers(now: now)
            }
            if Bool.random(using: &random) {
                log = try #require(try close(log)).open(partition, topicID, for: log.reader)
            }
            #expect(log.producerStates == model.producerStates && log.epochs == model.epochs)
            #expect(try log.headers().map(\.baseOffset) == model.headers().map(\.baseOffset))
            #expect(try log.maxTimestamp() == model.maxTimestamp())
        }
    }

    @Test func `a truncated log closes, and opens without a scan under a smaller index interval`() throws {
        let log = try makeLog(disk)
        for _ in 0..<300 { try log.append(batch(size: 100)) }
        try log.syncAll(checkpoint: true)
        try log.truncate(to: 290, now: 0)
        let closed = try #require(try close(log))
        closed.config.indexIntervalBytes = 100
        let before = disk.fingerprint(ofDirectory: directory)
        let opened = try closed.open(partition, topicID, for: log.reader)
        #expect(
            opened.endOffset == 290 && opened.isSynced && disk.fingerprint(ofDirectory: directory) == before)
    }

    @Test func `a log stays open if its oldest segment has no timestamps`() throws {
        let log = try makeLog(disk) { $0.segmentBytes = 1000 }
        for _ in 0..<2 { try log.append(batch(size: 800, time: -1)) }
        #expect(try close(log) == nil)
    }
}
