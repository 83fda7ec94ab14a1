import Metadata
import Vocabulary

/// Gives each broker the same number of each topic's replicas, within one, as far as racks and space allow.
final class TopicSpreadGoal: Goal {
    /// The replica to move is the best of so many.
    private static let choicesMax: Int = 32

    let kind: BalanceGoal = .topicSpread
    private let layout: Layout
    /// The current topic's replicas and their bytes, by node.
    private var held: [[Int]]
    private var bytes: [Int64]
    /// By topic, a node that lacks the space for its share.
    private var cramped: [Int: Int] = [:]

    init(_ layout: Layout) {
        self.layout = layout
        (held, bytes) = (layout.nodes.map { _ in [] }, layout.nodes.map { _ in 0 })
    }

    func pursue() {
        cramped = [:]
        let racks = layout.racks.map { $0.filter { layout.nodes[$0].isRunning } }
        let all = [Array(racks.joined())]
        for topic in layout.topics.indices {
            let (partitions, replicas) = (layout.topics[topic].partitions, layout.topics[topic].replicas)
            guard partitions.count > 1, partitions.contains(where: { layout.partitions[$0].isMovable }) else {
                continue
            }
            for replica in replicas {
                held[layout.replicas[replica].node].append(replica)
                bytes[layout.replicas[replica].node] += layout.partition(of: replica).bytes
            }
            if replicas.contains(where: { held[layout.replicas[$0].node].count > 1 }) {
                for group in replicas.allSatisfy(isBoundToRack) ? racks : all { spread(topic, over: group) }
            }
            for replica in replicas {
                held[layout.replicas[replica].node].removeAll(keepingCapacity: true)
                bytes[layout.replicas[replica].node] = 0
            }
        }
    }

    /// With one replica in every rack, none can change its rack.
    private func isBoundToRack(_ replica: Int) -> Bool {
        layout.partition(of: replica).replicas.count == layout.racks.count
            && layout.rackMates(of: replica, on: layout.replicas[replica].node) == 0
    }

    private func hasLess(_ a: Int, _ b: Int) -> Bool {
        (held[a].count, layout.nodes[a].load) < (held[b].count, layout.nodes[b].load)
    }

    private func spread(_ topic: Int, over group: [Int]) {
        var targets = group.filter { layout.nodes[$0].accepts }
        while let target = targets.min(by: hasLess) {
            let sources = group.filter { held[$0].count > held[target].count + 1 }
            guard let fullest = sources.max(by: hasLess) else { return }
            if moveOne(of: topic, from: fullest, to: target) { continue }
            if !sources.sorted(by: hasLess).reversed().contains(where: {
                moveOne(of: topic, from: $0, to: target)
            }) {
                targets.removeAll { $0 == target }
            }
        }
    }

    /// Prefers a replica that moves anyway, and then one whose size also evens out the topic's bytes.
    private func moveOne(of topic: Int, from source: Int, to target: Int) -> Bool {
        let wanted = (bytes[source] - bytes[target]) / Int64(held[source].count - held[target].count)
        var best: (place: Int, disk: Int, rank: (Int64, Int64))?
        var choices = 0
        for place in held[source].indices.reversed() {
            let replica = held[source][place]
            guard layout.mayMove(replica, to: target) else { continue }
            guard let disk = layout.disk(for: replica, on: target) else {
                cramped[topic] = target
                continue
            }
            let rank = (
                layout.cost(of: replica, to: target).signum(),
                abs(layout.partition(of: replica).bytes - wanted)
            )
            if best.map({ rank < $0.rank }) ?? true { best = (place, disk, rank) }
            choices += 1
            if choices == Self.choicesMax { break }
        }
        guard let best else { return false }
        let replica = held[source].remove(at: best.place)
        held[target].append(replica)
        bytes[source] -= layout.partition(of: replica).bytes
        bytes[target] += layout.partition(of: replica).bytes
        layout.move(replica, to: best.disk, for: kind)
        return true
    }

    var unmet: [UnmetGoal] {
        guard let (topic, node) = cramped.min(by: { $0.key < $1.key }) else { return [] }
        let name = layout.model.partitions[layout.topics[topic].partitions.lowerBound].name.topic
        return [
            UnmetGoal(
                kind,
                "topic \(examples(name, of: cramped.count, "topic")) cannot be spread evenly: "
                    + "broker \(layout.nodes[node].id) has too little free space",
                remedy: "grow its volume, or accept that it holds less")
        ]
    }
}
