import Records
import Vocabulary

/// What a batch did to its producer's transaction in the partition.
enum TransactionChange: Equatable, Sendable {
    case began(at: Int64)
    /// By the marker at that offset.
    case ended(first: Int64, marker: Int64)
}

/// A log's transactions, in the order of their beginnings, up to those whose end all readers may see: the first of them holds back who
/// reads committed records only.
struct UnstableTransactions: Sendable {
    private struct Entry {
        let first: Int64
        var marker: Int64?
    }

    private var entries: [Entry] = []
    /// Those before are over.
    private var start = 0
    /// With more than that it is looked for such as are over between others.
    private var countMax = 64

    /// - Parameter open: where they began, rising.
    init(open: [Int64] = []) { entries = open.map { Entry(first: $0, marker: nil) } }

    var count: Int { entries.count - start }

    mutating func note(_ change: TransactionChange) {
        switch change {
        case .began(let first): entries.append(Entry(first: first, marker: nil))
        case .ended(let first, let marker):
            let index = entries.partitionPoint(where: { $0.first >= first })
            if index < entries.count, entries[index].first == first { entries[index].marker = marker }
        }
    }

    /// - Returns: the index entry, if `marker` aborts the transaction.
    mutating func note(_ change: TransactionChange, by producerID: Int64, _ marker: TransactionMarker?) -> AbortedEntry? {
        note(change)
        guard case .ended(let start, let end) = change else { return nil }
        let stable = first(highWatermark: .max) ?? end + 1
        guard marker?.isCommit == false else { return nil }
        return AbortedEntry(producerID: producerID, firstOffset: start, lastOffset: end, lastStableOffset: stable)
    }

    /// Where the first one began that has not ended below `highWatermark`.
    mutating func first(highWatermark: Int64) -> Int64? {
        func isOver(_ entry: Entry) -> Bool { entry.marker.map { $0 < highWatermark } ?? false }
        while start < entries.count, isOver(entries[start]) { start += 1 }
        if start == entries.count {
            entries.removeAll(keepingCapacity: start <= 64)
            start = 0
        } else if entries.count > countMax {
            entries = entries[start...].filter { !isOver($0) }
            start = 0
            countMax = max(64, 2 * entries.count)
        }
        return start < entries.count ? entries[start].first : nil
    }
}
