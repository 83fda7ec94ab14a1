import Synchronization

/// How long the durable writes of one log directory's journal took.
package final class JournalSyncTimes: Sendable {
    package struct Totals: Sendable {
        /// One for each of `bounds`, and one for slower writes. Not cumulative.
        package var buckets = [UInt64](repeating: 0, count: JournalSyncTimes.bounds.count + 1)
        package var nanoseconds: UInt64 = 0
        /// The writes through io_uring, which the sync pool's counters do not include.
        package var ringCount: UInt64 = 0
        package var ringNanoseconds: UInt64 = 0
    }

    /// Inclusive upper bounds in nanoseconds, from 125 µs to 8.2 s.
    package static let bounds: [Int64] = (0..<17).map { 125_000 << $0 }

    private let state = Mutex(Totals())

    package init() {}

    package var totals: Totals { state.withLock { $0 } }

    package func record(nanoseconds: Int64, inPool: Bool) {
        let bucket = Self.bounds.firstIndex { nanoseconds <= $0 } ?? Self.bounds.count
        let duration = UInt64(max(0, nanoseconds))
        state.withLock { totals in
            totals.buckets[bucket] += 1
            totals.nanoseconds += duration
            if inPool { return }
            totals.ringCount += 1
            totals.ringNanoseconds += duration
        }
    }
}
