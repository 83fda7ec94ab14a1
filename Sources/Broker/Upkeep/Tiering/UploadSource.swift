import CommitLog
import Loops
import Metadata
import Partitions
import Ports
import Records
import RemoteLog
import Vocabulary

/// Reads a leader's log into the objects of its next manifest. Runs in the work pool.
final class UploadSource {
    struct Order {
        let partition: TopicIDPartition
        let reader: LogReader
        let previous: RemoteLogState
        let isBackup: Bool
        /// At most the high watermark.
        let end: Offset
        /// After this offset, what does not fill a segment may wait for more records.
        let dueEnd: Offset
        let name: ObjectName
        let sizes: RemoteSizes
        let producerExpirationMs: Int64
        let now: Moment
    }

    /// A backlog is recorded in steps, between which other partitions upload.
    private static let segmentsMax: Int = 32

    let order: Order
    /// Set once all objects were returned.
    private(set) var result: RemoteLogState?
    /// Offsets that are in neither the local log nor the manifest.
    private(set) var lost: Range<Offset>?
    private let cuts: Int
    private var builder: ManifestBuilder?
    private var segmentCount: Int = 0

    init(_ order: Order) { (self.order, cuts) = (order, order.reader.cutCount) }

    /// - Returns: the objects of one segment, and at the end the manifest too.
    func next(_ objects: RemoteObjects) throws(RemoteError) -> [ManifestBuilder.Object] {
        if builder == nil { builder = try makeBuilder(objects) }
        guard builder != nil else {
            result = order.previous
            return []
        }
        guard try RemoteError.wrapping(readBlock) else { throw .pending }
        builder!.endSegment()
        segmentCount += 1
        if isComplete(at: builder!.end) {
            result = builder!.finish(
                isBackup: order.isBackup, producerExpirationMs: order.producerExpirationMs,
                expiryTime: order.now.expiryTime)
        }
        return builder!.takeObjects()
    }

    private func isComplete(at end: Offset) -> Bool {
        if end >= order.end { return true }
        // A part of a compacted log can lack keys, and a part of a restored end can lack abort markers.
        if order.isBackup || end < order.previous.restoredEnd { return false }
        return segmentCount >= Self.segmentsMax
            || end >= order.dueEnd && !order.reader.hasSegment(from: end, to: order.end, order.sizes)
    }

    /// Nil if the manifest is current.
    private func makeBuilder(_ objects: RemoteObjects) throws(RemoteError) -> ManifestBuilder? {
        func make(after index: RemoteIndex?, start: Offset) throws(RemoteError) -> ManifestBuilder {
            try ManifestBuilder(
                order.partition, after: index, start: start, name: order.name, sizes: order.sizes,
                now: order.now.timestamp)
        }
        let (previous, localStart) = (order.previous, max(order.previous.start, order.reader.startOffset))
        guard let manifest = previous.manifest, try !isOutdated(manifest, localStart: localStart) else {
            return try make(after: nil, start: localStart)
        }
        guard order.end > manifest.end || previous.start >= manifest.firstEnd else { return nil }
        do throws(RemoteError) {
            var builder = try make(
                after: RemoteIndex(order.partition, manifest, objects), start: previous.start)
            if localStart > manifest.end {
                lost = manifest.end..<localStart
                builder.markLost(upTo: localStart)
            }
            return builder
        } catch {
            // A lost manifest is replaced if the local log still has all its records.
            guard error.isDataLoss, order.isBackup else { throw error }
            return try make(after: nil, start: localStart)
        }
    }

    /// Whether compaction, retention or an unclean election has made the log differ from its backup.
    private func isOutdated(_ manifest: RemoteLogState.Manifest, localStart: Offset) throws(RemoteError)
        -> Bool
    {
        guard manifest.isBackup else { return false }
        let reader = order.reader
        if localStart > order.previous.start || reader.removalMark.offset > manifest.end { return true }
        if reader.history.epoch(at: manifest.end + -1) ?? manifest.lastEpoch != manifest.lastEpoch {
            return true
        }
        return try RemoteError.wrapping { () throws(LogError) in
            try reader.exactByteCount(from: localStart, bound: manifest.end)
        } != manifest.byteCount
    }

    /// - Returns: whether the segment is complete.
    private func readBlock() throws(LogError) -> Bool {
        let (from, sizes) = (builder!.end, order.sizes)
        guard from < order.end else { return true }
        let history = order.reader.history
        let (bytes, endsSegment) = try order.reader.segmentBatches(
            from: from, maxBytes: sizes.blockBytes, bound: order.end)
        guard order.reader.cutCount == cuts else { throw .stale }
        if !bytes.isEmpty {
            try builder!.append(block: bytes, below: order.end, epochs: history)
        } else if order.isBackup {
            builder!.skip(to: order.end)
        } else {
            try builder!.append(
                block: gapBatches(from.value..<order.end.value, leaderEpoch: builder!.lastEpoch.value),
                below: order.end)
        }
        return endsSegment || builder!.segmentBytes + sizes.blockBytes > sizes.segmentBytes
    }
}

extension LogReader {
    /// Whether the range has the end of a closed segment, or enough bytes for a remote one.
    func hasSegment(from start: Offset, to end: Offset, _ sizes: RemoteSizes) -> Bool {
        start < end
            && (start < activeBaseOffset && activeBaseOffset <= end
                || byteCount(from: start, bound: end) >= sizes.segmentBytes)
    }
}
