import HashTreeCollections
package import Vocabulary

/// The state of every partition in a `ClusterImage`.
///
/// Copying a table is free, and changing a copy costs one chunk of one topic. Iteration visits each topic's
/// partitions by index, but the topics in no stable order.
package struct PartitionTable: Sendable, Hashable {
    private var topics: TreeDictionary<TopicID, TopicPartitions> = .init()
    private var brokerLists: ArrayPool<BrokerID> = ArrayPool()
    private var directoryLists: ArrayPool<UUID128> = ArrayPool()
    package private(set) var count: Int = 0
    package private(set) var health: PartitionHealth = PartitionHealth()

    package static func == (a: Self, b: Self) -> Bool { a.topics == b.topics }
    package func hash(into hasher: inout Hasher) { hasher.combine(topics) }

    // MARK: - Reading

    package subscript(key: TopicIDPartition) -> PartitionState? {
        guard let topic = topics[key.topic], topic.indices.contains(Int(key.partition)) else { return nil }
        return topic[Int(key.partition)]
    }

    /// Cheaper than a copy of the whole state.
    package func isrCount(of key: TopicIDPartition) -> Int? {
        topics[key.topic]?.isrCount(of: Int(key.partition))
    }

    package var values: some Sequence<PartitionState> { lazy.map(\.value) }

    /// By index. Empty if the topic does not exist.
    package func states(of topic: TopicID) -> TopicPartitions { topics[topic] ?? TopicPartitions() }

    /// The topics that have partitions, sorted.
    package var topicIDs: [TopicID] { topics.keys.sorted() }

    /// The partitions whose ISR is too small to commit records.
    /// - Parameter minimum: a topic's `min.insync.replicas`. Called only for under-replicated topics.
    package func countUnderMinISR(minimum: (TopicID) -> Int) -> Int {
        if health.underReplicated == 0 { return 0 }
        var count = 0
        for (id, topic) in topics where topic.health.underReplicated > 0 {
            count += topic.health.countUnderMinISR(minimum(id))
        }
        return count
    }

    // MARK: - Changing

    /// Adds the topic's next partition.
    mutating func append(_ state: PartitionState, to topic: TopicID) {
        var state = state
        state.replicas = brokerLists.share(state.replicas)
        state.isr = brokerLists.share(state.isr)
        state.directories = directoryLists.share(state.directories)
        topics[topic, default: TopicPartitions()].append(state)
        count += 1
        health.add(state)
    }

    mutating func apply(_ change: PartitionChange, to key: TopicIDPartition) {
        var change = change
        if let replicas = change.replicas { change.replicas = brokerLists.share(replicas) }
        if let isr = change.isr { change.isr = brokerLists.share(isr) }
        if let directories = change.directories { change.directories = directoryLists.share(directories) }
        topics[key.topic, default: TopicPartitions()].apply(change, to: key, total: &health)
    }

    mutating func removeTopic(_ id: TopicID) {
        for state in topics.removeValue(forKey: id) ?? TopicPartitions() {
            count -= 1
            health.remove(state)
        }
    }
}

extension PartitionTable: Sequence {
    package struct Iterator: IteratorProtocol {
        fileprivate var topics: IndexingIterator<[(key: TopicID, value: TopicPartitions)]>
        fileprivate var id: TopicID = .zero
        fileprivate var states: TopicPartitions = TopicPartitions()
        fileprivate var index: Int = 0

        package mutating func next() -> (key: TopicIDPartition, value: PartitionState)? {
            while index == states.count {
                guard let topic = topics.next() else { return nil }
                (id, states, index) = (topic.key, topic.value, 0)
            }
            defer { index += 1 }
            return (TopicIDPartition(topic: id, partition: Int32(index)), states[index])
        }
    }

    package func makeIterator() -> Iterator { Iterator(topics: Array(topics).makeIterator()) }
}
