import Client
import Messages
package import Vocabulary

/// A member of a group whose coordinator assigns the partitions (KIP-848).
package final class ConsumerGroupMember: GroupMember {
    package private(set) var identity: (id: String, epoch: Int32)
    package private(set) var nextHeartbeat: Instant = Instant(nanoseconds: 0)
    /// By topic id, which changes when a topic is re-created.
    package private(set) var assigned: [TopicID: Set<Int32>] = [:]
    private var owned: [TopicID: Set<Int32>] = [:]
    /// Kept, because a broker with stale metadata must not make a partition look revoked.
    private var names: [TopicID: String] = [:]
    private let subscription: GroupSubscription
    private let connection: any MetadataConnection

    package init(_ subscription: GroupSubscription, id: String, _ connection: any MetadataConnection) {
        (self.subscription, identity, self.connection) = (subscription, (id, 0), connection)
    }

    package var awaitsAdoption: Bool { owned != assigned }

    package var assignment: Set<TopicPartition> {
        Set(
            assigned.flatMap { id, numbers in
                names[id].map { name in numbers.map { TopicPartition(topic: name, partition: $0) } } ?? []
            })
    }

    package func heartbeat(isAdopted: Bool) throws -> Bool {
        if isAdopted { owned = assigned }
        // A full request gets the assignment, so a lost response does no harm.
        var request = request(epoch: identity.epoch)
        (request.rebalanceTimeoutMs, request.subscribedTopicNames) = (
            subscription.rebalanceTimeoutMs, subscription.topics
        )
        request.topicPartitions = owned.sorted { $0.key < $1.key }.map { id, numbers in
            var topic = ConsumerGroupHeartbeatRequest.TopicPartitions()
            (topic.topicId, topic.partitions) = (id, numbers.sorted())
            return topic
        }
        nextHeartbeat = connection.currentTime
        let response = try connection.call(request, to: subscription.route)
        if identity.epoch != 0,
            [.fencedMemberEpoch, .unknownMemberId, .groupIdNotFound].contains(
                ErrorCode.of(response.errorCode))
        {
            reset()
            return false
        }
        try ClientError.check(response.errorCode, response.errorMessage)
        identity.epoch = response.memberEpoch
        if let topics = response.assignment?.topicPartitions {
            assigned = Dictionary(topics.map { ($0.topicId, Set($0.partitions)) }) { $0.union($1) }
        }
        if assigned.keys.contains(where: { names[$0] == nil }) {
            let view = try connection.refresh(topics: subscription.topics)
            for id in assigned.keys where names[id] == nil { names[id] = view.name(of: id) }
        }
        let intervalMs = min(assignment.isEmpty ? 1000 : .max, response.heartbeatIntervalMs)
        nextHeartbeat = connection.currentTime.adding(milliseconds: Int64(max(100, intervalMs)))
        return true
    }

    package func leave() throws {
        guard identity.epoch > 0 else { return }
        reset()
        _ = try connection.call(request(epoch: -1), to: subscription.route)
    }

    private func reset() {
        (identity.epoch, assigned, owned, nextHeartbeat) = (0, [:], [:], connection.currentTime)
    }

    private func request(epoch: Int32) -> ConsumerGroupHeartbeatRequest {
        var request = ConsumerGroupHeartbeatRequest()
        (request.groupId, request.memberId, request.memberEpoch) = (subscription.group, identity.id, epoch)
        return request
    }
}
