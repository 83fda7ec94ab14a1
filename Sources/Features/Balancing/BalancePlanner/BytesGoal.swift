import Metadata
import Vocabulary

/// Evens out the brokers' bytes, by moving replicas or by exchanging large ones for small ones.
final class BytesGoal: Goal {
    /// A replica that goes from the heavier node to the lighter, and perhaps one that comes back.
    private struct Trade {
        let out: Int
        let back: Int?
        let weight: Int64
        let cost: Int64
    }

    private typealias Offer = (replica: Int, weight: Int64, cost: Int64)

    /// A node is compared with so many of the lightest in its own rack, and as many in the others.
    private static let partnersMax: Int = 4
    /// A trade may copy so many bytes for each byte that it takes off the heavier node.
    private static let costPerGainMax: Int64 = 4
    /// One search for trades looks at the large replicas of a node, and at about so many of the others.
    private static let sampleSize: Int = 1024
    private static let reportedBytesMin: Int64 = 1 << 30
    /// The group of the offers that may be exchanged across topics.
    private static let anyTopic: Int = -1

    let kind: BalanceGoal = .bytes
    private let layout: Layout
    private let members: [Int]
    /// By pair of nodes, the `changeCount` at which they had nothing to trade.
    private var exhaustedAt: [Int: Int] = [:]

    init(_ layout: Layout) {
        self.layout = layout
        members = layout.racks.joined().filter { layout.nodes[$0].isRunning }
    }

    private func load(_ node: Int) -> Int64 { layout.nodes[node].load }

    func pursue() {
        exhaustedAt = [:]
        // Within a rack first, where no trade is ruled out by racks.
        guard sweep(.start, acrossRacks: false) || sweep(.start, acrossRacks: true) else { return }
        while sweep(.settle, acrossRacks: false) || sweep(.settle, acrossRacks: true) {}
    }

    /// Gives each node one turn. Each trade lowers the sum of the squared loads, so the sweeps end.
    private func sweep(_ tolerance: Tolerance, acrossRacks: Bool) -> Bool {
        let before = layout.changeCount
        for heavy in members.sorted(by: { load($0) > load($1) }) {
            let peers = members.filter { acrossRacks || layout.nodes[$0].rack == layout.nodes[heavy].rack }
            let mean = peers.reduce(0) { $0 + load($1) } / Int64(peers.count)
            let partners = peers.filter {
                layout.nodes[$0].accepts && tolerance.isExceeded(load(heavy), load($0))
                    && layout.room(on: $0) > load($0) / 100
            }
            for light in partners.sorted(by: { load($0) < load($1) }).prefix(Self.partnersMax) {
                let pair = heavy * layout.nodes.count + light
                if exhaustedAt[pair] ?? -1
                    >= max(layout.nodes[heavy].changedAt, layout.nodes[light].changedAt)
                {
                    continue
                }
                // Bytes that take a node past the mean would have to move again.
                let amount = max(load(heavy) / 50, min(load(heavy) - mean, mean - load(light)))
                if shift(amount, from: heavy, to: light) { break }
                exhaustedAt[pair] = layout.changeCount
            }
        }
        return layout.changeCount > before
    }

    private func shift(_ amount: Int64, from heavy: Int, to light: Int) -> Bool {
        let start = load(heavy)
        // The sample depends only on the placement, so the next plan finds nothing that this one has missed.
        let stride = Int32(layout.nodes[heavy].replicas.count / Self.sampleSize + 1)
        let sample = (stride: stride, phase: Int32((start % 1009 + Int64(light)) % Int64(stride)))
        let outgoing = offers(from: heavy, to: light, sample)
        if outgoing.isEmpty { return false }
        let found = trades(outgoing, offers(from: light, to: heavy, sample), wanted: amount).filter {
            isWorthwhile($0, heavy, light)
        }
        // The cheapest per byte of progress, and then the largest.
        let ranked = found.map { trade in
            let progress = max(1, min(trade.weight, 2 * amount - trade.weight))
            return (trade: trade, rank: (max(0, trade.cost) * 8 / progress, -progress))
        }.sorted { $0.rank < $1.rank }
        for (trade, _) in ranked where load(heavy) == start || start - load(heavy) + trade.weight <= amount {
            carryOut(trade, heavy, light)
        }
        return load(heavy) < start
    }

