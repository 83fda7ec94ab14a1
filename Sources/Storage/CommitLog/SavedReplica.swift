package import Ports
import Records
package import Vocabulary

/// A corrupt replica whose directory was saved like a tail. It is the content of that directory's `unresolved` file.
package struct SavedReplica: Equatable, Sendable {
    package let topicID: TopicID
    /// Its last leader epoch, or an earlier one.
    package let lastEpoch: LeaderEpoch
    /// Only a tail was saved, of which nothing is known to be committed.
    package var mayBeTornWrite: Bool = false

    private static let tornRow: String = "torn 1"

    package init(topicID: TopicID, lastEpoch: LeaderEpoch) {
        (self.topicID, self.lastEpoch) = (topicID, lastEpoch)
    }

    /// Blocks.
    init(reading directory: String, of topicID: TopicID, on disk: any Disk) {
        let rows = (try? disk.readWhole(directory + "/" + LogPaths.epochs)).flatMap {
            CheckpointText.decode($0, fields: 2)
        }
        self.init(topicID: topicID, lastEpoch: LeaderEpoch(rows?.last.flatMap { Int32($0[0]) } ?? -1))
    }

    package func encode() -> [UInt8] {
        CheckpointText.encode(["\(topicID) \(lastEpoch)"] + (mayBeTornWrite ? [Self.tornRow] : []))
    }

    /// Nil for the empty marker of a saved tail.
    package static func decode(_ bytes: [UInt8]) -> SavedReplica? {
        guard let rows = CheckpointText.decode(bytes, fields: 2), let row = rows.first,
            let topicID = TopicID(String(row[0])),
            let epoch = Int32(row[1])
        else { return nil }
        var replica = SavedReplica(topicID: topicID, lastEpoch: LeaderEpoch(epoch))
        replica.mayBeTornWrite = rows.last?.joined(separator: " ") == tornRow
        return replica
    }

    /// Empties the marker, after which only the operator can resolve the directory. Blocks.
    package static func leaveToOperator(_ directory: String, on disk: any Disk) throws(DiskError) {
        let marker = try disk.open(directory + "/" + SavedTails.unresolvedMarker, .existing)
        defer { disk.close(marker) }
        try disk.truncate(marker, to: 0)
        try disk.sync(.file(marker))
    }

    /// Deletes the segments that end at or before `offset`, if they all take more than `bytesMax`. Blocks.
    ///
    /// - Parameter history: of a new copy that may have diverged. Segments go only before a batch that both have.
    package static func trim(
        _ directory: String, before offset: Offset, sharedWith history: LogHistory? = nil,
        ifLargerThan bytesMax: Int64, on disk: any Disk
    ) throws(DiskError) {
        let bases = Inventory(try disk.list(directory)).segments.sorted()
        var byteCount: Int64 = 0
        for base in bases {
            let file = try disk.open(LogPaths.file(directory, base, ".log"), .existing)
            defer { disk.close(file) }
            byteCount += try disk.size(file)
        }
        guard byteCount > bytesMax else { return }
        let firstKept = bases.last { base in
            guard let history else { return base <= offset }
            guard let first = firstHeader(of: LogPaths.file(directory, base, ".log"), disk) else {
                return false
            }
            return base <= Offset(first.baseOffset) && Offset(first.baseOffset) < offset
                && history.epoch(at: Offset(first.baseOffset)) == LeaderEpoch(first.partitionLeaderEpoch)
        }
        for base in bases where base < firstKept ?? base {
            try disk.remove(LogPaths.file(directory, base, ".log"))
        }
    }

    private static func firstHeader(of path: String, _ disk: any Disk) -> BatchHeader? {
        guard let file = try? disk.open(path, .existing) else { return nil }
        defer { disk.close(file) }
        guard let bytes = try? disk.readBytes(file, at: 0, count: BatchHeader.byteCount) else { return nil }
        return try? BatchHeader(bytes.span.bytes)
    }
}
