package import CommitLog
import Ports
package import Vocabulary

/// What other modules may do with a partition's log, apart from appending and reading. Each call waits for a
/// write in progress. For an offline partition, properties are nil or false, and methods throw.
package struct PartitionStorage {
    package typealias Failure = Partition.Failure

    /// What retention may delete, apart from segments below the log start offset.
    package struct RetentionScope {
        fileprivate let time: Timestamp
        fileprivate let expiryEnd: Offset
        fileprivate let appliesPolicy: Bool

        /// - Parameter expiryEnd: `retention.ms` deletes nothing from this offset on.
        /// - Parameter appliesPolicy: false on a follower, which deletes only what its leader has deleted.
        package init(at time: Timestamp, expiryEnd: Offset, appliesPolicy: Bool) {
            (self.time, self.expiryEnd, self.appliesPolicy) = (time, expiryEnd, appliesPolicy)
        }
    }

    fileprivate let partition: Partition

    package var marks: LogMarks? { try? partition.withLog { LogMarks($0, highWatermark: $1) } }
    package var isCompacted: Bool { (try? partition.withLog { log, _ in log.config.cleanupCompact }) == true }

    package func producers() throws(Failure) -> [ProducerSummary] {
        try partition.withLog { log, _ in log.producers }
    }

    package func isFenced(_ producerID: Int64, epoch: Int16) throws(Failure) -> Bool {
        try partition.withLog { log, _ in log.isFenced(producerID, epoch: epoch) }
    }

    // MARK: - Maintenance

    /// - Returns: also whether the log has reached its limit of producers since the last call.
    package func takeStatus(now: Timestamp) throws(Failure) -> (status: LogStatus, hasTooManyProducers: Bool)
    {
        let isDurable = partition.isDurable
        return try partition.withLog {
            (LogStatus($0, highWatermark: $1, isDurable: isDurable, now: now), $0.takeProducerLimitReached())
        }
    }

    package func isFlushDue(now: Timestamp) throws(Failure) -> Bool {
        if partition.isDurable { return false }
        return try partition.withLog { log, _ in log.isFlushDue(now: now) }
    }

    package func closeIfIdle() throws(Failure) {
        try partition.withLog { log, _ throws(LogError) in
            do throws(DiskError) { try log.closeIfIdle() } catch { throw .disk(error) }
        }
    }

    package func repair(_ damage: LogRepair.Damage, with batch: [UInt8]) throws(Failure) -> Bool {
        try partition.withLog { log, _ throws(LogError) in try LogRepair(log).replace(damage, with: batch) }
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
            return try log.deleteRecords(before: start, now: now)
        }
    }

    package func expiry(at time: Timestamp) throws(Failure) -> (start: Offset, expiry: LogExpiry?) {
        try partition.withLog { log, highWatermark throws(LogError) in
            (log.startOffset, try log.expiry(now: time, highWatermark: highWatermark))
        }
    }

    /// Nil if `applyRetention` would delete nothing.
    package func startAfterRetention(_ scope: RetentionScope) throws(Failure) -> Offset? {
        try partition.withLog { log, highWatermark throws(LogError) in
            try log.startAfterRetention(
                now: scope.time, highWatermark: scope.appliesPolicy ? highWatermark : log.startOffset,
                expiryEnd: scope.expiryEnd)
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
            let deleted = try log.applyRetention(
                now: scope.time, highWatermark: scope.appliesPolicy ? highWatermark : log.startOffset,
                expiryEnd: scope.expiryEnd)
            log.expireProducers(now: scope.time)
            _ = try log.removeDeletedFiles(now: now)
            return (
                deleted, log.startOffset,
                LogStatus(log, highWatermark: highWatermark, isDurable: isDurable, now: now)
            )
        }
    }

    // MARK: - Compaction

    /// - Parameter settled: the checkpointed recovery point.
    /// - Returns: `isBlocked` if an expired tombstone or marker waits for another replica.
    package func planCompaction(settled: Offset, limit: RemovalLimit, storesRemovals: Bool, now: Timestamp)
        throws(Failure)
        -> (need: Log.CompactionNeed, marks: LogMarks, isBlocked: Bool)
    {
        try partition.withLog { log, highWatermark throws(LogError) in
            let need = try log.compactionNeed(
                now: now, highWatermark: highWatermark, settled: settled, limit: limit)
            do throws(DiskError) { if storesRemovals { try log.storeRemovals() } } catch {
                throw .disk(error)
            }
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

extension Partition {
    package var storage: PartitionStorage { PartitionStorage(partition: self) }
}
