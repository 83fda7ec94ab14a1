import Journal

/// Whether a disk keeps up, by how long its syncs take, second by second.
struct DiskPace {
    private(set) var isSlow = false
    /// Seconds in a row that say otherwise than `isSlow`.
    private var doubts = 0

    private static let secondsToSlow = 5
    /// It is not to lead one moment and not the next.
    private static let secondsToWell = 30

    private var last: CommitTimes = CommitTimes()
    /// Of the last second.
    private(set) var meanMs: Double = 0

    /// To be called once a second.
    mutating func note(_ times: CommitTimes, limitMs: Int64) {
        meanMs = times.meanMs(since: exchange(&last, with: times)) ?? 0
        let isLate = limitMs > 0 && meanMs >= Double(limitMs)
        doubts = isLate == isSlow ? 0 : doubts + 1
        if doubts >= (isSlow ? Self.secondsToWell : Self.secondsToSlow) {
            isSlow.toggle()
            doubts = 0
        }
    }
}