    /// The replicas that may move, by the topic that they must be exchanged within to keep it spread.
    private func offers(from source: Int, to target: Int, _ sample: (stride: Int32, phase: Int32)) -> [Int:
        [Offer]]
    {
        var groups: [Int: [Offer]] = [:]
        var unbound: [Offer] = []
        for (replica, run) in zip(layout.nodes[source].replicas, layout.nodes[source].runs)
        where (run < 0 || run % sample.stride == sample.phase) && layout.mayMove(replica, to: target)
            && !layout.isResting(replica)
        {
            let offer = (replica, layout.weight(of: replica), layout.cost(of: replica, to: target))
            let topic = layout.partition(of: replica).topic
            if layout.count(of: topic, on: target) > 0 { groups[topic, default: []].append(offer) }
            if keepsSpread(replica, movingTo: target) { unbound.append(offer) }
        }
        if !unbound.isEmpty { groups[Self.anyTopic] = unbound }
        return groups
    }

    private func trades(_ outgoing: [Int: [Offer]], _ incoming: [Int: [Offer]], wanted: Int64) -> [Trade] {
        var trades = outgoing[Self.anyTopic, default: []].map {
            Trade(out: $0.replica, back: nil, weight: $0.weight, cost: $0.cost)
        }
        for group in outgoing.keys.sorted() {
            guard let backs = incoming[group]?.sorted(by: { $0.weight < $1.weight }) else { continue }
            for out in outgoing[group, default: []] {
                let nearest = backs.partitionPoint { $0.weight >= out.weight - wanted }
                for back in backs[max(0, nearest - 1)..<min(backs.count, nearest + 2)]
                where back.weight < out.weight {
                    trades.append(
                        Trade(
                            out: out.replica, back: back.replica, weight: out.weight - back.weight,
                            cost: out.cost + back.cost))
                }
            }
        }
        return trades
    }

    private func keepsSpread(_ replica: Int, movingTo target: Int) -> Bool {
        let topic = layout.partition(of: replica).topic
        return layout.count(of: topic, on: layout.replicas[replica].node)
            > layout.count(of: topic, on: target)
    }

    private func isWorthwhile(_ trade: Trade, _ heavy: Int, _ light: Int) -> Bool {
        let gain = min(trade.weight, load(heavy) - load(light) - trade.weight)
        return gain * Self.costPerGainMax >= max(trade.cost, trade.weight / 4, 1)
    }

    /// Does nothing if an earlier trade has made this one impossible or pointless.
    private func carryOut(_ trade: Trade, _ heavy: Int, _ light: Int) {
        guard layout.replicas[trade.out].node == heavy, isWorthwhile(trade, heavy, light),
            let disk = layout.disk(for: trade.out, on: light, leaving: trade.back)
        else { return }
        let isWithinTopic =
            trade.back.map { layout.partition(of: $0).topic } == layout.partition(of: trade.out).topic
        guard isWithinTopic || keepsSpread(trade.out, movingTo: light) else { return }
        if let back = trade.back {
            guard layout.replicas[back].node == light, isWithinTopic || keepsSpread(back, movingTo: heavy),
                let backDisk = layout.disk(for: back, on: heavy, leaving: trade.out)
            else { return }
            layout.move(back, to: backDisk, for: kind)
        }
        layout.move(trade.out, to: disk, for: kind)
    }

    var unmet: [UnmetGoal] {
        func bytes(_ node: Int) -> Int64 { layout.nodes[node].disks.reduce(0) { $0 + layout.disks[$1].used } }
        let open = members.filter { layout.nodes[$0].accepts }.sorted { bytes($0) < bytes($1) }
        guard let light = open.first, let heavy = open.last, case let gap = bytes(heavy) - bytes(light),
            gap > max(Self.reportedBytesMin, bytes(heavy) / 100 * Tolerance.reportedPercent)
        else { return [] }
        func rackSize(_ node: Int) -> Int { open.count { layout.nodes[$0].rack == layout.nodes[node].rack } }
        let (cause, remedy) =
            if layout.room(on: light) < gap / 2 {
                ("it has too little free space", "grow its volume, or accept that it holds less")
            } else if rackSize(heavy) < rackSize(light) {
                ("its rack has more brokers", "give each rack the same number of brokers")
            } else {
                (
                    "the largest partitions are pinned, or too large to even out",
                    "add partitions to their topics, or unpin them"
                )
            }
        let message =
            "broker \(layout.nodes[light].id) holds \(gap / (bytes(heavy) / 100)) % less than broker \(layout.nodes[heavy].id): \(cause)"
        return [UnmetGoal(kind, message, remedy: remedy)]
    }
}
