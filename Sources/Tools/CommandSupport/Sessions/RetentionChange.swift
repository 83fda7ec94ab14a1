package import Admin
import Client
import ClientRuntime
import Vocabulary

/// Says which records a change of configs lets the brokers delete. Use it before the change.
package struct RetentionChange {
    private static let warningsMax: Int = 20

    private let session: AdminSession
    private var warnings: [String] = []
    private var needsConsent: Bool = false

    package init(of topic: String, _ changes: RetentionPreview.Changes, _ session: AdminSession) throws {
        try self.init(changes, at: .topic, topics: [topic], session)
    }

    /// For the defaults of one broker or all, which apply to every topic without a value of its own.
    package init(
        ofDefaults changes: RetentionPreview.Changes, at level: RetentionPreview.Level,
        _ session: AdminSession
    )
        throws
    {
        try self.init(changes, at: level, topics: nil, session)
    }

    private init(
        _ changes: RetentionPreview.Changes, at level: RetentionPreview.Level, topics: [String]?,
        _ session: AdminSession
    ) throws {
        self.session = session
        guard RetentionPreview.isNeeded(for: changes, at: level) else { return }
        let view: ClusterView = try session.refresh(topics: topics)
        let names: [String] = topics ?? view.sortedTopics.filter { !$0.topic.isInternal }.map(\.name)
        let preview: RetentionPreview = try RetentionPreview(of: changes, at: level, topics: names, session)
        // A person may have mistyped a limit, as in retention.ms=7.
        if !preview.setsOnlyLimits || Confirmation.isAttended {
            warnings = try preview.losses(at: wallClock(), partitions: view.partitions(of:))
        }
        warnings += try unreadRecords(in: preview.topics)
        needsConsent = preview.removesValue && !warnings.isEmpty
        for topic in preview.topics
        where topic.before.isTiered && !topic.after.isTiered && !topic.before.compacts
            && topic.after.deletesRemoteOnDisable
        {
            guard changes.contains(where: { $0.name == "remote.storage.enable" && $0.value != nil }) else {
                break
            }
            warnings.append(
                "turning tiering off deletes the records of \(topic.name) that are only in remote storage")
        }
    }

    /// Prints the warnings, and asks a person who has typed the command. A script gets the values that it names, but
    /// needs `--yes` to lose records to a default.
    /// - Parameter isConfirmed: by `--yes`, or because the command is a dry run.
    package func confirm(isConfirmed: Bool) throws {
        for warning in warnings.prefix(Self.warningsMax) { complain("warning: \(warning)") }
        if warnings.count > Self.warningsMax {
            complain("warning: and \(warnings.count - Self.warningsMax) more")
        }
        if warnings.isEmpty || isConfirmed { return }
        if Confirmation.isAttended, Confirmation.showsErrors {
            return try session.confirm("This change deletes records")
        }
        guard needsConsent else { return }
        throw Failure.failed(
            "nothing was changed, because the default that would apply deletes records; set a value instead, or pass --yes"
        )
    }

    private func unreadRecords(in topics: [RetentionPreview.Topic]) throws -> [String] {
        let shorter: [RetentionPreview.Topic] = topics.filter {
            $0.after.bytes < $0.before.bytes || $0.after.ageMs < $0.before.ageMs
                || $0.after.taskAgeMs < $0.before.taskAgeMs
        }
        if shorter.isEmpty { return [] }
        let unread: TopicBacklogs = try TopicBacklogs(of: shorter.map(\.name), session)
        let contents: LogContents = try LogContents(of: unread.places, session)
        let all: [TopicBacklogs.Backlog] = unread.backlogs()
        var found: [String] = []
        for topic in shorter where all.contains(where: { $0.topic == topic.name }) {
            func backlogs(olderThanMs age: Int64) throws -> [TopicBacklogs.Backlog] {
                let places: [TopicPartition] = session.view.partitions(of: topic.name)
                return unread.backlogs(
                    before: try contents.firstOffsets(of: places, since: wallClock().milliseconds - age))
            }
            if topic.after.bytes < topic.before.bytes {
                found += all.filter { $0.topic == topic.name }.map {
                    "above retention.bytes=\(topic.after.bytes), \(topic.name) can lose \($0)"
                }
            }
            var expired: [TopicBacklogs.Backlog] = []
            if topic.after.ageMs < topic.before.ageMs {
                expired += try backlogs(olderThanMs: topic.after.ageMs).filter { !$0.isQueue }
            }
            if topic.after.taskAgeMs < topic.before.taskAgeMs {
                expired += try backlogs(olderThanMs: topic.after.taskAgeMs).filter(\.isQueue)
            }
            found += expired.map { "the shorter retention of \(topic.name) deletes \($0)" }
        }
        return found
    }
}
