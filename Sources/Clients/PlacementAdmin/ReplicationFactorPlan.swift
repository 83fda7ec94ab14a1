import Metadata
import Vocabulary

/// Changes the number of replicas of some partitions. Each keeps its preferred leader and as many replicas as it
/// can. The others are spread over racks first, and then over brokers.
package struct ReplicationFactorPlan {
    private let brokers: [BrokerID: BalancePlan.Broker]
    /// Replicas of the changed partitions, and of all partitions.
    private var loads: [BrokerID: (own: Int, total: Int)] = [:]
    package private(set) var moves: [BalancePlan.Move] = []

    /// Nil if a partition cannot get enough brokers.
    /// - Parameter all: the cluster's partitions, including those of `topic`.
    package init?(
        topic: String, factor: Int, brokers: [BalancePlan.Broker], partitions all: [BalancePlan.Partition]
    ) {
        self.brokers = Dictionary(brokers.map { ($0.id, $0) }) { first, _ in first }
        let own = all.filter { $0.name.topic == topic }
        for id in all.flatMap(\.replicas) { loads[id, default: (0, 0)].total += 1 }
        for id in own.flatMap(\.replicas) { loads[id, default: (0, 0)].own += 1 }
        for partition in own where partition.replicas.count != factor {
            var replicas = partition.replicas
            while replicas.count < factor {
                guard let added = bestAddition(to: replicas) else { return nil }
                replicas.append(added)
                count(added, 1)
            }
            while replicas.count > factor {
                let removed = bestRemoval(from: replicas)
                replicas.removeAll { $0 == removed }
                count(removed, -1)
            }
            let copies = Int64(max(0, factor - partition.replicas.count))
            moves.append(
                BalancePlan.Move(name: partition.name, replicas: replicas, bytes: partition.bytes * copies))
        }
    }

    private mutating func count(_ id: BrokerID, _ change: Int) {
        let (own, total) = loads[id] ?? (0, 0)
        loads[id] = (own + change, total + change)
    }

    /// Lower is better for a replica beside `others`.
    private func rank(_ id: BrokerID, beside others: [BrokerID]) -> [Int] {
        let rack = brokers[id]?.rack?.exact
        let sharing = others.count { $0 != id && rack != nil && brokers[$0]?.rack?.exact == rack }
        let (own, total) = loads[id] ?? (0, 0)
        return [brokers[id]?.takes == true ? 0 : 1, sharing, own, total, Int(id.value)]
    }

    private func bestAddition(to replicas: [BrokerID]) -> BrokerID? {
        brokers.values.filter { $0.takes && !replicas.contains($0.id) }.map(\.id).min {
            rank($0, beside: replicas).lexicographicallyPrecedes(rank($1, beside: replicas))
        }
    }

    /// The preferred leader goes only if its broker is fenced or cordoned.
    private func bestRemoval(from replicas: [BrokerID]) -> BrokerID {
        let keepsLeader = brokers[replicas[0]]?.takes == true
        return replicas.dropFirst(keepsLeader ? 1 : 0).max {
            rank($0, beside: replicas).lexicographicallyPrecedes(rank($1, beside: replicas))
        }!
    }
}
