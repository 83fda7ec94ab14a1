import Ports
import Vocabulary

/// Decides whether a log needs compaction, and of which segments. Valid until the log changes.
struct CompactionPlanner {
    private let log: Log
    private let segments: SegmentList
    private let highWatermark: Offset
    private let limit: RemovalLimit
    private let now: Timestamp

    init(_ log: Log, highWatermark: Offset, limit: RemovalLimit, now: Timestamp) {
        (self.log, segments, self.highWatermark, self.limit, self.now) = (
            log, log.segments, highWatermark, limit, now
        )
    }

    private var config: LogConfig { log.config }
    private var progress: CompactionProgress { log.compaction.progress }

    /// Whether a repair or a deadline concerns the active segment.
    func mustRoll() throws(LogError) -> Bool {
        let active = segments.active
        if let last = log.compaction.unreadableBatches.last { return last.upperBound > active.baseOffset }
        guard config.cleanupCompact, active.size > 0 else { return false }
        return try age(of: active) > active.rollAfterMs(config)
    }

    func need(settled: Offset) throws(LogError) -> Log.CompactionNeed {
        if let first = log.compaction.unreadableBatches.first,
            let last = log.compaction.unreadableBatches.last
        {
            let affected =
                segments.index(for: first.upperBound + -1)..<segments.index(for: last.upperBound + -1) + 1
            guard segments.endOffset(at: affected.upperBound - 1) <= settled else { return .checkpoint }
            return .plan(plan(.repair, affected))
        }
        guard config.cleanupCompact else { return .none }
        if config.minCompactionLagMs > 0 {
            for segment in segments.dropLast() {
                do { try log.indexes.loadTimes(of: segment, end: segments.endOffset(of: segment)) } catch {
                    throw .disk(error)
                }
            }
        }
        let stable = log.reader.lastStableOffset(highWatermark: highWatermark)
        let closed = segments.indices.dropLast().prefix { index in
            let end = segments.endOffset(at: index)
            if config.minCompactionLagMs == 0 || end <= progress.cleanOffset { return end <= stable }
            // Whatever its timestamp says, no record is younger than the next segment.
            let newest: Int64 = min(segments[index].maxTimestamp, segments[index + 1].createdAt.milliseconds)
            let time: Int64 = limit.history.deletionTime(for: newest, at: now).milliseconds
            return end <= stable && newest <= time.subtracting(config.minCompactionLagMs)
        }
        let ready = closed.prefix { segments.endOffset(at: $0) <= settled }
        if let reason = try reason(toCompact: ready) {
            return .plan(plan(reason, ready))
        }
        return try reason(toCompact: closed) == nil ? .none : .checkpoint
    }

    private func reason(toCompact closed: Range<Int>) throws(LogError)
        -> CompactionPlan.Reason?
    {
        guard let last = closed.last, segments.endOffset(at: last) >= progress.cleanOffset else { return nil }
        if progress.pending.contains(where: { limit.allows($0, now: now) }) { return .deadline }
        let dirty = segments[closed.drop { segments.endOffset(at: $0) <= progress.cleanOffset }].filter {
            $0.size > 0
        }
        if dirty.isEmpty { return nil }
        if progress.isUnfinished { return .deadline }
        if config.maxCompactionLagMs < .max {
            for segment in dirty where try age(of: segment) > config.maxCompactionLagMs {
                return .deadline
            }
        }
        let dirtyBytes: Int64 = dirty.reduce(0) { $0 + $1.size }
        let closedBytes: Int64 = segments[closed].reduce(0) { $0 + $1.size }
        let ratio = Double(dirtyBytes) / Double(closedBytes)
        return ratio >= config.minCleanableDirtyRatio ? .dirtyRatio(ratio) : nil
    }

    /// For how many milliseconds the segment's first record has waited (KIP-354).
    ///
    /// The broker's clock only knows the time since the file was opened. Before that, the record's timestamp counts,
    /// and one that is missing or in the future counts as old, so that restarts never extend a deadline.
    private func age(of segment: Segment) throws(LogError) -> Int64 {
        let openMs = now.milliseconds.subtracting(segment.createdAt.milliseconds)
        // Old records that are being loaded would roll a segment at every call.
        if segment === segments.active, !segment.isReopened { return openMs }
        do throws(DiskError) { try segment.loadFirstTimestamp(segments.disk) } catch { throw .disk(error) }
        let first = segment.firstTimestamp ?? -1
        if first < 0 || first > segment.createdAt.milliseconds {
            return segment.isReopened && !segment.isDated ? .max : openMs
        }
        return now.milliseconds.subtracting(first)
    }

    private func plan(
        _ reason: CompactionPlan.Reason, _ range: Range<Int>
    )
        -> CompactionPlan
    {
        CompactionPlan(
            reason: reason, segments: range.map { segments.view(at: $0) },
            abortedIndexes: segments.compactMap(\.indexes.usedAborted).filter { $0.count > 0 },
            dirtyFrom: max(progress.cleanOffset, log.startOffset),
            producers: log.sequencer.producers.states.mapValues {
                ($0.epoch, $0.lastOffset(committedBelow: highWatermark))
            }, limit: limit,
            config: config,
            topicPartition: log.topicPartition, truncationCount: log.compaction.truncationCount)
    }
}
