import Ports
import Records
import Vocabulary

/// What compaction has done to a log, and what it has left to do.
struct CompactionState {
    /// How much of a log that is not compacted is searched for signs that it once was.
    static let probeBytes: Int64 = 64 << 10

    private(set) var progress: CompactionProgress = CompactionProgress()
    /// A round that began before a truncation must not finish.
    private(set) var truncationCount: Int = 0
    /// Ahead of the reader's while a compacted segment waits to be put in place.
    private(set) var removals: RemovalHistory = RemovalHistory()
    private var wasPlanned: Bool = false
    private(set) var areRemovalsStored: Bool = false
    /// The offsets of empty batches with a codec, each with the gap before it. Consumers skip them until they
    /// are rewritten.
    private(set) var unreadableBatches: [Range<Offset>] = []

    mutating func roundPlanned() { wasPlanned = true }

    var isUntouched: Bool {
        !wasPlanned && removals == RemovalHistory() && unreadableBatches.isEmpty
    }

    mutating func roundEnded(_ progress: CompactionProgress) { self.progress = progress }

    mutating func setRemovals(_ history: RemovalHistory, isStored: Bool) {
        (removals, areRemovalsStored) = (history, isStored)
    }

    /// The batches in this range were rewritten or deleted.
    mutating func forgetUnreadable(in range: Range<Offset>) {
        unreadableBatches.removeAll { range.lowerBound < $0.upperBound && $0.upperBound <= range.upperBound }
    }

    mutating func truncated(to offset: Offset) {
        truncationCount += 1
        unreadableBatches.removeAll { $0.upperBound > offset }
    }

    /// For a log without a stored history: every gap in the offsets counts as a removal.
    /// - Parameter scansAll: otherwise the scan ends if the first `probeBytes` have no gap.
    mutating func scan(_ segments: SegmentList, scansAll: Bool, now: Timestamp) throws(DiskError) {
        var next = segments[0].baseOffset
        var lastGapEnd: Offset = 0
        var unreadable: [Range<Offset>] = []
        var scannedBytes: Int64 = 0
        for segment in segments {
            var scanner = BatchScanner(disk: segments.disk, file: segment.file, end: segment.size)
            var position: Int64 = 0
            while case .batch(let header) = try scanner.header(at: position) {
                let end = Offset(header.nextOffset)
                // The checksum does not cover the base offset. The scrubber reports a corrupt one.
                guard next < end, end <= segments.logEnd else { break }
                // The batch after a gap is included: the gap may hide where that batch's leader epoch began.
                if header.baseOffset > next.value || header.recordCount <= header.lastOffsetDelta {
                    lastGapEnd = end
                }
                if header.isEmptyWithCodec { unreadable.append(next..<end) }
                next = end
                position += Int64(header.sizeInBytes)
                scannedBytes += Int64(header.sizeInBytes)
                if !scansAll, lastGapEnd == 0, scannedBytes > Self.probeBytes { return }
            }
        }
        if lastGapEnd > 0 { removals = removals.removing(below: lastGapEnd, now: now) }
        unreadableBatches = unreadable
    }
}
