package import BrokerRuntime
import CoordinatorRuntime
import Groups
package import Messages
package import Requests
package import Vocabulary

/// Heartbeat (12), of the classic protocol. Does not wait for a commit, so a slow disk expires no member.
package final class HeartbeatHandler: APIHandler {
    private let groups: GroupCoordinator

    package init(groups: GroupCoordinator) { self.groups = groups }

    package static func accesses(of request: HeartbeatRequest, version: Int16) -> [Access] {
        [Access(.read, group: request.groupId)]
    }

    package static func route(_ request: HeartbeatRequest, with router: Router) -> Route<HeartbeatRequest> {
        Route(to: router.coordinator(.group, of: request.groupId), .toCoordinator)
    }

    package static func errorResponse(to request: HeartbeatRequest, _ error: ErrorCode, version: Int16)
        -> HeartbeatResponse
    {
        var response = HeartbeatResponse()
        response.errorCode = error.rawValue
        return response
    }

    package func handle(_ request: HeartbeatRequest, _ reply: Reply<HeartbeatResponse>) {
        if request.groupId.isEmpty { return reply.fail(.invalidGroupId) }
        groups.runtime.withShard(for: request.groupId, writes: false, request, reply) {
            [unowned groups] shard in
            let response = shard.machine.heartbeat(request)
            groups.runtime.flush(shard)
            reply.send(response)
        }
    }
}
