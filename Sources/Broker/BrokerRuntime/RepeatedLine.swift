package import Vocabulary

/// A line of the log that strangers can cause as often as they like: said once a minute, with how often there was reason to.
package struct RepeatedLine: Sendable {
    private var count = 0
    private var quietUntil: Instant?

    private static let everyMs: Int64 = 60_000

    package init() {}

    /// There is reason for it now.
    ///
    /// - Returns: how often there was since it was said last; nil: it is not to be said yet.
    package mutating func occurred(at now: Instant) -> Int? {
        count += 1
        if let quietUntil, now < quietUntil { return nil }
        quietUntil = now.adding(milliseconds: Self.everyMs)
        defer { count = 0 }
        return count
    }
}
