import Ports
import Vocabulary

/// One log's segment files and their manifest. Every creation, truncation, deletion and replacement of a
/// segment goes through it. It knows nothing of producers or leader epochs.
final class SegmentStore {
    /// The state before an append.
    struct Savepoint {
        fileprivate let segmentCount: Int
        fileprivate let active: Segment.Mark
        fileprivate let sizeBytes: Int64
        fileprivate let dirtyFileCount: Int
    }

    let disk: any Disk
    let directory: String
    let syncs: SyncTracker
    let manifest: ManifestFiles
    /// In offset order. The last one is active.
    private(set) var segments: [Segment] = []
    /// Without deleted segments, even while their files remain.
    private(set) var sizeBytes: Int64 = 0
    private let hasManifest: Bool
    private let space: ReservedSpace?
    /// A failed append may have left bytes after the end of the active segment.
    private(set) var hasTrailingBytes: Bool = false
    private var deleted: [(paths: [String], due: Timestamp)] = []
    /// A compacted segment that is about to replace others.
    @Indirect private var replacement: (path: String, entry: SegmentManifest.Entry)?

    /// - Parameter hasManifest: false for the metadata log, which the quorum verifies.
    init(disk: any Disk, directory: String, startOffset: Offset, hasManifest: Bool, space: ReservedSpace?) {
        self.space = space
        (self.disk, self.directory, self.hasManifest) = (disk, directory, hasManifest)
        syncs = SyncTracker(at: startOffset)
        manifest = ManifestFiles(disk: disk, directory: directory)
    }

    var active: Segment { segments[segments.count - 1] }

    // MARK: - Opening and closing

    func createSegment(at offset: Offset, now: Timestamp) throws(DiskError) {
        segments.append(try Segment.create(disk, directory, offset, now: now))
        syncs.activeChanged()
        syncs.directoryChanged()
    }

    func openSegment(at offset: Offset, hasAborted: Bool, lacksIndexes: Bool = false, now: Timestamp)
        throws(DiskError)
    {
        segments.append(
            try Segment.open(
                disk, directory, offset, hasAborted: hasAborted, lacksIndexes: lacksIndexes, now: now))
    }

    /// Moves the sealed and durable segments of another directory in front of the first.
    /// They are below the log's start, so a crash removes them.
    func prepend(_ other: SegmentStore, now: Timestamp) throws(DiskError) {
        var moved: [Segment] = []
        do throws(DiskError) {
            for base in other.segments.map(\.baseOffset) {
                var hasAborted = false
                for (from, to) in zip(other.paths(of: base), paths(of: base)).reversed() {
                    hasAborted = hasAborted || to.hasSuffix(".txnindex") && disk.exists(from)
                    if disk.exists(from) { try disk.rename(from, to: to) } else { try disk.remove(to) }
                }
                moved.append(try Segment.open(disk, directory, base, hasAborted: hasAborted, now: now))
            }
            try disk.sync(.directory(directory))
        } catch {
            for segment in moved { segment.close(disk) }
            for path in other.segments.flatMap({ paths(of: $0.baseOffset) }) { try? disk.remove(path) }
            throw error
        }
        segments.insert(contentsOf: moved, at: 0)
        sizeBytes += moved.reduce(0) { $0 + $1.size }
    }

    /// Unlinks a segment that no reader uses.
    func removeSegment(at index: Int) throws(DiskError) {
        syncs.forget(segments[index].log)
        let segment = segments.remove(at: index)
        segment.tail?.discard()
        syncs.directoryChanged()
        for path in paths(of: segment.baseOffset) { try disk.remove(path) }
    }

    func finishRecovery() { sizeBytes = segments.reduce(0) { $0 + $1.size } }

    func close() { for segment in segments { segment.close(disk) } }

    // MARK: - Appending

    func savepoint(of active: Segment) -> Savepoint {
        Savepoint(
            segmentCount: segments.count, active: active.mark, sizeBytes: sizeBytes,
            dirtyFileCount: syncs.fileCount)
    }

    func activeGrew(by byteCount: Int, now: Timestamp) {
        sizeBytes += Int64(byteCount)
        syncs.appended(at: now)
    }

    /// Undoes a failed append. Bytes that cannot be truncated now are truncated before the next append, so that
    /// recovery never finds rejected records among accepted ones.
    func rollBack(to savepoint: Savepoint) {
        syncs.forgetFiles(after: savepoint.dirtyFileCount)
        while segments.count > savepoint.segmentCount { try? removeSegment(at: segments.count - 1) }
        (sizeBytes, hasTrailingBytes) = (savepoint.sizeBytes, true)
        syncs.activeChanged()
        try? active.restore(savepoint.active, disk)
        try? truncateTrailingBytes()
    }

