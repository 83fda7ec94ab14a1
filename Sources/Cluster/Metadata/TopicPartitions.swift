import Vocabulary

/// The states of one topic's partitions, by index. They are stored in chunks, which copies share.
package struct TopicPartitions: RandomAccessCollection, Sendable, Hashable {
    private static var chunkSize: Int { 64 }

    private var chunks: [[PartitionState]] = []
    package private(set) var endIndex: Int = 0
    private(set) var health: PartitionHealth = PartitionHealth()

    package var startIndex: Int { 0 }

    package subscript(index: Int) -> PartitionState { chunks[index / Self.chunkSize][index % Self.chunkSize] }

    func isrCount(of index: Int) -> Int? {
        indices.contains(index) ? chunks[index / Self.chunkSize][index % Self.chunkSize].isr.count : nil
    }

    package static func == (a: Self, b: Self) -> Bool { a.chunks == b.chunks }
    package func hash(into hasher: inout Hasher) { hasher.combine(chunks) }

    mutating func append(_ state: PartitionState) {
        if endIndex % Self.chunkSize == 0 { chunks.append([]) }
        chunks[chunks.count - 1].append(state)
        endIndex += 1
        health.add(state)
    }

    /// - Parameter total: the counts of all topics, which change with this topic's.
    mutating func apply(_ change: PartitionChange, to key: TopicIDPartition, total: inout PartitionHealth) {
        guard indices.contains(Int(key.partition)) else { invariantFailed("no partition \(key)") }
        let (chunk, index) = Int(key.partition).quotientAndRemainder(dividingBy: Self.chunkSize)
        let epoch = chunks[chunk][index].partitionEpoch
        invariant(
            change.partitionEpoch > epoch,
            "\(key) partition epoch went back: \(epoch) -> \(change.partitionEpoch)")
        let before = PartitionHealth.Condition(chunks[chunk][index])
        chunks[chunk][index].apply(change)
        let after = PartitionHealth.Condition(chunks[chunk][index])
        health.replace(before, with: after)
        total.replace(before, with: after)
    }
}
