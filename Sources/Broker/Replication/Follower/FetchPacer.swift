import Vocabulary

/// Holds a follower's next fetch while the records of the last response are in a journal write.
///
/// One request then reports the durable offset and asks for more, instead of two, and the leader has no waiting fetch to
/// answer with an empty response. Records that arrive meanwhile would have waited for that write anyway.
struct FetchPacer {
    /// A slow write must not delay the session's other partitions for longer.
    static let holdMs: Int64 = 2
    /// After a larger response the leader probably has more, and its transfer should overlap with the write.
    static let responseBytesMax: Int = 256 << 10
    /// Holding pauses for so long after records that bypass the journal, as with `write.caching`, and on a slow disk.
    static let pauseMs: Int64 = 1000
    /// So many holds in a row that time out mean a slow disk.
    static let timeoutsMax: Int = 3

    private(set) var isHolding: Bool = false
    private var hasJournaled: Bool = false
    private var timeouts: Int = 0
    private var pausedUntil: Instant = Instant(nanoseconds: .min)

    mutating func appended(isJournaled: Bool, now: Instant) {
        if isJournaled { hasJournaled = true } else { pausedUntil = now.adding(milliseconds: Self.pauseMs) }
    }

    /// - Returns: whether a hold begins. Unless `release` comes first, the caller must call `timedOut` after `holdMs`.
    mutating func responseHandled(byteCount: Int, now: Instant) -> Bool {
        defer { hasJournaled = false }
        guard hasJournaled, !isHolding, byteCount < Self.responseBytesMax, now >= pausedUntil else {
            return false
        }
        isHolding = true
        return true
    }

    /// There is a new durable offset to report.
    mutating func release() { (isHolding, timeouts) = (false, 0) }

    mutating func timedOut(now: Instant) {
        isHolding = false
        timeouts += 1
        if timeouts >= Self.timeoutsMax { pausedUntil = now.adding(milliseconds: Self.pauseMs) }
    }
}
