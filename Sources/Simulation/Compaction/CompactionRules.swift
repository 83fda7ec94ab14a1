/// Replicas compact independently, so these rules say which of the ledger's records one must, may and must not return.
struct CompactionRules {
    let log: RecordLedger

    func check(_ replica: ReplicaContents) throws(Violation) {
        guard replica.logStart >= log.loss.acknowledgedStart else {
            throw Violation(
                "deleted records stay deleted",
                "DeleteRecords was acknowledged at \(log.loss.acknowledgedStart)")
        }
        for (offset, record) in replica.records {
            try checkIsolation(of: try log.place(record, at: offset), at: offset, in: replica)
        }
        try checkRemovals(in: replica)
        if replica.logStart > log.loss.requestedStart { log.coverage.count(.retention) }
    }

    private func checkIsolation(of entry: RecordLedger.Entry, at offset: Int64, in replica: ReplicaContents)
        throws(Violation)
    {
        let isReturned = replica.committed.contains(offset)
        guard isReturned || offset < replica.lastStableOffset else { return }
        if let transaction = entry.transaction {
            try transaction.resolve(isCommitted: isReturned, by: "offset \(offset)")
        } else if !isReturned {
            throw Violation("read_committed returns non-transactional records", "it skips offset \(offset)")
        }
    }

    /// Walks the log backwards, so that the first committed record of a key is the one that must stay.
    private func checkRemovals(in replica: ReplicaContents) throws(Violation) {
        var overwritten = keysWithUnseenWrites(in: replica)
        var removedTombstones: [Int: Int64] = [:]
        var isCompacted = false
        var remaining = replica.records[...]
        for offset in log.offsets(from: min(log.loss.start, replica.logStart), to: log.end).reversed() {
            guard let entry = log[offset] else { continue }
            let (record, transaction) = (entry.record, entry.transaction)
            let isPresent = remaining.last?.offset == offset
            if isPresent { remaining.removeLast() }
            guard entry.mayBeCommitted else { continue }
            let isLatest = overwritten.insert(record.key).inserted
            guard transaction == nil || transaction?.isCommitted == true, offset < replica.highWatermark
            else { continue }
            if isPresent {
                guard !record.isTombstone, let tombstone = removedTombstones[record.key] else { continue }
                throw Violation(
                    "deleted keys stay deleted",
                    "key \(record.key) has its value at \(offset), but not its tombstone at \(tombstone)")
            }
            if offset < replica.logStart, log.mayBeDeleted(offset) { continue }
            if !isLatest {
                isCompacted = true
            } else if record.isTombstone, log.mayExpire(tombstone: record) {
                removedTombstones[record.key] = offset
            } else {
                throw Violation("the latest record of a key stays", "\(record) is missing at \(offset)")
            }
        }
        if isCompacted { log.coverage.count(.recordCompacted) }
        if !removedTombstones.isEmpty { log.coverage.count(.tombstoneRemoved) }
    }

    /// A batch without a response can overwrite keys unseen: with a tombstone that has expired since, or from
    /// above a high watermark that a restart has set back.
    private func keysWithUnseenWrites(in replica: ReplicaContents) -> Set<Int> {
        let records = log.entries.lazy.filter { $0.offset == nil && $0.transaction == nil }.map(\.record)
        return Set(records.filter { $0.isTombstone || replica.highWatermark < replica.logEnd }.map(\.key))
    }
}
