import Ports
import Records
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

struct MissingFileTests {
    private func stored(clean: Bool, compacts: Bool) throws -> SimulatedDisk {
        let disk = SimulatedDisk()
        let stored = try StoredPartition(disk, compacts: compacts)
        try stored.append(10)
        try stored.abortTransaction()
        try stored.abortTransaction()
        try stored.append(3)
        try stored.abortTransaction()
        try stored.compact()
        if clean { try stored.stop() }
        disk.crash()
        return disk
    }

    private func isCorrupt(_ disk: SimulatedDisk, compacts: Bool = false) throws -> Bool {
        do { _ = try StoredPartition(disk, compacts: compacts) } catch LogError.corrupted { return true }
        return false
    }

    private func removeFiles(_ disk: SimulatedDisk, where isLost: (String) -> Bool) throws {
        for path in disk.paths where isLost(path) { try disk.remove(path) }
    }

    @Test(arguments: [true, false], [true, false])
    func `a missing or shortened segment is corruption, at the next start too`(clean: Bool, compacts: Bool)
        throws
    {
        let original = try stored(clean: clean, compacts: compacts)
        let segments = original.paths.filter { $0.hasSuffix(".log") }
        #expect(segments.count >= 4)
        for segment in segments {
            let bytes = try #require(original.bytes(of: segment))
            let sizes = bytes.isEmpty ? [] : [0, header(bytes).sizeInBytes, bytes.count - 1]
            for size in [nil] + sizes.filter({ $0 < bytes.count }) {
                let disk = original.copy()
                if let size {
                    disk.setBytes(Array(bytes[..<size]), of: segment)
                } else {
                    try removeFiles(disk) { $0.hasPrefix(segment.dropLast(3)) }
                }
                for _ in 0..<2 {
                    #expect(try isCorrupt(disk, compacts: compacts), "\(segment) \(size ?? -1)")
                }
            }
        }
        try removeFiles(original) { $0.hasPrefix(directory) }
        #expect(try isCorrupt(original, compacts: compacts))
    }

    @Test(arguments: [true, false])
    func `missing and shortened derived files are rebuilt durably`(clean: Bool) throws {
        func derived(_ disk: SimulatedDisk) throws -> [Int64?] {
            let log = try StoredPartition(disk).log
            var values: [Int64?] = [log.startOffset.value, log.endOffset.value, Int64(log.producers.count)]
            for segment in log.segments {
                try segment.aborted.forEach(disk) { values.append($0.firstOffset) }
            }
            for time in [3 as Timestamp, 7, 16] {
                values.append(try log.offset(atOrAfter: time, bound: log.endOffset)?.offset.value)
            }
            return values + log.epochRuns.map(\.end.value)
        }
        let original = try stored(clean: clean, compacts: false)
        let expected = try derived(original.copy())
        #expect(expected[3..<6] == [10, 12, 17])
        var generator = SeededGenerator(seed: 1)
        for path in original.paths where path.hasPrefix(directory) && !path.hasSuffix(".log") {
            let bytes = try #require(original.bytes(of: path))
            for size in [nil, 0, bytes.count / 2] {
                let disk = original.copy()
                if let size { disk.setBytes(Array(bytes[..<size]), of: path) } else { try disk.remove(path) }
                #expect(try derived(disk) == expected, "\(path) \(size ?? -1)")
                guard path.hasSuffix(".txnindex") else { continue }
                disk.crash(.power, using: &generator)
                #expect(try derived(disk) == expected, "\(path) \(size ?? -1)")
            }
        }
    }

    @Test func `a lost first segment is found before the first checkpoint`() throws {
        let disk = SimulatedDisk()
        try StoredPartition(disk).append(9)
        disk.crash()
        try removeFiles(disk) { $0.hasPrefix(path(0, ".")) }
        #expect(try isCorrupt(disk))
    }

