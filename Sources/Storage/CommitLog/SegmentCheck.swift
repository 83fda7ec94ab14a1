import Ports
import Records
import Vocabulary

/// Finds missing and shortened segments while a log is opened. With a manifest it reads no segment.
struct SegmentCheck {
    struct Loss {
        let segment: Offset
        var position: Int64 = 0
        let detail: String
    }

    private let log: Log
    private let start: RecoveryStart
    private let inventory: Inventory
    /// With the compactions applied that have happened, or that recovery is about to finish.
    let manifest: SegmentManifest?
    /// Records below this offset were deleted on purpose.
    let startOffset: Offset

    private var recoveryPoint: Offset { start.recoveryPoint ?? 0 }

    init(_ log: Log, _ start: RecoveryStart, _ inventory: Inventory) throws(DiskError) {
        self.log = log
        self.start = start
        self.inventory = inventory
        startOffset = start.logStartOffset ?? 0
        var manifest = log.store.manifest.current
        if let entry = manifest?.replacement, inventory.segments.filter(entry.contains) == [entry.baseOffset],
            try log.disk.sizeOf(LogPaths.file(log.directory, entry.baseOffset, ".log")) == entry.size
        {
            manifest?.replaceRange(with: entry)
        }
        for range in inventory.compacted {
            let size = try log.disk.sizeOf(LogPaths.compacted(log.directory, range))
            // The count forces a rebuild of the transaction indexes, even if this start is interrupted.
            let entry = SegmentManifest.Entry(
                baseOffset: range.lowerBound, endOffset: range.upperBound, size: size, abortedCount: .max)
            manifest?.replaceRange(with: entry)
        }
        self.manifest = manifest
    }

    private func isBinding(_ entry: SegmentManifest.Entry) -> Bool {
        entry.endOffset > startOffset && entry.endOffset <= recoveryPoint
    }

    private var bases: Set<Offset> {
        Set(inventory.segments + inventory.swapped + inventory.compacted.map(\.lowerBound))
    }

    var missingEntries: [SegmentManifest.Entry] {
        let bases: Set<Offset> = bases
        return manifest?.entries.filter { isBinding($0) && !bases.contains($0.baseOffset) } ?? []
    }

    /// Looks at names only. Call before recovery removes any file.
    @_optimize(none)
    func missingSegment() -> Loss? {
        guard let first = bases.min() else { return missingTail(after: startOffset, in: startOffset) }
        if first > startOffset, isStartRecorded {
            return Loss(
                segment: startOffset,
                detail: "the log starts at offset \(startOffset), but its first segment starts at \(first)")
        }
        let missing: Offset?
        if manifest != nil {
            missing = missingEntries.first?.baseOffset
        } else {
            // An index without its segment, unless a deletion or a compaction was interrupted.
            missing = inventory.indexes.subtracting(bases).subtracting(inventory.deleted).filter { base in
                base >= startOffset && base < recoveryPoint
                    && !inventory.compacted.contains { $0.contains(base) }
            }.min()
        }
        return missing.map { Loss(segment: $0, detail: "the segment is missing") }
    }

    /// Releases without a manifest could delete segments first and record the start offset later.
    private var isStartRecorded: Bool {
        if log.store.manifest.firstOffset != nil { return true }
        return start.clean && log.checkpoints?.hasStartOffsets == true && !log.config.cleanupCompact
            && inventory.deleted.isEmpty && inventory.segments.allSatisfy { $0 <= recoveryPoint }
    }

    /// Call once the segments are open.
    @_optimize(none)
    func shortenedSegment() throws(DiskError) -> Loss? {
        for (index, segment) in log.segments.enumerated() {
            let detail: String
            if let manifest {
                guard let entry = manifest[segment.baseOffset], isBinding(entry), segment.size < entry.size
                else { continue }
                detail = "the segment has \(segment.size) of \(entry.size) bytes"
            } else {
                guard segment !== log.active,
                    try endsBeforeItsIndex(segment, next: log.segments.endOffset(at: index))
                else { continue }
                detail = "the segment ends before its last index entry"
            }
            return Loss(segment: segment.baseOffset, position: segment.size, detail: detail)
        }
        return nil
    }

    private func endsBeforeItsIndex(_ segment: Segment, next: Offset) throws(DiskError) -> Bool {
        guard next > startOffset, next <= recoveryPoint, let last = try segment.index.last(log.disk),
            last.position >= segment.size
        else { return false }
        // The index may be the corrupt one.
        var end = segment.baseOffset
        try segment.forEachHeader(log.disk) { header, _ in end = Offset(header.nextOffset) }
        return end < next
    }

    /// The loss, if the log should not end at `end`.
    func missingTail(after end: Offset, in segment: Offset, size: Int64 = 0) -> Loss? {
        let durable = max(recoveryPoint, start.durableOffset ?? 0)
        guard max(end, startOffset) < durable else { return nil }
        return Loss(
            segment: segment, position: size,
            detail: "records from offset \(end) are missing, though the log was durable up to \(durable)")
    }

    /// Whether compaction explains that the segment's batches end before `next`. Nil: there is no manifest.
    func explainsGap(after segment: Segment, next: Offset) -> Bool? {
        guard let manifest else { return nil }
        if next <= startOffset { return true }
        // The second half of a split has no entry until the next manifest.
        guard let entry = manifest[segment.baseOffset] else {
            return manifest.entries.contains { $0.endOffset == segment.baseOffset }
        }
        return entry.endOffset == next && entry.size == segment.size
    }

    func hasShortenedIndex(_ segment: Segment) throws(DiskError) -> Bool {
        guard let expected = manifest?[segment.baseOffset], isBinding(expected) else { return false }
        let found = try SegmentManifest.Entry(segment, end: expected.endOffset, log.disk)
        return found.indexCount < expected.indexCount || found.timeIndexCount < expected.timeIndexCount
    }

    /// Whether a `.txnindex` lacks entries. Call before recovery truncates any.
    var lacksAbortedTransactions: Bool {
        log.segments.contains { segment in
            guard segment.baseOffset < recoveryPoint else { return false }
            // Whatever removed the manifest and an offset index may have removed this index too.
            guard let manifest else {
                return segment.size > 0 && !inventory.indexes.contains(segment.baseOffset)
            }
            return segment.abortedCount < manifest[segment.baseOffset]?.abortedCount ?? 0
        }
    }
}
