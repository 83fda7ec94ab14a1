import BrokerRuntime
import CoordinatorRuntime
import Groups
import Messages
import Requests
import Vocabulary

/// SyncGroup (14), of the classic protocol.
struct SyncGroupHandler: APIHandler {
    let groups: GroupCoordinator

    static func accesses(of request: SyncGroupRequest, version: Int16) -> [Access] {
        [Access(.read, group: request.groupId)]
    }

    static func route(_ request: SyncGroupRequest, with router: Router) -> Route<SyncGroupRequest> {
        // The wait lasts up to the longest rebalance timeout in the group, which only the coordinator knows.
        Route(to: router.coordinator(.group, of: request.groupId), .toCoordinator(waitMs: .max))
    }

    func handle(_ request: SyncGroupRequest, _ reply: Reply<SyncGroupResponse>) {
        if request.groupId.isEmpty { return reply.fail(.invalidGroupId) }
        groups.runtime.withShard(for: request.groupId, writes: true, request, reply) {
            [unowned groups] shard in
            shard.machine.sync(
                request, groups.caller(for: .sync(reply), reply.context, group: request.groupId, in: shard))
            groups.runtime.flush(shard)
        }
    }
}

extension SyncGroupResponse: ErrorCodeResponse {}