    @Test func `the only replica opens with what is left and warns once`() throws {
        let disk = try stored(clean: true, compacts: false)
        try disk.remove(path(0))
        let stored = try StoredPartition(disk, isOnlyReplica: true)
        #expect(stored.log.startOffset == 4)
        #expect(stored.report.warnings.map { $0.contains("transaction markers") } == [false, true])
        try stored.stop()
        #expect(try StoredPartition(disk).report.warnings == [])
    }

    @Test(arguments: [true, false])
    func `without a manifest gaps are accepted and an orphaned index is not`(clean: Bool) throws {
        let disk = try stored(clean: clean, compacts: true)
        // What an older release removes when it opens the log.
        try removeFiles(disk) { $0.hasSuffix(".tmp") || $0.hasSuffix(".deleted") }
        #expect(try !isCorrupt(disk.copy(), compacts: false))
        try disk.remove(path(4))
        #expect(try isCorrupt(disk))
    }

    @Test func `deleting segments on a full disk is not a loss`() throws {
        let disk = try stored(clean: true, compacts: false)
        let stored = try StoredPartition(disk)
        disk.fail(.write, with: .noSpace, times: 100)
        try stored.log.deleteRecords(before: 8, now: 0)
        #expect(disk.hasFailed)
        disk.crash()
        #expect(try StoredPartition(disk).log.startOffset == 8)
    }

    @Test func `truncating inside a compaction gap on a full disk is not a loss`() throws {
        let disk = try stored(clean: true, compacts: true)
        let stored = try StoredPartition(disk, compacts: true)
        // The first write lowers the checkpoint, in preallocated space.
        disk.fail(.write, with: .noSpace, after: 1, times: 100)
        try stored.log.truncate(to: 2, now: 0)
        #expect(disk.hasFailed)
        disk.clearFaults()
        try stored.checkpoint()
        disk.crash()
        #expect(try StoredPartition(disk, compacts: true).log.endOffset == 1)
    }

    @Test func `truncation completes when file descriptors run out`() throws {
        let disk = try stored(clean: true, compacts: false)
        let stored = try StoredPartition(disk)
        disk.fail(.open, with: .tooManyOpenFiles, times: 3)
        try stored.log.truncate(to: 8, now: 0)
        #expect(disk.hasFailed)
        try stored.append(1)
        #expect(try stored.log.headers().count == 9)
    }

    /// Seeds 61 and above crash while the log is truncated inside a gap left by compaction.
    @Test(arguments: Array(0..<10 as Range<UInt64>) + [61, 950, 1130])
    func `a crash at any point is not taken for a loss`(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        let disk = SimulatedDisk()
        let compacts = seed % 3 != 0
        var stops = 0
        defer { #expect(stops > 0) }
        for _ in 0..<8 {
            disk.stop(after: Int.random(in: 0..<700, using: &generator))
            do {
                let stored = try StoredPartition(disk, compacts: compacts)
                #expect(!stored.home.hasUnreportedLoss)
                for _ in 0..<15 { try change(stored, using: &generator) }
                try stored.stop()
            } catch {
                if case LogError.corrupted = error { throw error }
                guard disk.hasStopped else { throw error }
                stops += 1
            }
            disk.crash(Bool.random(using: &generator) ? .power : .process, using: &generator)
        }
    }

    private func change(_ stored: StoredPartition, using generator: inout SeededGenerator) throws {
        let log = stored.log
        let offset = Offset(Int64.random(in: log.startOffset.value...log.endOffset.value, using: &generator))
        switch Int.random(in: 0..<20, using: &generator) {
        case 0..<8: try stored.append(5)
        case 8: try stored.abortTransaction()
        case 9..<13: try stored.compact()
        case 13: try log.syncAll()
        case 14, 15: try log.truncate(to: offset, now: 0)
        case 16, 17: try log.deleteRecords(before: offset, now: 0)
        case 18: _ = try log.removeDeletedFiles(now: Timestamp(milliseconds: .max))
        default: try log.truncateFully(startAt: log.endOffset + 3, now: 0)
        }
    }
}
