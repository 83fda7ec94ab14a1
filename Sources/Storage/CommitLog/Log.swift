package import Ports
package import Vocabulary

/// One partition's log, in Kafka's file format.
///
/// The `Sequencer` orders batches, the `SegmentTail` holds the latest in memory, and the `SegmentStore` has the
/// files. This type orders the steps that span them, and publishes the results to the `LogReader`.
///
/// Not thread-safe: the partition's lock guards it.
package final class Log: @unchecked Sendable {
    package let topicPartition: TopicPartition
    package let topicID: TopicID
    package var config: LogConfig
    /// Needs no lock.
    package private(set) var reader: LogReader

    let store: SegmentStore
    /// Must learn of a truncation or a deletion before it happens. Nil for the metadata log.
    let checkpoints: Checkpoints?
    var sequencer: Sequencer
    var epochCheck: EpochCheck = EpochCheck()
    var snapshots: SnapshotFiles = SnapshotFiles()
    var compaction: CompactionState = CompactionState()
    /// Nil while the log is idle.
    private(set) var writer: SegmentWriter?
    package private(set) var isIdle: Bool = true

    init(
        disk: any Disk, checkpoints: Checkpoints?, topicPartition: TopicPartition, topicID: TopicID,
        config: LogConfig,
        startOffset: Offset, directory: String? = nil
    ) {
        (self.topicPartition, self.topicID, self.config) = (topicPartition, topicID, config)
        self.checkpoints = checkpoints
        reader = LogReader(disk: disk)
        sequencer = Sequencer(startOffset: startOffset, producerMemory: checkpoints?.producerMemory)
        store = SegmentStore(
            disk: disk, directory: directory ?? topicPartition.description, startOffset: startOffset,
            hasManifest: checkpoints != nil, space: checkpoints?.space)
    }

    package var startOffset: Offset { sequencer.startOffset }
    /// The offset that the next record gets.
    package var endOffset: Offset { sequencer.endOffset }
    package var syncedOffset: Offset { store.syncs.syncedOffset }
    package var recoveryPoint: Offset { store.syncs.recoveryPoint }
    /// Its directory is durable, so the journal may take its records.
    package var isInPlace: Bool { store.syncs.isDirectoryDurable }
    package var sizeBytes: Int64 { store.sizeBytes }
    package var segmentCount: Int { store.segments.count }
    package var tail: SegmentTail? { active.tail }
    package var producers: [ProducerSummary] { sequencer.producers.summaries }
    package var producerCount: Int { sequencer.producers.states.count }
    package var hasTransactions: Bool { sequencer.hasTransactions }

    var disk: any Disk { store.disk }
    var directory: String { store.directory }
    var active: Segment { store.active }
    var segments: SegmentList { SegmentList(store, logEnd: endOffset) }
    var indexes: IndexBuilder { IndexBuilder(store, intervalBytes: config.indexIntervalBytes) }

    /// Whether the log has seen a later epoch of the producer.
    package func isFenced(_ producerID: Int64, epoch: Int16) -> Bool {
        sequencer.producers[producerID]?.epoch ?? epoch > epoch
    }

    // MARK: - Idle logs

    /// Recovery has opened the files.
    func markRecovered() { isIdle = sizeBytes == 0 }

    func openWriter() -> SegmentWriter {
        if let writer { return writer }
        let new = SegmentWriter(partition: topicPartition, topicID: topicID)
        (writer, isIdle) = (new, false)
        return new
    }

    /// Closes the descriptors and frees the buffers, caches and reserved blocks, if a checkpoint covers the whole log. The next
    /// read or append opens what it needs.
    package func releaseIfIdle() throws(DiskError) {
        guard !isIdle, recoveryPoint == endOffset, store.syncs.pending.isEmpty else { return }
        if !config.preallocate { try active.releaseReservation(disk) }
        (writer, isIdle) = (nil, true)
        sequencer.releaseBuffers()
        active.releaseMemory()
        for segment in store.segments { for file in segment.files { disk.releaseDescriptor(of: file) } }
        reader.releaseCaches()
        publish()
    }

    /// No file needs an fsync.
    var isSynced: Bool { !store.syncs.isDirty && store.syncs.pending.isEmpty && !sequencer.hasEpochChange }

    // MARK: - Readers

    /// For a log that has just been opened, whose partition already has a reader.
    func replaceReader(with other: LogReader) {
        publish()
        other.reopen(like: reader)
        reader = other
    }

    /// May block on the disk.
    package func read(from: Offset, maxBytes: Int, bound: Offset, minOneBatch: Bool) throws(LogError)
        -> LogSlice?
    {
        try reader.read(from: from, maxBytes: maxBytes, bound: bound, minOneBatch: minOneBatch)
    }

    package func byteCount(from: Offset, bound: Offset) -> Int { reader.byteCount(from: from, bound: bound) }

    /// Call after any change.
    func publish(appended: [Boundaries.Recent] = [], afterRewrite: Bool = false) {
        store.manifest.needsFullUpdate = true
        publishTransactions()
        publishAppendTimes()
        reader.show(
            segments.indices.map(segments.view), startOffset: startOffset, epochs: sequencer.epochs,
            appended: appended,
            unreadable: compaction.unreadableBatches, rewritten: afterRewrite ? compaction.removals : nil)
    }

    /// For appends and rolls. The cost does not depend on the number of older segments.
    func publishGrowth(of active: Segment, _ appended: [Boundaries.Recent] = []) {
        publishTransactions()
        if reader.grew(active, endOffset: endOffset, by: appended, epochs: sequencer.epochs) { return }
        let newest = segments.indices.dropFirst(reader.segmentCount - 1).map(segments.view)
        if !reader.rolled(newest, epochs: sequencer.epochs, appended: appended) {
            publish(appended: appended)
        }
    }

    /// For new batches, this is left to maintenance. Until then, a copy dates them by its own clock.
    package func publishAppendTimes() { reader.show(sequencer.producers.times) }

    private func publishTransactions() {
        switch sequencer.takeTransactionUpdate() {
        case .changes(let changes): reader.note(changes, lastAborted: sequencer.lastAborted)
        case .all(let open): reader.show(transactions: open, lastAborted: sequencer.lastAborted)
        case nil: break
        }
    }

    // MARK: - Leader epochs

    /// Replaces the epochs from the checkpoint file, which has no checksum, with those of a scan of all batches.
    package func correct(epochs known: [(epoch: LeaderEpoch, startOffset: Offset)]) {
        var scanned = LeaderEpochs()
        for (epoch, start) in known { _ = scanned.assign(epoch, startOffset: start) }
        if scanned == sequencer.epochs { return }
        sequencer.setEpochs(scanned, changedFrom: startOffset)
        publish()
    }

    /// Each epoch that has records, with the offset after its last one.
    package var epochRuns: [(epoch: LeaderEpoch, end: Offset)] {
        let entries = sequencer.epochs.entries.filter { $0.startOffset < endOffset }
        let ends = entries.dropFirst().map(\.startOffset) + [endOffset]
        return zip(entries, ends).map { (epoch: $0.epoch, end: $1) }.filter { $0.end > startOffset }
    }
}
