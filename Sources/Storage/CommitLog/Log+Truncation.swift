import Ports
import Records
package import Vocabulary

extension Log {
    /// Cuts the log at `offset`: what a follower does with records that its leader does not have.
    ///
    /// The new end lies below `offset` when a batch spans it. Nothing happens when the log ends before. Waits for the disk: what was
    /// cut must not come back among newer records.
    package func truncate(to offset: Offset, now: Timestamp) throws(LogError) {
        guard offset < endOffset else { return }
        guard offset > segments[0].baseOffset else { return try truncateFully(startAt: offset, now: now) }
        do throws(DiskError) { try settle() } catch { throw .disk(error) }
        let index = segmentIndex(for: offset)
        let segment = segments[index]
        let place = try place(of: offset, in: segment)
        let newEnd = place.map { min(offset, Offset($0.baseOffset)) } ?? offset
        let position = place?.position ?? segment.size
        let batchesEnd: Offset
        do throws(DiskError) {
            batchesEnd = try endOfBatches(before: position, inSegment: index) ?? newEnd
            try checkpoints?.willCut(topicPartition, topicID, to: newEnd, recoveryPoint: batchesEnd)
        } catch {
            throw .disk(error)
        }
        recoveryPoint = min(recoveryPoint, batchesEnd)
        reader.willCut(to: newEnd, at: position)
        defer { show() }
        do {
            if position == 0, newEnd > segment.baseOffset { try manifest.discard() }
            // One that would be empty goes too: a file never has other bytes where some were.
            let kept = position > 0 ? index + 1 : index
            for gone in segments[kept...].reversed() { try delete(gone, now: now) }
            segments.removeSubrange(kept...)
            mustTruncate = false
            if position == 0 {
                segments.append(try createSegment(at: newEnd, now: now))
            } else {
                try disk.waitingForDescriptors { () throws(DiskError) in try cut(segment, to: newEnd, at: position) }
            }
            try endMoved(to: newEnd, now: now)
            if position > 0, batchesEnd < newEnd { try recordGap(after: batchesEnd, now: now) }
            try updateManifest()
            try disk.sync(.directory(directory))
        } catch {
            throw .disk(error)
        }
    }

    /// Inside a gap left by compaction, only a new segment can record where the log ends. If none can be created, the log
    /// ends with its last batch: a later checkpoint would otherwise make the gap look like a loss.
    private func recordGap(after batchesEnd: Offset, now: Timestamp) throws(DiskError) {
        do { try roll(leavingGap: true, now: now) } catch {
            guard error.isResourceShortage else { throw error }
            try endMoved(to: batchesEnd, now: now)
        }
    }

    /// Where recovery would find the log's end if everything from `position` on were gone. Nil: a corrupt batch is in the way.
    private func endOfBatches(before position: Int64, inSegment index: Int) throws(DiskError) -> Offset? {
        let (segment, limit) = position == 0 && index > 0 ? (segments[index - 1], segments[index - 1].size) : (segments[index], position)
        let entry = try segment.index.last(disk) { $0.position < limit }
        var end = segment.baseOffset
        let reached = try walk(segment, from: Int64(entry?.1.position ?? 0), to: limit) { header, _ in end = Offset(header.nextOffset) }
        return reached == limit ? end : nil
    }

    /// What the journal has of a log counts for nothing once that is cut: so what stays must be in its files.
    private func settle() throws(DiskError) {
        guard checkpoints?.hasJournaledRecords ?? false else { return }
        for pending in dirt.inFlight { for target in pending.targets { try disk.sync(target) } }
        guard let sync = try beginSync() else { return }
        for target in sync.targets { try disk.sync(target) }
        try LogSync.targetsSynced([sync])
        try syncCompleted(sync)
    }

    private func createSegment(at offset: Offset, now: Timestamp) throws(DiskError) -> Segment {
        try disk.waitingForDescriptors { () throws(DiskError) in try Segment.create(disk, directory, offset, now: now) }
    }

    private func cut(_ segment: Segment, to newEnd: Offset, at position: Int64) throws(DiskError) {
        try disk.truncate(segment.log, to: position)
        sizeBytes -= segment.size - position
        if position < segment.size { segment.wasCut = true }
        segment.size = position
        segment.reservedUpTo = 0
        try rewindIndexes(of: segment, to: newEnd, at: position)
        try disk.sync(.file(segment.log))
    }

