import Journal
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

/// What becomes of a log directory whose journal is not as it should be, and of one whose start does not come to its end.
struct JournalRecoveryTests {
    static let identity = DirectoryIdentity(clusterID: "c", nodeID: 1, directoryID: UUID128(high: 1, low: 2))
    private static let settings = Journal.Settings(bytesMax: 1 << 20)
    private static let logPath = "orders-0/00000000000000000000.log"

    fileprivate struct Start {
        let directory: LogDirectory
        let journal: Journal?

        init(_ disk: SimulatedDisk, journals: SimulatedDisk? = nil, id: UInt64 = 5, settings: Journal.Settings? = settings) throws {
            directory = try LogDirectory.open(disk, identity: identity)
            directory.checkpoints.keep(only: [(partition, topicID)])
            journal = try directory.beginJournal(on: journals ?? disk, id: UUID128(high: 0, low: id), settings: settings)
        }

        func openLog() throws -> Log {
            try Log.open(
                disk: directory.disk, checkpoints: directory.checkpoints, topicPartition: partition, topicID: topicID,
                config: LogConfig(), start: directory.recoveryStart(of: partition, topicID), now: 0
            ).0
        }
    }

    /// A log of which the files have nothing for good, and the journal everything.
    private func write(_ count: Int, to disk: SimulatedDisk, journals: SimulatedDisk? = nil) throws {
        let start = try Start(disk, journals: journals)
        let log = try Log.create(
            disk: disk, checkpoints: start.directory.checkpoints, topicPartition: partition, topicID: topicID, config: LogConfig(),
            now: 0)
        try log.syncAll()
        let journal = try #require(start.journal)
        for index in 0..<count {
            #expect(try log.append(all: [batch(2, size: 2000, time: Int64(index))], epoch: 0, into: journal) != nil)
            while let (write, ticket) = journal.nextWrite() {
                try journal.disk.write([write.bytes], to: write.file, at: write.position)
                try journal.disk.sync(.file(write.file))
                _ = journal.ended(ticket)
            }
            while let growth = journal.nextGrowth() {
                try journal.disk.write([growth.bytes], to: growth.file, at: growth.position)
                journal.grew(by: growth)
            }
        }
    }

    private func losePower(_ disks: SimulatedDisk...) {
        var generator = SeededGenerator(seed: 4)
        // As if nothing of what no sync covers had come to the disk.
        for disk in disks { disk.crash(.power, using: &generator) }
    }

    @Test func `a journal that is missing is asked for, and its loss can be accepted`() throws {
        let (disk, journals) = (SimulatedDisk(), SimulatedDisk(name: "/journals"))
        try write(5, to: disk, journals: journals)
        losePower(disk, journals)
        let error = #expect(throws: LogDirectoryError.self) { try Start(disk, journals: SimulatedDisk(name: "/elsewhere")) }
        #expect(error?.description.contains("/journals/journal-") ?? false)
        #expect(error?.description.contains("If the journal is lost, remove") ?? false)
        #expect(try Start(disk, journals: journals).openLog().endOffset == 10)
        losePower(disk, journals)
        try disk.remove("journal.properties")
        _ = try Start(disk, journals: SimulatedDisk(name: "/elsewhere")).openLog()
    }

    @Test func `an older copy of a journal is not taken for it`() throws {
        let (disk, journals) = (SimulatedDisk(), SimulatedDisk(name: "/journals"))
        try write(5, to: disk, journals: journals)
        let old = journals.copy()
        losePower(disk, journals)
        let next = try Start(disk, journals: journals, id: 6)
        #expect(try next.openLog().endOffset == 10)
        losePower(disk, journals)
        let error = #expect(throws: LogDirectoryError.self) { try Start(disk, journals: old, id: 7) }
        #expect(error?.description.contains("older copy") ?? false)
    }

    @Test func `after a stop in order nobody looks for it`() throws {
        let disk = SimulatedDisk()
        try write(3, to: disk)
        let start = try Start(disk)
        let log = try start.openLog()
        try log.close()
        try start.directory.checkpoints.close([(partition, topicID, LogMarks(recoveryPoint: log.recoveryPoint))])
        try start.directory.markClean()
        let again = try Start(disk, journals: SimulatedDisk(name: "/elsewhere"))
        #expect(again.directory.journalReport == nil)
        #expect(try again.openLog().endOffset == 6)
    }

    @Test func `a rotten sector of a log is mended from the journal`() throws {
        let disk = SimulatedDisk()
        try write(5, to: disk)
        disk.corrupt(Self.logPath, at: 4321)
        let start = try Start(disk)
        #expect(start.directory.journalReport?.bytesRestored ?? 0 > 0)
        #expect(try start.openLog().headers().count == 5)
    }

    @Test func `what was on the disk is never cut as a torn end`() throws {
        let disk = SimulatedDisk()
        try write(5, to: disk)
        let start = try Start(disk)
        // The last batch rots between the two looks at it.
        disk.corrupt(Self.logPath, at: Int(try disk.sizeOf(Self.logPath)) - 9)
        #expect(throws: LogError.self) { try start.openLog() }
    }

    /// Each start is cut off a little later than the one before.
    @Test func `a start that dies on the way leaves less to do`() throws {
        let disk = SimulatedDisk()
        try write(40, to: disk)
        losePower(disk)
        var restored: [Int64] = []
        for operations in stride(from: 5, to: 400, by: 12) {
            disk.stop(after: operations)
            if let start = try? Start(disk, id: UInt64(operations)), let log = try? start.openLog() {
                #expect(log.endOffset == 80)
                restored.append(start.directory.journalReport?.bytesRestored ?? 0)
                break
            }
            disk.crash()
        }
        #expect(restored.first ?? .max < 80 * 2000 / 2)
    }

    @Test func `without room for it the files are synced`() throws {
        let disk = SimulatedDisk()
        _ = try LogDirectory.open(disk, identity: Self.identity)
        disk.limitSpace(to: 1000)
        let start = try Start(disk)
        #expect(start.journal == nil)
        #expect(!disk.exists("journal.properties"))
    }

    @Test func `one that is not wanted any more is read once`() throws {
        let disk = SimulatedDisk()
        try write(5, to: disk)
        losePower(disk)
        let start = try Start(disk, settings: nil)
        #expect(start.journal == nil)
        #expect(try start.openLog().endOffset == 10)
        #expect(!disk.exists("journal.properties"))
    }
}

extension JournalRecoveryTests {
    /// Killed before its first sync, then without power: the file that says whose the directory is must not be in the page cache only.
    @Test func `a log that was killed young knows whose it is`() throws {
        let disk = SimulatedDisk()
        let first = try Start(disk)
        _ = try Log.create(
            disk: disk, checkpoints: first.directory.checkpoints, topicPartition: partition, topicID: topicID, config: LogConfig(),
            now: 0)
        disk.crash()
        let second = try Start(disk)
        let log = try second.openLog()
        #expect(!log.isInPlace)
        try log.syncAll()
        #expect(log.isInPlace)
        for seed in 0..<20 as Range<UInt64> {
            let copy = disk.copy()
            var generator = SeededGenerator(seed: seed)
            copy.crash(.power, using: &generator)
            #expect(try LogDirectory.open(copy, identity: Self.identity).topicID(of: partition) == topicID)
        }
        // Its name came to the disk, its contents did not.
        disk.setBytes([], of: "orders-0/partition.metadata")
        _ = try Start(disk, id: 7).openLog()
        #expect(try second.directory.topicID(of: partition) == topicID)
    }
}
