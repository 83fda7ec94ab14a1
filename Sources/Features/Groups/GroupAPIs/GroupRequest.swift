package import Messages
package import Requests
package import Wire

/// A request about one group, which runs at the group's coordinator.
package protocol GroupRequest: RequestMessage {
    var groupId: String { get }
}

extension APIHandler where Request: GroupRequest {
    package static func route(_ request: Request, with router: Router) -> Route<Request> {
        Route(to: router.coordinator(.group, of: request.groupId), .toCoordinator)
    }
}

extension ConsumerGroupHeartbeatRequest: GroupRequest {}
extension HeartbeatRequest: GroupRequest {}
extension LeaveGroupRequest: GroupRequest {}
extension OffsetDeleteRequest: GroupRequest {}
extension StreamsGroupHeartbeatRequest: GroupRequest {}
extension AlterShareGroupOffsetsRequest: GroupRequest {}
extension DeleteShareGroupOffsetsRequest: GroupRequest {}
extension ShareGroupHeartbeatRequest: GroupRequest {}
