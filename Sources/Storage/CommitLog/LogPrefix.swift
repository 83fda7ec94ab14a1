package import Ports
import Records
package import Vocabulary

/// Collects the batches that precede a log, in a directory beside it, and then puts them in front of it.
/// A start removes such directories in the background, so each has a new name. All methods block.
package final class LogPrefix {
    private static let unsyncedBytesMax: Int = 32 << 20

    private let staged: Log
    private var unsyncedBytes: Int = 0

    /// - Parameter start: at or before the base offset of the first batch.
    package init(
        of partition: TopicPartition, _ topicID: TopicID, config: LogConfig, on disk: any Disk, start: Offset,
        now: Timestamp
    )
        throws(DiskError)
    {
        var config = config
        (config.preallocate, config.reserveStepBytes) = (false, 0)
        staged = Log(
            disk: disk, checkpoints: nil, topicPartition: partition, topicID: topicID, config: config,
            startOffset: start,
            directory: "\(topicID)-\(partition.partition).download-\(now.milliseconds)"
                + LogDirectory.deletedSuffix)
        if disk.exists(staged.directory) { try disk.removeDirectory(staged.directory) }
        try disk.createDirectory(staged.directory)
        try staged.store.createSegment(at: start, now: now)
        staged.store.syncs.directoryCreated()
        staged.publish()
    }

    package var endOffset: Offset { staged.endOffset }

    package func append(_ batches: [UInt8], now: Timestamp) throws(LogError) {
        _ = try staged.appendAsFollower(batches, times: .allExpired, now: now)
        unsyncedBytes += batches.count
        if unsyncedBytes >= Self.unsyncedBytesMax { try sync() }
    }

    package func skip(to offset: Offset, now: Timestamp) throws(LogError) {
        let epoch = staged.sequencer.epochs.entries.last?.epoch.value ?? 0
        try append(gapBatches(endOffset.value..<offset.value, leaderEpoch: epoch), now: now)
    }

    /// Call before `prepend`, so that it holds the log's lock only briefly.
    package func sync() throws(LogError) {
        do { try staged.makeDurable() } catch { throw .disk(error) }
        unsyncedBytes = 0
    }

    /// - Parameters:
    ///   - start: the log's new start offset, which is within these batches.
    ///   - aborted: the aborted transactions that were open at `endOffset`.
    package func prepend(to log: Log, start: Offset, aborted: [AbortedTransaction], now: Timestamp)
        throws(LogError)
    {
        guard endOffset == log.firstSegmentOffset, staged.active.size > 0, log.disk === staged.disk else {
            throw .stale
        }
        let indexed =
            aborted.isEmpty
            ? []
            : try log.reader.consumerBatches(
                from: log.startOffset, maxBytes: 1, bound: log.endOffset, tellsAborted: true
            ).aborted
        try staged.close()
        do throws(DiskError) {
            try log.finishSyncs()
            try log.makeDurable()
            try log.store.prepend(staged.store, now: now)
            let replay = ProducerReplay(log, now: now)
            // A replica that began to copy in the middle of a transaction has indexed only its later part.
            if !aborted.allSatisfy(indexed.contains) {
                // Readers must not see the emptied indexes.
                log.reader.withdraw()
                do throws(DiskError) {
                    try log.disk.waitingForDescriptors { () throws(DiskError) in
                        try replay.rebuildAbortedIndexes()
                        try log.store.flushActiveIndexes()
                    }
                } catch {
                    // Even a full disk must stop the directory. The next start rebuilds the indexes.
                    throw DiskError(
                        .offline, "rebuild", log.directory,
                        detail: "the transaction indexes are incomplete: \(error)")
                }
                log.publish(afterRewrite: true)
            }
            log.sequencer.restore(log.sequencer.producers, lastAborted: try replay.lastAborted())
            log.prepend(staged.sequencer.epochs)
            // Readers may remember where these batches were in the segments that were evicted.
            log.publish(afterRewrite: true)
            try log.makeDurable()
        } catch {
            throw .disk(error)
        }
        try log.lowerStart(to: start)
    }

    /// Call at the end, with or without `prepend`.
    package func discard() {
        staged.store.close()
        try? staged.disk.removeDirectory(staged.directory)
    }
}

extension Log {
    /// At or before `startOffset`.
    package var firstSegmentOffset: Offset { segments[0].baseOffset }

    /// Whether a segment's file was removed or replaced from outside. It stays readable until it is closed. Blocks.
    package var lacksSegmentFile: Bool {
        segments.contains { segment in
            // Before the file's size, since the tail may be written meanwhile.
            let written = segment.tail?.unwrittenFrom ?? segment.size
            return (try? disk.sizeOf(segment.path)) ?? -1 < written
        }
    }

    /// The first segment can hold batches before `startOffset`, which no leader has compared with its own. Checks their
    /// leader epochs from `start` on, and adds those to the log's. Call before the start is lowered. Blocks.
    ///
    /// - Parameter expected: where each epoch of the committed log begins.
    package func verifyHiddenBatches(from start: Offset, expected: [(epoch: LeaderEpoch, start: Offset)])
        throws(LogError)
    {
        var epochs = LeaderEpochs()
        for (entry, next) in zip(expected, expected.dropFirst().map(\.start) + [startOffset]) {
            let (first, end) = (max(entry.start, start, firstSegmentOffset), min(next, startOffset))
            guard first < end else { continue }
            for offset in [first, end + -1] {
                guard let header = try segments.header(at: offset), header.baseOffset < end.value,
                    header.partitionLeaderEpoch != entry.epoch.value
                else { continue }
                throw .unfitting(
                    "this replica has a diverged record at offset \(offset); reassign the partition away from this broker, and back"
                )
            }
            _ = epochs.assign(entry.epoch, startOffset: first)
        }
        prepend(epochs)
    }

    fileprivate func prepend(_ earlier: LeaderEpochs) {
        var epochs = earlier
        for entry in sequencer.epochs.entries {
            _ = epochs.assign(entry.epoch, startOffset: entry.startOffset)
        }
        sequencer.setEpochs(epochs, changedFrom: endOffset)
    }

    /// For an offset that the first segment holds. Blocks.
    package func lowerStart(to start: Offset) throws(LogError) {
        guard start >= firstSegmentOffset, start < startOffset else { return }
        do throws(DiskError) {
            try finishSyncs()
            try makeDurable()
        } catch {
            throw .disk(error)
        }
        guard recoveryPoint >= startOffset else { throw .stale }
        do throws(DiskError) {
            try resetProgress()
            try store.manifest.discard()
            try checkpoints?.lowerStart(topicPartition, topicID, to: start, recoveryPoint: recoveryPoint)
            sequencer.setStart(start)
            sequencer.dropEpochsBeforeStart()
            publish()
            try store.updateManifest(force: true)
        } catch {
            throw .disk(error)
        }
    }
}
