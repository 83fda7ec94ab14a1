import BrokerRuntime
import CoordinatorRuntime
import Coordinators
import Groups
import Messages
import Requests
import Vocabulary

/// ConsumerGroupHeartbeat (68): joins, keeps and leaves a group of the consumer protocol (KIP-848).
struct ConsumerGroupHeartbeatHandler: APIHandler {
    let groups: GroupCoordinator

    static func accesses(of request: ConsumerGroupHeartbeatRequest, version: Int16) -> [Access] {
        [Access(.read, group: request.groupId)]
            + (request.subscribedTopicNames ?? []).map { Access(.describe, topic: $0) }
    }

    static func route(_ request: ConsumerGroupHeartbeatRequest, with router: Router) -> Route<
        ConsumerGroupHeartbeatRequest
    > {
        Route(to: router.coordinator(.group, of: request.groupId), .toCoordinator)
    }

    static func errorResponse(
        to request: ConsumerGroupHeartbeatRequest, _ error: ErrorCode, version: Int16
    ) -> ConsumerGroupHeartbeatResponse {
        var response = ConsumerGroupHeartbeatResponse()
        response.errorCode = error.rawValue
        if error == .invalidGroupId {
            (response.errorCode, response.errorMessage) = (
                ErrorCode.invalidRequest.rawValue, "GroupId can't be empty."
            )
        }
        return response
    }

    func handle(
        _ request: ConsumerGroupHeartbeatRequest, _ reply: Reply<ConsumerGroupHeartbeatResponse>
    ) {
        guard groups.supportsConsumerProtocol else { return reply.fail(.unsupportedVersion) }
        if request.groupId.isEmpty { return reply.fail(.invalidGroupId) }
        let viewer = groups.topicViewer(for: reply.context)
        groups.update(request.groupId, request, reply) {
            $0.heartbeat(request, Caller(id: 0, reply.context), viewer: viewer)
        }
    }
}
