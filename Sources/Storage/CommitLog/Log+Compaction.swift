import Ports
import Vocabulary

/// Compaction as the log sees it: a segment that takes the place of an older one.
extension Log {
    /// Gives what compaction made of some segments a name that says whose place it takes. Should the log be cut before it does, the name goes.
    /// - Returns: false when one of them is gone, or another one by now.
    func announce(_ old: ArraySlice<SegmentView>, as fresh: Segment) throws(DiskError) -> Bool {
        guard let first = old.first, let last = old.last, place(of: old) != nil else { return false }
        let path = LogPaths.compacted(directory, first.baseOffset..<last.endOffset)
        try disk.rename(LogPaths.file(directory, first.baseOffset, ".log") + LogPaths.cleaned, to: path)
        announcedCompaction = (path, try .init(fresh, end: last.endOffset, disk))
        try updateManifest(force: true)
        return true
    }

    /// The log is cut: what was compacted of it may be of another history.
    func dropAnnounced() throws(DiskError) {
        if let path = announcedCompaction?.path { try disk.remove(path) }
        announcedCompaction = nil
    }

    private func place(of old: ArraySlice<SegmentView>) -> Range<Int>? {
        guard let first = old.first, let start = segments.firstIndex(where: { $0.baseOffset == first.baseOffset }), start + old.count < segments.count,
            zip(segments[start...], old).allSatisfy({ $0.log == $1.log && $0.size == $1.size })
        else { return nil }
        return start..<start + old.count
    }

    /// Puts what was announced in their place; its name is on the disk. An error leaves the old ones where they were.
    @_optimize(none)
    func replace(_ old: ArraySlice<SegmentView>, now: Timestamp) throws(DiskError) -> Bool {
        guard let first = old.first, let compacted = announcedCompaction?.path, let place = place(of: old) else { return false }
        announcedCompaction = nil
        var renamed: [(from: String, to: String)] = []
        func rename(_ from: String, _ to: String) throws(DiskError) {
            try disk.rename(from, to: to)
            renamed.append((from, to))
        }
        let fresh: Segment
        do throws(DiskError) {
            for segment in old {
                for suffix in [".log", ".index", ".timeindex", ".txnindex"] {
                    let path = LogPaths.file(directory, segment.baseOffset, suffix)
                    if disk.exists(path) { try rename(path, path + LogPaths.deleted) }
                }
            }
            for suffix in [".index", ".timeindex", ".txnindex"] {
                let path = LogPaths.file(directory, first.baseOffset, suffix)
                if disk.exists(path + LogPaths.cleaned) { try rename(path + LogPaths.cleaned, path) }
            }
            try rename(compacted, LogPaths.file(directory, first.baseOffset, ".log"))
            let hasAborted = disk.exists(LogPaths.file(directory, first.baseOffset, ".txnindex"))
            fresh = try Segment.open(disk, directory, first.baseOffset, hasAborted: hasAborted, now: now)
        } catch {
            for (from, to) in renamed.reversed() { try? disk.rename(to, to: from) }
            throw error
        }
        let deleted = renamed.map(\.to).filter { $0.hasSuffix(LogPaths.deleted) }
        for (index, segment) in segments[place].enumerated() { noteDeleted(segment, index == 0 ? deleted : [], now: now) }
        segments.replaceSubrange(place, with: [fresh])
        sizeBytes += fresh.size
        unreadableBatches.removeAll { first.baseOffset < $0.upperBound && $0.upperBound <= old[old.endIndex - 1].endOffset }
        show(afterRewrite: true)
        return true
    }
}
