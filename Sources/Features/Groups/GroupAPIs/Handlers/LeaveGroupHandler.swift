package import BrokerRuntime
import Groups
package import Messages
package import Requests
package import Vocabulary

/// LeaveGroup (13), of the classic protocol.
package final class LeaveGroupHandler: APIHandler {
    private let groups: GroupCoordinator

    package init(groups: GroupCoordinator) { self.groups = groups }

    package static func accesses(of request: LeaveGroupRequest, version: Int16) -> [Access] {
        [Access(.read, group: request.groupId)]
    }

    package static func route(_ request: LeaveGroupRequest, with router: Router) -> Route<LeaveGroupRequest> {
        Route(to: router.coordinator(.group, of: request.groupId), .toCoordinator)
    }

    package static func errorResponse(to request: LeaveGroupRequest, _ error: ErrorCode, version: Int16)
        -> LeaveGroupResponse
    {
        var response = LeaveGroupResponse()
        response.errorCode = error.rawValue
        return response
    }

    package func handle(_ request: LeaveGroupRequest, _ reply: Reply<LeaveGroupResponse>) {
        if request.groupId.isEmpty { return reply.fail(.invalidGroupId) }
        groups.update(request.groupId, request, reply) { $0.leave(request, version: reply.version) }
    }
}
