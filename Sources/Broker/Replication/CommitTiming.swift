package import BrokerRuntime
package import Vocabulary

/// Splits a request's wait for its commits at the moment when the leader has all its records on stable storage.
package struct CommitTiming {
    /// The last append that had to wait.
    private(set) var appendedAt: Instant?
    private var durableAt: Instant = Instant(nanoseconds: .min)
    private var fsyncCount: Int = 0

    mutating func appended(at now: Instant, awaitsFsync: Bool) {
        (appendedAt, durableAt) = (now, now)
        if awaitsFsync { fsyncCount += 1 }
    }

    mutating func synced(at time: Instant) {
        durableAt = max(durableAt, time)
        fsyncCount -= 1
    }

    package func phases(endingAt now: Instant) -> ProducePhases {
        var phases = ProducePhases()
        guard let appendedAt else { return phases }
        let split = fsyncCount > 0 ? now : min(durableAt, now)
        (phases.fsync, phases.replication) = (split - appendedAt, now - split)
        return phases
    }
}
