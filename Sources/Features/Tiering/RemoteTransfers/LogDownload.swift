import BrokerRuntime
import CommitLog
import Metadata
import Partitions
import Records
import RemoteLog
import Vocabulary

/// Rebuilds an elected replica's log from the bucket: all of a compacted log, and of a tiered one the records after
/// its stable end. A tiered log that is only behind is continued. Every replica gets the same batches.
/// Runs in the work pool.
final class LogDownload {
    private static let stepBytes: Int = 1 << 20

    private let partition: Partition
    private let epoch: LeaderEpoch
    private let log: RemoteLogState
    private let now: Timestamp
    private var producers: [ProducerTracker] = []
    /// Nil while the old log is unchanged.
    private var next: Offset?
    private var verifiedEnd: Offset = 0
    /// An object after the end of the old log is missing or corrupt, so that log cannot be continued.
    private var hasGap: Bool = false

    init(_ partition: Partition, epoch: LeaderEpoch, from log: RemoteLogState, now: Timestamp) {
        (self.partition, self.epoch, self.log, self.now) = (partition, epoch, log, now)
    }

    func run(_ objects: RemoteObjects) throws(RemoteError) {
        guard let manifest = log.manifest else {
            // Tiering was turned off during the wait, so the local log is all that there is.
            if partition.logEnd >= log.requiredEnd { return }
            return try begin(after: ProducerTracker(at: log.requiredEnd), compactedEnd: nil)
        }
        do { try step(manifest, objects) } catch {
            if case .store = error, producers.isEmpty { hasGap = false }
            guard error.isDataLoss, let end = next, end < log.evictableEnd else { throw error }
            (hasGap, next, producers) = (true, nil, [])
            throw .pending
        }
    }

    /// Nil unless the old log ends with the bucket's records. Then it stays, because the bucket may be lost later.
    private func continuableEnd(_ manifest: RemoteLogState.Manifest, _ index: RemoteIndex) throws(RemoteError)
        -> Offset?
    {
        guard !manifest.isBackup, let reader = partition.reader, case let end = reader.endOffset,
            max(reader.startOffset, log.start) < end, end < manifest.end,
            let lastEpoch = reader.history.epoch(at: end + -1), try lastEpoch == index.epoch(at: end + -1)
        else { return nil }
        // With a local retention, the missing records may not fit on the disk.
        let evicts = (try? partition.tier.firstSegment())?.1.evictsUploadedRecords ?? true
        return evicts && log.evictableEnd - end > end - reader.startOffset ? nil : end
    }

    private func step(_ manifest: RemoteLogState.Manifest, _ objects: RemoteObjects) throws(RemoteError) {
        // The whole bucket may be gone, so a cached manifest must not make the old log go.
        if hasGap { objects.cacheScope = UInt64(truncatingIfNeeded: now.milliseconds) }
        let index = RemoteIndex(partition.key, manifest, objects)
        if producers.isEmpty { producers = try index.producers() }
        if next == nil, !hasGap { next = try continuableEnd(manifest, index) }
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
        do { try partition.tier.appendRestored(batches, spansStart: spansStart, in: epoch, now: now) } catch {
            throw Self.error(error)
        }
    }

    private static func error(_ failure: Partition.Failure) -> RemoteError {
        .local(failure.diskError.map(LogError.disk) ?? .unfitting(failure.message))
    }
}
