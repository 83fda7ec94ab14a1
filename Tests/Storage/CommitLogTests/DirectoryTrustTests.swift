import Journal
import Ports
import Records
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

struct DirectoryTrustTests {
    private let disk = SimulatedDisk()
    private static let journalName = "journal-\(StoredPartition.identity.directoryID)"

    private func open(_ disk: SimulatedDisk) throws -> LogDirectory {
        try LogDirectory.open(disk, identity: StoredPartition.identity)
    }

    private func start(_ disk: SimulatedDisk, id: UInt64) throws -> (home: LogDirectory, journal: Journal?) {
        let home = try open(disk)
        let journal = try home.beginJournal(
            on: disk, id: UUID128(high: 0, low: id), settings: .init(bytesMax: 64 << 12), repairs: true)
        home.checkpoints.keep(only: [(partition, topicID)])
        try home.checkpoints.begin()
        return (home, journal)
    }

    /// One fsynced record and six journaled ones, then a crash.
    private func writeAndCrash(hasRecoveryPoint: Bool = false) throws {
        let (home, begun) = try start(disk, id: 1)
        let journal = try #require(begun)
        let log = try Log.create(
            disk: disk, checkpoints: home.checkpoints, topicPartition: partition, topicID: topicID,
            config: LogConfig(), now: 0)
        try log.append(batch())
        try log.syncAll()
        try home.checkpoints.noteInPlace([(partition, topicID)])
        if hasRecoveryPoint {
            try log.makeDurable()
            try home.checkpoints.note(
                [(partition, topicID, LogMarks(log, highWatermark: 1))], seenAfter: home.checkpoints.cuts)
        }
        let growth = try #require(journal.nextGrowth())
        try disk.write([growth.bytes], to: growth.file, at: growth.position)
        journal.grew(by: growth)
        for _ in 0..<6 {
            _ = try log.append(all: [batch()], epoch: 0, into: journal)
            let (write, ticket) = try #require(journal.nextWrite())
            try disk.write([write.bytes], to: write.file, at: write.position)
            try disk.sync(.file(write.file))
            _ = journal.ended(ticket)
        }
        disk.crash()
    }

    /// Checks the marker after a power loss at each operation of a start and a stop.
    private func expectLoss(_ isExpected: Bool) throws {
        var generator = SeededGenerator(seed: 1)
        for operations in 0... {
            let copy = disk.copy()
            copy.stop(after: operations)
            if let home = try? start(copy, id: 2).home, (try? home.checkpoints.close([])) != nil {
                try? home.markClean()
            }
            let wasInterrupted = copy.hasStopped
            copy.crash(.power, using: &generator)
            #expect(try start(copy, id: 3).home.hasUnreportedLoss == isExpected, "after \(operations)")
            if !wasInterrupted { return }
        }
    }

    @Test func `crashes do not set the loss marker`() throws {
        try writeAndCrash()
        try expectLoss(false)
    }

    @Test func `journal corruption is remembered wherever the start dies`() throws {
        try writeAndCrash()
        disk.corrupt(Self.journalName, at: 8192 + 100)
        try expectLoss(true)
    }

    @Test(arguments: [journalName, "journal.properties", "checkpoint-journal", path(0)], [nil, 0, 20])
    func `a missing or shortened file sets the marker until it is cleared`(name: String, size: Int?) throws {
        try writeAndCrash()
        let bytes = try #require(disk.bytes(of: name))
        if let size { disk.setBytes(Array(bytes[..<size]), of: name) } else { try disk.remove(name) }
        #expect(try start(disk, id: 2).home.hasUnreportedLoss)
        let home = try start(disk, id: 3).home
        #expect(home.hasUnreportedLoss)
        try home.clearUnreportedLoss()
        #expect(try !start(disk, id: 4).home.hasUnreportedLoss)
    }

    @Test(arguments: [0, 5]) func `zeros that a replay leaves in a shortened segment are corruption`(
        lost: Int
    ) throws {
        try writeAndCrash(hasRecoveryPoint: true)
        let bytes = try #require(disk.bytes(of: path(0)))
        disk.setBytes(Array(bytes[..<(batch().count - lost)]), of: path(0))
        let home = try start(disk, id: 2).home
        let opened = try? Log.open(
            disk: disk, checkpoints: home.checkpoints, topicPartition: partition, topicID: topicID,
            config: LogConfig(),
            start: home.recoveryStart(of: partition, topicID), now: 0)
        #expect(disk.bytes(of: path(0))?.count == bytes.count)
        #expect(opened?.0.endOffset == (lost == 0 ? 7 : nil))
    }

