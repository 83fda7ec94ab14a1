import Metadata
import Vocabulary

/// Spreads each partition's replicas evenly over the racks.
struct RackGoal: Goal {
    let kind: BalanceGoal = .racks
    private let layout: Layout

    init(_ layout: Layout) { self.layout = layout }

    func pursue() {
        for index in layout.partitions.indices where layout.partitions[index].isMovable {
            while let replica = mostCrowded(in: index),
                let disk = layout.bestDisk(for: replica, isUrgent: true, where: { improves(replica, $0) })
            {
                layout.move(replica, to: disk, for: kind)
            }
        }
    }

    private func improves(_ replica: Int, _ node: Int) -> Bool {
        layout.rackMates(of: replica, on: node)
            < layout.rackMates(of: replica, on: layout.replicas[replica].node)
    }

    /// Nil if each replica has a rack to itself, or no rack has fewer.
    private func mostCrowded(in index: Int) -> Int? {
        let partition = layout.partitions[index]
        var best: (replica: Int, rank: (Int, Int, Int64))?
        for replica in partition.replicas {
            let node = layout.replicas[replica].node
            guard case let mates = layout.rackMates(of: replica, on: node), mates > 0 else { continue }
            let rank = (mates, layout.count(of: partition.topic, on: node), layout.nodes[node].load)
            if best.map({ rank > $0.rank }) ?? true { best = (replica, rank) }
        }
        guard let replica = best?.replica, layout.racks.contains(where: { improves(replica, $0[0]) }) else {
            return nil
        }
        return replica
    }

    var unmet: [UnmetGoal] {
        layout.unmet(kind) { index in
            guard layout.partitions[index].isMovable, let replica = mostCrowded(in: index) else { return nil }
            let better = layout.racks.joined().filter {
                improves(replica, $0) && !layout.isPresent(replica, on: $0)
            }
            if better.isEmpty { return nil }
            let failure = "cannot be spread over the racks"
            return better.contains { layout.nodes[$0].accepts }
                ? ("\(failure): the other racks have too little free space", UnmetGoal.addSpace)
                : (
                    "\(failure): the brokers of the other racks are stopped or cordoned",
                    "start, uncordon or add a broker there"
                )
        }
    }
}
