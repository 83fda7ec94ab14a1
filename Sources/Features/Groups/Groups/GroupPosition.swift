import HashTreeCollections
import Metadata
package import Vocabulary

/// Where a group stands in one partition.
package struct GroupPosition {
    package let group: String
    package let partition: TopicPartition
    /// Nil if the group has no committed offset there.
    package let committed: Offset?
}

extension GroupShard {
    /// The partitions with a committed offset.
    package func committedPositions(atMost countMax: Int) -> [GroupPosition] {
        if countMax <= 0 { return [] }
        var found: [GroupPosition] = []
        for group in offsets.committed.keys.sorted() {
            for (topic, partitions) in validOffsets(of: group).sorted(by: { $0.key < $1.key }) {
                for (index, offset) in partitions.sorted(by: { $0.key < $1.key }) {
                    if found.count >= countMax { return found }
                    let partition = TopicPartition(topic: topic.text, partition: index)
                    found.append(GroupPosition(group: group.text, partition: partition, committed: offset))
                }
            }
        }
        return found
    }

    /// The other partitions of the topics that a group has offsets in or is assigned. `needletail group lag`
    /// counts the same ones.
    package func uncommittedPositions(atMost countMax: Int) -> [GroupPosition] {
        if countMax <= 0 { return [] }
        var found: [GroupPosition] = []
        for group in table.sorted {
            if found.count >= countMax { break }
            let committed = validOffsets(of: group.id.exact)
            for topic in group.assignedTopics(in: image).union(committed.keys).sorted() {
                let known = committed[topic] ?? [:]
                for index in 0..<(image.topic(named: topic.text)?.partitionCount ?? 0)
                where known[index] == nil {
                    if found.count >= countMax { return found }
                    let partition = TopicPartition(topic: topic.text, partition: index)
                    found.append(GroupPosition(group: group.id, partition: partition, committed: nil))
                }
            }
        }
        return found
    }

    /// Without offsets of deleted topics, and without negative ones, which clients take for no offset.
    /// Nobody waits for an abandoned position, so its lag is no reason for an alert.
    private func validOffsets(of group: ExactText) -> [ExactText: [Int32: Offset]] {
        var valid: [ExactText: [Int32: Offset]] = [:]
        for (topic, partitions) in offsets[group.text] {
            guard let id = image.topicIDs[topic],
                abandonmentTime(of: group.text, in: topic.text) == nil
            else { continue }
            let current = partitions.compactMapValues {
                $0.offset >= 0 && $0.isOf(id) ? Offset($0.offset) : nil
            }
            if !current.isEmpty { valid[topic] = current }
        }
        return valid
    }
}
