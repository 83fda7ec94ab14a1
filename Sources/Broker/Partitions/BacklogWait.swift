import Vocabulary

/// Decides how long a follower stays out of an ISR that is too small, while it copies uncommitted acks=1 records. As a
/// member it would be chosen for planned leader changes.
struct BacklogWait {
    private static let windowMs: Int64 = 5000
    /// At its rate in the last window, the follower must arrive within this many more.
    private static let windowsMax: Int64 = 120

    private var deadline: Instant = .distantFuture
    private var lagAtStart: Int64 = 0
    private(set) var isOverdue: Bool = false

    mutating func note(lag: Int64, at now: Instant) {
        guard !isOverdue, deadline == .distantFuture || now >= deadline else { return }
        isOverdue = deadline != .distantFuture && lagAtStart - lag <= lag / Self.windowsMax
        (deadline, lagAtStart) = (now.adding(milliseconds: Self.windowMs), lag)
    }
}
