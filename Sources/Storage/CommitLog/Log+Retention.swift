import Ports
package import Vocabulary

extension Log {
    private var retention: RetentionPolicy { RetentionPolicy(self) }

    /// Deletes segments by the log start offset, `retention.ms` and `retention.bytes`, up to the high watermark.
    /// - Parameter expiryEnd: `retention.ms` deletes nothing from this offset on.
    package func applyRetention(
        now: Timestamp, highWatermark: Offset, expiryEnd: Offset = Offset(.max),
        history: ClockHistory = .steady
    )
        throws(LogError) -> [DeletedSegment]
    {
        let before = (first: segments[0].log, count: segmentCount)
        defer { if (segments[0].log, segmentCount) != before { advanceStart(to: segments[0].baseOffset) } }
        do throws(DiskError) {
            do throws(DiskError) { try indexes.rebuildCorrupt() } catch {
                guard error.isResourceShortage else { throw error }
            }
            var deleted = try delete(first: retention.count(below: startOffset), .logStart, now: now)
            deleted += try delete(
                first: RetentionPolicy(self, history: history).countExpired(
                    at: now, upTo: min(highWatermark, expiryEnd)), .time, now: now)
            deleted += try delete(first: retention.countExcess(upTo: highWatermark), .size, now: now)
            return deleted
        } catch {
            throw .disk(error)
        }
    }

    /// Lets the caller checkpoint the new start without holding the partition's lock.
    /// - Returns: nil if `applyRetention` would delete nothing.
    package func startAfterRetention(
        now: Timestamp, highWatermark: Offset, expiryEnd: Offset = Offset(.max),
        history: ClockHistory = .steady
    )
        throws(LogError) -> Offset?
    {
        let expired = try countExpired(at: now, history, upTo: min(highWatermark, expiryEnd))
        let count = max(
            retention.count(below: startOffset), expired, retention.countExcess(upTo: highWatermark))
        return count == 0 ? nil : segments.startOffset(at: count)
    }

    /// How far local retention would delete, among the segments that end at or before `limit`.
    package func evictionEnd(
        now: Timestamp, latestTime: Timestamp, upTo limit: Offset, history: ClockHistory = .steady
    ) throws(LogError)
        -> Offset
    {
        let policy = RetentionPolicy(self, localAt: latestTime, history: history)
        do {
            return segments.startOffset(
                at: max(try policy.countExpired(at: now, upTo: limit), policy.countExcess(upTo: limit)))
        } catch { throw .disk(error) }
    }

    /// Like `deleteRecords`, but it can delete the active segment too.
    package func evict(before offset: Offset, now: Timestamp) throws(LogError) -> [DeletedSegment] {
        let count = offset == endOffset && active.size > 0 ? segmentCount : retention.count(below: offset)
        guard offset <= endOffset, count > 0 || offset > startOffset else { return [] }
        defer { advanceStart(to: offset) }
        do { return try delete(first: count, .logStart, now: now) } catch { throw .disk(error) }
    }

    /// Takes back a start offset that was checkpointed in advance. Recovery would delete the records before it.
    package func cancelEviction() throws(LogError) {
        do throws(DiskError) {
            try checkpoints?.lowerStart(
                topicPartition, topicID, to: startOffset, recoveryPoint: recoveryPoint)
        } catch { throw .disk(error) }
    }

    /// How far `retention.bytes` would delete. Nil: nothing.
    package func excessEnd(highWatermark: Offset) -> Offset? {
        let count = retention.countExcess(upTo: highWatermark)
        return count == 0 ? nil : segments.startOffset(at: count)
    }

    /// Nil if `retention.ms` would not move the log's start.
    package func expiry(now: Timestamp, highWatermark: Offset, history: ClockHistory = .steady)
        throws(LogError) -> LogExpiry?
    {
        func end(olderBy extraMs: Int64) throws(LogError) -> Offset {
            segments.startOffset(
                at: try countExpired(at: now, history, upTo: highWatermark, olderBy: extraMs))
        }
        guard config.cleanupDelete, case let expired = try end(olderBy: 0), expired > startOffset else {
            return nil
        }
        let holdMs = config.taskAgeMaxMs.subtracting(config.retentionMs)
        return LogExpiry(
            end: expired, forcedEnd: holdMs > 0 ? try end(olderBy: holdMs) : expired,
            retentionMs: config.retentionMs,
            shareRetentionMs: config.shareRetentionMs)
    }

    private func countExpired(
        at time: Timestamp, _ history: ClockHistory, upTo limit: Offset, olderBy extraMs: Int64 = 0
    ) throws(LogError) -> Int {
        let policy = RetentionPolicy(self, history: history)
        do { return try policy.countExpired(at: time, upTo: limit, olderBy: extraMs) } catch {
            throw .disk(error)
        }
    }

    /// When `rollIfDue`, `applyRetention` or `expireProducers` is next due without further appends.
    package func nextRetention(now: Timestamp) -> Timestamp? {
        let roll =
            active.size > 0 ? active.createdAt.milliseconds.adding(active.rollAfterMs(config)).adding(1) : nil
        let expiry = sequencer.nextProducerExpiry(config, now: now)
        return [roll, expiry, retention.nextDeletion(now: now)].compactMap { $0 }.min().map {
            Timestamp(milliseconds: $0)
        }
    }

    // MARK: - Producers