    @Test(arguments: [4096, 8192, 16384, 20000, 28672])
    func `a journal that lost its last writes sets the marker`(size: Int) throws {
        try writeAndCrash()
        disk.setBytes(Array(try #require(disk.bytes(of: Self.journalName))[..<size]), of: Self.journalName)
        #expect(try start(disk, id: 2).home.hasUnreportedLoss)
    }

    @Test func `a volume at another path repairs its missing journal`() throws {
        try writeAndCrash()
        let moved = SimulatedDisk(name: "/moved")
        for path in disk.paths where path != Self.journalName {
            moved.setBytes(try #require(disk.bytes(of: path)), of: path)
        }
        #expect(try start(moved, id: 2).home.hasUnreportedLoss)
    }

    @Test func `a changed journal directory is refused`() throws {
        try writeAndCrash()
        #expect(throws: LogDirectoryError.self) {
            try open(disk).beginJournal(
                on: SimulatedDisk(name: "/other"), id: .zero, settings: nil, repairs: true)
        }
        #expect(try !start(disk, id: 2).home.hasUnreportedLoss)
    }

    @Test func `a high watermark above the log end survives a stop before it is reported`() throws {
        let stored = try StoredPartition(disk)
        try stored.home.checkpoints.note([(partition, topicID, LogMarks(highWatermark: 9))], seenAfter: .max)
        stored.home.checkpoints.keepHighWatermarks(true)
        try stored.stop()
        #expect(try StoredPartition(disk).home.checkpoints.marks(of: partition, topicID).highWatermark == 9)
    }

    @Test func `the storage epoch is durable and checksummed, and shows a copy`() throws {
        try open(disk).writeStorageEpoch(41)
        var generator = SeededGenerator(seed: 1)
        disk.crash(.power, using: &generator)
        #expect(try open(disk).storageEpoch == 41)
        #expect(try !open(disk).isCopy)
        #expect(try open(disk.copy()).isCopy)
        disk.corrupt("storage-epoch", at: 1)
        #expect(try open(disk).storageEpoch == nil)
    }

    @Test(arguments: [nil, 0, 50]) func `the identity is restored from the storage epoch`(size: Int?) throws {
        try open(disk).writeStorageEpoch(1)
        let name = "meta.properties"
        let bytes = try #require(disk.bytes(of: name))
        if let size { disk.setBytes(Array(bytes[..<size]), of: name) } else { try disk.remove(name) }
        _ = try LogDirectory.open(
            disk, identity: DirectoryIdentity(clusterID: "c", nodeID: 1, directoryID: .zero))
        #expect(disk.bytes(of: name) == bytes)
    }

    @Test func `a saved tail is durable and is not a partition`() throws {
        let stored = try StoredPartition(disk)
        try stored.append(10)
        let expected = try [6, 8].map { try stored.log.reader.batches(from: $0, maxBytes: 1000) }
        let name = try SavedTailWriter(stored.log).save(from: 6, mayBeAcknowledged: false, now: 100)
        var generator = SeededGenerator(seed: 1)
        disk.crash(.power, using: &generator)
        #expect(disk.paths.filter { $0.hasPrefix(name) && $0.hasSuffix(".log") }.map(disk.bytes) == expected)
        #expect(try open(disk).partitions() == [partition])
        #expect(try open(disk).leftovers() == [])
        let expired = stored.home.checkpoints.savedTails.takeExpired(retentionMs: 50, now: 150)
        #expect(expired.map(\.name) == [name])
    }

    @Test func `a tail that may be acknowledged stays unresolved through a power failure`() throws {
        let stored = try StoredPartition(disk)
        try stored.append(10)
        let name = try SavedTailWriter(stored.log).save(from: 0, mayBeAcknowledged: true, now: 100)
        var generator = SeededGenerator(seed: 1)
        disk.crash(.power, using: &generator)
        let tails = try open(disk).checkpoints.savedTails
        #expect(tails.takeExpired(retentionMs: 0, now: 150).isEmpty && tails.unresolved == [name])
        let origin = disk.bytes(of: name + "/origin").flatMap(SavedTailOrigin.decode)
        #expect(origin?.partition == partition && origin?.byteCount == stored.log.sizeBytes)
    }

    @Test func `a saved tail's name gives its partition, unless the topic may have been shortened`() {
        let parsed = SavedTails.parse("a..b-1-12.5.99-truncated")
        #expect(parsed?.topic == "a..b-1" && parsed?.partition == 12 && parsed?.savedAt == 99)
        let long = SavedTails.parse(String(repeating: "t", count: 180) + "-3.5.99-truncated")
        #expect(long?.topic == nil && long?.partition == 3)
        for name in ["orders-0", "-truncated", "orders.5.99-truncated"] {
            #expect(SavedTails.parse(name) == nil)
        }
    }

    @Test func `a tail that cannot be saved leaves nothing behind`() throws {
        let stored = try StoredPartition(disk)
        try stored.append(10)
        let before = try disk.list("")
        disk.fail(.write, with: .noSpace, after: 1)
        #expect(throws: LogError.self) {
            try SavedTailWriter(stored.log).save(from: 0, mayBeAcknowledged: true, now: 0)
        }
        disk.setCapacity(disk.usedBytes + stored.log.sizeBytes + 100)
        #expect(throws: LogError.self) {
            try SavedTailWriter(stored.log).save(from: 0, mayBeAcknowledged: true, now: 0)
        }
        #expect(try disk.list("") == before)
    }
}
