package import Ports
import Records
package import Vocabulary

/// A corrupt replica whose directory was saved like a tail. It is the content of that directory's `unresolved` file.
package struct SavedReplica: Equatable, Sendable {
    package let topicID: TopicID
    /// The leader epoch of its last readable batch.
    package let lastEpoch: LeaderEpoch
    /// Nil if corruption hides it.
    package let endOffset: Offset?

    package init(topicID: TopicID, lastEpoch: LeaderEpoch, endOffset: Offset?) {
        (self.topicID, self.lastEpoch, self.endOffset) = (topicID, lastEpoch, endOffset)
    }

    /// Reads the last segment that has any bytes. Blocks.
    init(reading directory: String, of topicID: TopicID, on disk: any Disk) throws(DiskError) {
        var (epoch, end): (LeaderEpoch, Offset?) = (.unknown, 0)
        for base in Inventory(try disk.list(directory)).segments.sorted().reversed() where end == 0 {
            let file = try disk.open(LogPaths.file(directory, base, ".log"), .existing)
            defer { disk.close(file) }
            var scanner = BatchScanner(
                disk: disk, file: SegmentFile(file), end: try disk.size(file), chunk: 256 << 10)
            var position: Int64 = 0
            while end != nil, position < scanner.end {
                guard case .batch(let header)? = try? scanner.header(at: position) else {
                    end = nil
                    break
                }
                (epoch, end) = (LeaderEpoch(header.partitionLeaderEpoch), Offset(header.nextOffset))
                position += Int64(header.sizeInBytes)
            }
        }
        self.init(topicID: topicID, lastEpoch: epoch, endOffset: end)
    }

    package func encode() -> [UInt8] {
        CheckpointText.encode(["\(topicID) \(lastEpoch) \(endOffset ?? -1)"])
    }

    /// Nil for the empty marker of a saved tail.
    package static func decode(_ bytes: [UInt8]) -> SavedReplica? {
        guard let row = CheckpointText.decode(bytes, fields: 3)?.first, let topicID = TopicID(String(row[0])),
            let epoch = Int32(row[1]), let end = Int64(row[2])
        else { return nil }
        return SavedReplica(
            topicID: topicID, lastEpoch: LeaderEpoch(epoch), endOffset: end < 0 ? nil : Offset(end))
    }

    /// Whether a log has had all its records. Logs with the same epoch at an offset agree up to there (KIP-101).
    package func isCovered(by history: LogHistory) -> Bool {
        guard let endOffset else { return false }
        return endOffset == 0
            || endOffset <= history.endOffset && history.epoch(at: endOffset + -1) == lastEpoch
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
