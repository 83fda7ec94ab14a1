package import Vocabulary

/// Limits how long restore points keep the retention of one partition waiting.
package struct RetentionHold {
    private static let waitMaxMs: Int64 = 300_000

    private var since: Instant?
    /// During the holds before this one, as long as retention has waited for each.
    private var waitedMs: Int64 = 0

    package init() {}

    /// Continues a hold that has begun.
    package mutating func begin(at now: Instant) { since = since ?? now }

    package func isOverdue(at now: Instant) -> Bool {
        since.map { waitedMs + now.milliseconds(since: $0) >= Self.waitMaxMs } ?? false
    }

    package mutating func end(at now: Instant, hasDelayedRetention: Bool) {
        guard let start = since.take() else { return }
        waitedMs = hasDelayedRetention ? waitedMs + now.milliseconds(since: start) : 0
    }
}
