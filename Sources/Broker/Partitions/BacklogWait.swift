import Vocabulary

/// Decides how long a follower stays out of an ISR that is too small, while it copies uncommitted acks=1 records. As a
/// member it would be chosen for planned leader changes.
struct BacklogWait {
    private static let windowMs: Int64 = 5000
    /// At its rate in the last window, the follower must arrive within this many more.
    private static let windowsMax: Int64 = 120
    /// A burst of writes does not count as falling behind.
    private static let slowWindowsMax: Int = 3

    private var deadline: Instant = .distantFuture
    private var lagAtStart: Int64 = 0
    private var slowWindows: Int = 0

    var isOverdue: Bool { slowWindows >= Self.slowWindowsMax }

    mutating func note(lag: Int64, at now: Instant) {
        guard !isOverdue, deadline == .distantFuture || now >= deadline else { return }
        let isSlow: Bool = deadline != .distantFuture && lagAtStart - lag <= lag / Self.windowsMax
        slowWindows = isSlow ? slowWindows + 1 : 0
        (deadline, lagAtStart) = (now.adding(milliseconds: Self.windowMs), lag)
    }
}
