import Metadata
import Vocabulary

/// Holds a follower's next fetch while the records of the last response are in a journal write.
///
/// One request then reports the durable offset and asks for more, instead of two, and the leader has no waiting fetch to
/// answer with an empty response. Records that arrive meanwhile would have waited for that write anyway.
struct FetchPacer {
    /// A slow disk must not delay the session's other partitions for longer.
    static let holdMs: Int64 = 2
    /// After a larger response the leader probably has more, and its transfer should overlap with the write.
    static let responseBytesMax: Int = 256 << 10
    /// For how long records that bypass the journal, as with `write.caching`, switch holding off.
    static let bypassMs: Int64 = 1000

    private var journaled: TopicIDPartition?
    private var awaited: TopicIDPartition?
    private var holdsFrom: Instant = Instant(nanoseconds: .min)

    var isHolding: Bool { awaited != nil }

    mutating func appended(to partition: TopicIDPartition, isJournaled: Bool, now: Instant) {
        if isJournaled { journaled = partition } else { holdsFrom = now.adding(milliseconds: Self.bypassMs) }
    }

    /// - Returns: whether a hold begins. The caller must then call `release` within `holdMs`.
    mutating func responseHandled(byteCount: Int, now: Instant) -> Bool {
        defer { journaled = nil }
        guard !isHolding, byteCount < Self.responseBytesMax, now >= holdsFrom else { return false }
        awaited = journaled
        return isHolding
    }

    /// Journal writes become durable in order, so the last partition of a response stands for all.
    func waits(for partition: TopicIDPartition) -> Bool { awaited == partition }

    mutating func release() { awaited = nil }
}
