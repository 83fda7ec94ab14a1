import Vocabulary

/// Compares a restored cluster's partitions with what the original's clients were told.
struct RestoreChecker {
    private let partitions: [(log: TieredLog, restored: FetchedRange)]
    private let pointMs: Int64

    init(_ partitions: [(log: TieredLog, restored: FetchedRange)], pointMs: Int64) {
        (self.partitions, self.pointMs) = (partitions, pointMs)
    }

    func checkRecords() throws(Violation) {
        var visible: Set<ObjectIdentifier> = []
        for (log, restored) in partitions {
            try log.check(logStart: restored.start)
            for (offset, record, isVisible) in restored.records {
                try log.place(record, at: offset)
                guard isVisible, let transaction = log[offset]?.transaction else { continue }
                try transaction.resolve(isCommitted: true, by: "offset \(offset) of \(log.id)")
                visible.insert(ObjectIdentifier(transaction))
            }
        }
        for (log, restored) in partitions { try checkMissing(from: restored, of: log, visible: visible) }
    }

    func check(position: Int64, of committer: PositionCommitter) throws(Violation) {
        let end =
            partitions.first { $0.log === committer.log }?.restored.records.last.map { $0.offset + 1 } ?? 0
        guard position <= end else {
            throw Violation("no group is ahead of its data", "it is at \(position) of \(end)")
        }
        guard committer.mayHave(position, sinceMs: pointMs) else {
            throw Violation(
                "a restore keeps group positions", "position \(position) is older than the restore point")
        }
    }

    private func checkMissing(from restored: FetchedRange, of log: TieredLog, visible: Set<ObjectIdentifier>)
        throws(Violation)
    {
        let records = restored.records.filter(\.isVisible)
        let (offsets, latest) = (
            Set(records.map(\.offset)),
            Dictionary(records.map { ($0.record.key, $0.offset) }, uniquingKeysWith: max)
        )
        for entry in log.entries {
            guard let offset = entry.offset, offset >= restored.start, !offsets.contains(offset) else {
                continue
            }
            if log.topic == .compacted, latest[entry.record.key] ?? -1 > offset { continue }
            let details = "\(log.id) lacks offset \(offset), and ends at \(restored.end)"
            if let transaction = entry.transaction, visible.contains(ObjectIdentifier(transaction)) {
                throw Violation("no transaction is half visible", details)
            }
            if entry.confirmedAtMs < pointMs
                || entry.transaction == nil && offset < restored.records.last?.offset ?? 0
            {
                throw Violation("a restore has everything before its point", details)
            }
        }
    }
}
