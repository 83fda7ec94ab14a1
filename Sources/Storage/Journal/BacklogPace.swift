package import Vocabulary

/// Spreads a first-in, first-out backlog over time, in any unit. Nothing waits much longer than the window.
package struct BacklogPace: Sendable {
    /// How often to call `take` while there is a backlog.
    package static let sliceMs: Int64 = 40

    /// The largest backlog since it was last empty.
    private var peak: Int = 0
    private var lastTake: Instant?
    private var credit: Double = 0

    package init() {}

    /// - Parameter perSecond: the preferred rate. It is exceeded only to keep the window.
    /// - Returns: how much of the backlog is due.
    package mutating func take(of backlog: Int, perSecond: Double, windowMs: Int64, at now: Instant) -> Int {
        let elapsedMs = lastTake.map { Double(now - $0) / 1e6 } ?? Double(Self.sliceMs)
        (peak, lastTake) = (max(peak, backlog), now)
        // After a slow step, catching up with the preferred rate would make the next one slower still.
        let preferred = perSecond * min(elapsedMs, Double(Self.sliceMs)) / 1000
        credit += max(preferred, Double(peak) * elapsedMs / Double(max(1, windowMs)))
        guard credit < Double(backlog) else {
            self = BacklogPace()
            return backlog
        }
        let due = Int(credit)
        credit -= Double(due)
        return due
    }
}
