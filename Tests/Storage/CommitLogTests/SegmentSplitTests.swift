import Ports
import Records
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

/// Tombstones grow when they get their delete horizon. The limit of 2 GiB is lowered to the segments' size.
struct SegmentSplitTests {
    private static let bytesMax: Int64 = 400

    private func fill(_ stored: StoredPartition) throws {
        for offset in 0..<16 as Range<Int64> {
            var builder = BatchBuilder()
            for key: UInt8 in [0, 1, 2, 3] {
                builder.append(timestamp: 0, key: [UInt8(offset), key], value: nil)
            }
            _ = try stored.log.appendAsFollower(builder.finish(baseOffset: 4 * offset), now: 0)
        }
        try stored.checkpoint()
    }

    /// - Returns: whether the round reached its end.
    private func compact(_ log: Log) throws -> Bool {
        let need = try log.compactionNeed(now: 0, highWatermark: log.endOffset, settled: log.recoveryPoint)
        guard case .plan(let plan) = need else { return true }
        var compaction = LogCompaction(plan, log.reader, bytesMax: 1 << 14, now: 0)
        compaction.segmentBytesMax = Self.bytesMax
        let result = Result { while try compaction.step({ body throws(LogError) in try body(log) }) {} }
        if case .failure(let error) = result, error as? LogError == .stale { return false }
        try result.get()
        return true
    }

    private func headers(_ log: Log) throws -> [BatchHeader] {
        var found: [BatchHeader] = []
        var next: Offset = 0
        while next < log.endOffset {
            let bytes = try log.reader.batches(from: next, maxBytes: 1000)
            let header = try BatchHeader(bytes.span.bytes, at: 0)
            found.append(header)
            next = Offset(header.nextOffset)
        }
        return found
    }

    private func expectAllRecords(in log: Log, _ comment: Comment? = nil) throws {
        #expect(try headers(log).map(\.baseOffset) == Array(stride(from: 0, to: 64, by: 4)), comment)
    }

    @Test func `a segment that outgrows the limit is split, and compaction continues`() throws {
        let stored = try StoredPartition(SimulatedDisk(), compacts: true)
        try fill(stored)
        let (log, before) = (stored.log, stored.log.segmentCount)
        let isFinished = try (0..<10).contains { _ in try compact(log) }
        #expect(isFinished)
        #expect(log.segmentCount > before && log.segments.allSatisfy { $0.size <= Self.bytesMax })
        try expectAllRecords(in: log)
        #expect(
            try headers(log).allSatisfy {
                $0.hasDeleteHorizon || $0.baseOffset >= log.active.baseOffset.value
            })
    }

    @Test(arguments: [SimulatedDisk.Crash.process, .power])
    func `a crash at any moment of a split loses nothing`(kind: SimulatedDisk.Crash) throws {
        var splitCount = 0
        for stop in 0... {
            let disk = SimulatedDisk()
            let stored = try StoredPartition(disk, compacts: true)
            try fill(stored)
            disk.stop(after: stop)
            _ = try? compact(stored.log)
            let hasStopped = disk.hasStopped
            var random = SeededGenerator(seed: UInt64(stop))
            disk.crash(kind, using: &random)
            splitCount += disk.paths.count { $0.hasSuffix(LogPaths.split) }
            try expectAllRecords(in: StoredPartition(disk, compacts: true).log, "after \(stop) operations")
            #expect(!disk.paths.contains { $0.hasSuffix(LogPaths.split) })
            if !hasStopped { break }
        }
        #expect(splitCount > 0)
    }

    @Test(arguments: [DiskOperation.rename, .open, .write])
    func `a split that fails loses nothing`(operation: DiskOperation) throws {
        for skipped in 0..<20 {
            let disk = SimulatedDisk()
            let stored = try StoredPartition(disk, compacts: true)
            try fill(stored)
            disk.fail(operation, with: .noSpace, after: skipped)
            _ = try? compact(stored.log)
            if skipped == 0 { #expect(disk.hasFailed) }
            disk.clearFaults()
            try expectAllRecords(in: stored.log)
            disk.crash()
            try expectAllRecords(in: StoredPartition(disk, compacts: true).log, "call \(skipped)")
        }
    }
}
