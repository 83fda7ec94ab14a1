package import Messages
package import Vocabulary

extension Sequence<TopicPartition> {
    /// Sorted, as requests list them.
    package var byTopic: [(topic: String, places: [TopicPartition])] {
        var groups: [(topic: String, places: [TopicPartition])] = []
        for place in sorted() {
            if groups.last?.topic.exact != place.topic.exact { groups.append((place.topic, [])) }
            groups[groups.count - 1].places.append(place)
        }
        return groups
    }
}

extension ListOffsetsRequest {
    package static let latest: Int64 = -1
    package static let earliest: Int64 = -2

    /// - Parameter adjust: sets the fields that differ between partitions.
    package init(
        _ places: [TopicPartition], at timestamp: Int64, readsCommitted: Bool = false,
        adjust: (TopicPartition, inout ListOffsetsPartition) -> Void = { _, _ in }
    ) {
        self.init()
        (replicaId, isolationLevel) = (-1, readsCommitted ? 1 : 0)
        topics = places.byTopic.map { name, places in
            var topic = ListOffsetsTopic(name: name)
            topic.partitions = places.map { place in
                var partition = ListOffsetsPartition(partitionIndex: place.partition, timestamp: timestamp)
                adjust(place, &partition)
                return partition
            }
            return topic
        }
    }
}

extension ListOffsetsResponse {
    package var results: [(place: TopicPartition, result: ListOffsetsPartitionResponse)] {
        topics.flatMap { topic in
            topic.partitions.map { (TopicPartition(topic: topic.name, partition: $0.partitionIndex), $0) }
        }
    }
}
