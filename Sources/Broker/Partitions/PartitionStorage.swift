package import CommitLog
import Metadata
package import Ports
import Synchronization
package import Vocabulary

/// What other modules may do with a partition's log, apart from appending and reading. Each call waits for a
/// write in progress. For an offline partition, properties are nil or false, and methods throw.
/// A call that needs the files opens a closed log.
package struct PartitionStorage {
    package typealias Failure = Partition.Failure

    /// What retention may delete, apart from segments below the log start offset.
    package struct RetentionScope {
        fileprivate let time: Timestamp
        fileprivate let history: ClockHistory
        fileprivate let expiryEnd: Offset
        fileprivate let appliesPolicy: Bool

        /// - Parameter expiryEnd: `retention.ms` deletes nothing from this offset on.
        /// - Parameter appliesPolicy: false on a follower, which deletes only what its leader has deleted.
        package init(at time: Timestamp, history: ClockHistory, expiryEnd: Offset, appliesPolicy: Bool) {
            self.history = history
            (self.time, self.expiryEnd, self.appliesPolicy) = (time, expiryEnd, appliesPolicy)
        }
    }

    fileprivate let partition: Partition

    package var marks: LogMarks? {
        ifClosed { $0.marks(highWatermark: $1) }
            ?? (try? partition.withLog { LogMarks($0, highWatermark: $1) })
    }
    package var isCompacted: Bool { (try? partition.withLog { log, _ in log.config.cleanupCompact }) == true }

    package func producers() throws(Failure) -> [ProducerSummary] {
        if ifClosed({ log, _ in log.summary.hasProducers }) == false { return [] }
        return try partition.withLog { log, _ in log.producers }
    }

    /// Does not wait. Nil if the log is closed or being written.
    package func isFenced(_ producerID: Int64, epoch: Int16) -> Bool? {
        partition.tryFiles { $0.log?.isFenced(producerID, epoch: epoch) }
    }

    // MARK: - Maintenance

    /// - Returns: also whether the log has reached its limit of producers since the last call.
    package func takeStatus(now: Timestamp) throws(Failure) -> (status: LogStatus, hasTooManyProducers: Bool)
    {
        if let status = statusIfClosed(now: now) { return (status, false) }
        let isDurable = partition.isDurable
        return try partition.withLog {
            $0.publishAppendTimes()
            return (
                LogStatus($0, highWatermark: $1, isDurable: isDurable, closesLogs: closesLogs, now: now),
                $0.takeProducerLimitReached()
            )
        }
    }

    package func isFlushDue(now: Timestamp) throws(Failure) -> Bool {
        if partition.isDurable { return false }
        return try partition.withLog { log, _ in log.isFlushDue(now: now) }
    }

    package func repair(_ damage: LogRepair.Damage, with batch: [UInt8]) throws(Failure) -> Bool {
        try partition.withLog { log, _ throws(LogError) in try LogRepair(log).replace(damage, with: batch) }
    }

    // MARK: - Idle logs

    private var closesLogs: Bool { partition.disk.closedLogs?.isEnabled == true }

    private func ifClosed<Value: Sendable>(_ body: (ClosedLog, _ highWatermark: Offset) -> Value) -> Value? {
        partition.withFiles { files in
            guard let closed = files.closed, partition.offlineReason == nil else { return nil }
            return body(closed, partition.highWatermark)
        }
    }

    /// False if the log is closed, and `applyRetention` would do nothing.
    package func needsRetention(appliesPolicy: Bool, now: Timestamp) -> Bool {
        ifClosed { log, _ in
            log.nextRetention(of: partition.id, appliesPolicy: appliesPolicy, now: now).map { $0 <= now }
                ?? false
        } ?? true
    }

    package func statusIfClosed(now: Timestamp) -> LogStatus? {
        ifClosed { LogStatus($0, of: partition.id, highWatermark: $1, now: now) }
    }

    /// Frees the buffers of a log without appends since its last checkpoint. Closes it if nobody has read it
    /// lately either. Does nothing while a write is in progress.
    package func closeIfIdle() throws(DiskError) {
        try partition.tryFiles { files throws(DiskError) -> Void? in
            guard let log = files.log, partition.offlineReason == nil else { return nil }
            let isSettled = partition.withState {
                min($0.highWatermark, $0.durable.inFiles) >= log.endOffset && !$0.blocks.contains(.logMove)
            }
            guard closesLogs, isSettled, !files.isSyncing, let table = partition.disk.closedLogs,
                let closed = try ClosedLog.close(log, in: table, owner: partition)
            else { return try log.releaseIfIdle() }
            files.detach(from: partition, leaving: closed)
            return partition.noteChange()
        }
    }

    // MARK: - Deletion

    /// - Parameter offset: nil for the high watermark.
    /// - Returns: the log start offset.
    package func deleteRecords(before offset: Offset?, now: Timestamp) throws(Failure) -> Offset {
        try partition.withLog { log, highWatermark throws(LogError) in
            let start = offset ?? highWatermark
            guard start >= 0, start <= highWatermark else {
                throw .offsetOutOfRange(requested: start, start: log.startOffset, end: highWatermark)
            }
            partition.add(LogRemovals(deletedUpTo: start))
            // Otherwise the active segment would keep its space until the next roll.
            if partition.disk.standing == .full { _ = try log.evict(before: start, now: now) }
            return try log.deleteRecords(before: start, now: now)
        }
    }

    package func expiry(at time: Timestamp, history: ClockHistory) throws(Failure) -> (
        start: Offset, expiry: LogExpiry?
    ) {
        try partition.withLog { log, highWatermark throws(LogError) in
            (log.startOffset, try log.expiry(now: time, highWatermark: highWatermark, history: history))
        }
    }

    /// Nil if `applyRetention` would delete nothing.
    package func startAfterRetention(_ scope: RetentionScope) throws(Failure) -> Offset? {
        try partition.withLog { log, highWatermark throws(LogError) in
            try log.startAfterRetention(
                now: scope.time, highWatermark: scope.appliesPolicy ? highWatermark : log.startOffset,
                expiryEnd: scope.expiryEnd, history: scope.history)
        }
    }

    /// Also rolls by time, expires producers and unlinks the files of deleted segments.
    package func applyRetention(_ scope: RetentionScope, now: Timestamp) throws(Failure) -> (
        deleted: [DeletedSegment], start: Offset, status: LogStatus
    ) {
        let isDurable = partition.isDurable
        return try partition.withLog { log, highWatermark throws(LogError) in
            do throws(LogError) { _ = try log.rollIfDue(now: now) } catch {
                // A roll needs space, and the rest frees some.
                guard case .disk(let cause) = error, cause.reason == .noSpace else { throw error }
            }
            if scope.appliesPolicy,
                let start = try log.startAfterRetention(
                    now: scope.time, highWatermark: highWatermark, expiryEnd: scope.expiryEnd,
                    history: scope.history),
                start > log.startOffset
            {
                partition.add(LogRemovals(deletedUpTo: start))
            }
            let deleted = try log.applyRetention(
                now: scope.time, highWatermark: scope.appliesPolicy ? highWatermark : log.startOffset,
                expiryEnd: scope.expiryEnd, history: scope.history)
            log.expireProducers(now: scope.time, history: scope.history)
            try log.refreshIdleSnapshot()
            _ = try log.removeDeletedFiles(now: now, isUrgent: partition.disk.standing == .full)
            return (
                deleted, log.startOffset,
                LogStatus(
                    log, highWatermark: highWatermark, isDurable: isDurable, closesLogs: closesLogs, now: now)
            )
        }
    }

    // MARK: - Compaction

    /// - Parameter settled: the checkpointed recovery point.
    /// - Returns: `isBlocked` if an expired tombstone or marker waits for another replica.
    package func planCompaction(
        settled: Offset, limit: RemovalLimit, now: Timestamp, history: ClockHistory = .steady
    )
        throws(Failure)
        -> (need: Log.CompactionNeed, marks: LogMarks, isBlocked: Bool)
    {
        if let status = statusIfClosed(now: now), status.sizeBytes == 0 {
            return (.none, status.marks, false)
        }
        return try partition.withLog { log, highWatermark throws(LogError) in
            let tier = partition.tier.state
            if tier.holdsCompaction || tier.hasRemoteRecords {
                return (.none, LogMarks(log, highWatermark: highWatermark), false)
            }
            let limit = limit.aging(by: history, deleteRetentionMs: log.config.deleteRetentionMs)
            let need = try log.compactionNeed(
                now: now, highWatermark: highWatermark, settled: settled, limit: limit)
            do throws(DiskError) { try log.storeRemovals() } catch { throw .disk(error) }
            return (
                need, LogMarks(log, highWatermark: highWatermark), log.isRemovalBlocked(by: limit, now: now)
            )
        }
    }

    /// Holds the partition's lock only while segments are swapped.
    /// - Returns: whether there is more to do.
    package func step(_ compaction: inout LogCompaction) throws(LogError) -> Bool {
        try compaction.step { body throws(LogError) in
            do throws(Failure) {
                return try partition.withLog { log, _ throws(LogError) in try body(log) }
            } catch {
                throw error.diskError.map(LogError.disk) ?? .stale
            }
        }
    }
}

extension Partition: LogOwner {
    /// After corruption, the reader's client looks for another leader.
    package func openLog() throws(LogError) {
        if let failure = withFiles({ $0.openIfClosed(self) }) {
            throw failure.diskError.map(LogError.disk) ?? .stale
        }
    }

    package var storage: PartitionStorage { PartitionStorage(partition: self) }
}
