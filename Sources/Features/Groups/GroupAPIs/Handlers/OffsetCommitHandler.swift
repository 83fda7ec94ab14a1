import BrokerRuntime
import Groups
import Messages
import Requests
import Vocabulary

/// OffsetCommit (8). Unlike the other group APIs, it accepts the empty group id.
struct OffsetCommitHandler: APIHandler {
    typealias Request = OffsetCommitRequest

    let groups: GroupCoordinator

    /// `route` checks each topic.
    static func accesses(of request: Request, version: Int16) -> [Access] {
        [Access(.read, group: request.groupId)]
    }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        let coordinator = router.coordinator(.group, of: request.groupId)
        guard router.hasAuthorizer, !request.topics.isEmpty else {
            return Route(to: coordinator, .toCoordinator)
        }
        return Route(request, topics: \.topics, \.partitions, results: \.topics, \.partitions, .toCoordinator)
        {
            router.denial(of: Access(.read, topic: $0.name, id: $0.topicId))
        } destination: { _, _ in
            coordinator
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        OffsetCommitResponse(
            topics: request.topics.map { asked in
                .init(
                    name: asked.name, topicId: asked.topicId,
                    partitions: asked.partitions.map { partition in
                        .init(partitionIndex: partition.partitionIndex, errorCode: error.rawValue)
                    })
            })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        groups.update(request.groupId, request, reply) { $0.commit(request, version: reply.version) }
    }
}
