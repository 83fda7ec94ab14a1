import Vocabulary

/// The connections of one loop that have yet to finish their TLS handshake or to authenticate. All get the same
/// time, so the order of arrival is the order of the deadlines.
struct AuthenticationDeadlines {
    private let timeoutMs: Int64
    private var entries: [(key: ConnectionKey, deadline: Instant)] = []
    private var first: Int = 0

    init(timeoutMs: Int64) { self.timeoutMs = timeoutMs }

    var nextDue: Instant { first < entries.count ? entries[first].deadline : .distantFuture }

    mutating func add(_ key: ConnectionKey, now: Instant) {
        entries.append((key, now.adding(milliseconds: timeoutMs)))
    }

    /// The connection may have authenticated, or closed, in the meantime.
    mutating func takeDue(_ now: Instant) -> ConnectionKey? {
        guard nextDue <= now else { return nil }
        let key = entries[first].key
        first += 1
        if first * 2 >= entries.count {
            entries.removeFirst(first)
            first = 0
        }
        return key
    }
}
