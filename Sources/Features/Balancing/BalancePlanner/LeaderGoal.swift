import Metadata
import Vocabulary

/// Evens out the writes that the brokers lead, by changing preferred leaders. It copies nothing.
final class LeaderGoal: Goal {
    /// Traffic below this is noise.
    private static let overheadMin: Int64 = 100_000
    private static let reportedRateMin: Int64 = 10_000_000

    let kind: BalanceGoal = .leaderTraffic
    private let layout: Layout
    private let rates: [Int64]
    /// What a leader weighs apart from its traffic, so that idle ones are spread too.
    private let overhead: Int64
    private var loads: [Int64]
    /// The current topic's leaders, by node.
    private var counts: [Int]

    init(_ layout: Layout) {
        self.layout = layout
        rates = layout.model.partitions.map { $0.mean?.bytesPerSecond ?? $0.bytesPerSecond }
        let perNode = Int64(max(1, rates.count / max(1, layout.nodes.count)))
        overhead = max(100, Self.overheadMin / perNode, rates.reduce(0, +) / Int64(max(1, rates.count)) / 10)
        (loads, counts) = (layout.nodes.map { _ in 0 }, layout.nodes.map { _ in 0 })
        for index in rates.indices {
            if let node = leader(of: index) { loads[node] += rates[index] + overhead }
        }
    }

    private func leader(of index: Int) -> Int? {
        layout.partitions[index].replicas.isEmpty
            ? nil : layout.replicas[layout.partitions[index].leader].node
    }

    func pursue() {
        // The changes that also spread a topic's leaders come first.
        func step(_ tolerance: Tolerance) -> Bool {
            [2, 1, Int.min].contains { sweep(tolerance, surplusMin: $0) }
        }
        if step(.start) { while step(.settle) {} }
    }

    /// - Parameter surplusMin: how many more of the topic's partitions the old leader must lead than the new one.
    private func sweep(_ tolerance: Tolerance, surplusMin: Int) -> Bool {
        var hasChanged = false
        for topic in layout.topics.indices {
            let partitions = layout.topics[topic].partitions
            for index in partitions { if let node = leader(of: index) { counts[node] += 1 } }
            for index in partitions where layout.partitions[index].isMovable {
                hasChanged = handOver(index, tolerance, surplusMin) || hasChanged
            }
            for index in partitions { if let node = leader(of: index) { counts[node] = 0 } }
        }
        return hasChanged
    }

    private func handOver(_ index: Int, _ tolerance: Tolerance, _ surplusMin: Int) -> Bool {
        guard let old = leader(of: index), layout.nodes[old].isRunning else { return false }
        var (best, new) = (layout.partitions[index].leader, old)
        for replica in layout.partitions[index].replicas {
            let node = layout.replicas[replica].node
            // The controller refuses an assignment with an unregistered broker.
            if layout.nodes[node].isLeaving { return false }
            if layout.nodes[node].accepts, counts[old] - counts[node] >= surplusMin, loads[node] < loads[new]
            {
                (best, new) = (replica, node)
            }
        }
        let weight = rates[index] + overhead
        guard tolerance.isExceeded(loads[old], loads[new]), loads[old] - loads[new] > weight + weight / 4
        else { return false }
        layout.makeLeader(best)
        (loads[old], loads[new]) = (loads[old] - weight, loads[new] + weight)
        (counts[old], counts[new]) = (counts[old] - 1, counts[new] + 1)
        return true
    }

    var unmet: [UnmetGoal] {
        let open = loads.indices.filter { layout.nodes[$0].accepts }.sorted { loads[$0] < loads[$1] }
        guard let light = open.first, let heavy = open.last,
            loads[heavy] - loads[light]
                > max(Self.reportedRateMin, loads[heavy] / 100 * Tolerance.reportedPercent),
            let busiest = rates.indices.filter({ leader(of: $0) == heavy }).max(by: { rates[$0] < rates[$1] })
        else { return [] }
        return [
            UnmetGoal(
                kind,
                "broker \(layout.nodes[heavy].id) leads much more traffic than broker \(layout.nodes[light].id): "
                    + "no change of leader evens out busy partitions such as \(layout.model.partitions[busiest].name)",
                remedy: "spread the topic's records over more partitions")
        ]
    }
}