    /// Throws everything away and begins anew at `offset`: a follower too far behind its leader's log start.
    @_optimize(none)
    package func truncateFully(startAt offset: Offset, now: Timestamp) throws(LogError) {
        do throws(DiskError) {
            try manifest.discard()
            try checkpoints?.willCut(topicPartition, topicID, to: offset)
            try willDelete(below: offset)
        } catch {
            throw .disk(error)
        }
        reader.withdraw()
        defer { show() }
        do {
            // An empty log has no last epoch: after a crash it must not claim that of records it has given up.
            for path in dirt.dropEpochs() + [directory + "/" + LogPaths.epochs] { try disk.remove(path) }
            try dropAnnounced()
            // A crash must leave a prefix of the records from `offset` on: a hole would pass for a gap left by compaction.
            for segment in segments.reversed() {
                try delete(segment, now: now)
                if segment.baseOffset > offset { try disk.sync(.directory(directory)) }
            }
            segments = [try createSegment(at: offset, now: now)]
            mustTruncate = false
            startOffset = offset
            for snapshot in snapshots { try disk.remove(LogPaths.file(directory, snapshot, ".snapshot")) }
            snapshots = []
            if epochs.truncate(to: 0) { dirt.epochs.changed(from: offset) }
            try endMoved(to: offset, now: now)
            try disk.sync(.directory(directory))
        } catch {
            throw .disk(error)
        }
    }

    /// Replaces the log with `batches`, the first of which contains `start` and begins before it. They are not fsynced yet.
    package func restart(at start: Offset, with batches: [UInt8], now: Timestamp) throws(LogError) {
        guard let first = try? BatchHeader(batches.span.bytes), first.baseOffset >= 0, first.lastOffset >= start.value,
            first.sizeInBytes <= batches.count, batchChecksumHolds(batches.span.bytes.extracting(0..<first.sizeInBytes), header: first)
        else { throw .unfitting("the batch at the log start offset \(start) is corrupt") }
        try truncateFully(startAt: Offset(first.baseOffset), now: now)
        _ = try appendAsFollower(batches.withUnsafeBytes(repairingEmptyBatches) ?? batches, now: now)
        try deleteRecordsDurably(before: start, now: now)
    }

    /// Like `deleteRecords`, but the new start survives a crash. For followers, whose report completes a DeleteRecords request.
    package func deleteRecordsDurably(before offset: Offset, now: Timestamp) throws(LogError) {
        do throws(DiskError) { try checkpoints?.willDelete(topicPartition, topicID, below: offset) } catch {
            guard error.isResourceShortage else { throw .disk(error) }
        }
        try deleteRecords(before: offset, now: now)
    }

    private func endMoved(to offset: Offset, now: Timestamp) throws(DiskError) {
        try dropAnnounced()
        endOffset = offset
        truncationCount += 1
        if offset < compaction.cleanOffset { compaction = CompactionProgress() }
        unreadableBatches.removeAll { $0.upperBound > offset }
        startOffset = min(startOffset, offset)
        syncedOffset = min(syncedOffset, offset)
        recoveryPoint = min(recoveryPoint, offset)
        dirt.limit(to: offset)
        dirt.isActiveDirty = true
        dirt.isDirectoryDirty = true
        if epochs.truncate(to: offset) { dirt.epochs.changed(from: offset) }
        // Of a history that is no more: they must not be found when the log has grown again.
        while let last = snapshots.last, last > offset {
            try disk.remove(LogPaths.file(directory, last, ".snapshot"))
            snapshots.removeLast()
        }
        _ = try disk.waitingForDescriptors { () throws(DiskError) in try rebuildProducers(abortedFrom: offset, now: now) }
    }

    /// Moves the log's start up (KIP-107); segments wholly below it go.
    /// - Returns: the start offset.
    @discardableResult
    package func deleteRecords(before offset: Offset, now: Timestamp) throws(LogError) -> Offset {
        guard offset <= endOffset else {
            throw .offsetOutOfRange(requested: offset, start: startOffset, end: endOffset)
        }
        guard offset > startOffset else { return startOffset }
        startOffset = offset
        defer { show() }
        _ = try deleteBelowStart(now: now)
        startMoved()
        return startOffset
    }

    func startMoved() {
        // No epoch is lost that recovery would have to find: the recovery point may go on.
        if epochs.begin(at: startOffset) { dirt.epochs.changed(from: endOffset) }
    }
}
