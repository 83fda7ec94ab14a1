import BrokerRuntime
import CoordinatorRuntime
import Groups
import Messages
import Requests
import Vocabulary

/// Heartbeat (12), of the classic protocol. Does not wait for a commit, so a slow disk expires no member.
struct HeartbeatHandler: APIHandler {
    let groups: GroupCoordinator

    static func accesses(of request: HeartbeatRequest, version: Int16) -> [Access] {
        [Access(.read, group: request.groupId)]
    }

    func handle(_ request: HeartbeatRequest, _ reply: Reply<HeartbeatResponse>) {
        if request.groupId.isEmpty { return reply.fail(.invalidGroupId) }
        groups.runtime.withShard(for: request.groupId, writes: false, request, reply) {
            [unowned groups] shard in
            let response = shard.machine.heartbeat(request)
            groups.runtime.flush(shard)
            reply.send(response)
        }
    }
}

extension HeartbeatResponse: ErrorCodeResponse {}
