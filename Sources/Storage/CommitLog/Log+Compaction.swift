import Ports
package import Vocabulary

/// Compaction as the log sees it: what may be compacted, and a segment that takes the place of an older one.
extension Log {
    /// What a round of compaction goes by.
    package struct CompactionPlan: Sendable {
        let segments: [SegmentView]
        /// Of these segments and later ones: a transaction may end behind them.
        let abortedIndexes: [AbortedIndex]
        /// Records from there on have not been compared with what came after them.
        package let dirtyFrom: Offset
        /// The last record of each producer that is remembered: the batch stays, for its sequence numbers.
        let producers: [Int64: Int64]
        let config: LogConfig
        package let dirtyRatio: Double
        let topicPartition: TopicPartition
    }

    package enum CompactionNeed: Sendable {
        case none
        /// There will be something to do once a checkpoint covers it.
        case checkpoint
        case plan(CompactionPlan)
    }

    /// - Parameter settled: the recovery point as it is written down. What the journal may still have to put into its place, nobody else may.
    package func compactionNeed(now: Timestamp, highWatermark: Offset, settled: Offset) throws(LogError) -> CompactionNeed {
        guard config.cleanupCompact else { return .none }
        if config.minCompactionLagMs > 0 || config.maxCompactionLagMs < .max {
            for segment in segments.dropLast() { try loadTimes(of: segment) }
        }
        // Nobody knows yet what will count of what comes behind.
        let stable = reader.lastStableOffset(highWatermark: highWatermark)
        let oldEnough = now.milliseconds.subtracting(config.minCompactionLagMs)
        let closed = segments.indices.dropLast().prefix { index in
            endOffset(ofSegment: index) <= stable
                && (config.minCompactionLagMs == 0 || segments[index].areTimesKnown && segments[index].maxTimestamp <= oldEnough)
        }
        if let plan = plan(closed.prefix { endOffset(ofSegment: $0) <= settled }, now: now) { return .plan(plan) }
        return plan(closed, now: now) == nil ? .none : .checkpoint
    }

    private func plan(_ closed: Range<Int>, now: Timestamp) -> CompactionPlan? {
        let dirty = closed.drop { endOffset(ofSegment: $0) <= compactedUpTo }
        guard let first = dirty.first else { return nil }
        let dirtyBytes = dirty.reduce(Int64(0)) { $0 + segments[$1].size }
        let allBytes = closed.reduce(Int64(0)) { $0 + segments[$1].size }
        let ratio = allBytes == 0 ? 0 : Double(dirtyBytes) / Double(allBytes)
        let isOverdue = config.maxCompactionLagMs < .max && segments[first].maxTimestamp >= 0
            && segments[first].maxTimestamp < now.milliseconds.subtracting(config.maxCompactionLagMs)
        guard isOverdue || ratio >= config.minCleanableDirtyRatio, dirtyBytes > 0 else { return nil }
        return CompactionPlan(
            segments: closed.map { segments[$0].view(endOffset: endOffset(ofSegment: $0)) },
            abortedIndexes: segments.map(\.aborted).filter { $0.count > 0 }, dirtyFrom: max(compactedUpTo, segments[first].baseOffset, startOffset),
            producers: producerStates.lastOffsets, config: config, dirtyRatio: ratio, topicPartition: topicPartition)
    }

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
        reader.forgetPlaces()
        show()
        return true
    }

    package func compacted(upTo offset: Offset) { compactedUpTo = max(compactedUpTo, offset) }
}
