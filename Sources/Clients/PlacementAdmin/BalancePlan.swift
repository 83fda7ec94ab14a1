package import Metadata
package import Vocabulary

/// Where a cluster's replicas had better lie, and the moves that bring them there: no more than it takes.
///
/// First everything leaves the brokers that are to be emptied; then replicas go from who has most to who has least, until their numbers
/// differ by one; then large ones are exchanged for small ones until the bytes are about even; then who leads is evened out, which copies
/// nothing. Replicas of a partition stay on as many racks as they are on.
package struct BalancePlan {
    package struct Broker {
        let id: BrokerID
        let rack: String?
        /// Gets nothing, and is emptied.
        let leaves: Bool
        /// Gets nothing.
        let isCordoned: Bool

        package init(id: BrokerID, rack: String?, leaves: Bool = false, isCordoned: Bool = false) {
            self.id = id
            self.rack = rack
            self.leaves = leaves
            self.isCordoned = isCordoned
        }

        var takes: Bool { !leaves && !isCordoned }
    }

    package struct Partition {
        package let name: PartitionName
        /// The first one leads.
        package fileprivate(set) var replicas: [BrokerID]
        package let bytes: Int64

        package init(_ name: PartitionName, replicas: [BrokerID], bytes: Int64) {
            self.name = name
            self.replicas = replicas
            self.bytes = bytes
        }
    }

    package struct Move {
        package let name: PartitionName
        package let replicas: [BrokerID]
        /// To be copied.
        package let bytes: Int64
    }

    private struct Load {
        var replicas = 0
        var bytes: Int64 = 0
        var leaders = 0
    }

    private let brokers: [BrokerID: Broker]
    private let hasRacks: Bool
    private let before: [Partition]
    package private(set) var partitions: [Partition]
    private var loads: [BrokerID: Load] = [:]
    /// Replicas that have no other place to go to.
    package private(set) var stuck: [PartitionName] = []

    /// Bytes are even enough when brokers differ by less than this part of what each has on average.
    private static let tolerance = 0.2
    private static let exchangesMax = 1000

    package init(brokers: [Broker], partitions: [Partition], evensOut: Bool = true) {
        self.brokers = Dictionary(brokers.map { ($0.id, $0) }) { first, _ in first }
        hasRacks = brokers.contains { $0.rack != nil }
        before = partitions
        self.partitions = partitions
        for broker in brokers { loads[broker.id] = Load() }
        for partition in partitions { count(partition, 1) }
        emptyLeaving()
        guard evensOut else { return }
        evenOutCounts()
        evenOutBytes()
        evenOutLeaders()
    }

    package var moves: [Move] {
        zip(before, partitions).compactMap { old, new in
            if old.replicas == new.replicas { return nil }
            return Move(name: new.name, replicas: new.replicas, bytes: new.bytes * Int64(new.replicas.count { !old.replicas.contains($0) }))
        }
    }

    private mutating func count(_ partition: Partition, _ sign: Int) {
        for (place, id) in partition.replicas.enumerated() {
            loads[id, default: Load()].replicas += sign
            loads[id]!.bytes += Int64(sign) * partition.bytes
            if place == 0 { loads[id]!.leaders += sign }
        }
    }

    private mutating func replace(_ old: BrokerID, by new: BrokerID, in index: Int) {
        count(partitions[index], -1)
        partitions[index].replicas[partitions[index].replicas.firstIndex(of: old)!] = new
        count(partitions[index], 1)
    }

    /// Whether a partition may have `new` in the place of `old`: not twice on one broker, nor on fewer racks.
    private func may(_ index: Int, _ old: BrokerID, _ new: BrokerID) -> Bool {
        let replicas = partitions[index].replicas
        if replicas.contains(new) { return false }
        if !hasRacks { return true }
        let racks = { (ids: [BrokerID]) in Set(ids.map { ExactText(self.brokers[$0]?.rack ?? "\($0)") }).count }
        return racks(replicas.map { $0 == old ? new : $0 }) >= racks(replicas)
    }

    private var takers: [BrokerID] { brokers.values.filter(\.takes).map(\.id).sorted() }

    private func isLess(_ a: BrokerID, _ b: BrokerID) -> Bool {
        let (x, y) = (loads[a]!, loads[b]!)
        return (x.replicas, x.bytes, a.value) < (y.replicas, y.bytes, b.value)
    }

    // MARK: - The steps

    private mutating func emptyLeaving() {
        let largestFirst = partitions.indices.sorted { (partitions[$0].bytes, $1) > (partitions[$1].bytes, $0) }
        for index in largestFirst {
            for old in partitions[index].replicas where brokers[old]?.leaves ?? true {
                let takers = takers.filter { !partitions[index].replicas.contains($0) }.sorted(by: isLess)
                // Fewer racks are better than none at all.
                guard let new = takers.first(where: { may(index, old, $0) }) ?? takers.first else {
                    stuck.append(partitions[index].name)
                    continue
                }
                replace(old, by: new, in: index)
            }
        }
    }

    private mutating func evenOutCounts() {
        while let (index, old, new) = nextForCounts() { replace(old, by: new, in: index) }
    }

    /// From who has most to who has least; where the bytes say the same, one that evens them out too.
    private func nextForCounts() -> (Int, BrokerID, BrokerID)? {
        let order = brokers.keys.sorted(by: isLess)
        for old in order.reversed() {
            for new in order where brokers[new]!.takes && loads[old]!.replicas - loads[new]!.replicas > 1 {
                let wanted = max(0, (loads[old]!.bytes - loads[new]!.bytes) / 2)
                let best = partitions.indices.filter { partitions[$0].replicas.contains(old) && may($0, old, new) }
                    .min { abs(partitions[$0].bytes - wanted) < abs(partitions[$1].bytes - wanted) }
                if let best { return (best, old, new) }
            }
        }
        return nil
    }

    private mutating func evenOutBytes() {
        for _ in 0..<Self.exchangesMax {
            let order = takers.sorted { loads[$0]!.bytes < loads[$1]!.bytes }
            guard let light = order.first, let heavy = order.last, light != heavy else { return }
            let gap = loads[heavy]!.bytes - loads[light]!.bytes
            let average = order.reduce(0) { $0 + loads[$1]!.bytes } / Int64(order.count)
            guard Double(gap) > Self.tolerance * Double(average), let (large, small) = exchange(heavy, light, gap) else { return }
            replace(heavy, by: light, in: large)
            replace(light, by: heavy, in: small)
        }
    }

    /// Two partitions that differ by about half of the gap.
    private func exchange(_ heavy: BrokerID, _ light: BrokerID, _ gap: Int64) -> (Int, Int)? {
        let small = partitions.indices.filter { partitions[$0].replicas.contains(light) && may($0, light, heavy) }
            .sorted { partitions[$0].bytes < partitions[$1].bytes }
        var best: (large: Int, small: Int, miss: Int64)?
        for large in partitions.indices where partitions[large].replicas.contains(heavy) && may(large, heavy, light) {
            let wanted = partitions[large].bytes - gap / 2
            var (low, high) = (0, small.count)
            while low < high {
                let middle = (low + high) / 2
                if partitions[small[middle]].bytes < wanted { low = middle + 1 } else { high = middle }
            }
            for place in [low - 1, low] where small.indices.contains(place) {
                let difference = partitions[large].bytes - partitions[small[place]].bytes
                let miss = abs(difference - gap / 2)
                // It must be worth a copy of both.
                if difference > gap / 10, difference < gap, miss < best?.miss ?? .max { best = (large, small[place], miss) }
            }
        }
        return best.map { ($0.large, $0.small) }
    }

    private mutating func evenOutLeaders() {
        var hasChanged = true
        while hasChanged {
            hasChanged = false
            for index in partitions.indices {
                let replicas = partitions[index].replicas
                guard let leader = replicas.first, let next = replicas.dropFirst().filter({ brokers[$0]?.leaves == false }).min(by: { loads[$0]!.leaders < loads[$1]!.leaders }),
                    loads[leader]!.leaders - loads[next]!.leaders > 1
                else { continue }
                count(partitions[index], -1)
                partitions[index].replicas = [next] + replicas.filter { $0 != next }
                count(partitions[index], 1)
                hasChanged = true
            }
        }
    }
}
