import BrokerRuntime
import CoordinatorRuntime
import Groups
import Messages
import Requests
import Vocabulary

/// OffsetFetch (9). From version 8, a request can name several groups (KIP-709).
final class OffsetFetchHandler: APIHandler {
    typealias Request = OffsetFetchRequest

    private let groups: GroupCoordinator

    init(groups: GroupCoordinator) { self.groups = groups }

    /// From version 8, `route` checks each group. `handle` checks the topics.
    static func accesses(of request: Request, version: Int16) -> [Access] {
        version >= 8 ? [] : [Access(.describe, group: request.groupId)]
    }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        guard router.version >= 8 else {
            return Route(to: router.coordinator(.group, of: request.groupId), .toCoordinator)
        }
        return Route(request.withUniqueGroups, items: \.groups, results: \.groups, .toCoordinator) {
            router.denial(of: Access(.describe, group: $0.groupId))
                ?? router.coordinator(.group, of: $0.groupId)
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        var response = Response()
        if version >= 8 {
            response.groups = request.withUniqueGroups.groups.map { failure(of: $0.groupId, error) }
        } else if version >= 2 {
            response.errorCode = error.rawValue
        } else {
            response.topics = (request.topics ?? []).map { asked in
                var topic = Response.OffsetFetchResponseTopic(name: asked.name)
                topic.partitions = asked.partitionIndexes.map { index in
                    .init(partitionIndex: index, committedOffset: -1, errorCode: error.rawValue)
                }
                return topic
            }
        }
        return response
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let runtime = groups.runtime
        let asked = Self.groups(in: request, version: reply.version)
        let shards = asked.map { runtime.shard(for: $0.groupId, writes: false) }
        for case (let group, .failure(.coordinatorLoadInProgress)) in zip(asked, shards) {
            if runtime.awaitLoad(
                of: group.groupId, request, reply, retry: { [unowned self] in handle(request, reply) })
            {
                return
            }
            break
        }
        let permissions = groups.permissions(for: reply.context)
        var dependencies: [ShardState] = []
        var response = Response()
        response.groups = zip(asked, shards).map { group, shard in
            switch shard {
            case .failure(let error): return Self.failure(of: group.groupId, error)
            case .success(let shard):
                dependencies.append(shard.state(of: group.groupId))
                var result = shard.machine.fetchOffsets(
                    group, version: reply.version, requireStable: request.requireStable)
                Self.withhold(from: &result, isListing: group.topics == nil, permissions)
                return result
            }
        }
        if reply.version < 8, let result = response.groups.popLast() {
            guard result.errorCode == 0 else {
                return reply.fail(ErrorCode(rawValue: result.errorCode) ?? .unknownServerError)
            }
            response.topics = result.topics.map(Self.singleGroupForm)
        }
        runtime.respond(reply, response, after: dependencies)
    }

    /// A topic that the sender may not describe is left out of a listing, and gets an error if it was named.
    private static func withhold(
        from group: inout Response.OffsetFetchResponseGroup, isListing: Bool,
        _ permissions: Permissions
    ) {
        if permissions.isUnrestricted { return }
        if isListing {
            return group.topics.removeAll { !permissions.allows(Access(.describe, topic: $0.name)) }
        }
        for (index, topic) in group.topics.enumerated() {
            guard let error = permissions.denial(of: Access(.describe, topic: topic.name, id: topic.topicId))
            else { continue }
            group.topics[index].partitions = topic.partitions.map { partition in
                Response.OffsetFetchResponsePartitions(
                    partitionIndex: partition.partitionIndex, committedOffset: -1, errorCode: error.rawValue)
            }
        }
    }

    /// The request's groups, in the form of version 8.
    private static func groups(in request: Request, version: Int16) -> [Request.OffsetFetchRequestGroup] {
        if version >= 8 { return request.withUniqueGroups.groups }
        let group = Request.OffsetFetchRequestGroup(
            groupId: request.groupId,
            topics: request.topics?.map { .init(name: $0.name, partitionIndexes: $0.partitionIndexes) })
        return [group]
    }

    private static func singleGroupForm(_ found: Response.OffsetFetchResponseTopics)
        -> Response.OffsetFetchResponseTopic
    {
        var topic = Response.OffsetFetchResponseTopic(name: found.name)
        topic.partitions = found.partitions.map { found in
            .init(
                partitionIndex: found.partitionIndex, committedOffset: found.committedOffset,
                committedLeaderEpoch: found.committedLeaderEpoch, metadata: found.metadata,
                errorCode: found.errorCode)
        }
        return topic
    }

    private static func failure(of group: String, _ error: ErrorCode) -> Response.OffsetFetchResponseGroup {
        .init(groupId: group, errorCode: error.rawValue)
    }
}

extension OffsetFetchRequest {
    /// Merges the topics of a repeated group. Nil topics stand for all.
    fileprivate var withUniqueGroups: Self {
        if groups.count < 2 { return self }
        var request = self
        request.groups = []
        var positions: [ExactText: Int] = [:]
        for group in groups {
            guard let position = positions[group.groupId.exact] else {
                positions[group.groupId.exact] = request.groups.count
                request.groups.append(group)
                continue
            }
            if let topics = group.topics {
                request.groups[position].topics? += topics
            } else {
                request.groups[position].topics = nil
            }
        }
        return request
    }
}
