package import Ports
package import Vocabulary

/// One partition's log: segments in a directory of their own, and what is known about them.
///
/// Files and bytes are Kafka's. No clock: times come as arguments. Not safe by itself: the partition's lock owns it,
/// which is what makes passing it between threads sound.
package final class Log: @unchecked Sendable {
    package let topicPartition: TopicPartition
    package let topicID: TopicID
    package var config: LogConfig
    /// For whoever only reads: neither this log's owner nor its lock is needed for that.
    package let reader: LogReader

    /// The first offset that may be read.
    package internal(set) var startOffset: Offset
    /// The offset that the next record gets.
    package internal(set) var endOffset: Offset
    /// Everything below is on stable storage.
    package internal(set) var syncedOffset: Offset
    /// Everything below is on stable storage with its index entries and producer state: recovery begins here. What
    /// goes into the recovery-point checkpoint. Moves with a roll and with `beginSync(checkpoint: true)`.
    package internal(set) var recoveryPoint: Offset
    /// Its directory is on stable storage, and tells whose it is: so a crash leaves a place for what the journal has.
    package internal(set) var isInPlace = false
    var compaction = CompactionProgress()
    var truncationCount = 0
    /// Ahead of the reader's while a compacted segment waits to be put in place.
    var removals = RemovalHistory()
    var areRemovalsStored = false
    /// The offsets of empty batches with a codec, each with the gap before it. Consumers skip them until they are rewritten.
    var unreadableBatches: [Range<Offset>] = []
    /// A file that is about to take the place of some segments.
    @Indirect var announcedCompaction: (path: String, entry: SegmentManifest.Entry)?
    /// Of all segments; deleted ones do not count, even while their files are there.
    package internal(set) var sizeBytes: Int64 = 0

    let disk: any Disk
    /// Where the recovery point is written down, which must be told before the log is cut. Nil: its owner sees to that.
    let checkpoints: Checkpoints?
    let directory: String
    /// In order; the last one is the active one.
    var segments: [Segment] = []
    var manifest: ManifestFiles
    var epochs = LeaderEpochs()
    var producerStates = ProducerStates()
    /// Open ones, and some that are over.
    var transactions = UnstableTransactions()
    /// Where the last one ended that was aborted; -1: none was.
    var lastAborted: Int64 = -1
    /// What readers are to be told of transactions once the burst stands whole; nil: all of them, anew.
    var transactionChanges: [TransactionChange]? = nil
    var dirt = Dirt()
    /// Offsets that snapshots in the directory are of, rising.
    var snapshots: [Offset] = []
    var deletedFiles: [DeletedFiles] = []
    /// When the oldest record that is not synced was appended.
    var unsyncedSince: Timestamp?
    /// A failed append could not be cut off the file; must be done before the next one.
    var mustTruncate = false
    /// What the last burst wrote: its pieces, and where they went. For the journal; the pieces lie still only as long as the caller's.
    var written: [WrittenRun] = []
    var pieces: [UnsafeRawBufferPointer] = []
    // Kept for their memory.
    var undo: [(producerID: Int64, state: ProducerState?)] = []
    /// Batches of the burst under way, to be shown to readers once it stands whole.
    var fresh: [Boundaries.Recent] = []

    /// Files renamed to `.deleted`, and when they go.
    struct DeletedFiles {
        let paths: [String]
        let due: Timestamp
    }

    init(
        disk: any Disk, checkpoints: Checkpoints? = nil, topicPartition: TopicPartition, topicID: TopicID, config: LogConfig,
        startOffset: Offset
    ) {
        self.disk = disk
        self.checkpoints = checkpoints
        self.topicPartition = topicPartition
        self.topicID = topicID
        self.config = config
        self.startOffset = startOffset
        reader = LogReader(disk: disk)
        endOffset = startOffset
        syncedOffset = startOffset
        recoveryPoint = startOffset
        directory = topicPartition.description
        manifest = ManifestFiles(disk: disk, directory: directory)
    }

    package var segmentCount: Int { segments.count }
    var active: Segment { segments[segments.count - 1] }

    /// Makes the directory and the first, empty segment. Nothing is synced yet: the first sync does it.
    ///
    /// - Throws: `.disk` with `.exists` when there is a log with records in it already.
    @_optimize(none)
    package static func create(
        disk: any Disk, checkpoints: Checkpoints? = nil, topicPartition: TopicPartition, topicID: TopicID, config: LogConfig,
        startOffset: Offset = 0, now: Timestamp
    ) throws(LogError) -> Log {
        let log = Log(
            disk: disk, checkpoints: checkpoints, topicPartition: topicPartition, topicID: topicID, config: config,
            startOffset: startOffset)
        do throws(DiskError) {
            try disk.createDirectory(log.directory)
            // Never over a log that is there: that one is to be opened.
            let names = try disk.list(log.directory).map(\.name)
            if let found = names.first(where: { $0.hasSuffix(".log") }) {
                let path = log.directory + "/" + found
                let file = try disk.open(path, .existing)
                defer { disk.close(file) }
                guard try disk.size(file) == 0 else { throw DiskError(.exists, "create", path) }
            }
            for name in names where ManifestFiles.Name.parse(name) != nil || name == RemovalHistory.fileName {
                try disk.remove(log.directory + "/" + name)
            }
            try checkpoints?.willMake(topicPartition, topicID)
            log.segments = [try Segment.create(disk, log.directory, startOffset, now: now)]
            try log.writeMetadata()
        } catch {
            for segment in log.segments { segment.close(disk) }
            throw .disk(error)
        }
        log.dirt.isRootDirty = true
        log.dirt.isDirectoryDirty = true
        log.dirt.add(log.active.log)
        log.show()
        return log
    }

    /// Shows readers the log as it is now. For all that changes it; appends have a quicker way where they can.
    func show(afterRewrite: Bool = false) {
        manifest.needsFullUpdate = true
        showTransactions()
        var end = endOffset
        var views: [SegmentView] = []
        views.reserveCapacity(segments.count)
        for segment in segments.reversed() {
            views.append(segment.view(endOffset: end))
            end = segment.baseOffset
        }
        views.reverse()
        reader.show(
            views, startOffset: startOffset, epochs: epochs, appended: fresh, unreadable: unreadableBatches, rewritten: afterRewrite ? removals : nil)
        fresh.removeAll(keepingCapacity: true)
    }

    func writeMetadata() throws(DiskError) {
        let text = PartitionMetadata.encode(topicID, partition: checkpoints == nil ? nil : topicPartition.partition)
        dirt.add(try disk.writeWhole(directory + "/" + LogPaths.metadata, text), temporary: true)
        dirt.isDirectoryDirty = true
    }

    package var producers: [ProducerSummary] { producerStates.summaries }

    /// Forgets producers that have been silent for `producerExpirationMs`.
    package func expireProducers(now: Timestamp) {
        _ = producerStates.expire(now: now, limit: producerExpirationMs)
    }

    var producerExpirationMs: Int64 {
        producerStates.hasTooMany ? min(config.producerIDExpirationMs, ProducerStates.repetitionsEndMs) : config.producerIDExpirationMs
    }

    /// The segment that holds `offset` or would.
    func segmentIndex(for offset: Offset) -> Int {
        if active.baseOffset <= offset { return segments.count - 1 }
        return max(0, segments.partitionPoint(where: { $0.baseOffset > offset }) - 1)
    }

    /// Where a segment's offsets end, at the latest.
    func endOffset(ofSegment index: Int) -> Offset {
        index + 1 < segments.count ? segments[index + 1].baseOffset : endOffset
    }
}

/// Kafka's `partition.metadata`: `version: 0` and `topic_id: ...` (KIP-516).
///
/// A third line, which Kafka and older releases ignore, tells the partitions of one topic apart.
enum PartitionMetadata {
    private static let partitionKey = "partition: "

    static func encode(_ topicID: TopicID, partition: Int32?) -> [UInt8] {
        Array(("version: 0\ntopic_id: \(topicID)\n" + (partition.map { "\(partitionKey)\($0)\n" } ?? "")).utf8)
    }

    /// Nil if the line is missing or incomplete.
    static func partition(in bytes: [UInt8]) -> Int32? {
        String(decoding: bytes, as: UTF8.self).split(separator: "\n", omittingEmptySubsequences: false).dropLast()
            .first { $0.hasPrefix(partitionKey) }.flatMap { Int32($0.dropFirst(partitionKey.count)) }
    }

    static func decode(_ bytes: [UInt8]) -> TopicID? {
        guard let text = String(validating: bytes, as: UTF8.self) else { return nil }
        for line in text.split(separator: "\n") where line.hasPrefix("topic_id: ") {
            return TopicID(String(line.dropFirst(10)))
        }
        return nil
    }
}