    package func expireProducers(now: Timestamp, history: ClockHistory = .steady) {
        sequencer.expireProducers(config, now: now, history: history)
        publishAppendTimes()
    }

    /// Without appends, a log would keep its last snapshot. Every start would load the producers that have expired since,
    /// and renew those of a snapshot without append times.
    package func refreshIdleSnapshot() throws(LogError) {
        guard recoveryPoint == endOffset, snapshots.offsets.last == endOffset else { return }
        if sequencer.producers.times.end == 0,
            let loaded = sequencer.producers.states.values.lazy.map(\.touchedAt).max()
        {
            sequencer.dateBatches(at: Timestamp(milliseconds: loaded))
        } else if producerCount * 4 >= snapshots.lastProducerCount * 3 {
            return
        }
        do {
            try snapshots.replaceLast(with: sequencer.producers, in: store)
        } catch {
            guard error.isResourceShortage else { throw .disk(error) }
        }
    }

    /// Whether the number of producers has shortened `producer.id.expiration.ms` since the last call.
    package func takeProducerLimitReached() -> Bool {
        sequencer.takeProducerLimitReached()
            && config.producerIDExpirationMs > ProducerStates.repetitionsEndMs
    }

    // MARK: - Deletion

    /// Raises the log start offset (KIP-107), and returns it.
    @discardableResult
    package func deleteRecords(before offset: Offset, now: Timestamp) throws(LogError) -> Offset {
        guard offset <= endOffset else {
            throw .offsetOutOfRange(requested: offset, start: startOffset, end: endOffset)
        }
        guard offset > startOffset else { return startOffset }
        defer { advanceStart(to: offset) }
        do { _ = try delete(first: retention.count(below: offset), .logStart, now: now) } catch {
            throw .disk(error)
        }
        return offset
    }

    /// Like `deleteRecords`, but the new start survives a crash. For followers, whose report completes a DeleteRecords request.
    package func deleteRecordsDurably(before offset: Offset, now: Timestamp) throws(LogError) {
        do throws(DiskError) { try checkpoints?.willDelete(topicPartition, topicID, below: offset) } catch {
            guard error.isResourceShortage else { throw .disk(error) }
        }
        try deleteRecords(before: offset, now: now)
    }

    private func advanceStart(to offset: Offset) {
        sequencer.setStart(max(startOffset, offset))
        sequencer.dropEpochsBeforeStart()
        publish()
    }

    private func delete(first count: Int, _ reason: DeletedSegment.Reason, now: Timestamp) throws(DiskError)
        -> [DeletedSegment]
    {
        guard count > 0 else { return [] }
        if count == segmentCount {
            do {
                try store.freeingSpace { () throws(DiskError) in
                    try prepareActive()
                    try roll(now: now)
                }
            } catch {
                guard error.reason == .noSpace, count > 1 else { throw error }
                // The older segments make room for the roll.
                return try delete(first: count - 1, reason, now: now) + delete(first: 1, reason, now: now)
            }
        }
        if config.isTiered {
            do {
                try snapshots.preserve(sequencer.producers, before: segments[count].baseOffset, in: store)
            } catch {
                // A full disk must not prevent the deletion.
                guard error.isResourceShortage else { throw error }
            }
        }
        let start = segments[count].baseOffset
        var isRecorded = try willDelete(below: start)
        return try (0..<count).map { _ throws(DiskError) in
            let segment = try store.deleteFirst(removal: fileRemoval(after: now))
            if !isRecorded { isRecorded = try willDelete(below: start) }
            return DeletedSegment(baseOffset: segment.baseOffset, sizeBytes: segment.size, reason: reason)
        }
    }

    /// Makes the decision durable first. Otherwise recovery would take the deletion for a loss, or restore part
    /// of a segment from the journal.
    /// - Returns: false if the disk has no space for the checkpoint.
    @discardableResult
    func willDelete(below offset: Offset) throws(DiskError) -> Bool {
        do throws(DiskError) {
            try store.freeingSpace { () throws(DiskError) in
                try store.manifest.advance(to: offset)
                try checkpoints?.willDelete(topicPartition, topicID, below: offset)
            }
            return true
        } catch {
            guard error.isResourceShortage else { throw error }
            // The manifest's name is the only record then. An outdated one would report a loss.
            if store.manifest.firstOffset ?? offset < offset { try store.manifest.discard() }
            try disk.sync(.directory(directory))
            return false
        }
    }

    func fileRemoval(after deletion: Timestamp) -> Timestamp {
        Timestamp(milliseconds: deletion.milliseconds.adding(config.fileDeleteDelayMs))
    }

    package var nextFileRemoval: Timestamp? { store.nextFileRemoval }

    /// Unlinks the files of segments that were deleted `file.delete.delay.ms` ago.
    /// - Parameter isUrgent: the disk is full, so the delay does not apply.
    /// - Returns: `nextFileRemoval`.
    package func removeDeletedFiles(now: Timestamp, isUrgent: Bool = false) throws(LogError) -> Timestamp? {
        // A later deadline was set by a clock that has since been corrected.
        let latest = fileRemoval(after: now).milliseconds.adding(3_600_000)
        do { try store.removeDeletedFiles { isUrgent || $0 <= now || $0.milliseconds > latest } } catch {
            throw .disk(error)
        }
        return nextFileRemoval
    }
}
