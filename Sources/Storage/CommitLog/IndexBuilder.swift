import Ports
import Records
import Vocabulary

/// Rebuilds the offset and time indexes of a log's segments from their batches.
struct IndexBuilder {
    private let store: SegmentStore
    private let intervalBytes: Int

    init(_ store: SegmentStore, intervalBytes: Int) {
        (self.store, self.intervalBytes) = (store, intervalBytes)
    }

    private var disk: any Disk { store.disk }

    /// - Returns: the offset after the segment's last valid batch.
    @discardableResult
    func rebuild(_ segment: Segment) throws(DiskError) -> Offset {
        try clear(segment)
        var end = segment.baseOffset
        try segment.forEachHeader(disk) { header, position in
            segment.note(header, at: position, interval: intervalBytes)
            end = Offset(header.nextOffset)
        }
        segment.areTimesKnown = true
        if segment !== store.active { try seal(segment) }
        return end
    }

    /// Rebuilds those that readers have reported. Reads work without them, but slowly.
    func rebuildCorrupt() throws(DiskError) {
        for segment in store.segments where segment.indexes.isCorrupt { try rebuild(segment) }
    }

    func clear(_ segment: Segment) throws(DiskError) {
        store.manifest.needsFullUpdate = true
        if segment.indexes.mayHaveEntries {
            try segment.index.open(disk)
            try segment.times.open(disk)
            try segment.index.truncate(toCount: 0, disk)
            try segment.times.truncate(toCount: 0, disk)
        }
        segment.resetTimes(to: nil)
        segment.bytesSinceEntry = 0
    }

    /// Writes the indexes of an inactive segment, for the next fsync.
    func seal(_ segment: Segment) throws(DiskError) {
        segment.noteTime()
        try segment.index.flush(disk)
        try segment.times.flush(disk)
        segment.indexes.releaseFlushedEntries()
        for case let file? in [segment.index.file, segment.times.file] { store.syncs.add(file) }
        store.syncs.directoryChanged()
    }

    /// Call after the segment was truncated to `offset`.
    func truncate(_ segment: Segment, to offset: Offset) throws(DiskError) {
        let relative = offset - segment.baseOffset
        let kept = try segment.index.last(disk) { Int64($0.relativeOffset) < relative }
        try segment.index.truncate(toCount: kept.map { $0.0 + 1 } ?? 0, disk)
        let time = try segment.times.last(disk) { Int64($0.relativeOffset) < relative }
        try segment.times.truncate(toCount: time.map { $0.0 + 1 } ?? 0, disk)
        segment.resetTimes(to: time?.1)
        (segment.bytesSinceEntry, segment.areTimesKnown) = (0, true)
        try segment.forEachHeader(disk, from: Int64(kept?.1.position ?? 0)) {
            segment.note($0, at: $1, interval: intervalBytes)
        }
    }

    /// Makes `maxTimestamp` valid for a segment that ends at `end`.
    func loadTimes(of segment: Segment, end: Offset) throws(DiskError) {
        guard !segment.areTimesKnown else { return }
        if let last = try segment.index.last(disk) {
            try segment.forEachHeader(disk, from: Int64(last.position)) { header, _ in
                segment.tailTimestamp = max(segment.tailTimestamp, header.maxTimestamp)
            }
        }
        if try !segment.loadTimes(disk, end: end) { try rebuild(segment) }
    }
}
