import Admin
import BrokerRuntime
import Client
import HTTPServing
import JSONValues
import Vocabulary

struct GroupChanges {
    let call: APICall
    private var queries: GroupQueries { GroupQueries(call: call) }
    private var subject: String { "group \(queries.id)" }

    func delete() throws -> HTTPServer.Answer {
        guard queries.hasCoordinators else { throw APIError(.groupIdNotFound, about: subject) }
        try APIError.check(try queries.operations.delete(queries.id).rawValue, about: subject)
        return .done
    }

    func previewReset() throws -> JSON {
        let target = try ResetTarget(call)
        let committed =
            queries.hasCoordinators
            ? try queries.committedOffsets(of: [queries.id])[queries.id.exact]?.get() ?? [:] : [:]
        let items = try target.locate(known: Array(committed.keys)).map { place, start, end, offset -> JSON in
            [
                "topic": .string(place.topic), "partition": .of(place.partition),
                "committedOffset": .of(committed[place]),
                "offset": .int(min(max(offset, start), end)), "startOffset": .int(start),
                "endOffset": .int(end),
            ]
        }
        if items.isEmpty {
            throw APIError(
                .groupIdNotFound, "It has no committed offsets. Check its id, or name a topic.",
                about: subject)
        }
        return ["items": .array(items)]
    }

    func commit() throws -> HTTPServer.Answer {
        // Everything is looked up first, so that a mistake in one entry changes nothing.
        let offsets = try PartitionQueries(call).offsetsInBody(allowsRepeats: true)
        try queries.findCoordinator()
        if let name = Set(offsets.keys.map(\.topic)).first(where: { !call.allows(Access(.read, topic: $0)) })
        {
            // The coordinator would commit the other topics. This request commits nothing, and audits the denial.
            _ = try queries.operations.commit(
                [TopicPartition(topic: name, partition: -1): 0], for: queries.id)
            throw APIError(.topicAuthorizationFailed, about: "READ on topic \(name)")
        }
        for (place, error) in try queries.operations.commit(offsets, for: queries.id) where error != .none {
            throw APIError(
                error, about: error == .nonEmptyGroup ? subject : "the offset of \(subject) in \(place)")
        }
        return .done
    }
}
