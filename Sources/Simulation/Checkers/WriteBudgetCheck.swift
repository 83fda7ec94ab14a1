import Vocabulary

/// Bytes that stayed in a write budget would hold back producers with acks=1 permanently.
struct WriteBudgetCheck {
    /// Longer than the result of an fsync takes to reach its loop.
    private static let idleMs: Int64 = 1000

    private var idle: (syncs: Int, since: Instant)?

    /// - Parameter syncs: how many the broker has begun. Nil while one is in flight, or the broker is not running.
    mutating func check(syncingBytes: Int, syncs: Int?, at now: Instant) throws(Violation) {
        guard let syncs, syncingBytes > 0 else { return idle = nil }
        guard let idle, idle.syncs == syncs else { return idle = (syncs, now) }
        if now.milliseconds(since: idle.since) < Self.idleMs { return }
        throw Violation("a write budget counts only bytes that await an fsync", "it counts \(syncingBytes)")
    }
}
