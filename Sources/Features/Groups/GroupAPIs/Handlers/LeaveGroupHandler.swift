import BrokerRuntime
import Groups
import Messages
import Requests
import Vocabulary

/// LeaveGroup (13), of the classic protocol.
struct LeaveGroupHandler: APIHandler {
    let groups: GroupCoordinator

    static func accesses(of request: LeaveGroupRequest, version: Int16) -> [Access] {
        [Access(.read, group: request.groupId)]
    }

    func handle(_ request: LeaveGroupRequest, _ reply: Reply<LeaveGroupResponse>) {
        if request.groupId.isEmpty { return reply.fail(.invalidGroupId) }
        groups.update(request.groupId, request, reply) { $0.leave(request, version: reply.version) }
    }
}

extension LeaveGroupResponse: ErrorCodeResponse {}
