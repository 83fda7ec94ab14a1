import BrokerRuntime
import CommitLog
import Metadata
import Partitions
import Records
import RemoteLog
import Vocabulary

/// Rebuilds an elected replica's log from the bucket: all of a compacted log, and of a tiered one the records after
/// its stable end. A tiered log that has some of its records is continued. Every replica gets the same batches.
/// Runs in the work pool.
final class LogDownload {
    private static let stepBytes: Int = 1 << 20

    private let partition: Partition
    private let epoch: LeaderEpoch
    private let log: RemoteLogState
    private let now: Timestamp
    private var producers: [ProducerTracker] = [] { didSet { times = producers.last?.appendTimes } }
    private var times: AppendTimes?
    /// Nil while the old log is unchanged.
    private var next: Offset?
    private var verifiedEnd: Offset = 0
    /// An object after the end of the old log is missing or corrupt, so that log cannot be continued.
    private var hasGap: Bool = false
    private var unsaved: (offsets: Range<Offset>, reason: LogError)?

    init(_ partition: Partition, epoch: LeaderEpoch, from log: RemoteLogState, now: Timestamp) {
        (self.partition, self.epoch, self.log, self.now) = (partition, epoch, log, now)
    }

    func run(_ objects: RemoteObjects) throws(RemoteError) {
        guard let manifest = log.manifest else {
            // Tiering was turned off during the wait, so the local log is all that there is.
            if partition.logEnd >= log.requiredEnd { return }
            try saveAndTruncate(to: max(partition.reader?.startOffset ?? 0, log.start))
            return try begin(after: ProducerTracker(at: log.requiredEnd), compactedEnd: nil)
        }
        do { try step(manifest, objects) } catch {
            if case .store = error, producers.isEmpty { hasGap = false }
            guard error.isDataLoss, let end = next, end < log.evictableEnd else { throw error }
            (hasGap, next, producers) = (true, nil, [])
            throw .pending
        }
    }

    /// Truncates the old log to the records that match the bucket. They stay, because that may be lost later.
    /// - Returns: nil if the log must be replaced.
    private func keepMatchingRecords(_ manifest: RemoteLogState.Manifest, _ index: RemoteIndex)
        throws(RemoteError)
        -> Offset?
    {
        guard !manifest.isBackup, let reader = partition.reader else { return nil }
        let start = max(reader.startOffset, log.start)
        guard let end = try index.commonEnd(with: reader.history, from: start), end < manifest.end else {
            return nil
        }
        // With a local retention, the missing records may not fit on the disk.
        let evicts = (try? partition.tier.firstSegment())?.1.evictsUploadedRecords ?? true
        if evicts, log.evictableEnd - end > end - reader.startOffset { return nil }
        try saveAndTruncate(to: end)
        return partition.logEnd
    }

    /// Before the old log is replaced, saves the records in whose place the bucket has others.
    private func saveDivergedRecords(_ manifest: RemoteLogState.Manifest, _ index: RemoteIndex)
        throws(RemoteError)
    {
        guard let reader = partition.reader else { return }
        let start = max(reader.startOffset, log.start)
        guard start < reader.endOffset else { return }
        let end = try index.commonEnd(with: reader.history, from: start) ?? start
        if end < manifest.end { try saveAndTruncate(to: end) }
    }

    private func saveAndTruncate(to end: Offset) throws(RemoteError) {
        guard end < partition.logEnd else { return }
        let offsets = end..<partition.logEnd
        do {
            let failure = try partition.tier.saveAndTruncate(to: end, mustSave: hasGap, in: epoch, now: now)
            if let failure { unsaved = (offsets, failure) }
        } catch {
            throw Self.error(error)
        }
    }

    private func step(_ manifest: RemoteLogState.Manifest, _ objects: RemoteObjects) throws(RemoteError) {
        // The whole bucket may be gone, so a cached manifest must not make the old log go.
        if hasGap { objects.cacheScope = UInt64(truncatingIfNeeded: now.milliseconds) }
        let index = RemoteIndex(partition.key, manifest, objects)
        if producers.isEmpty { producers = try index.producers() }
        if next == nil, !hasGap { next = try keepMatchingRecords(manifest, index) }
        let from = next ?? log.evictableEnd
        // An old log goes only if all its replacement can be read.
        if next == nil, verifiedEnd < manifest.end, partition.reader?.byteCount ?? 0 > 0 {
            let found = try RemoteReader(index, bound: manifest.end).batches(
                from: max(from, verifiedEnd), maxBytes: Self.stepBytes)
            verifiedEnd = found.pieces.isEmpty ? manifest.end : found.end
            objects.unpinAll()
            throw .pending
        }
        let found = try RemoteReader(index, bound: manifest.end).batches(from: from, maxBytes: Self.stepBytes)
        if next == nil {
            // After a gap, the bucket may have lost the matching records too.
            if hasGap, let start = partition.reader?.startOffset {
                try saveAndTruncate(to: max(start, log.start))
            }
            try saveDivergedRecords(manifest, index)
            try begin(
                after: producers[0].offset == from ? producers[0] : ProducerTracker(at: from),
                compactedEnd: manifest.isBackup ? manifest.end : nil)
        }
        let batches = found.bytes
        guard let first = try? BatchHeader(batches.span.bytes) else {
            return try append(ending(from: from, manifest))
        }
        try append(batches, spansStart: first.baseOffset < from.value)
        next = found.end
        objects.unpinAll()
        throw .pending
    }

    /// The diverged records that were truncated without a copy since the last call.
    func takeUnsaved() -> (offsets: Range<Offset>, reason: LogError)? { unsaved.take() }

    /// Where the transactions begin whose markers the bucket lacks, and that no restore has aborted.
    var undecidedTransactions: [Offset] {
        guard let manifest = log.manifest, log.restoredEnd <= manifest.end else { return [] }
        return producers.last?.openTransactions.map(\.currentTransactionStart) ?? []
    }

    /// Passes the offsets that the bucket has no records for. After a cluster restore, aborts the open transactions.
    private func ending(from: Offset, _ manifest: RemoteLogState.Manifest) -> [UInt8] {
        let open = log.restoredEnd > manifest.end ? producers[producers.count - 1].openTransactions : []
        let markersStart = max(from.value, log.requiredEnd.value - Int64(open.count))
        var batches = gapBatches(from.value..<markersStart, leaderEpoch: manifest.lastEpoch.value)
        for (offset, producer) in zip(markersStart..., open) {
            var marker = TransactionMarker(isCommit: false, coordinatorEpoch: producer.coordinatorEpoch)
                .batch(
                    producerID: producer.producerID, producerEpoch: producer.producerEpoch,
                    now: Timestamp(milliseconds: manifest.newestTime))
            marker.withUnsafeMutableBytes {
                stamp($0, baseOffset: offset, leaderEpoch: manifest.lastEpoch.value)
            }
            batches += marker
        }
        return batches
    }

    private func begin(after producers: ProducerTracker, compactedEnd: Offset?) throws(RemoteError) {
        do {
            try partition.tier.beginRestore(after: producers, compactedEnd: compactedEnd, in: epoch, now: now)
        } catch { throw Self.error(error) }
    }

    private func append(_ batches: [UInt8], spansStart: Bool = false) throws(RemoteError) {
        do {
            try partition.tier.appendRestored(
                batches, spansStart: spansStart, times: times, in: epoch, now: now)
        } catch {
            throw Self.error(error)
        }
    }

    private static func error(_ failure: Partition.Failure) -> RemoteError {
        .local(failure.diskError.map(LogError.disk) ?? .unfitting(failure.message))
    }
}