    func truncateTrailingBytes() throws(DiskError) {
        guard hasTrailingBytes else { return }
        // While the tail has bytes, the file is shorter than the segment and must not be extended.
        if try disk.size(active.log) >= active.size {
            try disk.truncate(active.log, to: active.size)
            active.reservedUpTo = 0
        }
        hasTrailingBytes = false
    }

    /// Writes all that the active segment holds in memory, for the next fsync.
    func sealActive() throws(DiskError) {
        try active.seal(disk)
        active.releaseMemory()
        for file in active.files { syncs.add(file) }
    }

    func flushActiveIndexes() throws(DiskError) {
        if try active.index.flush(disk) { syncs.directoryChanged() }
        if try active.times.flush(disk) { syncs.directoryChanged() }
        if try active.flushAborted(disk) { syncs.directoryChanged() }
        for file in active.indexes.files { syncs.add(file) }
        active.indexes.releaseFlushedEntries()
    }

    /// Starts a new segment, which replaces the active one if that is empty.
    /// - Parameter leavingGap: the last batch ends before `offset`, which the manifest would report as a loss.
    /// - Parameter sealed: runs before the new segment exists.
    func roll(at offset: Offset, leavingGap: Bool, now: Timestamp, sealed: () throws(DiskError) -> Void)
        throws(DiskError)
    {
        if leavingGap { try manifest.discard() }
        if active.size > 0 {
            if hasManifest, segments.count == 1, !leavingGap { try manifest.begin(at: active.baseOffset) }
            try sealActive()
            try sealed()
            try createSegment(at: offset, now: now)
        } else if active.baseOffset != offset {
            try createSegment(at: offset, now: now)
            try removeSegment(at: segments.count - 2)
        }
    }

    /// Writes the manifest if it has changed. The next fsync makes it durable.
    func updateManifest(force: Bool = false) throws(DiskError) {
        if hasManifest { try manifest.update(segments, replacement: replacement?.entry, syncs, force: force) }
    }

    /// The same, without visiting the older segments if there were only appends and rolls.
    func extendManifest() throws(DiskError) {
        if try !manifest.extend(segments, replacement: replacement?.entry, syncs) { try updateManifest() }
    }

    // MARK: - Truncation and deletion

    /// Deletes the segments from `index` on.
    /// - Parameter offset: where a new active segment starts. Nil keeps the one before `index` active.
    /// - Parameter syncingAbove: the deletion of each later segment is made durable before the next.
    func deleteSegments(
        from index: Int, restartingAt offset: Offset?, syncingAbove: Offset = Offset(.max), now: Timestamp,
        removal: Timestamp
    )
        throws(DiskError)
    {
        // Created first, so that a full disk cannot leave the log without an active segment.
        let next = directory + "/next-segment.tmp"
        if offset != nil {
            try freeingSpace { () throws(DiskError) in
                disk.close(
                    try disk.waitingForDescriptors { () throws(DiskError) in try disk.open(next, .create) })
            }
        }
        for segment in segments[index...].reversed() {
            try delete(segment, removal: removal)
            if segment.baseOffset > syncingAbove { try disk.sync(.directory(directory)) }
        }
        let obsolete = index..<segments.count
        if let offset {
            do throws(DiskError) {
                try freeingSpace { () throws(DiskError) in
                    try disk.rename(next, to: LogPaths.file(directory, offset, ".log"))
                }
            } catch {
                // The log has no active segment now, and only recovery can give it one.
                throw DiskError(.offline, error.operation, error.path, detail: "\(error)")
            }

            try disk.waitingForDescriptors { () throws(DiskError) in try createSegment(at: offset, now: now) }
        }
        segments.removeSubrange(obsolete)
        hasTrailingBytes = false
    }

    func truncateActive(to position: Int64) throws(DiskError) {
        let segment = active
        try segment.tail?.flush()
        try disk.truncate(segment.log, to: position)
        sizeBytes -= segment.size - position
        if position < segment.size { segment.wasCut = true }
        (segment.size, segment.reservedUpTo) = (position, 0)
    }

    func deleteFirst(removal: Timestamp) throws(DiskError) -> Segment {
        try delete(segments[0], removal: removal)
        return segments.removeFirst()
    }

    /// Renames the files, which stay readable for responses in progress until `removal`. On a full disk, it
    /// unlinks them at once.
    private func delete(_ segment: Segment, removal: Timestamp) throws(DiskError) {
        var renamed: [String] = []
        for path in paths(of: segment.baseOffset) {
            do {
                try disk.rename(path, to: path + LogPaths.deleted)
                renamed.append(path + LogPaths.deleted)
            } catch  where error.reason == .noSpace {
                // The indexes go first: one without its segment would look like a loss.
                for path in paths(of: segment.baseOffset).reversed() + renamed { try disk.remove(path) }
                return forget(segment)
            } catch {
                guard error.reason == .notFound else { throw error }
            }
        }
        deleted.append((renamed, removal))
        forget(segment)
    }

