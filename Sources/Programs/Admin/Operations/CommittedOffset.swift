import Client
import Messages
import Vocabulary

/// A group's position in one partition.
package struct CommittedOffset: Equatable, Sendable {
    package let offset: Int64
    package let metadata: String

    package init(offset: Int64, metadata: String = "") { (self.offset, self.metadata) = (offset, metadata) }
}

extension OffsetFetchRequest {
    /// Brokers before Kafka 3.0 (KIP-709) are asked only for all offsets of one group.
    static func call(for ids: [String], in places: [TopicPartition]?, isStable: Bool) -> MessageCall<Self> {
        var request = OffsetFetchRequest()
        request.requireStable = isStable
        request.groups = ids.map { id in
            var group = OffsetFetchRequestGroup()
            group.groupId = id
            group.topics = places?.byTopic.map { name, places in
                var topic = OffsetFetchRequestTopics()
                (topic.name, topic.partitionIndexes) = (name, places.map(\.partition))
                return topic
            }
            return group
        }
        let versionMin: Int16 = ids.count == 1 && places == nil ? 2 : 8
        return MessageCall(request, versionMin: versionMin, versionMax: 9) { request, version in
            if version < 8 { (request.groupId, request.topics, request.groups) = (ids[0], nil, []) }
            if version < 7 { request.requireStable = false }
        }
    }
}

extension OffsetFetchResponse {
    /// With each group's first error. Before version 8, the response does not name its group.
    func results(soleGroup: String) -> [(id: String, offsets: GroupOperations.Offsets, code: Int16)] {
        var (offsets, code) = (GroupOperations.Offsets(), errorCode)
        func add(_ topic: String, _ index: Int32, _ offset: Int64, _ metadata: String?, _ error: Int16) {
            if code == 0 { code = error }
            let place = TopicPartition(topic: topic, partition: index)
            if offset >= 0 { offsets[place] = CommittedOffset(offset: offset, metadata: metadata ?? "") }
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
