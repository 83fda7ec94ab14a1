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
