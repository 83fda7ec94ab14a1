import Messages
import Metadata
import Vocabulary

/// The group membership of one consumer process (KIP-932).
final class ShareMember {
    let id: String
    private(set) var assignment: [TopicIDPartition] = []
    private let group: String
    private let topics: [String]
    private let coordinator: CoordinatorConnection
    private var epoch: Int32 = 0
    private var heartbeatAt = Instant(nanoseconds: 0)
    /// Keeps an unreachable coordinator from taking all of the client's time.
    private var turnsToSkip = 0

    init(_ id: String, group: String, topics: [String]) {
        (self.id, self.group, self.topics) = (id, group, topics)
        coordinator = CoordinatorConnection(.group, key: group)
    }

    /// - Returns: false if no heartbeat is due.
    func heartbeatIfDue(_ client: KafkaClient) -> Bool {
        turnsToSkip -= 1
        guard assignment.isEmpty || client.world.now >= heartbeatAt && turnsToSkip < 0 else {
            return false
        }
        turnsToSkip = 5
        coordinator.ask(heartbeat(epoch: epoch), version: 1, client) {
            [self, world = client.world] response in
            switch ErrorCode(rawValue: response.errorCode) ?? .unknownServerError {
            case .none:
                epoch = response.memberEpoch
                heartbeatAt = world.now.adding(milliseconds: Int64(response.heartbeatIntervalMs))
                guard let topics = response.assignment?.topicPartitions else { return }
                assignment = topics.flatMap { topic in
                    topic.partitions.map { TopicIDPartition(topic: topic.topicId, partition: $0) }
                }
            case .unknownMemberId, .fencedMemberEpoch: (epoch, assignment) = (0, [])
            case .invalidRequest, .groupIdNotFound:
                world.fail("valid heartbeats are accepted", "\(id): \(response.errorMessage ?? "")")
            default: coordinator.forget()
            }
        }
        return true
    }

    /// Tries once. Otherwise the session times out.
    func leave(_ client: KafkaClient) { coordinator.ask(heartbeat(epoch: -1), version: 1, client) { _ in } }

    private func heartbeat(epoch: Int32) -> ShareGroupHeartbeatRequest {
        ShareGroupHeartbeatRequest(
            groupId: group, memberId: id, memberEpoch: epoch, subscribedTopicNames: epoch == 0 ? topics : nil)
    }
}
