import Consensus
import Ports
import Vocabulary

/// A snapshot that the leader sends, piece by piece.
final class IncomingSnapshot {
    let id: SnapshotID
    private let disk: any Disk
    private let file: FileID

    private static var path: String { QuorumLog.directory + "/incoming" + SnapshotFile.partSuffix }

    init(_ id: SnapshotID, on disk: any Disk) throws(DiskError) {
        self.id = id
        self.disk = disk
        file = try disk.open(Self.path, .create)
        do throws(DiskError) {
            try disk.truncate(file, to: 0)
        } catch {
            disk.close(file)
            throw error
        }
    }

    /// - Returns: what it says, with the last piece: it is whole and durable then.
    /// - Throws: `SnapshotDamage` when it came damaged.
    func add(_ chunk: SnapshotChunk, _ bytes: [UInt8]) throws -> SnapshotState? {
        invariant(chunk.snapshot == id, "received a chunk of snapshot \(chunk.snapshot) while receiving snapshot \(id)")
        try disk.writeBytes(bytes, to: file, at: chunk.position)
        guard chunk.position + Int64(chunk.count) == chunk.total else { return nil }
        // Waits for the disk; it happens once in a replica's catching up.
        try disk.sync(.file(file))
        let state = try SnapshotState(reading: disk, id, at: Self.path)
        try disk.rename(Self.path, to: SnapshotFile.path(id))
        try disk.sync(.directory(QuorumLog.directory))
        disk.close(file)
        return state
    }

    func discard() {
        disk.close(file)
        try? disk.remove(Self.path)
    }
}
