import Records
import Vocabulary

/// Decides what one round of compaction keeps of each batch.
///
/// The dirty batches are first passed to `index`. Then all batches are passed to `apply`, in the order of the log.
struct CompactionFilter {
    private static let payloadBytesMax: Int = 256 << 20

    private let plan: CompactionPlan
    private let now: Timestamp
    private let aborted: AbortedTransactions
    private let latest: LastOffsets
    private let scratch = CodecScratch()
    /// Dirty batches that already have a delete horizon, such as those copied from a compacted leader. If one
    /// supersedes a record only now, a consumer may just have read that record, so its horizon starts again.
    private var stamped: [(offsets: Range<Int64>, isRenewed: Bool)] = []
    /// Producers whose current transaction keeps a batch, even an empty one.
    private var producersWithBatches: Set<Int64> = []
    private var leaderEpoch: Int32 = 0
    private var removedBelow: Offset?

    /// The removals left for later rounds, without those that cannot become due before an earlier one.
    private(set) var pending: [PendingRemoval] = []

    init(_ plan: CompactionPlan, aborted: AbortedTransactions, bytesMax: Int, now: Timestamp) {
        self.plan = plan
        self.aborted = aborted
        self.now = now
        latest = LastOffsets(bytesMax: bytesMax)
    }

    // MARK: - The latest offset of each key

    var keyBytes: Int { latest.byteCount }

    /// The first batch always fits, or compaction could not advance.
    func hasRoom(for header: BatchHeader) -> Bool {
        Int(header.recordCount) <= latest.room || latest.count == 0
    }

    mutating func index(_ batch: RawSpan, _ header: BatchHeader) throws(RecordError) {
        guard !header.isControl, header.recordCount > 0, aborted[header] == nil else { return }
        if header.hasDeleteHorizon { stamped.append((header.baseOffset..<header.nextOffset, false)) }
        let latest = latest
        try withPayload(of: batch, header: header, limit: Self.payloadBytesMax, scratch: scratch) {
            payload throws(RecordError) in
            try forEachRecord(in: payload, count: header.recordCount) { record throws(RecordError) in
                guard let key = record.key else { return }
                payload.extracting(key).withUnsafeBytes { latest.set($0, header.offset(of: record)) }
            }
        }
    }

    // MARK: - What stays

    /// The index entry that belongs to this batch, if it is an abort marker.
    func abortedEntry(endedBy header: BatchHeader) -> AbortedEntry? {
        guard header.isControl, let entry = aborted[header], entry.lastOffset == header.baseOffset else {
            return nil
        }
        return entry
    }

    /// The offset after the last tombstone or marker that expired since the previous call.
    mutating func takeRemoved() -> Offset? { removedBelow.take() }

    mutating func apply(to batch: RawSpan, _ header: BatchHeader) throws(RecordError) -> FilteredBatch {
        let beginsEpoch = header.partitionLeaderEpoch != leaderEpoch
        leaderEpoch = header.partitionLeaderEpoch
        let result = try header.isControl ? filterMarker(batch, header) : filterRecords(batch, header)
        // A new replica learns from the batches where each epoch begins, and needs that to truncate its followers.
        // Consumers need the last batch to reach the end of the log.
        guard case .empty = result, beginsEpoch || header.nextOffset == plan.end.value else { return result }
        if header.recordCount == 0, header.producerID < 0, header.codec == .none { return .unchanged }
        return .changed(emptyBatch(like: header, keepsProducer: false))
    }

    private mutating func filterMarker(_ batch: RawSpan, _ header: BatchHeader) throws(RecordError)
        -> FilteredBatch
    {
        guard TransactionMarker(batch, header) != nil, producersWithBatches.remove(header.producerID) == nil
        else {
            return .unchanged
        }
        // Only this marker tells a new replica that the producer's earlier epochs are fenced.
        if let producer = plan.producers[header.producerID], producer.lastOffset == nil,
            producer.epoch == header.producerEpoch
        {
            return .unchanged
        }
        let removal = removal(of: header, keepsHorizon: header.hasDeleteHorizon)
        if header.hasDeleteHorizon, plan.limit.allows(removal, now: now) {
            removedBelow = removal.end
            return .empty
        }
        postpone(removal)
        if header.hasDeleteHorizon { return .unchanged }
        return try filter(
            batch, header, deleteHorizon: removal.horizon, keepsEmpty: true, limit: Self.payloadBytesMax,
            scratch: scratch
        ) { _, _ in true }
    }

    private mutating func filterRecords(_ batch: RawSpan, _ header: BatchHeader) throws(RecordError)
        -> FilteredBatch
    {
        let isAborted = aborted[header] != nil
        let isRenewed = stampedIndex(of: header.baseOffset).map { stamped[$0].isRenewed } ?? false
        let keepsHorizon = header.hasDeleteHorizon && !isRenewed
        let removal = removal(of: header, keepsHorizon: keepsHorizon)
        let hasExpired = keepsHorizon && plan.limit.allows(removal, now: now)
        var hasTombstone = false
        var hasRecords = false
        func keeps(_ record: RecordView, _ payload: RawSpan) -> Bool {
            if isAborted { return false }
            guard let key = record.key else {
                return header.offset(of: record) + 1 == plan.limit.keptEnd.value
            }
            if let newest = payload.extracting(key).withUnsafeBytes({ latest[$0] }),
                header.offset(of: record) < newest
            {
                if let index = stampedIndex(of: newest) { stamped[index].isRenewed = true }
                return false
            }
            if record.value == nil {
                hasTombstone = true
                if hasExpired { return false }
            }
            hasRecords = true
            return true
        }
        // A producer's last batch carries its sequence number.
        let keepsEmpty = plan.producers[header.producerID]?.lastOffset == header.lastOffset
        let scratch = scratch
        let result = try filter(
            batch, header, deleteHorizon: nil, keepsEmpty: keepsEmpty, limit: Self.payloadBytesMax,
            scratch: scratch,
            keeps: keeps)
        if header.isTransactional, hasRecords || keepsEmpty && !Canary.markerRemovedBeforeItsBatches.isChosen
        {
            producersWithBatches.insert(header.producerID)
        }
        guard hasTombstone else { return result }
        if hasExpired { removedBelow = removal.end } else { postpone(removal) }
        if keepsHorizon { return result }
        return try filter(
            batch, header, deleteHorizon: removal.horizon, keepsEmpty: keepsEmpty,
            limit: Self.payloadBytesMax,
            scratch: scratch, keeps: keeps)
    }

    private func removal(of header: BatchHeader, keepsHorizon: Bool) -> PendingRemoval {
        PendingRemoval(
            end: Offset(header.nextOffset),
            horizon: keepsHorizon
                ? header.baseTimestamp : now.milliseconds.adding(plan.config.deleteRetentionMs))
    }

    private mutating func postpone(_ removal: PendingRemoval) {
        if removal.horizon < pending.last?.horizon ?? .max { pending.append(removal) }
    }

    private func stampedIndex(of offset: Int64) -> Int? {
        let index = stamped.partitionPoint(where: { $0.offsets.upperBound > offset })
        return index < stamped.count && stamped[index].offsets.contains(offset) ? index : nil
    }
}
