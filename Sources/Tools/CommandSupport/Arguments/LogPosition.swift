package import Admin
import ArgumentParser
package import Client
import Messages
package import Vocabulary

extension LogPosition {
    /// As `group reset --to` and `topic trim --before` take it.
    package init(argument: String) throws {
        if ["earliest", "beginning"].contains(argument) {
            self = .earliest
        } else if ["latest", "end"].contains(argument) {
            self = .latest
        } else if let time = try PastTime(argument: argument) {
            self = .time(time.milliseconds)
        } else if let offset = Int64(argument), offset >= 0 {
            self = .offset(offset)
        } else {
            throw ValidationError(
                "expected earliest, latest, an offset, an ISO 8601 time, time:MS or ago:AGE")
        }
    }
}

/// Looks up partitions and their offsets.
package struct OffsetLookup {
    private let session: AdminSession

    package init(_ session: AdminSession) { self.session = session }

    /// - Parameter numbers: the partitions wanted of each topic; empty for all.
    package func partitions(of topics: [String], numbers: [Int32]) throws -> [TopicPartition] {
        let view = try session.refresh(topics: topics)
        var places: Set<TopicPartition> = []
        for name in topics {
            guard let topic = view.topics[name], topic.error == .none else {
                throw Failure.failed(
                    topicProblem(name, view.topics[name]?.error ?? .unknownTopicOrPartition, nil))
            }
            let all = 0..<Int32(topic.partitions.count)
            if let bad = numbers.first(where: { !all.contains($0) }) {
                throw Failure.failed(
                    "topic \(name) has no partition \(bad); valid partitions are 0 to \(all.count - 1)")
            }
            places.formUnion(
                (numbers.isEmpty ? Array(all) : numbers).map { TopicPartition(topic: name, partition: $0) })
        }
        return places.sorted()
    }

    package func locate(_ position: LogPosition, in places: [TopicPartition]) throws -> [LocatedOffset] {
        try OffsetOperations(session).locate(position, in: places)
    }

    /// Asks the leaders in the session's current view.
    /// - Parameter timestamp: -1 for the end and -2 for the start.
    package func offsets(at timestamp: Int64, _ places: [TopicPartition]) throws -> [TopicPartition: Result<
        Int64, ClientError
    >] {
        try OffsetOperations(session).list(places, at: timestamp, withinMs: session.detailTimeoutMs).mapValues
        { $0.map(\.offset) }
    }
}
