/// A partition on a mirror's target, after `mirror promote` has exited 0.
struct PromotedCopy {
    private let copy: FetchedRange
    private let log: RecordLedger
    /// The copy must have what was acknowledged before this time.
    private let momentMs: Int64

    init(_ copy: FetchedRange, of log: RecordLedger, momentMs: Int64) {
        (self.copy, self.log, self.momentMs) = (copy, log, momentMs)
    }

    func check(mayLackTombstones: Bool) throws(Violation) {
        var newest: [Int: (offset: Int64, isTombstone: Bool)] = [:]
        for (offset, record, isVisible) in copy.records where isVisible {
            try log.place(record, at: offset).transaction?.resolve(isCommitted: true, by: "offset \(offset)")
            newest[record.key] = (offset, record.isTombstone)
        }
        let found = Set(copy.records.filter(\.isVisible).map(\.offset))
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
