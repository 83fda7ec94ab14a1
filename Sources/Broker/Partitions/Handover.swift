package import Vocabulary

/// A leader's part in a planned leader change, which the controller has begun by recording the next leader.
///
///     pausing --(the next leader has the whole log)--> completing --(the controller's commit)--> follower
///      |   ^
///      v   | (it advances again)
///     stalled
///
/// Invariant: when the leader asks to complete the change, the next leader has every record that this one has
/// acknowledged, and this one takes no write until the controller has decided.
///
/// A stalled handover lets the writes continue. The next leader then catches up or leaves the ISR, at which the
/// controller abandons the change or names another replica. So a handover needs no deadline.
package struct Handover: Sendable {
    package enum Phase: Sendable { case pausing, stalled, completing }

    /// What the leader knows, while no write is in progress.
    package struct Progress: Sendable {
        /// The next leader's log end.
        let position: Offset
        let logEnd: Offset
        /// Other replicas still hold back acks=all writes, whose producers would have to repeat them.
        let awaitsCommit: Bool
    }

    /// How long writes wait for a next leader that does not advance.
    package static let stallMs: Int64 = 2000
    private static let commitWaitMs: Int64 = 1000

    let next: BrokerID
    package private(set) var phase: Phase = .pausing
    private var last: (position: Offset, at: Instant)?

    package init(to next: BrokerID) { self.next = next }

    /// - Parameter progress: nil if the replica has not begun to lead, and so has acknowledged nothing.
    /// - Returns: whether to ask the controller to complete the change.
    package mutating func step(_ progress: Progress?, at now: Instant) -> Bool {
        if phase == .completing { return false }
        guard let progress, !Canary.skipsHandover.isChosen else {
            phase = .completing
            return true
        }
        invariant(
            progress.position <= progress.logEnd,
            "the next leader's log ends at \(progress.position), after this one's \(progress.logEnd)")
        if progress.position != last?.position { last = (progress.position, now) }
        let idleMs: Int64 = now.milliseconds(since: last?.at ?? now)
        if progress.position < progress.logEnd {
            phase = idleMs < Self.stallMs ? .pausing : .stalled
        } else {
            phase = progress.awaitsCommit && idleMs < Self.commitWaitMs ? .pausing : .completing
        }
        return phase == .completing
    }

    /// The partition has a new state with the same next leader, so the controller can no longer grant an earlier request.
    mutating func partitionChanged() { if phase == .completing { phase = .pausing } }
}
