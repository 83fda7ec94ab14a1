import Client
import MirrorCopy
import Vocabulary

/// Finds the copies that start later than their source, as after a trim or a restore of the target. A copy only appends,
/// so it cannot repair them.
struct TargetStartCheck {
    let source: MirrorCluster
    let target: MirrorCluster
    let store: MirrorFaultStore

    func run(on topics: [MirrorInventory.Topic]) throws {
        if topics.isEmpty { return }
        // The target follows the source, so its offsets are read first.
        let atTarget = try starts(of: topics.flatMap { $0.places(in: $0.target) }, target)
        let atSource = try starts(of: atTarget.filter { $0.value > 0 }.keys.sorted(), source)
        for topic in topics {
            let places: [TopicPartition] = topic.places(in: topic.target)
            let short = places.filter { atTarget[$0] ?? 0 > atSource[$0] ?? .max }
            let isComplete: Bool = places.allSatisfy { atTarget[$0] == 0 || atSource[$0] != nil }
            guard isComplete || !short.isEmpty, let mirrored = topic.mirrored else { continue }
            store.set(.lacksStart, partitions: short.map(\.partition), of: mirrored)
        }
    }

    /// Omits the partitions without a leader.
    private func starts(of places: [TopicPartition], _ cluster: MirrorCluster) throws -> [TopicPartition:
        Int64]
    {
        if places.isEmpty { return [:] }
        let view: ClusterView = try cluster.metadata()
        let led = places.filter { view[$0]?.leader ?? .none != .none }
        return led.isEmpty ? [:] : try cluster.offsets(of: led, at: MirrorRequests.earliest)
    }
}
