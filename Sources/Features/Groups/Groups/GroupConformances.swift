import Messages
import Metadata
import Vocabulary

extension ClassicGroup: Group {
    static let type: GroupType = .classic

    var stateName: String { state.rawValue }
    var isEmpty: Bool { state == .empty }
    var isIdle: Bool { isEmpty && unusedIDs.isEmpty }

    var retentionStart: Timestamp? {
        guard isEmpty else { return usesConsumerProtocol ? 0 : nil }
        return protocolType == nil ? 0 : emptySince
    }

    func restartSessions() { wake() }

    /// The whole group has one rebalance timer.
    func rebalanceTimedOut(_ member: String) {}

    func assignedTopics(in image: ClusterImage) -> Set<ExactText> {
        image.names(
            ofTopics: members.values.compactMap { ConsumerSubscription.assigned($0.assignment, in: image) }
                .flatMap(\.byTopic.keys))
    }

    func commitCheck(for request: OffsetCommitRequest, version: Int16) -> CommitCheck {
        let error = refusalToCommit(
            request.memberId, instance: request.groupInstanceId, generation: request.generationIdOrMemberEpoch
        )
        if error == nil { heard(of: request.memberId) }
        return { _, _, _ in error }
    }

    func errorForOffsetFetch(by member: String, epoch: Int32, version: Int16) -> ErrorCode? { nil }
}

extension ConsumerGroup: Group {
    static let type: GroupType = .consumer

    var stateName: String { state.rawValue }
    var isEmpty: Bool { members.isEmpty }
    var retentionStart: Timestamp? { isEmpty ? emptySince : 0 }

    func sessionEnded(_ member: String) { drop(member, because: Rebalance.sessionTimeout) }
    func rebalanceTimedOut(_ member: String) { drop(member, because: Rebalance.rebalanceTimeout) }

    func assignedTopics(in image: ClusterImage) -> Set<ExactText> {
        image.names(ofTopics: members.values.flatMap(\.assigned.epochs.keys))
    }

    func commitCheck(for request: OffsetCommitRequest, version: Int16) -> CommitCheck {
        { [self] _, topic, partition in
            refusal(
                of: request.memberId, epoch: request.generationIdOrMemberEpoch, topic: topic,
                partition: partition, version: version)
        }
    }

    func errorForOffsetFetch(by member: String, epoch: Int32, version: Int16) -> ErrorCode? {
        refusal(of: member, epoch: epoch, version: version)
    }
}

/// Its members neither revoke partitions nor commit offsets.
extension ShareGroup: Group {
    static let type: GroupType = .share

    var stateName: String { isEmpty ? "Empty" : "Stable" }
    var isEmpty: Bool { members.isEmpty }
    var isIdle: Bool { false }
    var retentionStart: Timestamp? { 0 }

    func wake() { restartSessions() }
    func sessionEnded(_ member: String) { remove(member, because: Rebalance.sessionTimeout) }
    func rebalanceTimedOut(_ member: String) {}
    func reads(_ topic: String) -> Bool { false }
    func assignedTopics(in image: ClusterImage) -> Set<ExactText> { [] }
    func errorForOffsetFetch(by member: String, epoch: Int32, version: Int16) -> ErrorCode? { nil }

    func commitCheck(for request: OffsetCommitRequest, version: Int16) -> CommitCheck {
        { _, _, _ in .groupIdNotFound }
    }
}
