/// A partition on a mirror's target, after `mirror promote` has exited 0.
struct PromotedCopy {
    private let copy: FetchedRange
    private let log: RecordLedger
    /// The copy must have what was acknowledged before this time.
    private let momentMs: Int64

    init(_ copy: FetchedRange, of log: RecordLedger, momentMs: Int64) {
        (self.copy, self.log, self.momentMs) = (copy, log, momentMs)
    }

    /// The mirror has written this tombstone in place of one that the source had removed.
    private func checkRepair(of key: Int, at offset: Int64, valueOffset: Int64) throws(Violation) {
        if log.entries.contains(where: {
            $0.record.key == key && $0.record.isTombstone && $0.offset ?? .max > valueOffset
        }) {
            return
        }
        throw Violation("a repair deletes only deleted keys", "key \(key) has a tombstone at \(offset)")
    }

    func check(mayLackTombstones: Bool) throws(Violation) {
        var newest: [Int: (offset: Int64, isTombstone: Bool)] = [:]
        for (offset, record, isVisible) in copy.records where isVisible {
            if record.id < 0, record.isTombstone {
                try checkRepair(of: record.key, at: offset, valueOffset: newest[record.key]?.offset ?? -1)
            } else {
                try log.place(record, at: offset).transaction?.resolve(
                    isCommitted: true, by: "offset \(offset)")
            }
            newest[record.key] = (offset, record.isTombstone)
        }
        let found = Set(copy.records.filter { $0.isVisible && $0.record.id >= 0 }.map(\.offset))
        for entry in log.entries where entry.confirmedAtMs < momentMs {
            guard let offset = entry.offset, !found.contains(offset),
                !(offset < copy.start ? log.mayBeDeleted(offset) : log.wasDeleted(offset))
            else {
                continue
            }
            guard log.mayBeCompacted(offset, before: copy.end) else {
                throw Violation(
                    "a promoted topic has every committed record",
                    "\(copy.start)..<\(copy.end) lacks offset \(offset)")
            }
            // A wrong clock can remove a tombstone at any time, which the mirror cannot know.
            guard entry.record.isTombstone, !mayLackTombstones, !log.hasClockSkew,
                let kept = newest[entry.record.key], !kept.isTombstone, kept.offset < offset
            else { continue }
            throw Violation(
                "a mirror keeps no deleted key without a warning",
                "it has offset \(kept.offset), and lacks the tombstone at \(offset)")
        }
    }
}
