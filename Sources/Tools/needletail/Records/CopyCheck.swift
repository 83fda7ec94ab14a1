import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import JSONValues
import Messages
import SchemaTool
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
    /// Nil if the user vouches for the schema ids.
    private let schemas: ForeignSchemaCheck?
    /// Read when the first record needs it, because that takes a permission which producers may lack.
    private lazy var retention: TopicRetention? = readRetention()
    /// The records are in a topic of this cluster that keeps them no longer than the copy does.
    private var expiresLikeOriginal: Bool = false

    init(_ command: ProduceCommand) throws {
        topic = command.topic
        keepsPartitions = command.partition == nil && !command.input.ignore.contains(.partition)
        allowsExpired = command.input.allowExpired
        session = try AdminSession(command.connection, clientID: ProduceCommand.clientID)
        schemas =
            command.input.keepSchemaIds ? nil : ForeignSchemaCheck(for: topic, command.encoding, session)
        // Reports an unreachable cluster before the command waits for input.
        try session.refresh(topics: [topic])
    }

    /// Call it before the producer looks up the topic, which may create it.
    /// - Returns: whether `consume --format json` has printed the line. Such input is a copy, and is refused as a whole.
    func requireTarget(for first: RecordToSend, in line: [UInt8]) throws -> Bool {
        guard let json = try? JSON.parse(line), let source = json["topic"]?.string else { return false }
        let view: ClusterView = try session.refresh(topics: [topic, source])
        // With the target's own name, the original is in another cluster, or gone.
        if !allowsExpired, source != topic, !view.partitions(of: source).isEmpty,
            let original = TopicRetention(of: source, session)
        {
            let exists: Bool = !view.partitions(of: topic).isEmpty
            let ageMs: Int64? = exists ? retention?.ageMs : nil
            if original.compacts, !exists || (ageMs ?? .max) < original.ageMs {
                let remedy: String = exists ? "give \(topic)" : "create \(topic) with the partitions,"
                throw Failure.failed(
                    "nothing was sent, because \(source) is compacted, and its keys would expire in the copy; \(remedy) "
                        + "the cleanup.policy and the retention of \(source), or pass --allow-expired")
            }
            if let ageMs, ageMs >= original.ageMs { expiresLikeOriginal = try isRetained(json, in: source) }
        }
        try requirePartitions(for: first, of: source, in: view)
        return true
    }

    /// Whether the line names no origin, or one in this cluster that has a record with the same timestamp.
    private func isFromHere(_ line: ArraySlice<UInt8>) throws -> Bool {
        guard let record = try? JSON.parse(Array(line)), let source = record["topic"]?.string else {
            return true
        }
        try session.refresh(topics: [source])
        guard let offset = record["offset"]?.integer,
            let time = (record["timestamp"] ?? record["ts"])?.integer, time > 0,
            let place = session.view.partitions(of: source).first(where: {
                Int64($0.partition) == record["partition"]?.integer
            })
        else { return false }
        let found: OffsetOperations.Results = try OffsetOperations(session).list(
            [place], at: -1, timeOf: [place: offset])
        return (try? found[place]?.get().timestamp) == time
    }

    /// Why the record must not be sent.
    func problem(of record: RecordToSend, in line: ArraySlice<UInt8>, at time: Timestamp) -> String? {
        schemas?.problem(of: record) { (try? isFromHere(line)) == true }
            ?? expiryProblem(of: record, at: time)
    }

    /// Retention deletes whole segments, so a log has older records than its limit. An old export has even older ones.
    private func isRetained(_ record: JSON, in source: String) throws -> Bool {
        guard case .int(let number)? = record["partition"], case .int(let offset)? = record["offset"],
            let place = session.view.partitions(of: source).first(where: { $0.partition == number }),
            case .success(let start)? = try OffsetLookup(session).offsets(at: -2, [place])[place]
        else { return false }
        return start <= offset
    }

    private func requirePartitions(for first: RecordToSend, of source: String, in view: ClusterView) throws {
        guard keepsPartitions, let partition = first.partition else { return }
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
    private func expiryProblem(of record: RecordToSend, at time: Timestamp) -> String? {
        let ageMs: Int64 = time.milliseconds - record.timestamp.milliseconds
        guard ageMs > Self.recentMs, record.timestamp.milliseconds >= 0, !allowsExpired, !expiresLikeOriginal,
            ageMs > retention?.newRecordAgeMs ?? TopicRetention.defaultAgeMs
        else { return nil }
        let subject: String = "its timestamp, \(utcText(milliseconds: record.timestamp.milliseconds)),"
        guard let retention else {
            return
                "\(subject) may be beyond the retention of \(topic) (checking needs describe-configs on it); "
                + "pass --ignore timestamp or --allow-expired"
        }
        return
            "\(subject) is older than retention.ms=\(retention.ageMs) of \(topic), so the record can be deleted "
            + "at once; raise retention.ms, or pass --allow-expired to send it as it is, or --ignore timestamp"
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
