import Metadata
import Synchronization
package import Vocabulary

/// A denied access. The audit log combines equal ones.
package struct Denial: Hashable, Sendable {
    fileprivate struct Target: Hashable, Sendable {
        let apiKey: Int16
        let operation: Access.Operation
        let type: ACLResourceType
        let name: ExactText
    }

    /// Nil in an entry that counts the denials of many senders, or of many resources.
    fileprivate var sender: AuditedSender?
    fileprivate var target: Target?

    package init(of access: Access, to origin: RequestOrigin, apiKey: Int16) {
        sender = AuditedSender(origin)
        target = Target(
            apiKey: apiKey, operation: access.operation, type: access.resource.type,
            name: AuditEvent.shortened(access.resource.name.text).exact)
    }

    fileprivate func line(count: Int) -> LogLine {
        var fields: [(key: String, value: String)] = []
        if let target {
            fields = AuditEvent.fields(
                apiKey: target.apiKey, target.operation, target.type, name: target.name.text)
        }
        return AuditEvent.denial.line(
            target == nil ? "Denied more accesses than the audit log lists." : "Denied an access.",
            from: sender,
            fields + [("count", "\(count)")])
    }
}

/// Turns the denials of one broker into audit lines, at a limited rate and in limited memory.
///
/// The first of several equal denials is logged at once. The others are counted, and logged as one line at the end
/// of the interval. Each sender has its own limit, so that one cannot hide the denials of another.
package final class DenialLog: Sendable {
    private struct Interval {
        var end: Instant?
        var isFlushScheduled: Bool = false
        /// In order of their first occurrence, each with the number of occurrences that are not logged yet.
        var entries: [(denial: Denial, unlogged: Int)] = []
        var positions: [Denial: Int] = [:]
        var entriesBySender: [AuditedSender?: Int] = [:]
    }

    static let intervalMs: Int64 = 60_000
    static let entriesPerSenderMax: Int = 100
    static let entriesMax: Int = 5000

    private let interval: Mutex<Interval> = Mutex(Interval())
    private let total: Atomic<UInt64> = Atomic(0)

    package init() {}

    /// All denials since the broker started.
    package var count: UInt64 { total.load(ordering: .relaxed) }

    /// - Returns: the lines to log now.
    package func record(_ denial: Denial, at now: Instant) -> [LogLine] {
        total.add(1, ordering: .relaxed)
        var lines = flush(at: now)
        interval.withLock { interval in
            if interval.end == nil { interval.end = now.adding(milliseconds: Self.intervalMs) }
            var key = denial
            let isFull = interval.entries.count >= Self.entriesMax
            if interval.positions[key] == nil,
                isFull || interval.entriesBySender[key.sender, default: 0] >= Self.entriesPerSenderMax
            {
                key.target = nil
                if isFull, interval.positions[key] == nil { key.sender = nil }
            }
            if let position = interval.positions[key] { return interval.entries[position].unlogged += 1 }
            interval.positions[key] = interval.entries.count
            interval.entries.append((key, 0))
            interval.entriesBySender[key.sender, default: 0] += 1
            lines.append(key.line(count: 1))
        }
        return lines
    }

    /// When to call `flush`. Only the first caller in each interval gets a time.
    package func takeFlushTime() -> Instant? {
        interval.withLock { interval in
            if interval.isFlushScheduled { return nil }
            interval.isFlushScheduled = interval.end != nil
            return interval.end
        }
    }

    /// - Returns: the counts of repeated denials, if the interval has ended.
    package func flush(at now: Instant) -> [LogLine] {
        let entries = interval.withLock { interval -> [(denial: Denial, unlogged: Int)] in
            guard let end = interval.end, now >= end else { return [] }
            defer { interval = Interval() }
            return interval.entries
        }
        return entries.filter { $0.unlogged > 0 }.map { $0.denial.line(count: $0.unlogged) }
    }
}
