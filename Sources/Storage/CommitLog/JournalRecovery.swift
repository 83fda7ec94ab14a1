import Journal
import Ports
import Records
import Vocabulary

/// Completes the files of a directory's logs after a crash, with what the journal has of them.
///
/// The journal holds everything that was acknowledged and whose file had not been fsynced. An entry says where its bytes belong. They
/// are written even if they can be read there: after a failed write-back, only the page cache has them.
///
/// An entry counts for nothing
/// - below the log's recovery point: it is in the files for good;
/// - where the log was cut later (`Checkpoints.cut`): other records may lie there by now;
/// - where the partition's directory is not there, or is another topic's: the topic was deleted;
/// - behind the beginning of a segment that is not there: retention took that away. One that is made again in part goes when the log is
///   opened, for it lies below the log's start.
package struct JournalRecovery {
    package struct Report: Equatable, Sendable {
        package var bytesRead: Int64 = 0
        package var bytesRestored: Int64 = 0
        /// Writes that were on the disk, and are unreadable now. What they held may be in the logs' files, or be lost.
        package var damagedWrites: UInt64 = 0
    }

    struct Key: Hashable {
        let partition: TopicPartition
        let topicID: TopicID
    }

    private final class Place {
        let isHere: Bool
        let marks: LogMarks
        let cut: JournalPoint?
        var files: [Offset: FileID?] = [:]
        /// Everything below was on the disk, here or there, when the last entry was.
        var durableOffset: Offset?
        /// Segments that were checked for the bytes before their first entry.
        var checked: Set<Offset> = []

        init(isHere: Bool, marks: LogMarks, cut: JournalPoint?) {
            self.isHere = isHere
            self.marks = marks
            self.cut = cut
        }
    }

    private let disk: any Disk
    private let checkpoints: Checkpoints
    private let journal: UUID128
    private var places: [Key: Place] = [:]
    private var dirty: Set<SyncTarget> = []
    private var present: [UInt8] = []
    private var report = Report()

    /// One sync of everything is cheaper than more than so many.
    private static let syncAllAbove = 64

    private init(_ disk: any Disk, _ checkpoints: Checkpoints, journal: UUID128) {
        self.disk = disk
        self.checkpoints = checkpoints
        self.journal = journal
    }

    /// Reads the journal to its end. What it has is in the logs' files for good when this returns.
    ///
    /// - Parameter onLoss: called with evidence of lost records, before replay can hide it.
    /// - Returns: also how far each log reached for certain.
    static func run(
        _ reader: consuming JournalReader, into disk: any Disk, _ checkpoints: Checkpoints, onLoss: (String) throws(DiskError) -> Void
    ) throws(DiskError) -> (durableOffsets: [Key: Offset], report: Report) {
        var reader = reader
        defer { reader.close() }
        var recovery = JournalRecovery(disk, checkpoints, journal: reader.id)
        defer { recovery.closeFiles() }
        while try reader.readWrite({ entry, number, bytes throws(DiskError) in
            try recovery.restore(entry, number: number, bytes, onLoss)
        }) {}
        if try reader.isShortened() {
            try onLoss("the journal is truncated")
        } else if reader.damagedWrites > 0 {
            try onLoss("the journal is corrupt")
        }
        try recovery.sync()
        recovery.report.bytesRead = reader.bytesRead
        recovery.report.damagedWrites = reader.damagedWrites
        return (recovery.places.compactMapValues(\.durableOffset), recovery.report)
    }

    private mutating func restore(
        _ entry: JournalEntry, number: UInt64, _ bytes: UnsafeRawBufferPointer, _ onLoss: (String) throws(DiskError) -> Void
    ) throws(DiskError) {
        let place = try place(of: Key(partition: entry.partition, topicID: entry.topicID))
        if let cut = place.cut, cut.journal == journal, number < cut.entriesBefore { return }
        if entry.isContinuous { place.durableOffset = entry.offsets.upperBound }
        // If only partition.metadata is lost, opening the log checks it against `durableOffset`.
        guard place.isHere, !bytes.isEmpty else { return }
        if entry.offsets.upperBound <= place.marks.recoveryPoint ?? 0 { return }
        let file = try file(of: entry, in: place)
        if entry.isContinuous, place.checked.insert(entry.segment).inserted, try lacksBytes(before: entry, in: file, place) {
            try onLoss("\(LogPaths.file(entry.partition.description, entry.segment, ".log")) is missing or truncated")
        }
        guard let file else { return }
        dirty.insert(.file(file))
        // The read also starts the kernel's readahead. Without it, each partial page would be read singly for its write.
        let wasPresent = try? isPresent(bytes, in: file, at: entry.position)
        if wasPresent == true, Canary.trustsPageCache.isChosen { return }
        // A failure must fail the replay: the journal may have the only copy, and is discarded after it.
        try disk.write([bytes], to: file, at: entry.position)
        if wasPresent != true { report.bytesRestored += Int64(bytes.count) }
    }

    /// Whether the segment ends before the entry's position, though retention has not deleted it.
    private func lacksBytes(before entry: JournalEntry, in file: FileID?, _ place: Place) throws(DiskError) -> Bool {
        if Canary.ignoresMissingSegments.isChosen { return false }
        if let file, try disk.size(file) >= entry.position { return false }
        let inventory = Inventory(try disk.list(entry.partition.description))
        let start = max(place.marks.startOffset ?? 0, inventory.manifests.map(\.firstOffset).max() ?? 0)
        return entry.offsets.upperBound > start && !inventory.deleted.contains(entry.segment)
    }

    private mutating func place(of key: Key) throws(DiskError) -> Place {
        if let known = places[key] { return known }
        let path = key.partition.description + "/" + LogPaths.metadata
        var isHere = false
        do throws(DiskError) {
            if let metadata = try disk.readWhole(path) {
                let owner = PartitionMetadata.partition(in: metadata) ?? key.partition.partition
                isHere = PartitionMetadata.decode(metadata) == key.topicID && owner == key.partition.partition
            }
        } catch {
            // Only this log fails to open. It keeps its records, in case the file becomes readable.
            guard error.isReadError, checkpoints.hasTopicID(of: key.partition) else { throw error }
            isHere = checkpoints.marks(of: key.partition, key.topicID).highWatermark != nil
        }
        let place = Place(
            isHere: isHere, marks: checkpoints.marks(of: key.partition, key.topicID),
            cut: checkpoints.cut(of: key.partition, key.topicID))
        places[key] = place
        return place
    }

    private mutating func file(of entry: JournalEntry, in place: Place) throws(DiskError) -> FileID? {
        if let known = place.files[entry.segment] { return known }
        let path = LogPaths.file(entry.partition.description, entry.segment, ".log")
        var file: FileID?
        do throws(DiskError) { file = try disk.open(path, .existing) } catch {
            guard error.reason == .notFound else { throw error }
            if entry.position == 0 {
                try restoreManifest(before: entry, place)
                file = try disk.open(path, .createNew)
            }
        }
        if let file, !Canary.trustsPageCache.isChosen {
            disk.discardWriteErrors(of: file)
            disk.dropCache(file, in: entry.position..<max(entry.position + 1, try disk.size(file)))
        }
        dirty.insert(.directory(entry.partition.description))
        place.files[entry.segment] = .some(file)
        return file
    }

    /// A power loss that undid a log's first roll also removed its manifest. Without one, a missing first segment would
    /// look like retention.
    private func restoreManifest(before entry: JournalEntry, _ place: Place) throws(DiskError) {
        let inventory = Inventory(try disk.list(entry.partition.description))
        guard inventory.manifests.isEmpty, inventory.segments.count <= 1 else { return }
        let first = inventory.segments.first ?? place.marks.startOffset ?? 0
        // A roll across a gap too large for an index has no manifest.
        guard first < entry.segment, entry.segment - first <= Int32.max else { return }
        let manifest = ManifestFiles(disk: disk, directory: entry.partition.description)
        try manifest.begin(at: first)
    }

    private mutating func isPresent(
        _ bytes: UnsafeRawBufferPointer, in file: FileID, at position: Int64
    ) throws(DiskError) -> Bool {
        if present.count < bytes.count { present = [UInt8](repeating: 0, count: max(bytes.count, 64 << 10)) }
        let outcome: Result<Bool, DiskError> = present.withUnsafeMutableBytes { room in
            let room = UnsafeMutableRawBufferPointer(rebasing: room[..<bytes.count])
            do throws(DiskError) {
                guard try disk.read(file, at: position, into: room) == bytes.count else { return .success(false) }
                return .success(Self.areEqual(UnsafeRawBufferPointer(room), bytes))
            } catch {
                return .failure(error)
            }
        }
        return try outcome.get()
    }

    /// Eight bytes at a time: there may be a quarter of a gigabyte of them.
    private static func areEqual(_ a: UnsafeRawBufferPointer, _ b: UnsafeRawBufferPointer) -> Bool {
        let words = a.count / 8 * 8
        var difference: UInt64 = 0
        for at in stride(from: 0, to: words, by: 8) {
            difference |= a.loadUnaligned(fromByteOffset: at, as: UInt64.self) ^ b.loadUnaligned(fromByteOffset: at, as: UInt64.self)
        }
        return difference == 0 && a[words...].elementsEqual(b[words...])
    }

    private func sync() throws(DiskError) {
        if dirty.count > Self.syncAllAbove, disk.isSyncAllReliable { return try disk.syncAll() }
        for target in dirty { try disk.sync(target) }
    }

    private func closeFiles() {
        for place in places.values { for case let file? in place.files.values { disk.close(file) } }
    }
}
