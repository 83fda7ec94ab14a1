import Admin
import Client
import ClientRuntime
import JSONValues
import Messages
import Metadata
import Vocabulary

/// Share groups and their task counts.
struct QueueViews {
    typealias Details = (group: DescribedGroup, partitions: [QueuePartition])

    let call: APICall
    private var queries: GroupQueries { GroupQueries(call: call) }

    private var mayHaveQueues: Bool { queries.hasCoordinators && call.image.supportsShareGroups }

    func list() throws -> JSON {
        let page = call.page(mayHaveQueues ? try queries.list(types: ["share"]) : [], key: \.id)
        let details = try details(of: page.items.map(\.id))
        return page.json { summary($0.id, state: $0.state, try? details[$0.id.exact]?.get()) }
    }

    func describe() throws -> JSON {
        let details = try named()
        return summary(details.group.name, state: details.group.state, details)
            .adding(try TrafficEndpoints(call: call).backlog(of: details.group.name))
    }

    func partitions() throws -> JSON {
        call.page(
            try named().partitions, key: { "\($0.place.topic) \(sortKey($0.place.partition))" },
            searching: \.place.topic
        ).json { partition in
            let head: JSON = [
                "topic": .string(partition.place.topic), "partition": .of(partition.place.partition),
                "startOffset": .of(partition.startOffset), "endOffset": .of(partition.endOffset),
            ]
            return head.adding(json(partition.counts))
        }
    }

    /// The group that the request names.
    func named() throws -> Details {
        guard mayHaveQueues, let result = try details(of: [queries.id])[queries.id.exact] else {
            throw APIError(.groupIdNotFound, about: "group \(queries.id)")
        }
        return try result.get()
    }

    private func details(of ids: [String]) throws -> [ExactText: Result<Details, APIError>] {
        let groups = try queries.describeShareGroups(ids)
        let described = ids.filter { (try? groups[$0.exact]?.get()) != nil }
        let partitions = queries.named(try queries.operations.partitions(ofShareGroups: described))
        return groups.mapValues { result in
            result.flatMap { group -> Result<Details, APIError> in
                let missing = APIError(.coordinatorNotAvailable, about: "group \(group.name)")
                return (partitions[group.name.exact] ?? .failure(missing)).map { (group, $0) }
            }
        }
    }

    private func summary(_ id: String, state: String, _ details: Details?) -> JSON {
        let topics = Set((details?.partitions ?? []).map(\.place.topic)).sorted()
        let head: JSON = [
            "id": .string(id), "state": .string(state), "members": .of(details?.group.members.count),
            "topics": .array(topics.map(JSON.string)),
        ]
        return head.adding(json(details.flatMap { QueueCounts.sum(of: $0.partitions) }))
    }

    private func json(_ counts: QueueCounts?) -> JSON {
        .object(QueueCounts.named(counts, at: call.now).map { ($0, .of($1)) })
    }
}
