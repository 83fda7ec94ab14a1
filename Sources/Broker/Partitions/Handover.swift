package import Vocabulary

/// A leader's part in a planned leader change, which the controller has begun by recording the next leader.
///
///     pausing --(the next leader has the whole log)--> completing --(the controller's commit)--> follower
///      |   ^
///      v   | (it is close)
///     stalled
///
/// Invariant: when the leader asks to complete the change, the next leader has every record that this one has
/// acknowledged, and this one takes no write until the controller has decided.
///
/// Each pause is limited. A stalled handover lets the writes continue. The next leader then catches up or leaves the ISR, at which the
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

    /// How long writes wait for the next leader, in addition to its measured lag.
    package static let stallMs: Int64 = 2000
    private static let lagMaxMs: Int64 = 5000
    private static let commitWaitMs: Int64 = 1000

    let next: BrokerID
    package private(set) var phase: Phase = .pausing
    private var pauseEnd: Instant?
    /// While it is stalled: an earlier log end. The time that the next leader takes to reach it is its lag.
    private var mark: (logEnd: Offset, at: Instant) = (0, Instant(nanoseconds: 0))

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
        if phase == .stalled, progress.position >= mark.logEnd {
            let lagMs: Int64 = now.milliseconds(since: exchange(&mark, with: (progress.logEnd, now)).at)
            if lagMs < Self.lagMaxMs {
                (phase, pauseEnd) = (.pausing, now.adding(milliseconds: Self.stallMs + lagMs))
            }
        }
        guard phase == .pausing else { return false }
        let end: Instant = pauseEnd ?? now.adding(milliseconds: Self.stallMs)
        pauseEnd = end
        if progress.position < progress.logEnd {
            if now >= end { (phase, mark) = (.stalled, (progress.logEnd, now)) }
        } else if !progress.awaitsCommit || end.milliseconds(since: now) <= Self.stallMs - Self.commitWaitMs {
            phase = .completing
        }
        return phase == .completing
    }

    /// The partition has a new state with the same next leader, so the controller can no longer grant an earlier request.
    mutating func partitionChanged() { if phase == .completing { (phase, pauseEnd) = (.pausing, nil) } }
}
