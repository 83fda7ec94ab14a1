package import Client
package import Messages
package import Vocabulary

/// A group's position in one partition.
package struct CommittedOffset: Equatable, Sendable {
    package let offset: Int64
    package let metadata: String

    package init(offset: Int64, metadata: String = "") { (self.offset, self.metadata) = (offset, metadata) }
}

extension OffsetFetchRequest {
    /// Brokers before Kafka 3.0 (KIP-709) are asked only for all offsets of one group.
    package static func call(
        for ids: [String], in places: [TopicPartition]?, isStable: Bool, topicIDs: [String: TopicID] = [:]
    ) -> MessageCall<Self> {
        var request = OffsetFetchRequest(requireStable: isStable)
        request.groups = ids.map { id in
            var group = OffsetFetchRequestGroup(groupId: id)
            group.topics = places?.byTopic.map { name, places in
                .init(name: name, topicId: topicIDs[name] ?? .zero, partitionIndexes: places.map(\.partition))
            }
            return group
        }
        let versionMin: Int16 = ids.count == 1 && places == nil ? 2 : 8
        let usesIDs = places?.allSatisfy { topicIDs[$0.topic] ?? .zero != .zero } ?? false
        return MessageCall(request, versionMin: versionMin, versionMax: usesIDs && !topicIDs.isEmpty ? 10 : 9)
        { request, version in
            if version < 8 { (request.groupId, request.topics, request.groups) = (ids[0], nil, []) }
            if version < 7 { request.requireStable = false }
        }
    }
}

extension OffsetFetchResponse {
    /// With each group's first error. Before version 8, the response does not name its group.
    func results(soleGroup: String, includesCleared: Bool) -> [(
        id: String, offsets: GroupOperations.Offsets, code: Int16
    )] {
        var (offsets, code) = (GroupOperations.Offsets(), errorCode)
        func add(_ topic: String, _ index: Int32, _ offset: Int64, _ metadata: String?, _ error: Int16) {
            if code == 0 { code = error }
            let place = TopicPartition(topic: topic, partition: index)
            if offset >= 0 || includesCleared {
                offsets[place] = CommittedOffset(offset: offset, metadata: metadata ?? "")
            }
        }
        for topic in topics {
            for part in topic.partitions {
                add(topic.name, part.partitionIndex, part.committedOffset, part.metadata, part.errorCode)
            }
        }
        if groups.isEmpty { return [(soleGroup, offsets, code)] }
        return groups.map { group in
            (offsets, code) = ([:], group.errorCode)
            for topic in group.topics {
                for part in topic.partitions {
                    add(topic.name, part.partitionIndex, part.committedOffset, part.metadata, part.errorCode)
                }
            }
            return (group.groupId, offsets, code)
        }
    }
}

extension OffsetCommitRequest {
    package static func call<Position>(
        for group: String, member: (id: String, epoch: Int32)?, _ positions: [TopicPartition: Position],
        topicIDs: [String: TopicID] = [:],
        fill: (inout OffsetCommitRequestPartition, Position) -> Void
    ) -> MessageCall<Self> {
        var request = OffsetCommitRequest(groupId: group)
        if let member { (request.memberId, request.generationIdOrMemberEpoch) = member }
        request.topics = positions.keys.byTopic.map { name, places in
            var topic = OffsetCommitRequestTopic(name: name, topicId: topicIDs[name] ?? .zero)
            topic.partitions = places.map { place in
                var part = OffsetCommitRequestPartition(partitionIndex: place.partition)
                fill(&part, positions[place]!)
                return part
            }
            return topic
        }
        return MessageCall(request, versionMax: request.topics.allSatisfy { $0.topicId != .zero } ? 10 : 9)
    }
}

extension OffsetCommitResponse {
    /// - Parameter isMember: if false, an active group's refusal becomes NON_EMPTY_GROUP.
    package func results(topicIDs: [String: TopicID] = [:], isMember: Bool) -> GroupOperations.CommitResults {
        topics.flatMap { topic -> GroupOperations.CommitResults in
            let name = topic.name.isEmpty ? topicIDs.first { $1 == topic.topicId }?.key ?? "" : topic.name
            return topic.partitions.map { part in
                let code = ErrorCode.of(part.errorCode)
                let isActive = !isMember && [.unknownMemberId, .illegalGeneration].contains(code)
                return (
                    TopicPartition(topic: name, partition: part.partitionIndex),
                    isActive ? .nonEmptyGroup : code
                )
            }
        }
    }
}
