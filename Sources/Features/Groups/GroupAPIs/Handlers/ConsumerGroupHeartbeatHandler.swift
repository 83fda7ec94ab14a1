import BrokerRuntime
import CoordinatorRuntime
import Coordinators
import Groups
import Messages
import Requests
import Vocabulary

/// ConsumerGroupHeartbeat (68): joins, keeps and leaves a group of the consumer protocol (KIP-848).
struct ConsumerGroupHeartbeatHandler: APIHandler {
    typealias Request = ConsumerGroupHeartbeatRequest

    let groups: GroupCoordinator

    static func accesses(of request: Request, version: Int16) -> [Access] {
        [Access(.read, group: request.groupId)]
            + (request.subscribedTopicNames ?? []).map { Access(.describe, topic: $0) }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        var response = ConsumerGroupHeartbeatResponse(errorCode: error.rawValue)
        if error == .invalidGroupId {
            (response.errorCode, response.errorMessage) = (
                ErrorCode.invalidRequest.rawValue, "GroupId can't be empty."
            )
        }
        return response
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        guard groups.supportsConsumerProtocol else { return reply.fail(.unsupportedVersion) }
        if request.groupId.isEmpty { return reply.fail(.invalidGroupId) }
        let viewer = groups.topicViewer(for: reply.context)
        groups.update(request.groupId, request, reply) {
            $0.heartbeat(request, Caller(id: 0, reply.context), viewer: viewer)
        }
    }
}
