import ArgumentParser
import Client
import ClientRuntime
import Vocabulary

/// Warns if a change of a topic's configs lets the broker delete records that are still needed.
/// Create it before the change, because retention may run at once, and call `warn` after it.
package struct RetentionChange {
    private let topic: String
    private let changes: [(name: String, value: String?)]
    private let session: AdminSession
    private let before: TopicRetention
    private let unread: TopicBacklogs

    /// Nil if the changes do not concern retention, or the user may not read the topic's configs.
    /// - Parameter changes: a nil value removes the stored one.
    package init?(of topic: String, _ changes: [(name: String, value: String?)], _ session: AdminSession)
        throws
    {
        guard changes.contains(where: { TopicRetention.names.contains($0.name) }) else { return nil }
        // Reports an unreachable cluster, which the next call would ignore.
        _ = try session.refresh(topics: [topic])
        let retention = TopicRetention(of: topic, session)
        if session.isInterrupted { throw ExitCode(130) }
        guard let retention else { return nil }
        (self.topic, self.changes, self.session) = (topic, changes, session)
        before = retention
        unread = try TopicBacklogs(of: [topic], session)
    }

    package func warn() {
        guard var after = TopicRetention(of: topic, session) else { return }
        // A dry run has not stored the new values.
        for change in changes {
            if let value = change.value { after.set(change.name, to: value) }
        }
        if after.compacts, !before.compacts, hasRecords {
            complain(
                "warning: compaction deletes the records of \(topic) that have no key, and all but the latest of each key"
            )
        }
        if before.isTiered, !after.isTiered, !before.compacts {
            complain(
                "warning: turning tiering off deletes the records of \(topic) that are only in remote storage"
            )
        }
        if after.bytes < before.bytes {
            for backlog in unread.backlogs() {
                complain("warning: above retention.bytes=\(after.bytes), \(topic) can lose \(backlog)")
            }
        }
        var expired: [TopicBacklogs.Backlog] = []
        if after.ageMs < before.ageMs { expired += backlogs(olderThanMs: after.ageMs).filter { !$0.isQueue } }
        if after.taskAgeMs < before.taskAgeMs {
            expired += backlogs(olderThanMs: after.taskAgeMs).filter(\.isQueue)
        }
        for backlog in expired { complain("warning: the shorter retention of \(topic) deletes \(backlog)") }
    }

    private var hasRecords: Bool {
        let places = session.view.partitions(of: topic)
        return offsets(at: -2, places) != offsets(at: -1, places)
    }

    private func backlogs(olderThanMs age: Int64) -> [TopicBacklogs.Backlog] {
        let ends = offsets(at: -1, unread.places)
        let firstKept = offsets(at: max(0, wallClock().milliseconds - age), unread.places)
        return unread.backlogs(before: firstKept.merging(ends) { $0 < 0 ? $1 : min($0, $1) })
    }

    private func offsets(at timestamp: Int64, _ places: [TopicPartition]) -> [TopicPartition: Int64] {
        session.outageTimeoutMs = TopicBacklogs.timeoutMs
        defer { session.outageTimeoutMs = nil }
        return ((try? OffsetLookup(session).offsets(at: timestamp, places)) ?? [:]).compactMapValues {
            try? $0.get()
        }
    }
}
