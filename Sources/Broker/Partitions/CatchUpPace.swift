import Vocabulary

/// Decides when the high watermark waits for a follower outside the ISR.
///
/// A follower joins by reaching the high watermark. Under continuous load, one with a longer round trip than the ISR
/// members never does, although it keeps pace. After a second of that, commits pause until it has arrived.
struct CatchUpPace {
    /// The time allowed to reach a target, the time that a follower must keep pace, and the length of the pause.
    private static let windowMs: Int64 = 1000

    private enum State {
        case idle
        /// The follower has met every deadline `since`. The target is an earlier log end offset of the leader.
        case tracking(since: Instant, target: Offset, deadline: Instant)
        case awaited(deadline: Instant)
    }

    private var state = State.idle

    var isAwaited: Bool { if case .awaited = state { true } else { false } }

    mutating func note(position: Offset, logEnd: Offset, at now: Instant) {
        let deadline = now.adding(milliseconds: Self.windowMs)
        expire(at: now)
        switch state {
        case .idle: state = .tracking(since: now, target: logEnd, deadline: deadline)
        case .tracking(let since, let target, _) where position >= target:
            let hasKeptPace = now >= since.adding(milliseconds: Self.windowMs)
            state =
                hasKeptPace
                ? .awaited(deadline: deadline) : .tracking(since: since, target: logEnd, deadline: deadline)
        case .tracking, .awaited: break
        }
    }

    mutating func expire(at now: Instant) {
        switch state {
        case .tracking(_, _, let deadline), .awaited(let deadline): if now >= deadline { reset() }
        case .idle: break
        }
    }

    mutating func reset() { state = .idle }
}