    private func forget(_ segment: Segment) {
        segment.tail?.discard()
        sizeBytes -= segment.size
        for file in segment.files { syncs.forget(file) }
        syncs.directoryChanged()
    }

    /// Runs a step of a deletion. If the disk is full, frees what is at hand and repeats it.
    func freeingSpace(_ step: () throws(DiskError) -> Void) throws(DiskError) {
        do { try step() } catch {
            guard error.reason == .noSpace else { throw error }
            try removeDeletedFiles { _ in true }
            disk.reclaim(.max)
            try space?.releaseReserve()
            // A file system may reuse blocks only after it has committed their release.
            try disk.sync(.directory(directory))
            try step()
        }
    }

    var nextFileRemoval: Timestamp? { deleted.first?.due }

    func removeDeletedFiles(while isDue: (Timestamp) -> Bool) throws(DiskError) {
        while let first = deleted.first, isDue(first.due) {
            for path in first.paths { try disk.remove(path) }
            deleted.removeFirst()
        }
    }

    /// The segment, and then its indexes.
    private func paths(of baseOffset: Offset) -> [String] {
        [".log", ".index", ".timeindex", ".txnindex"].map { LogPaths.file(directory, baseOffset, $0) }
    }

    // MARK: - Compaction

    /// Names the compacted segment after the range that it replaces, so that recovery can finish the job.
    /// - Returns: false if one of the old segments has changed or is gone.
    /// - Parameter split: where the new segment ends, if a second one has the remaining batches.
    func prepareReplacement(of old: ArraySlice<SegmentView>, by new: Segment, splitAt split: Offset? = nil)
        throws(DiskError) -> Bool
    {
        guard let first = old.first, let last = old.last, range(of: old) != nil else { return false }
        let path = LogPaths.compacted(directory, first.baseOffset..<(split ?? last.endOffset))
        try disk.rename(first.path + LogPaths.cleaned, to: path)
        replacement = (path, try SegmentManifest.Entry(new, end: split ?? last.endOffset, disk))
        try updateManifest(force: true)
        return true
    }

    func cancelReplacement() throws(DiskError) {
        if let path = replacement?.path { try disk.remove(path) }
        replacement = nil
    }

    /// Call once the prepared name is durable. After an error the old segments remain.
    @_optimize(none)
    func replace(_ old: ArraySlice<SegmentView>, now: Timestamp, removal: Timestamp) throws(DiskError) -> Bool
    {
        guard let first = old.first, let (compacted, entry) = replacement, let range = range(of: old) else {
            return false
        }
        replacement = nil
        let oldPaths = old.flatMap { paths(of: $0.baseOffset) }.filter(disk.exists)
        let isSplit = entry.endOffset != old.last?.endOffset
        var done: [(from: String, to: String)] = []
        func rename(_ from: String, to: String) throws(DiskError) {
            try disk.rename(from, to: to)
            done.append((from, to))
        }
        func placeIndexes(at base: Offset) throws(DiskError) {
            for path in paths(of: base).dropFirst() where disk.exists(path + LogPaths.cleaned) {
                try rename(path + LogPaths.cleaned, to: path)
            }
        }
        var new: [Segment] = []
        do throws(DiskError) {
            for path in oldPaths { try rename(path, to: path + LogPaths.deleted) }
            if isSplit {
                let path = paths(of: entry.endOffset)[0]
                try rename(path + LogPaths.split, to: path)
                try placeIndexes(at: entry.endOffset)
                try disk.sync(.directory(directory))
            }
            try placeIndexes(at: first.baseOffset)
            try rename(compacted, to: first.path)
            for base in [first.baseOffset] + (isSplit ? [entry.endOffset] : []) {
                let hasAborted = done.contains { $0.to == paths(of: base).last }
                new.append(try Segment.open(disk, directory, base, hasAborted: hasAborted, now: now))
            }
        } catch {
            for segment in new { segment.close(disk) }
            for (from, to) in done.reversed() { try? disk.rename(to, to: from) }
            throw error
        }
        deleted.append((oldPaths.map { $0 + LogPaths.deleted }, removal))
        for segment in segments[range] { forget(segment) }
        segments.replaceSubrange(range, with: new)
        sizeBytes += new.reduce(0) { $0 + $1.size }
        return true
    }

    private func range(of old: ArraySlice<SegmentView>) -> Range<Int>? {
        guard let start = segments.firstIndex(where: { $0.baseOffset == old.first?.baseOffset }),
            start + old.count < segments.count,
            zip(segments[start...], old).allSatisfy({ $0.log == $1.log && $0.size == $1.size })
        else { return nil }
        return start..<start + old.count
    }
}
