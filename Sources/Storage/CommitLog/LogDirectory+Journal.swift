package import Journal
package import Ports
import Synchronization
package import Vocabulary

/// Which journal a directory's logs have their newest records in: `journal.properties`. It is there from a start to the next stop in order.
struct JournalReference: Equatable {
    var id: UUID128
    /// Where its file was.
    var directory: String
    /// That was the log directory itself, which may be mounted at another path by now.
    var isInLogDirectory = false

    static let fileName = "journal.properties"

    func encode() -> [UInt8] {
        Array("version=1\njournal.id=\(id)\njournal.dir=\(directory)\njournal.in.log.dir=\(isInLogDirectory)\n".utf8)
    }

    @_optimize(none)
    static func decode(_ bytes: [UInt8]) -> JournalReference? {
        guard let text = String(validating: bytes, as: UTF8.self) else { return nil }
        var properties: [Substring: Substring] = [:]
        for line in text.split(separator: "\n") {
            guard let equals = line.firstIndex(of: "=") else { continue }
            properties[line[..<equals]] = line[line.index(after: equals)...]
        }
        guard properties["version"] == "1", let id = properties["journal.id"].flatMap({ UUID128(String($0)) }) else { return nil }
        return JournalReference(
            id: id, directory: String(properties["journal.dir"] ?? ""), isInLogDirectory: properties["journal.in.log.dir"] == "true")
    }
}

extension LogDirectory {
    /// What a journal is called where it is the directory's own, and among others.
    package var journalFileName: String { "journal-\(identity.directoryID)" }

    /// Completes the logs with what the life before left in its journal, then begins this life's. Waits for the disk.
    ///
    /// - Parameters:
    ///   - place: where journals lie: this directory's disk, or another.
    ///   - settings: nil: none is wanted.
    ///   - repairs: other brokers have replicas, so a lost journal sets `hasUnreportedLoss` instead of throwing.
    /// - Returns: nil where there is none, also for want of room: each log's files are synced then.
    /// - Throws: `journalMissing` when records may be in a journal that is not there.
    @_optimize(none)
    package func beginJournal(
        on place: any Disk, id: UUID128, settings: Journal.Settings?, repairs: Bool = false
    ) throws(LogDirectoryError) -> Journal? {
        do {
            if !wasClean { try recover(from: place, repairs: repairs) }
            if !disk.exists(CheckpointJournal.fileName) { try MarkerFile.expectsCheckpoints.clear(on: disk) }
            // The logs have everything. Should this start end here, the next one needs no journal.
            try forgetJournal()
            guard let settings else { return nil }
            do throws(DiskError) {
                let journal = try Journal.begin(place, journalFileName, id: id, settings: settings)
                let next = JournalReference(id: id, directory: place.name, isInLogDirectory: place === disk)
                try disk.replaceWhole(JournalReference.fileName, next.encode(), directory: "")
                try MarkerFile.expectsJournal(id).setIfPossible(on: disk)
                checkpoints.use(journal)
                return journal
            } catch {
                guard error.reason == .noSpace else { throw error }
                return nil
            }
        } catch let error as DiskError {
            throw .disk(error)
        } catch let error as LogDirectoryError {
            throw error
        } catch {
            invariantFailed("\(error)")
        }
    }

    /// Replays the journal after a crash, and records any evidence of loss that a crash cannot explain.
    @_optimize(none)
    private func recover(from place: any Disk, repairs: Bool) throws {
        let expected = try MarkerFile.expectedJournals(on: disk).first
        let reference: JournalReference?
        do { reference = try readReference() } catch LogDirectoryError.damaged where repairs {
            try recordLoss("\(JournalReference.fileName) is corrupt")
            reference = expected.map { JournalReference(id: $0, directory: place.name) }
        }
        if checkpoints.wasJournalCorrupt {
            try recordLoss("\(CheckpointJournal.fileName) is corrupt")
        } else if reference?.id == expected, disk.exists(MarkerFile.expectsCheckpoints.name), !disk.exists(CheckpointJournal.fileName) {
            try recordLoss("\(CheckpointJournal.fileName) is missing")
        }
        guard let reference else {
            if let expected, try journalID(on: place) ?? expected == expected { try recordLoss("\(JournalReference.fileName) is missing") }
            return
        }
        if Canary.ignoresJournal.isChosen { return }
        let isSamePlace = reference.directory == place.name || reference.isInLogDirectory && place === disk
        do {
            try complete(from: place, reference)
        } catch LogDirectoryError.journalMissing(let journal, _, let why, _) where repairs && isSamePlace {
            try recordLoss("the journal \(journal) cannot be read: \(why)")
        }
    }

    private func journalID(on place: any Disk) throws(DiskError) -> UUID128? {
        guard place.exists(journalFileName) else { return nil }
        let file = try place.open(journalFileName, .existing)
        defer { place.close(file) }
        let reader = try JournalReader(place, file)
        reader?.close()
        return reader?.id
    }

    func stopExpectingJournal() throws(DiskError) {
        for id in try MarkerFile.expectedJournals(on: disk) { try MarkerFile.expectsJournal(id).clear(on: disk) }
    }

    private func readReference() throws -> JournalReference? {
        guard let bytes = try disk.readWhole(JournalReference.fileName) else { return nil }
        guard let reference = JournalReference.decode(bytes) else {
            throw LogDirectoryError.damaged(
                path: disk.name + "/" + JournalReference.fileName,
                detail: "invalid journal reference. Remove the file to start without the journal; records that are only in the journal will be lost")
        }
        return reference
    }

    private func complete(from place: any Disk, _ reference: JournalReference) throws {
        func missing(_ why: String) -> LogDirectoryError {
            .journalMissing(
                journal: "\(reference.directory)/\(journalFileName)", soughtIn: place.name, why: why,
                reference: disk.name + "/" + JournalReference.fileName)
        }
        let file: FileID
        do { file = try place.open(journalFileName, .existing) } catch {
            guard error.reason == .notFound else { throw error }
            throw missing("the file does not exist")
        }
        defer { place.close(file) }
        guard let reader = try JournalReader(place, file) else { throw missing("its header is corrupt") }
        guard reader.id == reference.id else {
            reader.close()
            throw missing("the file is a different journal, or an older copy")
        }
        completion.withLock { $0 = nil }
        let outcome = try JournalRecovery.run(reader, into: disk, checkpoints, onLoss: recordLoss)
        completion.withLock { $0 = outcome }
    }

    /// Call once the segments have all that the journal has. The next start then needs no journal.
    package func forgetJournal() throws(DiskError) {
        try stopExpectingJournal()
        guard disk.exists(JournalReference.fileName) else { return }
        try disk.remove(JournalReference.fileName)
        try disk.sync(.directory(""))
    }

    /// What the journal of the life before was good for; nil when there was none to read.
    package var journalReport: JournalRecovery.Report? { completion.withLock { $0?.report } }
}
