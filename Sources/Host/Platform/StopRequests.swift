import Synchronization
import Vocabulary

/// Tells a new request to stop from a duplicate signal. `timeout` and wrapper scripts deliver one request as two signals.
package final class StopRequests: Sendable {
    private static let duplicateWithinMs: Int64 = 500

    private let nextAt: Mutex<Instant> = Mutex(Instant(nanoseconds: .min))

    package init() {}

    /// Call it for each signal.
    /// - Returns: false if the signal repeats the last request.
    package func admitSignal() -> Bool {
        let now: Instant = SystemClock.instant()
        return nextAt.withLock { nextAt in
            guard now >= nextAt else { return false }
            nextAt = now.adding(milliseconds: Self.duplicateWithinMs)
            return true
        }
    }
}
