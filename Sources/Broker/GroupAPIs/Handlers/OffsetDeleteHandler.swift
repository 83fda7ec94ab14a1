import Groups
package import Loops
package import Messages
package import Requests
package import Vocabulary

/// OffsetDelete (47). Source: KIP-496.
package final class OffsetDeleteHandler: APIHandler {
    private let groups: GroupCoordinator

    package init(groups: GroupCoordinator) { self.groups = groups }

    @_optimize(none)
    package static func accesses(of request: OffsetDeleteRequest, version: Int16) -> [Access] {
        [Access(.delete, group: request.groupId)] + request.topics.map { Access(.read, topic: $0.name) }
    }

    package static func route(_ request: OffsetDeleteRequest, with router: Router) -> Route<
        OffsetDeleteRequest
    > {
        Route(to: router.coordinator(.group, of: request.groupId), .toCoordinator)
    }

    @_optimize(none)
    package static func errorResponse(to request: OffsetDeleteRequest, _ error: ErrorCode, version: Int16)
        -> OffsetDeleteResponse
    {
        var response = OffsetDeleteResponse()
        response.errorCode = error.rawValue
        return response
    }

    package func handle(_ request: OffsetDeleteRequest, _ reply: Reply<OffsetDeleteResponse>) {
        if request.groupId.isEmpty { return reply.fail(.invalidGroupId) }
        groups.update(request.groupId, request, reply) { $0.deleteOffsets(request) }
    }
}
