import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import JSONValues
import Vocabulary

/// Checks that a topic can keep JSON records with the partitions and timestamps that they bring.
final class CopyCheck {
    private static let creationAttempts: Int = 10
    /// A younger record may have no timestamp of its own, and have waited for its turn.
    private static let recentMs: Int64 = 60_000

    private let topic: String
    private let session: AdminSession
    private let keepsPartitions: Bool
    private let allowsExpired: Bool
    /// Read when the first record needs it, because that takes a permission which producers may lack.
    private lazy var retention: TopicRetention? = readRetention()

    init(_ command: ProduceCommand) throws {
        topic = command.topic
        keepsPartitions = command.partition == nil && !command.input.ignore.contains(.partition)
        allowsExpired = command.input.allowExpired
        session = try AdminSession(command.connection, clientID: ProduceCommand.clientID)
        // Reports an unreachable cluster before the command waits for input.
        try session.refresh(topics: [topic])
    }

    /// The topic of a line that `consume --format json` has printed. Such input is a copy, and is refused as a whole.
    static func source(of line: [UInt8]) -> String? { (try? JSON.parse(line))?["topic"]?.string }

    /// Call it before the producer looks up the topic, which may create it.
    func requirePartitions(for first: RecordToSend, of source: String) throws {
        guard keepsPartitions, let partition = first.partition else { return }
        let view: ClusterView = try session.refresh(topics: [topic, source])
        let name: String = Escape.shellWord(topic)
        let existing: Int = view.partitions(of: topic).count
        // The source is unknown if it is in another cluster.
        let original: Int = view.partitions(of: source).count
        let needed: Int = max(original, Int(partition) + 1)
        let problem: String
        if view.topics[topic]?.error == .unknownTopicOrPartition, original == 0 || needed > 1 {
            let number: String = original == 0 ? "N" : "\(needed)"
            problem =
                "topic \(topic) does not exist; create it with as many partitions as \(source) has "
                + "(needletail topic create \(name) --partitions \(number))"
        } else if existing > 0, existing < needed {
            problem =
                "the records of \(source) need \(needed) partitions, and \(topic) has \(existing); add them "
                + "(needletail topic alter \(name) --partitions \(needed))"
        } else if original > 0, existing > needed, first.key != nil, retention?.compacts == true {
            problem =
                "\(topic) is compacted and has more partitions than \(source), so later updates and tombstones would "
                + "miss the copied keys; use a topic with \(count(needed, "partition"))"
        } else {
            return
        }
        throw Failure.failed("nothing was sent, because \(problem), or pass --ignore partition")
    }

    /// The broker would acknowledge an expired record, and delete it at its next retention check.
    func expiryProblem(of record: RecordToSend, at time: Timestamp) -> String? {
        let ageMs: Int64 = time.milliseconds - record.timestamp.milliseconds
        guard ageMs > Self.recentMs, record.timestamp.milliseconds >= 0, !allowsExpired,
            ageMs > retention?.newRecordAgeMs ?? TopicRetention.defaultAgeMs
        else { return nil }
        let subject: String = "its timestamp, \(utcText(milliseconds: record.timestamp.milliseconds)),"
        guard let retention else {
            return
                "\(subject) may be beyond the retention of \(topic) (checking needs describe-configs on it); "
                + "pass --ignore timestamp or --allow-expired"
        }
        return
            "\(subject) is older than retention.ms=\(retention.ageMs) of \(topic), so the record would be deleted "
            + "at once; raise retention.ms, or pass --ignore timestamp"
    }

    /// A topic that was just created may not be known to every broker yet.
    private func readRetention() -> TopicRetention? {
        for _ in 0..<Self.creationAttempts {
            let isKnown: Bool = !session.view.partitions(of: topic).isEmpty
            let found: TopicRetention? = TopicRetention(of: topic, session)
            if found != nil || isKnown { return found }
            guard (try? session.prepareRetry()) != nil else { break }
        }
        return nil
    }
}
