import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

/// Ten batches in segments 0, 4 and 8 are fsynced, and the broker crashes before a checkpoint records that.
struct DroppedTailTests {
    private let disk = SimulatedDisk()
    private let batchSize: Int

    init() throws {
        let stored = try StoredPartition(disk)
        try stored.append(10)
        try stored.log.makeDurable()
        batchSize = Int(stored.log.sizeBytes) / 10
        var generator = SeededGenerator(seed: 1)
        disk.crash(.power, using: &generator)
    }

    private func change(segment base: Offset, _ body: (inout [UInt8]) -> Void) throws {
        let path = LogPaths.file(directory, base, ".log")
        var bytes = try #require(disk.bytes(of: path))
        body(&bytes)
        disk.setBytes(bytes, of: path)
    }

    private var savedBatchCount: Int {
        let files = disk.paths.filter { $0.split(separator: "/")[0].hasSuffix("-truncated") }
        return files.filter { $0.hasSuffix(".log") }.compactMap(disk.bytes).joined().count / batchSize
    }

    @Test(arguments: [false, true])
    func `the segments after a shortened one are saved and reported`(isWholeBatch: Bool) throws {
        try change(segment: 0) { $0.removeLast(isWholeBatch ? batchSize : 10) }
        let stored = try StoredPartition(disk, isOnlyReplica: true)
        #expect(stored.log.endOffset == 3 && savedBatchCount == 6)
        let name = try #require(stored.home.checkpoints.savedTails.unresolved.first)
        #expect(stored.report.warnings.contains { $0.hasSuffix("saved them in \(name)") })
    }

    @Test(arguments: [false, true])
    func `the batches after a hole in the last segment are saved without an alarm`(isOnlyReplica: Bool) throws
    {
        try change(segment: 8) { $0.replaceSubrange(0..<batchSize, with: repeatElement(0, count: batchSize)) }
        let stored = try StoredPartition(disk, isOnlyReplica: isOnlyReplica)
        #expect(stored.log.endOffset == 8 && savedBatchCount == 1)
        #expect(stored.home.checkpoints.savedTails.replicas.count == (isOnlyReplica ? 0 : 1))
        #expect(stored.home.checkpoints.savedTails.unresolved.isEmpty)
    }

    @Test func `a torn last batch saves nothing`() throws {
        try change(segment: 8) { $0.removeLast(10) }
        let stored = try StoredPartition(disk)
        #expect(stored.log.endOffset == 9 && stored.home.checkpoints.savedTails.isEmpty)
    }

    @Test func `a whole last batch with a bad checksum is saved, and may be a torn write`()
        throws
    {
        try change(segment: 8) { $0[$0.count - 1] ^= 1 }
        let stored = try StoredPartition(disk)
        #expect(stored.log.endOffset == 9 && stored.home.checkpoints.savedTails.replicas.count == 1)
        let reopened = try StoredPartition(disk).home.checkpoints.savedTails
        #expect(reopened.replicas.map(\.replica.mayBeTornWrite) == [true])
    }

    @Test func `later segments stay in place if there is no room to save them`() throws {
        try change(segment: 0) { $0.removeLast(10) }
        disk.fail(.write, with: .noSpace, pathSuffix: "origin")
        #expect(throws: LogError.self) { try StoredPartition(disk) }
        #expect(disk.hasFailed && disk.exists(LogPaths.file(directory, 8, ".log")))
    }

    @Test func `with other replicas, the saved segments wait for the new copy and not for the operator`()
        throws
    {
        try change(segment: 0) { $0.removeLast(10) }
        let tails = try StoredPartition(disk).home.checkpoints.savedTails
        #expect(tails.unresolved.isEmpty && tails.replicas.count == 1 && savedBatchCount == 6)
        #expect(try StoredPartition(disk).home.checkpoints.savedTails.replicas.count == 1)
    }

    @Test func `the segments after one that the operator has truncated stay in the log`() throws {
        try change(segment: 0) { $0[batchSize + 70] ^= 1 }
        let truncation = try OfflineTruncation(partition, on: disk, now: 0)
        _ = try truncation.truncate(try #require(truncation.corruptSegments.first))
        let stored = try StoredPartition(disk, isOnlyReplica: true)
        #expect(stored.log.endOffset == 10)
        #expect(stored.report.warnings.contains { $0.hasPrefix("offsets 1 to 4 are missing") })
        // A crash during that start would need the marker again.
        #expect(disk.exists(directory + "/" + OfflineTruncation.markerName(of: 0)))
        var generator = SeededGenerator(seed: 1)
        disk.crash(.power, using: &generator)
        #expect(try StoredPartition(disk, isOnlyReplica: true).log.endOffset == 10)
    }

    @Test func `a sole compacted replica reports a missing segment`() throws {
        try disk.remove(LogPaths.file(directory, 4, ".log"))
        let stored = try StoredPartition(disk, compacts: true, isOnlyReplica: true)
        #expect(stored.log.endOffset == 10)
        #expect(stored.report.warnings.contains { $0.hasPrefix("offsets 4 to 8 are missing") })
    }
}
