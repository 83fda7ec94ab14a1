import Ports
import Records
package import Vocabulary

/// The input of one round of compaction, taken under the log's lock.
package struct CompactionPlan: Sendable {
    /// In rising order of urgency.
    package enum Reason: Comparable, Sendable {
        case dirtyRatio(Double)
        /// `max.compaction.lag.ms` or `delete.retention.ms` has passed, or the last round ran out of memory.
        case deadline
        /// Only rewrite the empty batches that have a codec.
        case repair
    }

    package let reason: Reason
    /// Not empty.
    let segments: [SegmentView]
    /// Of all segments: a transaction may end after the compacted ones.
    let abortedIndexes: [AbortedIndex]
    /// Records from here on have not been compared with earlier ones.
    let dirtyFrom: Offset
    let producers: [Int64: (epoch: Int16, lastOffset: Int64?)]
    let limit: RemovalLimit
    let config: LogConfig
    let topicPartition: TopicPartition
    let truncationCount: Int

    var end: Offset { segments[segments.count - 1].endOffset }
}

/// What the last round left to do. Kept in memory only: after a start the whole log is dirty, and the first round
/// finds the delete horizons in the batches.
struct CompactionProgress {
    /// Each key occurs once below this offset.
    var cleanOffset: Offset = 0
    var isUnfinished: Bool = false
    var pending: [PendingRemoval] = []
}

extension Log {
    package enum CompactionNeed: Sendable {
        case none
        /// There will be a plan once a checkpoint covers the segments.
        case checkpoint
        case plan(CompactionPlan)
    }

    /// Rolls the active segment if a deadline or a repair requires it.
    ///
    /// - Parameter settled: the checkpointed recovery point. The journal may still write to later segments.
    package func compactionNeed(
        now: Timestamp, highWatermark: Offset, settled: Offset, limit: RemovalLimit = .unlimited
    ) throws(LogError) -> CompactionNeed {
        unreadableBatches.removeAll { $0.upperBound <= segments[0].baseOffset }
        if let first = unreadableBatches.first, let last = unreadableBatches.last {
            if last.upperBound > active.baseOffset { try rollNow(now) }
            let affected =
                segmentIndex(for: first.upperBound + -1)..<segmentIndex(for: last.upperBound + -1) + 1
            guard endOffset(ofSegment: affected.upperBound - 1) <= settled else { return .checkpoint }
            return .plan(plan(.repair, affected, limit, highWatermark))
        }
        guard config.cleanupCompact else { return .none }
        if active.size > 0, try age(of: active, now: now) > rollAfterMs(active) { try rollNow(now) }
        if config.minCompactionLagMs > 0 {
            for segment in segments.dropLast() { try loadTimes(of: segment) }
        }
        let stable = reader.lastStableOffset(highWatermark: highWatermark)
        let oldEnough = now.milliseconds.subtracting(config.minCompactionLagMs)
        let closed = segments.indices.dropLast().prefix { index in
            let end = endOffset(ofSegment: index)
            if config.minCompactionLagMs == 0 || end <= compaction.cleanOffset { return end <= stable }
            // Whatever its timestamp says, no record is younger than the next segment.
            return end <= stable
                && min(segments[index].maxTimestamp, segments[index + 1].createdAt.milliseconds) <= oldEnough
        }
        let ready = closed.prefix { endOffset(ofSegment: $0) <= settled }
        if let reason = try reason(toCompact: ready, limit, now: now) {
            return .plan(plan(reason, ready, limit, highWatermark))
        }
        return try reason(toCompact: closed, limit, now: now) == nil ? .none : .checkpoint
    }

    /// Whether an expired tombstone or marker waits for another replica.
    package func isRemovalBlocked(by limit: RemovalLimit, now: Timestamp) -> Bool {
        compaction.pending.contains { $0.horizon <= now.milliseconds && !limit.allows($0, now: now) }
    }

    private func reason(toCompact closed: Range<Int>, _ limit: RemovalLimit, now: Timestamp) throws(LogError)
        -> CompactionPlan.Reason?
    {
        guard let last = closed.last, endOffset(ofSegment: last) >= compaction.cleanOffset else { return nil }
        if compaction.pending.contains(where: { limit.allows($0, now: now) }) { return .deadline }
        let dirty = segments[closed.drop { endOffset(ofSegment: $0) <= compaction.cleanOffset }].filter {
            $0.size > 0
        }
        if dirty.isEmpty { return nil }
        if compaction.isUnfinished { return .deadline }
        if config.maxCompactionLagMs < .max {
            for segment in dirty where try age(of: segment, now: now) > config.maxCompactionLagMs {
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
    private func age(of segment: Segment, now: Timestamp) throws(LogError) -> Int64 {
        let openMs = now.milliseconds.subtracting(segment.createdAt.milliseconds)
        // Old records that are being loaded would roll a segment at every call.
        if segment === active, !segment.isReopened { return openMs }
        do throws(DiskError) { try segment.loadFirstTimestamp(disk) } catch { throw .disk(error) }
        let first = segment.firstTimestamp ?? -1
        if first < 0 || first > segment.createdAt.milliseconds { return segment.isReopened ? .max : openMs }
        return now.milliseconds.subtracting(first)
    }

    private func plan(
        _ reason: CompactionPlan.Reason, _ range: Range<Int>, _ limit: RemovalLimit, _ highWatermark: Offset
    )
        -> CompactionPlan
    {
        CompactionPlan(
            reason: reason, segments: range.map { segments[$0].view(endOffset: endOffset(ofSegment: $0)) },
            abortedIndexes: segments.compactMap(\.indexes.usedAborted).filter { $0.count > 0 },
            dirtyFrom: max(compaction.cleanOffset, startOffset),
            producers: producerStates.states.mapValues {
                ($0.epoch, $0.lastOffset(committedBelow: highWatermark))
            }, limit: limit,
            config: config,
            topicPartition: topicPartition, truncationCount: truncationCount)
    }
}
