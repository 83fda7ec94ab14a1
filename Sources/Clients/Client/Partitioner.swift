import Vocabulary

/// Chooses the partitions of records without a key, as KIP-794 describes: one at a time, so that batches fill, and
/// less often one whose batches are queued behind a slow broker.
struct Partitioner {
    /// Kafka's default batch size. A slow producer would take minutes to fill one of our larger batches.
    private static let switchBytesMin: Int = 16 << 10

    private struct Sticky {
        var partition: Int = -1
        var bytes: Int = 0
    }

    private var sticky: [String: Sticky] = [:]
    /// Newer than its entry in `sticky`.
    private var last: (topic: String, state: Sticky) = ("", Sticky())
    private var generator: SeededGenerator
    private let batchBytes: Int

    init(seed: UInt64, batchBytes: Int) {
        generator = SeededGenerator(seed: seed)
        self.batchBytes = batchBytes
    }

    /// Nil if the topic's next record needs `switchPartition`.
    mutating func current(of name: String, _ topic: ClusterView.Topic) -> Int32? {
        if last.topic != name {
            sticky[last.topic] = last.state
            last = (name, sticky[name] ?? Sticky())
        }
        let index = last.state.partition
        return topic.partitions.indices.contains(index) && topic.partitions[index].leader != .none ? Int32(index) : nil
    }

    /// A switch waits for the end of a batch, which it would otherwise leave small.
    var isDueAfterBatch: Bool { last.state.bytes >= min(Self.switchBytesMin, batchBytes) }

    mutating func count(_ bytes: Int) { last.state.bytes += bytes }

    /// - Parameter queued: the number of unacknowledged batches in each partition.
    mutating func switchPartition(in topic: ClusterView.Topic, queued: [Int]) -> Int32 {
        let hasLeaders = topic.partitions.indices.contains { topic.partitions[$0].leader != .none }
        let top = 1 + queued.indices.reduce(0) { hasLeaders && topic.partitions[$1].leader == .none ? $0 : max($0, queued[$1]) }
        func weight(_ index: Int) -> Int { hasLeaders && topic.partitions[index].leader == .none ? 0 : top - queued[index] }
        var draw = Int.random(in: 0..<queued.indices.reduce(0) { $0 + weight($1) }, using: &generator)
        let chosen = queued.indices.first {
            draw -= weight($0)
            return draw < 0
        }!
        last.state = Sticky(partition: chosen)
        return Int32(chosen)
    }
}
