import Vocabulary

/// Partitions of any topics.
struct PartitionSet: Equatable, Sendable {
    private(set) var byTopic: [TopicID: Set<Int32>] = [:]

    init() {}

    init(_ all: some Sequence<(TopicID, [Int32])>) {
        for (topic, partitions) in all where !partitions.isEmpty { byTopic[topic, default: []].formUnion(partitions) }
    }

    var isEmpty: Bool { byTopic.isEmpty }
    var count: Int { byTopic.values.reduce(0) { $0 + $1.count } }

    subscript(topic: TopicID) -> Set<Int32> { byTopic[topic] ?? [] }

    func contains(_ topic: TopicID, _ partition: Int32) -> Bool { byTopic[topic]?.contains(partition) ?? false }

    mutating func insert(_ topic: TopicID, _ partition: Int32) { byTopic[topic, default: []].insert(partition) }

    mutating func remove(_ topic: TopicID, _ partition: Int32) {
        guard byTopic[topic]?.remove(partition) != nil else { return }
        if byTopic[topic]!.isEmpty { byTopic[topic] = nil }
    }

    /// By topic, then by number.
    var sorted: [(topic: TopicID, partitions: [Int32])] { byTopic.sorted { $0.key < $1.key }.map { ($0.key, $0.value.sorted()) } }

    func isSubset(of other: PartitionSet) -> Bool { byTopic.allSatisfy { $0.value.isSubset(of: other[$0.key]) } }
    func isDisjoint(with other: PartitionSet) -> Bool { byTopic.allSatisfy { $0.value.isDisjoint(with: other[$0.key]) } }
    func filter(_ isIncluded: (TopicID) -> Bool) -> PartitionSet {
        var kept = self
        kept.byTopic = byTopic.filter { isIncluded($0.key) }
        return kept
    }
}

/// Partitions that a member has, with the epoch in which each was given to it: what it commits in a later one counts as well (KIP-1251).
struct HeldPartitions: Equatable, Sendable {
    private(set) var epochs: [TopicID: [Int32: Int32]] = [:]

    var isEmpty: Bool { epochs.isEmpty }
    var set: PartitionSet { PartitionSet(epochs.map { ($0.key, Array($0.value.keys)) }) }

    subscript(topic: TopicID, partition: Int32) -> Int32? {
        get { epochs[topic]?[partition] }
        set {
            epochs[topic, default: [:]][partition] = newValue
            if epochs[topic]!.isEmpty { epochs[topic] = nil }
        }
    }

    func visit(_ body: (TopicID, Int32, Int32) -> Void) {
        for (topic, partitions) in epochs { for (partition, epoch) in partitions { body(topic, partition, epoch) } }
    }
}
