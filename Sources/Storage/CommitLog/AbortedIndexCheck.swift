import Ports
import Records
import Vocabulary

/// Compares a log's `.txnindex` files, which have no checksum, with its batches in order.
package struct AbortedIndexCheck: Sendable {
    /// Limits the memory for a log with very many producers. Forgetting them only weakens the check.
    private static let producersMax: Int = 100_000

    private var lastMarkers: [Int64: Int64] = [:]
    /// The first batch with records of each producer's current transaction, and the file of its last.
    private var firstBatches: [Int64: (offset: Int64, file: FileID)] = [:]
    private var end: Int64 = 0
    private var truncationCount: Int = 0

    package init() {}

    mutating func restartIfTruncated(_ count: Int) {
        if count != truncationCount { (lastMarkers, firstBatches, truncationCount) = ([:], [:], count) }
    }

    /// - Returns: false for an abort marker whose entry covers an earlier transaction, or not all of its own.
    mutating func matches(
        _ header: BatchHeader, _ marker: TransactionMarker?, in segment: SegmentView, logStart: Offset,
        _ disk: any Disk
    ) throws(DiskError) -> Bool {
        if header.baseOffset < end || lastMarkers.count > Self.producersMax { lastMarkers = [:] }
        // Compaction may have removed a marker here.
        if header.baseOffset != end || header.recordCount == 0 { firstBatches = [:] }
        end = header.nextOffset
        guard header.isTransactional, header.recordCount > 0 else { return true }
        let (producer, offset) = (header.producerID, header.baseOffset)
        guard let marker else {
            if offset >= logStart.value {
                firstBatches[producer] = (firstBatches[producer]?.offset ?? offset, segment.log)
            }
            return true
        }
        let (first, previous) = (
            firstBatches.removeValue(forKey: producer), lastMarkers.updateValue(offset, forKey: producer)
        )
        if marker.isCommit { return true }
        let found = try segment.indexes.usedAborted?.first(disk, mayWait: true) { $0.lastOffset >= offset }
        guard let entry = found, entry.lastOffset == offset else {
            if let found, found.producerID == producer, found.firstOffset < offset { return false }
            // Compaction removes the entry with the records, which may have been in a file that it has replaced since.
            return first?.file != segment.log
        }
        return entry.producerID == producer && entry.firstOffset > previous ?? -1
            && entry.firstOffset <= first?.offset ?? offset
    }
}
