package import Ports
package import Vocabulary

/// A corrupt replica whose directory was saved like a tail. It is the content of that directory's `unresolved` file.
package struct SavedReplica: Equatable, Sendable {
    package let topicID: TopicID
    /// Its last leader epoch, or an earlier one.
    package let lastEpoch: LeaderEpoch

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

    package func encode() -> [UInt8] { CheckpointText.encode(["\(topicID) \(lastEpoch)"]) }

    /// Nil for the empty marker of a saved tail.
    package static func decode(_ bytes: [UInt8]) -> SavedReplica? {
        guard let row = CheckpointText.decode(bytes, fields: 2)?.first, let topicID = TopicID(String(row[0])),
            let epoch = Int32(row[1])
        else { return nil }
        return SavedReplica(topicID: topicID, lastEpoch: LeaderEpoch(epoch))
    }

    /// Empties the marker, after which only the operator can resolve the directory. Blocks.
    package static func leaveToOperator(_ directory: String, on disk: any Disk) throws(DiskError) {
        let marker = try disk.open(directory + "/" + SavedTails.unresolvedMarker, .existing)
        defer { disk.close(marker) }
        try disk.truncate(marker, to: 0)
        try disk.sync(.file(marker))
    }

    /// Deletes the segments that end at or before `offset`, if they all take more than `bytesMax`. Blocks.
    package static func trim(
        _ directory: String, before offset: Offset, ifLargerThan bytesMax: Int64, on disk: any Disk
    ) throws(DiskError) {
        let bases = Inventory(try disk.list(directory)).segments.sorted()
        var byteCount: Int64 = 0
        for base in bases {
            let file = try disk.open(LogPaths.file(directory, base, ".log"), .existing)
            defer { disk.close(file) }
            byteCount += try disk.size(file)
        }
        guard byteCount > bytesMax else { return }
        for (base, next) in zip(bases, bases.dropFirst()) where next <= offset {
            try disk.remove(LogPaths.file(directory, base, ".log"))
        }
    }
}
