import Vocabulary

/// Limits the audit lines for failed changes on one loop. A failure costs its sender nothing, and some need no
/// permission. Each sender has its own limit, so that one cannot hide the failures of another.
package final class FailedChangeLimit {
    static let perSenderMax: Int = 100
    static let sendersMax: Int = 50

    private var end: Instant?
    /// In order of their first failure. Nil stands for the senders beyond the limit.
    private var senders: [(sender: AuditedSender?, failures: Int)] = []

    package init() {}

    /// Counts a failure. `takeSummaries` must have been called at this time.
    /// - Returns: whether to log it.
    func admit(_ sender: AuditedSender, at now: Instant) -> Bool {
        if end == nil { end = now.adding(milliseconds: DenialLog.intervalMs) }
        var position = senders.firstIndex { $0.sender == sender }
        if position == nil, senders.count <= Self.sendersMax {
            senders.append((senders.count < Self.sendersMax ? sender : nil, 0))
            position = senders.count - 1
        }
        let index = position ?? Self.sendersMax
        senders[index].failures += 1
        return senders[index].failures <= Self.perSenderMax
    }

    /// How many failures were not logged, once the interval has ended.
    func takeSummaries(at now: Instant) -> [LogLine] {
        guard let end, now >= end else { return [] }
        defer { (self.end, senders) = (nil, []) }
        return senders.filter { $0.failures > Self.perSenderMax }.map {
            AuditEvent.change.line(
                "More admin changes failed than the audit log lists.", from: $0.sender,
                [("count", "\($0.failures - Self.perSenderMax)")])
        }
    }
}
