import Journal
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

/// A power loss undoes a log's first roll, and the journal brings the second segment back.
struct UndoneRollTests {
    private let disk = SimulatedDisk()

    init() throws {
        let stored = try StoredPartition(disk)
        let settings = Journal.Settings(bytesMax: 64 << 12)
        let journal = try #require(
            try stored.home.beginJournal(on: disk, id: UUID128(high: 3, low: 4), settings: settings))
        try stored.append(4)
        try stored.checkpoint()
        let durable = disk.paths(in: directory)
        _ = try stored.log.append(all: [batch(1, size: 200, time: 4)], epoch: 0, into: journal)
        try #require(stored.log.segments.count == 2)
        while let (write, _) = journal.nextWrite() {
            try disk.write([write.bytes], to: write.file, at: write.position)
        }
        disk.crash()
        for path in disk.paths(in: directory) where !durable.contains(path) { try disk.remove(path) }
    }

    @Test func `the log is complete`() throws {
        let log = try StoredPartition(disk).log
        #expect(log.startOffset == 0)
        #expect(log.endOffset == 5)
    }

    @Test func `a missing first segment is corruption`() throws {
        for suffix in [".log", ".index", ".timeindex"] {
            try disk.remove(LogPaths.file(directory, 0, suffix))
        }
        let error = #expect(throws: LogError.self) { _ = try StoredPartition(disk) }
        #expect(String(describing: error).contains("its first segment starts at 4"))
    }
}
