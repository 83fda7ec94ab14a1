package import CommitLog
package import Metadata
import Synchronization
package import Vocabulary

/// What tiered storage may do with a replica.
package struct PartitionTier {
    fileprivate let partition: Partition

    package var state: TierState { partition.standing.withLock { $0.tier } }

    package var log: RemoteLogState? { state.log }
    package var isTiered: Bool { state.isTiered }
    package var isRestoring: Bool { partition.standing.withLock { $0.tier.isRestoring && $0.reader != nil } }

    /// The first offset that consumers can read, wherever it is stored.
    package var logStart: Offset {
        partition.standing.withLock { $0.tier.logStart(local: $0.reader?.startOffset ?? 0) }
    }

    /// The committed bytes that are not uploaded, as an estimate.
    package var lagBytes: Int64 {
        guard let reader = partition.reader else { return 0 }
        return Int64(
            reader.byteCount(from: max(log?.end ?? 0, reader.startOffset), bound: partition.highWatermark))
    }

    /// The local log has records that the metadata says are deleted.
    package var needsTrim: Bool {
        min(log?.start ?? 0, partition.highWatermark) > partition.reader?.startOffset ?? Offset(.max)
    }

    package func update(_ log: RemoteLogState?) { partition.standing.withLock { $0.tier.log = log } }

    /// A compaction that has begun still finishes.
    package func holdCompaction(_ holds: Bool) {
        partition.standing.withLock { $0.tier.holdsCompaction = holds }
    }

    /// While the bucket may be lost, the local records may be the only copy.
    package func holdEviction(_ holds: Bool) { partition.standing.withLock { $0.tier.holdsEviction = holds } }

    /// Whether the leader epoch of the last upload proves that the local records up to it are the committed ones.
    package var matchesUploads: Bool {
        guard let manifest = log?.manifest, let history = partition.reader?.history else { return false }
        return history.epoch(at: min(history.endOffset, manifest.end) + -1) == manifest.lastEpoch
    }

    /// A follower applies its own local retention, so that a new replica which leads does not empty the others.
    /// That needs the certainty that its records before the leader's start are the committed ones.
    package func noteLeaderStart(_ start: Offset) {
        let matches = matchesUploads
        partition.standing.withLock { standing in
            if start <= standing.tier.log?.start ?? 0 { standing.tier.leaderStart = 0 }
            guard standing.tier.hasRemoteRecords, start > standing.tier.log?.start ?? 0,
                standing.reader?.endOffset ?? 0 >= start,
                matches
                    || standing.highWatermark >= start
                        && (standing.isInSync
                            || standing.uncleanEpoch == nil && standing.unverifiedEpoch == nil)
            else { return }
            standing.tier.leaderStart = start
        }
    }

    // MARK: - Blocking

    /// How far the local copy may be deleted now.
    /// - Returns: also how far it could go if everything were uploaded.
    package func evictionEnd(at time: Timestamp, latestTime: Timestamp) throws(Partition.Failure) -> (
        end: Offset, wanted: Offset
    ) {
        let state = state
        return try partition.withLog { log, highWatermark throws(LogError) in
            let deleted = min(state.log?.start ?? 0, highWatermark)
            guard state.isTiered, log.config.tiering?.downloads != true else { return (deleted, 0) }
            let limit =
                Canary.evictsBeforeUpload.isChosen
                ? highWatermark : min(state.log?.evictableEnd ?? 0, highWatermark)
            let end = try log.evictionEnd(now: time, latestTime: latestTime, upTo: limit)
            return (
                state.holdsEviction ? deleted : max(deleted, end),
                try log.evictionEnd(now: time, latestTime: latestTime, upTo: highWatermark)
            )
        }
    }

    package func evict(before offset: Offset, now: Timestamp) throws(Partition.Failure) -> [DeletedSegment] {
        try partition.withLog { log, highWatermark throws(LogError) in
            // The config may have changed since the offset was chosen.
            let end = log.config.tiering?.downloads == true ? min(offset, self.log?.start ?? 0) : offset
            return end <= highWatermark && !isRestoring ? try log.evict(before: end, now: now) : []
        }
    }

    /// What the total retention would delete of the local segments alone.
    package func localExpiry(at time: Timestamp) throws(Partition.Failure) -> (
        byTime: LogExpiry?, bySize: Offset?
    ) {
        try partition.withLog { log, highWatermark throws(LogError) in
            (
                try log.expiry(now: time, highWatermark: highWatermark),
                log.excessEnd(highWatermark: highWatermark)
            )
        }
    }

    // MARK: - Downloading evicted records

    /// How many offsets this replica, or the leader that it last heard from, has only in the bucket. It is -1 while
    /// the replica also lacks the newest of them, as after a restore.
    package var evictedCount: Int64 {
        partition.standing.withLock { standing in
            guard !standing.tier.isRestoring,
                standing.reader?.endOffset ?? -1 >= standing.tier.log?.requiredEnd ?? 0
            else { return -1 }
            guard standing.tier.hasRemoteRecords, let start = standing.tier.log?.start else { return 0 }
            let leaderStart = standing.role == .leader ? 0 : standing.tier.leaderStart
            return max(0, max(standing.reader?.startOffset ?? 0, leaderStart) - start)
        }
    }

    /// Blocks.
    package func lacksSegmentFile() throws(Partition.Failure) -> Bool {
        try partition.withLog { log, _ in log.lacksSegmentFile }
    }

    /// Blocks.
    package func firstSegment() throws(Partition.Failure) -> (Offset, LogConfig) {
        try partition.withLog { log, _ in (log.firstSegmentOffset, log.config) }
    }

    /// Blocks.
    /// - Returns: the loops to wake.
    package func extendBackwards(_ body: (Log) throws(LogError) -> Void) throws(Partition.Failure) -> UInt64 {
        try partition.withLog { log, _ throws(LogError) in
            guard !isRestoring, log.config.tiering?.downloads == true else { throw .stale }
            try body(log)
            return partition.standing.withLock { standing in
                standing.durable.filesSynced(upTo: min(log.syncedOffset, log.endOffset))
                return standing.durableMoved() | standing.startMoved(to: log.startOffset)
            }
        }
    }

    // MARK: - Restoring an elected replica

    /// Empties the log.
    /// - Parameter compactedEnd: replicas that end before it may have missed tombstones.
    package func beginRestore(
        after producers: ProducerTracker, compactedEnd: Offset?, in epoch: LeaderEpoch, now: Timestamp
    ) throws(Partition.Failure) {
        try restoring(in: epoch) { log throws(LogError) in
            try log.resume(after: producers, now: now)
            guard let compactedEnd else { return }
            try log.beginCopy(
                of: RemovalHistory.Source(broker: .none, mark: .init(offset: compactedEnd)),
                at: producers.offset, stores: true, now: now)
        }
    }

    package func appendRestored(_ batches: [UInt8], spansStart: Bool, in epoch: LeaderEpoch, now: Timestamp)
        throws(Partition.Failure)
    {
        try restoring(in: epoch) { log throws(LogError) in
            if spansStart {
                try log.restart(at: log.endOffset, with: batches, now: now)
            } else {
                _ = try log.appendAsFollower(batches, now: now)
            }
        }
    }

    /// The next `become` decides again whether the replica may lead.
    package func endRestore(in epoch: LeaderEpoch) {
        partition.standing.withLock { standing in
            guard standing.tier.isRestoring, standing.leaderEpoch == epoch,
                let end = standing.reader?.endOffset
            else { return }
            standing.tier.isRestoring = false
            // Nothing waits at a replica without a leader.
            _ = standing.follow(highWatermark: standing.tier.log?.requiredEnd ?? 0, logEnd: end)
        }
    }

    private func restoring(in epoch: LeaderEpoch, _ body: (Log) throws(LogError) -> Void) throws(Partition
        .Failure)
    {
        try partition.withLog { log, _ throws(LogError) in
            guard isRestoring, partition.leaderEpoch == epoch else { throw .stale }
            let end = log.endOffset
            defer {
                partition.standing.withLock { standing in
                    standing.endMoved(from: end, of: log)
                    _ = standing.startMoved(to: log.startOffset)
                }
            }
            try body(log)
        }
    }
}

extension Partition {
    package var tier: PartitionTier { PartitionTier(partition: self) }
}
