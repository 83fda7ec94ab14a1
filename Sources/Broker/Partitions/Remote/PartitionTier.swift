package import CommitLog
package import Metadata
package import Vocabulary

/// What tiered storage may do with a replica.
package struct PartitionTier {
    fileprivate let partition: Partition

    package var state: TierState { partition.withState { $0.tier } }

    package var log: RemoteLogState? { state.log }
    package var isTiered: Bool { state.isTiered }
    package var isRestoring: Bool { partition.withState { $0.tier.isRestoring && !$0.isOffline } }

    /// The first offset that consumers can read, wherever it is stored.
    package var logStart: Offset {
        partition.withReader { $0.tier.logStart(local: $1?.startOffset ?? 0) }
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

    package func update(_ log: RemoteLogState?, _ reupload: Reupload?, on broker: BrokerID) {
        partition.withState {
            if let log { checkChange(to: log, in: $0) }
            ($0.tier.isReuploading, $0.tier.wasInSyncSinceReset) = (
                reupload != nil, reupload?.starts[broker] != nil
            )
            $0.tier.log = log
        }
    }

    private func checkChange(to new: RemoteLogState, in replica: borrowing ReplicaState) {
        new.checkInvariants()
        let (old, highWatermark) = (replica.tier.log ?? RemoteLogState(), replica.highWatermark)
        invariant(
            old.start <= new.start,
            "the log start of \(partition.id) moves back from \(old.start) to \(new.start)")
        // Only a leader's own upload is comparable: a follower may lag, and an earlier leader may have known more.
        guard replica.isLeader, let manifest = new.manifest, manifest.name != old.manifest?.name,
            manifest.name.leaderEpoch == replica.leaderEpoch, !Canary.acceptsDeposedUploads.isChosen
        else { return }
        invariant(
            new.end <= highWatermark,
            "\(partition.id) is uploaded up to \(new.end), past its high watermark \(highWatermark)")
        // The backup of a compacted log is replaced as a whole.
        guard !manifest.isBackup, old.manifest?.isBackup == false else { return }
        invariant(
            old.end <= new.end && old.evictableEnd <= new.evictableEnd,
            "an upload of \(partition.id) moves its ends back from \(old.evictableEnd) and \(old.end) to \(new.evictableEnd) and \(new.end)"
        )
    }

    /// A compaction that has begun still finishes.
    package func holdCompaction(_ holds: Bool) {
        partition.withState { $0.tier.holdsCompaction = holds }
    }

    /// While the bucket may be lost, the local records may be the only copy.
    package func holdEviction(_ holds: Bool) { partition.withState { $0.tier.holdsEviction = holds } }

    /// Whether the leader epoch of the last upload proves that the local records up to it are the committed ones.
    package var matchesUploads: Bool {
        guard let manifest = log?.manifest, let history = partition.reader?.history else { return false }
        return history.epoch(at: min(history.endOffset, manifest.end) + -1) == manifest.lastEpoch
    }

    /// Keeps the records that a restore point has yet to upload.
    package func holdRetention() { partition.withState { $0.tier.retentionHold.isHeld = true } }

    /// - Returns: whether retention has waited.
    package func releaseRetention() -> Bool {
        partition.withState { exchange(&$0.tier.retentionHold, with: (false, false)).hasWaited }
    }

    /// Whether retention must wait. A full disk does not.
    package func defersRetention() -> Bool {
        partition.disk.standing != .full
            && partition.withState { state in
                state.tier.retentionHold.hasWaited = state.tier.retentionHold.isHeld
                return state.tier.retentionHold.isHeld
            }
    }

    /// A follower applies its own local retention, so that a new replica which leads does not empty the others.
    /// That needs the certainty that its records before the leader's start are the committed ones.
    /// - Parameter isChecked: the leader has the last record of this log, and has found no divergence.
    package func noteLeaderStart(_ start: Offset, isChecked: Bool = false) {
        let matches = isChecked || matchesUploads
        partition.withReader { state, reader in
            if start <= state.tier.log?.start ?? 0 { state.tier.leaderStart = 0 }
            let election = max(
                state.membership.uncleanEpoch ?? .unknown, state.membership.unverifiedEpoch ?? .unknown)
            guard state.tier.hasRemoteRecords, start > state.tier.log?.start ?? 0,
                reader?.endOffset ?? 0 >= start,
                matches || state.tier.wasInSyncSinceReset
                    || state.highWatermark >= start
                        && (state.membership.isInSync
                            || reader?.history.latestEpoch ?? .unknown >= election)
            else { return }
            state.tier.leaderStart = start
        }
    }

    package func markStartChecked() { partition.withState { $0.tier.isStartChecked = true } }

    // MARK: - Blocking

    /// How far the local copy may be deleted now.
    /// - Returns: also how far it could go if everything were uploaded.
    package func evictionEnd(at time: Timestamp, latestTime: Timestamp, history: ClockHistory)
        throws(Partition.Failure) -> (
            end: Offset, wanted: Offset
        )
    {
        let state = state
        return try partition.withLog { log, highWatermark throws(LogError) in
            let deleted = min(state.log?.start ?? 0, highWatermark)
            guard state.isTiered, log.config.tiering?.downloads != true else { return (deleted, 0) }
            let limit =
                Canary.evictsBeforeUpload.isChosen
                ? highWatermark : min(state.log?.evictableEnd ?? 0, highWatermark)
            // Only a local retention takes a timestamp in the future for expired.
            let latestTime = log.config.evictsUploadedRecords ? latestTime : Timestamp(milliseconds: .max / 2)
            let end = try log.evictionEnd(now: time, latestTime: latestTime, upTo: limit, history: history)
            let keepsAll = state.holdsEviction || log.config.tiering?.isDefaultBackup == true
            return (
                keepsAll ? deleted : max(deleted, end),
                try log.evictionEnd(now: time, latestTime: latestTime, upTo: highWatermark, history: history)
            )
        }
    }

    package func evict(before offset: Offset, now: Timestamp) throws(Partition.Failure) -> [DeletedSegment] {
        try partition.withLog { log, highWatermark throws(LogError) in
            // The config and the remote log may have changed since the offset was chosen and checkpointed.
            let limit = log.config.tiering?.downloads == true ? self.log?.start : self.log?.evictableEnd
            let end = Canary.evictsBeforeUpload.isChosen ? offset : min(offset, limit ?? 0)
            let oldStart: Offset = log.startOffset
            let deleted = end <= highWatermark && !isRestoring ? try log.evict(before: end, now: now) : []
            invariant(
                log.startOffset <= max(oldStart, min(limit ?? 0, highWatermark))
                    || Canary.evictsBeforeUpload.isChosen,
                "\(partition.id) is evicted up to \(log.startOffset), past its evictable end \(limit ?? 0) or its high watermark \(highWatermark)"
            )
            if log.startOffset < offset { try log.cancelEviction() }
            return deleted
        }
    }

    /// What the total retention would delete of the local segments alone.
    package func localExpiry(at time: Timestamp, history: ClockHistory) throws(Partition.Failure) -> (
        byTime: LogExpiry?, bySize: Offset?
    ) {
        try partition.withLog { log, highWatermark throws(LogError) in
            (
                try log.expiry(now: time, highWatermark: highWatermark, history: history),
                log.excessEnd(highWatermark: highWatermark)
            )
        }
    }

    // MARK: - Downloading evicted records

    /// How many offsets this replica, or the leader that it last heard from, has only in the bucket. It is -1 while
    /// the replica also lacks the newest of them, as after a restore.
    package var evictedCount: Int64 {
        partition.withReader { state, reader in
            guard !state.tier.isRestoring,
                reader?.endOffset ?? -1 >= state.tier.log?.requiredEnd ?? 0
            else { return -1 }
            guard state.tier.hasRemoteRecords, let start = state.tier.log?.start else { return 0 }
            let leaderStart = state.isLeader ? 0 : state.tier.leaderStart
            return max(0, max(reader?.startOffset ?? 0, leaderStart) - start)
        }
    }

    /// Whether the local log lacks records of the partition.
    package var needsRemoteRecords: Bool { evictedCount != 0 }

    /// Blocks.
    package func lacksSegmentFile() throws(Partition.Failure) -> Bool {
        try partition.withLog { log, _ in log.lacksSegmentFile }
    }

    /// Blocks.
    package func firstSegment() throws(Partition.Failure) -> (Offset, LogConfig) {
        try partition.withLog { log, _ in (log.firstSegmentOffset, log.config) }
    }

    /// Blocks.
    package func verifyHiddenBatches(from start: Offset, expected: [(epoch: LeaderEpoch, start: Offset)])
        throws(Partition.Failure)
    {
        try partition.withLog { log, _ throws(LogError) in
            guard !isRestoring else { throw .stale }
            try log.verifyHiddenBatches(from: start, expected: expected)
        }
    }

    /// Blocks.
    /// - Returns: the loops to wake.
    package func extendBackwards(_ body: (Log) throws(LogError) -> Void) throws(Partition.Failure) -> UInt64 {
        try partition.withLog { log, _ throws(LogError) in
            guard !isRestoring, log.config.tiering != nil else { throw .stale }
            try body(log)
            return partition.withState { state in
                let synced = state.filesSynced(upTo: min(log.syncedOffset, log.endOffset))
                return synced.wake | state.startMoved(to: log.startOffset)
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

    /// Like a follower, it saves the records if there is space for them.
    /// - Parameter mustSave: no election has given them up, so they stay if they cannot be saved.
    /// - Returns: why they were not saved.
    package func saveAndTruncate(to offset: Offset, mustSave: Bool, in epoch: LeaderEpoch, now: Timestamp)
        throws(Partition.Failure) -> LogError?
    {
        var failure: LogError?
        try restoring(in: epoch) { log throws(LogError) in
            do throws(LogError) {
                _ = try SavedTailWriter(log).save(from: offset, mayBeAcknowledged: true, now: now)
            } catch {
                if mustSave {
                    throw .unfitting("cannot save records that the bucket may have lost: \(error)")
                }
                failure = error
            }
            try log.truncate(to: offset, now: now)
        }
        return failure
    }

    package func appendRestored(
        _ batches: [UInt8], spansStart: Bool, times: AppendTimes?, in epoch: LeaderEpoch, now: Timestamp
    )
        throws(Partition.Failure)
    {
        try restoring(in: epoch) { log throws(LogError) in
            if spansStart {
                try log.restart(at: log.endOffset, with: batches, times: times, now: now)
            } else {
                _ = try log.appendAsFollower(batches, times: times, now: now)
            }
        }
    }

    /// The next `become` decides again whether the replica may lead.
    package func endRestore(in epoch: LeaderEpoch) {
        partition.withReader { state, reader in
            guard state.tier.isRestoring, state.leaderEpoch == epoch,
                let end = reader?.endOffset
            else { return }
            state.tier.isRestoring = false
            // Nothing waits at a replica without a leader.
            _ = state.follow(highWatermark: state.tier.log?.requiredEnd ?? 0, logEnd: end)
        }
    }

    private func restoring(in epoch: LeaderEpoch, _ body: (Log) throws(LogError) -> Void) throws(Partition
        .Failure)
    {
        try partition.withLog { log, _ throws(LogError) in
            guard isRestoring, partition.leaderEpoch == epoch else { throw .stale }
            let end = log.endOffset
            defer {
                partition.withState { state in
                    state.endMoved(from: end, of: log)
                    _ = state.startMoved(to: log.startOffset)
                }
            }
            try body(log)
        }
    }
}

extension Partition {
    package var tier: PartitionTier { PartitionTier(partition: self) }
}
