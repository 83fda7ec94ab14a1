import Ports
import Records
import Vocabulary

/// Which records are wanted.
struct ReadRange: Sendable {
    let from: Offset
    let bound: Offset
    let maxBytes: Int
    var minOneBatch: Bool
    /// There may be aborted transactions, and the slice is to name them.
    var tellsAborted = false
    /// Start at the first batch with records, because KafkaJS never advances past a response without any. If there is
    /// none below `bound`, the last empty batch is returned, which takes other clients to the end of the log.
    var skipsEmpty = false
    /// Batches before the recently written ones are returned only if their checksums hold.
    var verifies = false
    /// End before two empty batches in a row. Only verification sees them.
    var avoidsAdjacentEmpty = false
}

extension LogReader {
    /// What lies within the lock: the log as it was shown last.
    struct View: Sendable {
        /// In order. Empty before the log is first published, and while it is closed.
        var segments: [SegmentView] = []
        var startOffset: Offset = 0
        var epochs = LeaderEpochs()
        var isOpen = false
        /// How many more attempts to close the log fail, because it was read.
        var openPeriods: UInt8 = 0
        var closed: ClosedLog?
        var places = Boundaries()
        var transactions = UnstableTransactions()
        /// The marker of the last transaction that was aborted; -1: none was.
        var lastAborted: Int64 = -1
        var removals = RemovalHistory()
        @Indirect var appendTimes: AppendTimes? = nil
        /// Offsets without records that consumers must skip, in order.
        var unreadable: [Range<Offset>] = []
        /// How often something was taken from the log's end: a look-up that began before must not answer from another history.
        var cuts = 0
        /// The batch that was repaired last, while the bytes after it are still corrupt.
        @Indirect var partialRepair: (file: FileID, batch: Range<Int64>)?

        var endOffset: Offset { segments.last?.endOffset ?? closed?.summary.endOffset ?? 0 }
    }
}

extension LogReader.View {
    /// The segment that holds `offset` or would.
    func segmentIndex(for offset: Offset) -> Int {
        if segments[segments.count - 1].baseOffset <= offset { return segments.count - 1 }
        return max(0, segments.partitionPoint(where: { $0.baseOffset > offset }) - 1)
    }

    /// The same segment as it is now; nil when it is gone.
    func segment(like old: SegmentView) -> SegmentView? {
        guard !segments.isEmpty else { return nil }
        let index = segmentIndex(for: old.baseOffset)
        return segments[index].log == old.log ? segments[index] : nil
    }

    /// The first run of offsets at or after `from` that consumers can read.
    func readable(from: Offset, bound: Offset) -> (from: Offset, bound: Offset) {
        var from = from
        for range in unreadable[unreadable.partitionPoint(where: { $0.upperBound > from })...] {
            if from < range.lowerBound { return (from, min(bound, range.lowerBound)) }
            from = range.upperBound
        }
        return (from, bound)
    }

    /// Whether the offset is in one of the active segment's last batches, which this process has written, and no empty
    /// batch follows. A copy of a compacted log can have those even here.
    func isInTail(_ offset: Offset) -> Bool {
        guard closed == nil, offset >= segments[segments.count - 1].baseOffset, let first = places.recentIndex(endingAtOrAfter: offset)
        else { return false }
        var end = segments[segments.count - 1].size
        for index in (first..<places.recent.count).reversed() {
            let position = places.recent[index].position
            if end - position == Int64(BatchHeader.byteCount) { return false }
            end = position
        }
        return true
    }

    /// The answer when the recent batches have it.
    func locateRecent(_ wanted: ReadRange) -> LogReader.Located? {
        guard let first = places.recentIndex(endingAtOrAfter: wanted.from) else { return nil }
        let recent = places.recent
        let start = recent[first]
        let index = segmentIndex(for: Offset(start.baseOffset))
        let end = segments[index].endOffset
        guard let limit = recentLimit(wanted.bound, inSegment: index) else { return nil }
        let available = limit - start.position
        guard available > 0 else { return .nothing }
        let firstSize = (first + 1 < recent.count && recent[first + 1].baseOffset < end.value ? recent[first + 1].position : limit) - start.position
        if wanted.skipsEmpty, firstSize == Int64(BatchHeader.byteCount) { return nil }
        if available > Int64(wanted.maxBytes), !wanted.minOneBatch, firstSize > Int64(wanted.maxBytes) { return .nothing }
        // A reader continues after the last offset in the file, which no checksum covers. If records follow, a lookup checks it.
        guard available <= Int64(wanted.maxBytes) || available == firstSize, wanted.bound <= end else { return nil }
        return .slice(
            LogSlice(
                file: segments[index].file, position: start.position, byteCount: Int(available),
                firstOffset: Offset(start.baseOffset), hasSuccessor: false, isCut: false, nextOffset: wanted.bound))
    }

    /// Where `bound` lies in a segment, everything before being below it; nil when that is not known here.
    func recentLimit(_ bound: Offset, inSegment index: Int) -> Int64? {
        let segment = segments[index]
        if bound >= segment.endOffset { return segment.size }
        guard let recent = places.recentIndex(endingAtOrAfter: bound) else { return nil }
        let found = places.recent[recent]
        return found.baseOffset < segment.endOffset.value ? found.position : segment.size
    }

    func byteCount(from: Offset, bound: Offset) -> Int {
        let bound = min(bound, endOffset)
        guard from < bound else { return 0 }
        if let summary = closed?.summary {
            let share = Double(bound - max(from, startOffset)) / Double(max(1, endOffset - startOffset))
            return max(1, Int(Double(summary.sizeBytes) * share))
        }
        let first = segmentIndex(for: from)
        let last = segmentIndex(for: bound)
        let start = estimate(from, inSegment: first)
        let end = estimate(bound, inSegment: last)
        if first == last { return max(1, Int(end - start)) }
        return max(1, Int(segments[first..<last].reduce(end - start) { $0 + $1.size }))
    }

    private func estimate(_ offset: Offset, inSegment index: Int) -> Int64 {
        if let position = recentLimit(offset, inSegment: index) { return position }
        let segment = segments[index]
        if offset <= segment.baseOffset { return 0 }
        if let position = places.hints(for: offset, segmentBase: segment.baseOffset).exact { return position }
        let share =
            Double(offset - segment.baseOffset) / Double(segment.endOffset - segment.baseOffset)
        return Int64(Double(segment.size) * share)
    }

    mutating func cut(to offset: Offset, at position: Int64) {
        let index = segmentIndex(for: offset)
        segments.removeSubrange((index + 1)...)
        segments[index].endOffset = offset
        segments[index].size = position
        segments[index].maxTimestamp = nil
        _ = epochs.truncate(to: offset)
        appendTimes = nil
        forgetPlaces()
    }

    mutating func forgetPlaces() {
        places = Boundaries()
        cuts += 1
    }
}
