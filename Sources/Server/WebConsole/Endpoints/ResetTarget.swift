import Admin
import JSONValues
import Messages
import Vocabulary

/// The position that the body of a reset's preview names, for a consumer group or a share group.
struct ResetTarget {
    private let call: APICall
    private let queries: PartitionQueries

    init(_ call: APICall) throws {
        (self.call, queries) = (call, PartitionQueries(call))
        for field in ["offset", "timestamp"]
        where (call.body[field] != nil) != (call.body["to"]?.string == field) {
            throw APIError.invalid(
                "body.\(field) is required if body.to is \(field), and not allowed otherwise.")
        }
    }

    /// - Parameter known: the group's partitions, whose topics are the default.
    func locate(known: [TopicPartition]) throws -> [LocatedOffset] {
        let position: LogPosition =
            call.body["timestamp"]?.integer.map { .time($0) } ?? call.body["offset"]?.integer.map {
                .offset($0)
            } ?? (call.body["to"]?.string == "earliest" ? .earliest : .latest)
        return try queries.locate(position, in: try places(known: known))
    }

    private func places(known: [TopicPartition]) throws -> [TopicPartition] {
        if let name = call.body["topic"]?.string {
            let topic = try queries.topic(name)
            return try call.body["partitions"].map {
                try Set($0.items.compactMap(\.integer)).sorted().map(topic.place)
            } ?? topic.places
        }
        guard call.body["partitions"] == nil else {
            throw APIError.invalid("body.partitions needs body.topic.")
        }
        return try queries.metadata(of: Set(known.map(\.topic)).sorted()).flatMap(\.places).sorted()
    }
}
