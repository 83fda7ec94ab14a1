/// Decides whether a gap in a compacted source may have held a tombstone for a key that was already copied.
///
/// The source keeps a tombstone for `delete.retention.ms` after the cleaning that removes the key's older values.
/// That cleaning comes after the tombstone was written, and after the mirror read any such value.
struct TombstoneWatch: Sendable {
    private static let marksMax: Int = 64

    /// A tombstone from `offset` on was first cleaned after `time`. Ascending.
    private var marks: [(offset: Int64, time: Int64)] = []

    /// After a restart, the timestamp of the last copied record stands in for the time of its read. Without one,
    /// any gap is old enough.
    mutating func resume(after timestamp: Int64) {
        if marks.isEmpty { marks = [(0, max(0, timestamp))] }
    }

    /// - Parameters:
    ///   - removed: the first offset that compaction has removed from the response.
    ///   - sentMs: the time of the request. The process may have been suspended since.
    /// - Returns: true for a gap that is old enough.
    mutating func read(
        from offset: Int64, removed: Int64?, stable: Int64, retentionMs: Int64, sentMs: Int64, nowMs: Int64
    )
        -> Bool
    {
        if marks.isEmpty { marks = [(0, sentMs)] }
        while marks.count > 1, marks[1].offset <= removed ?? offset { marks.removeFirst() }
        if marks.count < Self.marksMax, sentMs - marks[marks.count - 1].time > retentionMs / 16 {
            marks.append((stable, sentMs))
        }
        return removed != nil && nowMs - marks[0].time > retentionMs
    }
}
