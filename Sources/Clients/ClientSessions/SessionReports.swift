package import Vocabulary

/// What a session tells the person who runs it.
package enum SessionWarning: Sendable {
    /// A problem that is retried without limit has lasted a few seconds.
    case outage(OutageWatch.Subject, reason: String)
    case outageEnded(OutageWatch.Subject)
    case recordsFailed(SessionError)
    case topicMissing(String)
    /// The group has offsets only for other partitions of the topic.
    case startsAtEnd(TopicPartition)
    case topicRecreated(String)
    case truncated(TopicPartition, offset: Int64)
    case offsetGone(TopicPartition, offset: Int64)
    case positionUnverified(TopicPartition, offset: Int64)
    case membershipExpired, memberRemoved, readerStuck
    case seekNotCommitted(TopicPartition)
    case commitRefused(SessionError)
    case lastCommitFailed(SessionError)
    case sessionExpired
}

package enum SessionCounter: CaseIterable, Sendable {
    case recordsSent, recordsFailed, recordsReceived, rebalances, commitsFailed, tasksAccepted, tasksReleased,
        tasksRejected, leasesLost
}

/// Warnings and counts, until the owner takes them.
package final class SessionReports {
    private var warnings: [SessionWarning] = []
    private var counts: [SessionCounter: Int] = [:]

    package func takeWarnings() -> [SessionWarning] { exchange(&warnings, with: []) }
    package func takeCounts() -> [SessionCounter: Int] { exchange(&counts, with: [:]) }

    func warn(_ warning: SessionWarning?) { if let warning { warnings.append(warning) } }
    func count(_ counter: SessionCounter, _ amount: Int = 1) {
        if amount > 0 { counts[counter, default: 0] += amount }
    }
}

/// Keeps short outages out of the log, and repeats a long one every minute.
package struct OutageWatch {
    package enum Subject: Sendable { case producer, fetcher, coordinator, queue, zooKeeper }

    private static let graceMs: Int64 = 3000
    private static let repeatMs: Int64 = 60_000

    private let subject: Subject
    private var nextWarning: Instant?
    private var isReported: Bool = false

    init(_ subject: Subject) { self.subject = subject }

    mutating func update(_ problem: String?, at now: Instant) -> SessionWarning? {
        guard let problem else {
            nextWarning = nil
            return exchange(&isReported, with: false) ? .outageEnded(subject) : nil
        }
        let due = nextWarning ?? now.adding(milliseconds: Self.graceMs)
        nextWarning = due
        guard now >= due else { return nil }
        (nextWarning, isReported) = (now.adding(milliseconds: Self.repeatMs), true)
        return .outage(subject, reason: problem)
    }
}
