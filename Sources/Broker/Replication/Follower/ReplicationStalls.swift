import Metadata
import Vocabulary

/// Decides when a follower that makes no progress logs why.
///
/// Short stalls are normal at every leader change, and one cause can stall thousands of partitions.
struct ReplicationStalls {
    enum Subject: Hashable {
        case partition(TopicIDPartition)
        case leader(BrokerID)
    }

    private struct Stall {
        let since: Instant
        var lastFailure: Instant
        var nextWarning: Instant
    }

    private static let graceMs: Int64 = 5000
    private static let repeatMs: Int64 = 60_000
    private static let warningsPerInterval: Int = 20

    private var stalls = [Subject: Stall]()
    private var intervalEnd = Instant(nanoseconds: 0)
    private var warnings: Int = 0

    /// - Returns: the stall's duration in milliseconds, if it is to be logged now.
    mutating func failed(_ subject: Subject, at now: Instant) -> Int64? {
        guard let stall = stalls[subject], now < stall.lastFailure.adding(milliseconds: Self.repeatMs) else {
            stalls[subject] = Stall(
                since: now, lastFailure: now, nextWarning: now.adding(milliseconds: Self.graceMs))
            return nil
        }
        stalls[subject]?.lastFailure = now
        if now >= intervalEnd { (intervalEnd, warnings) = (now.adding(milliseconds: Self.repeatMs), 0) }
        guard now >= stall.nextWarning, warnings < Self.warningsPerInterval else { return nil }
        warnings += 1
        stalls[subject]?.nextWarning = now.adding(milliseconds: Self.repeatMs)
        return (now - stall.since) / 1_000_000
    }

    mutating func clear(_ subject: Subject) {
        if !stalls.isEmpty { stalls[subject] = nil }
    }
}
