import Vocabulary

/// A broker that cannot reach another's Kafka port.
struct BrokenLink: Hashable {
    let from: BrokerID
    let to: BrokerID

    func touches(_ id: BrokerID) -> Bool { from == id || to == id }
}

/// Chooses the fewest brokers without which all others reach each other: a minimum vertex cover. A broker that
/// accuses all others is therefore the one that is chosen.
enum LinkCover {
    /// The search takes 2^n steps.
    private static let sizeMax: Int = 8

    /// - Parameter cost: breaks ties. The sums over a cover are compared element by element.
    /// - Returns: nil if that takes more than `limit` brokers. The network is then at fault, not a few brokers.
    static func smallest(of links: [BrokenLink], limit: Int, cost: (BrokerID) -> [Int]) -> [BrokerID]? {
        for size in 0...min(limit, sizeMax) {
            let found = Set(covers(of: links, size: size).map { $0.sorted() })
            if found.count == 1 { return found.first }
            let ranked = found.map { cover in
                let costs = cover.map(cost)
                let sums = costs.dropFirst().reduce(costs[0]) { zip($0, $1).map(+) }
                return (cover: cover, rank: sums + cover.map { Int($0.value) })
            }
            if let best = ranked.min(by: { $0.rank.lexicographicallyPrecedes($1.rank) }) { return best.cover }
        }
        return nil
    }

    private static func covers(of links: [BrokenLink], size: Int) -> [[BrokerID]] {
        guard let first = links.first else { return [[]] }
        if size == 0 { return [] }
        return [first.from, first.to].flatMap { id in
            covers(of: links.filter { !$0.touches(id) }, size: size - 1).map { $0 + [id] }
        }
    }
}
