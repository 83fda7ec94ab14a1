package import Vocabulary

/// Tracks as of when a node has applied everything that was committed.
///
/// The response to a heartbeat names the leader's commit offset. It proves nothing until that offset is applied,
/// because a node whose disk hangs still gets responses.
package struct MetadataFreshness {
    private static let pendingMax: Int = 64

    private var pending: [(sentAt: Instant, receivedAt: Instant, committed: Offset)] = []
    /// Nil until the first confirmation.
    package private(set) var confirmedAt: Instant?

    mutating func heartbeatAnswered(sentAt: Instant, committed: Offset, at now: Instant) {
        if pending.count == Self.pendingMax { pending.removeLast() }
        pending.append((sentAt, now, Canary.heartbeatCountsAsProgress.isChosen ? 0 : committed))
    }

    mutating func applied(upTo end: Offset) {
        while let first = pending.first, first.committed <= end {
            confirmedAt = first.sentAt
            pending.removeFirst()
        }
    }

    /// For how long the node has known of committed entries that it has not applied.
    package func lagMs(at now: Instant) -> Int64 { now.milliseconds(since: pending.first?.receivedAt ?? now) }
}
