import Client
import Messages
import Vocabulary

/// A member of a group whose coordinator assigns the partitions (KIP-848).
final class ConsumerMembership: GroupMembership {
    private(set) var identity: (id: String, epoch: Int32)
    let isJoining: Bool = false
    private let group: ConsumerSettings.Group
    private let topics: [String]
    private let channel: CoordinatorChannel
    private var due: Instant = .distantPast
    private var assigned: [TopicID: Set<Int32>] = [:]
    private var owned: [TopicID: Set<Int32>] = [:]

    init(_ group: ConsumerSettings.Group, topics: [String], _ channel: CoordinatorChannel) {
        (self.group, self.topics, self.channel, identity) = (group, topics, channel, (group.memberID, 0))
    }

    func nextHeartbeat(isAdopted: Bool) -> Instant { isAdopted && owned != assigned ? .distantPast : due }

    func assignment(ofTopics ids: [String: TopicID]) -> Set<TopicPartition> {
        Set(
            ids.flatMap { name, id in
                assigned[id, default: []].map { TopicPartition(topic: name, partition: $0) }
            })
    }

    func heartbeat(
        isAdopted: Bool, _ cluster: inout Cluster, at now: Instant,
        then finish: @escaping (HeartbeatOutcome, Instant) -> Void
    ) {
        if isAdopted { owned = assigned }
        let isUnknown = assigned.contains { id, numbers in
            cluster.view.name(of: id).flatMap { cluster.view.topics[$0] }?.partitions.count ?? 0
                <= numbers.max() ?? -1
        }
        if isUnknown { cluster.refresh() }
        // A full request gets the assignment, so a lost response does no harm.
        var request = request(epoch: identity.epoch)
        (request.rebalanceTimeoutMs, request.subscribedTopicNames, due) = (
            group.processingTimeoutMs, topics, now
        )
        request.topicPartitions = owned.sorted { $0.key < $1.key }.map { id, numbers in
            .init(topicId: id, partitions: numbers.sorted())
        }
        channel.send(MessageCall(request), to: group.key) {
            finish(.failed($0), $1)
        } then: { [unowned self] in
            finish(accept($0, at: $1), $1)
        }
    }

    func leave(retriesUntil: Instant) {
        guard identity.epoch > 0 else { return }
        reset()
        channel.send(MessageCall(request(epoch: -1)), to: group.key, retriesUntil: retriesUntil) { _, _ in
        } then: { _, _ in
        }
    }

    private func accept(_ response: ConsumerGroupHeartbeatResponse, at now: Instant) -> HeartbeatOutcome {
        let code = ErrorCode.of(response.errorCode)
        if identity.epoch != 0, [.fencedMemberEpoch, .unknownMemberId, .groupIdNotFound].contains(code) {
            reset()
            return .removed
        }
        guard code == .none else { return .failed(.broker(code, response.errorMessage)) }
        identity.epoch = response.memberEpoch
        if let topics = response.assignment?.topicPartitions {
            assigned = Dictionary(topics.map { ($0.topicId, Set($0.partitions)) }) { $0.union($1) }
        }
        let intervalMs = min(
            assigned.isEmpty ? 1000 : .max, response.heartbeatIntervalMs, group.sessionTimeoutMs / 3)
        due = now.adding(milliseconds: Int64(max(30, intervalMs)))
        return .confirmed
    }

    private func reset() { (identity.epoch, assigned, owned, due) = (0, [:], [:], .distantPast) }

    private func request(epoch: Int32) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest(groupId: group.name, memberId: identity.id, memberEpoch: epoch)
    }
}
