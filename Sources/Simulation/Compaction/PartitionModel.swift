/// The uncompacted log of one partition, built from what clients sent and were told.
///
/// Replicas compact independently, so the model says which records a replica must, may and must not return.
/// A batch without a response gets its offsets when a replica first returns it.
package final class PartitionModel {
    private struct Batch {
        let records: [KeyedRecord]
        let transaction: ModelTransaction?
        var baseOffset: Int64?
    }

    private struct Entry {
        let record: KeyedRecord
        let batch: Int
    }

    let policy: CompactionOptions.Policy
    private let options: CompactionOptions
    private var batches: [Batch] = []
    private var batchOfRecord: [Int] = []
    /// By offset. Nil for markers, and for records that no client has seen.
    private var log: [Entry?] = []
    private var requestedStart: Int64 = 0
    private var acknowledgedStart: Int64 = 0
    private(set) var coverage = CompactionCoverage()

    package init(_ policy: CompactionOptions.Policy, options: CompactionOptions) {
        self.policy = policy
        self.options = options
    }

    package var nextRecordID: Int { batchOfRecord.count }

    /// The offsets that clients know of and have not asked to delete.
    var undeletedOffsets: Range<Int64> { requestedStart..<Int64(log.count) }

    func count(_ event: CompactionEvent) { coverage.count(event) }

    // MARK: - Requests and responses

    /// Registers a batch whose record ids count from `nextRecordID`, and returns its number.
    package func willProduce(_ records: [KeyedRecord], in transaction: ModelTransaction?) -> Int {
        batchOfRecord += repeatElement(batches.count, count: records.count)
        batches.append(Batch(records: records, transaction: transaction))
        return batches.count - 1
    }

    /// Records that a response or a read has shown the batch at `baseOffset`.
    package func place(batch number: Int, at baseOffset: Int64, now: Int64) throws(Violation) {
        let batch = batches[number]
        guard baseOffset >= 0 else {
            throw Violation("records keep their offsets", "a batch is at \(baseOffset)")
        }
        // A replica that was copied after a batch was deleted cannot recognize its retry.
        if let known = batch.baseOffset, known != baseOffset,
            !mayBeDeleted(batch.records[0], at: min(known, baseOffset), now: now)
        {
            throw Violation("a batch is appended once", "the batch at \(known) is also at \(baseOffset)")
        }
        batches[number].baseOffset = baseOffset
        log += repeatElement(nil, count: max(0, Int(baseOffset) + batch.records.count - log.count))
        for (offset, record) in zip(Int(baseOffset)..., batch.records) {
            if let other = log[offset]?.record, other != record {
                throw Violation(
                    "records keep their offsets", "offset \(offset) has \(record) and had \(other)")
            }
            log[offset] = Entry(record: record, batch: number)
        }
    }

    package func willDelete(before offset: Int64) { requestedStart = max(requestedStart, offset) }

    package func didDelete(before offset: Int64) {
        acknowledgedStart = max(acknowledgedStart, offset)
        guard let first = entry(at: offset), first.batch == entry(at: offset - 1)?.batch else { return }
        count(.deletionInsideBatch)
        if batches[first.batch].transaction != nil { count(.deletionInsideTransaction) }
    }

    /// A broker's storage was damaged, and it may have been the only one that knew the log start offset.
    func forgetDeletions() { acknowledgedStart = 0 }

    // MARK: - Checks

    /// - Parameter now: the clients' wall clock.
    package func check(_ replica: ReplicaContents, now: Int64) throws(Violation) {
        guard replica.logStart >= acknowledgedStart else {
            throw Violation(
                "deleted records stay deleted", "DeleteRecords was acknowledged at \(acknowledgedStart)")
        }
        for (offset, record) in replica.records {
            try checkIdentity(of: record, at: offset, now: now)
            try checkIsolation(at: offset, in: replica)
        }
        try checkRemovals(in: replica, now: now)
        if replica.logStart > requestedStart { count(.retention) }
    }

    private func entry(at offset: Int64) -> Entry? {
        offset >= 0 && offset < log.count ? log[Int(offset)] : nil
    }

    private func checkIdentity(of record: KeyedRecord, at offset: Int64, now: Int64) throws(Violation) {
        if entry(at: offset)?.record == record { return }
        guard batchOfRecord.indices.contains(record.id),
            let index = batches[batchOfRecord[record.id]].records.firstIndex(of: record)
        else { throw Violation("records are unchanged", "no producer sent \(record), found at \(offset)") }
        try place(batch: batchOfRecord[record.id], at: offset - Int64(index), now: now)
    }

    private func checkIsolation(at offset: Int64, in replica: ReplicaContents) throws(Violation) {
        let isReturned = replica.committed.contains(offset)
        guard isReturned || offset < replica.lastStableOffset, let entry = entry(at: offset) else { return }
        if let transaction = batches[entry.batch].transaction {
            try transaction.resolve(isCommitted: isReturned, by: "offset \(offset)")
        } else if !isReturned {
            throw Violation("read_committed returns non-transactional records", "it skips offset \(offset)")
        }
    }

    /// Walks the log backwards, so that the first committed record of a key is the one that must stay.
    private func checkRemovals(in replica: ReplicaContents, now: Int64) throws(Violation) {
        var overwritten = keysWithUnseenWrites(in: replica)
        var removedTombstones: [Int: Int64] = [:]
        var isCompacted = false
        var remaining = replica.records[...]
        for offset in stride(
            from: Int64(log.count) - 1, through: min(requestedStart, replica.logStart), by: -1)
        {
            guard let entry = log[Int(offset)] else { continue }
            let (record, transaction) = (entry.record, batches[entry.batch].transaction)
            let isPresent = remaining.last?.offset == offset
            if isPresent { remaining.removeLast() }
            guard transaction?.mayBeCommitted ?? true else { continue }
            let isLatest = overwritten.insert(record.key).inserted
            guard transaction == nil || transaction?.isCommitted == true, offset < replica.highWatermark
            else { continue }
            if isPresent {
                guard !record.isTombstone, let tombstone = removedTombstones[record.key] else { continue }
                throw Violation(
                    "deleted keys stay deleted",
                    "key \(record.key) has its value at \(offset), but not its tombstone at \(tombstone)")
            }
            if offset < replica.logStart, mayBeDeleted(record, at: offset, now: now) { continue }
            if !isLatest {
                isCompacted = true
            } else if record.isTombstone, isOlder(record, thanMs: options.deleteRetentionMs, now: now) {
                removedTombstones[record.key] = offset
            } else {
                throw Violation("the latest record of a key stays", "\(record) is missing at \(offset)")
            }
        }
        if isCompacted { count(.recordCompacted) }
        if !removedTombstones.isEmpty { count(.tombstoneRemoved) }
    }

    /// A batch without a response can overwrite keys unseen: with a tombstone that has expired since, or from
    /// above a high watermark that a restart has set back.
    private func keysWithUnseenWrites(in replica: ReplicaContents) -> Set<Int> {
        let records = batches.filter { $0.baseOffset == nil && $0.transaction == nil }.flatMap(\.records)
        return Set(records.filter { $0.isTombstone || replica.highWatermark < replica.logEnd }.map(\.key))
    }

    private func mayBeDeleted(_ record: KeyedRecord, at offset: Int64, now: Int64) -> Bool {
        guard policy == .compactDelete else { return false }
        return offset < requestedStart || options.retentionBytes >= 0
            || isOlder(record, thanMs: options.retentionMs, now: now)
    }

    private func isOlder(_ record: KeyedRecord, thanMs age: Int64, now: Int64) -> Bool {
        options.hasClockSkew || now - record.timestamp >= age
    }
}
