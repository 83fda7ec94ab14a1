import BrokerRuntime
import CoordinatorRuntime
import Groups
import Messages
import Requests
import Vocabulary

/// JoinGroup (11), of the classic protocol.
struct JoinGroupHandler: APIHandler {
    let groups: GroupCoordinator

    static func accesses(of request: JoinGroupRequest, version: Int16) -> [Access] {
        [Access(.read, group: request.groupId)]
    }

    static func route(_ request: JoinGroupRequest, with router: Router) -> Route<JoinGroupRequest> {
        // The wait lasts up to the longest rebalance timeout in the group, which only the coordinator knows.
        Route(to: router.coordinator(.group, of: request.groupId), .toCoordinator(waitMs: .max))
    }

    static func errorResponse(to request: JoinGroupRequest, _ error: ErrorCode, version: Int16)
        -> JoinGroupResponse
    {
        .init(errorCode: error.rawValue, protocolName: version >= 7 ? nil : "", memberId: request.memberId)
    }

    func handle(_ request: JoinGroupRequest, _ reply: Reply<JoinGroupResponse>) {
        if request.groupId.isEmpty { return reply.fail(.invalidGroupId) }
        groups.runtime.withShard(for: request.groupId, writes: true, request, reply) {
            [unowned groups] shard in
            shard.machine.join(
                request, groups.caller(for: .join(reply), reply.context, group: request.groupId, in: shard))
            groups.runtime.flush(shard)
        }
    }
}
