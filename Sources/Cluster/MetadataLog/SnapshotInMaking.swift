import Consensus
import Controller
import Coordination
import Metadata
import Partitions
import Ports
import Vocabulary

/// A snapshot that is being written, a slice a turn, beside the work. It holds copies of the state, which cost nothing until the original
/// changes.
package final class SnapshotInMaking {
    let id: SnapshotID
    let begun: Instant
    private(set) var byteCount: Int64 = 0
    private let disk: any Disk
    private let path: String
    private let file: FileID
    private var sections: SnapshotSections
    private var isWhole = false
    private var isSyncing = false
    /// Bytes since the last sync.
    private var unsynced: Int64 = 0

    /// Written in a turn, at most.
    private static let sliceBytes: Int64 = 256 << 10
    /// Dirty bytes at the most: a disk that falls behind would else hold up the log's own writes.
    private static let unsyncedMax: Int64 = 8 << 20

    init(_ header: SnapshotFile.Header, of state: ClusterState, on disk: any Disk, now: Instant) throws(DiskError) {
        id = header.id
        begun = now
        self.disk = disk
        path = QuorumLog.directory + "/" + SnapshotFile.name(header.id) + ".part"
        file = try disk.open(path, .create)
        sections = SnapshotSections(header, state.metadata.committed, state.coordination)
        do throws(DiskError) {
            try disk.truncate(file, to: 0)
        } catch {
            disk.close(file)
            throw error
        }
    }

    /// There is more to write at once.
    var isReady: Bool { !isSyncing && !isWhole }

    /// Writes the next slice.
    /// - Returns: what must be synced before it goes on.
    func write() throws(DiskError) -> SyncRequest? {
        guard isReady else { return nil }
        var budget = Self.sliceBytes
        while budget > 0, unsynced < Self.unsyncedMax {
            guard let section = sections.next() else {
                isWhole = true
                break
            }
            try disk.writeBytes(section, to: file, at: byteCount)
            byteCount += Int64(section.count)
            unsynced += Int64(section.count)
            budget -= Int64(section.count)
        }
        guard isWhole || unsynced >= Self.unsyncedMax else { return nil }
        isSyncing = true
        return SyncRequest(disk: disk, targets: [.file(file)], owner: .snapshot(end: id.end), loop: .quorum)
    }

    /// - Returns: whether all of it is durable.
    func synced() -> Bool {
        isSyncing = false
        unsynced = 0
        return isWhole
    }

    /// It is whole, and takes its place.
    func publish() throws(DiskError) {
        disk.close(file)
        try disk.rename(path, to: SnapshotFile.path(id))
        try disk.sync(.directory(QuorumLog.directory))
    }

    func discard() {
        disk.close(file)
        try? disk.remove(path)
    }
}

/// A snapshot's sections, made one after the other.
struct SnapshotSections {
    private enum Stage { case header, metadata, coordination, end }

    private let header: SnapshotFile.Header
    private var records: ArraySlice<MetadataRecord>
    private var writer: SnapshotWriter
    private var stage = Stage.header
    private var count: UInt64 = 0

    private static let sectionBytes = 256 << 10
    private static let sectionRecords = 1000

    init(_ header: SnapshotFile.Header, _ image: ClusterImage, _ coordination: Coordination) {
        self.header = header
        records = image.snapshotRecords[...]
        writer = SnapshotWriter(coordination)
    }

    /// The next section's bytes; nil behind the last.
    mutating func next() -> [UInt8]? {
        defer { count += 1 }
        switch stage {
        case .header:
            stage = .metadata
            return SnapshotFile.section(.header, header.encode())
        case .metadata:
            let piece = records.prefix(Self.sectionRecords)
            records = records.dropFirst(piece.count)
            if records.isEmpty { stage = .coordination }
            var out = FieldWriter()
            out.put(Array(piece)) { $0.put(data: $1.encode()) }
            return SnapshotFile.section(.metadata, out.bytes)
        case .coordination:
            if let slice = writer.next(maxBytes: Self.sectionBytes) {
                return SnapshotFile.section(.coordination, slice)
            }
            stage = .end
            var out = FieldWriter()
            out.put(count)
            return SnapshotFile.section(.footer, out.bytes)
        case .end: return nil
        }
    }
}
