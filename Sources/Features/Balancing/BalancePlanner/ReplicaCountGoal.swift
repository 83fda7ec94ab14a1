import Metadata
import Vocabulary

/// Gives each partition its number of replicas, on brokers that stay.
struct ReplicaCountGoal: Goal {
    let kind: BalanceGoal = .replicaCount
    private let layout: Layout
    private let factor: Int?

    init(_ layout: Layout) {
        self.layout = layout
        factor = layout.scope.task.replicaCount
    }

    func pursue() {
        let movable = layout.partitions.indices.filter { layout.partitions[$0].isMovable }
        if let factor { for partition in movable { shrink(partition, to: factor) } }
        let homeless: [(replica: Int, copies: Int, weight: Int64)] = movable.flatMap { index in
            let all = layout.partitions[index].replicas
            let missing = all.filter(needsPlace)
            return missing.enumerated().map { ($1, all.count - missing.count + $0, layout.weight(of: $1)) }
        }
        // Scarce space goes to the partitions with the fewest copies. Small replicas fit where large ones have left gaps.
        for (replica, _, _) in homeless.sorted(by: { ($0.copies, $1.weight) < ($1.copies, $0.weight) }) {
            guard let disk = layout.bestDisk(for: replica, isUrgent: true, where: { _ in true }) else {
                continue
            }
            layout.move(replica, to: disk, for: kind)
        }
    }

    private func needsPlace(_ index: Int) -> Bool {
        let replica = layout.replicas[index]
        return replica.node == Layout.nowhere
            ? replica.originalNode == Layout.nowhere : layout.nodes[replica.node].isLeaving
    }

    private func shrink(_ index: Int, to factor: Int) {
        let partition = layout.partitions[index]
        let outOfSync: [BrokerID: ClusterModel.Lag] = layout.model.partitions[index].outOfSync
        // The preferred leader goes only if it cannot catch up, or its broker is stopped or cordoned.
        func dispensability(_ replica: Int) -> (Int, Int, Int, Int, Int64, Int) {
            let node = layout.replicas[replica].node
            let broker = layout.nodes[node]
            let state: Int =
                !broker.isRunning
                ? 4
                : outOfSync[broker.id, default: .behind] != .behind
                    ? 3 : !broker.accepts ? 2 : replica == partition.leader ? 0 : 1
            return (
                state, layout.rackMates(of: replica, on: node), outOfSync[broker.id] == nil ? 0 : 1,
                layout.count(of: partition.topic, on: node),
                layout.nodes[node].load, node
            )
        }
        while case let placed = partition.replicas.filter({ layout.replicas[$0].node != Layout.nowhere }),
            placed.count > factor, let worst = placed.max(by: { dispensability($0) < dispensability($1) })
        {
            layout.move(worst, to: Layout.nowhere, for: kind)
        }
    }

    var unmet: [UnmetGoal] {
        layout.unmet(kind) { index in
            guard let replica = layout.partitions[index].replicas.first(where: needsPlace) else { return nil }
            let (node, partition) = (layout.replicas[replica].node, layout.model.partitions[index])
            let failure =
                node == Layout.nowhere
                ? "cannot get another replica" : "cannot leave broker \(layout.nodes[node].id)"
            if partition.awaitsBucket,
                layout.scope.task.concerns(partition) || [.automatic, .rebalance].contains(layout.scope.task)
            {
                return (
                    "\(failure): the bucket lacks its records, so one replica may have the only copy",
                    "run 'needletail cluster status', and wait until the bucket has them again"
                )
            }
            guard layout.partitions[index].isMovable else {
                guard !partition.isMoving, [.automatic, .rebalance].contains(layout.scope.task) else {
                    return nil
                }
                return partition.hasLeader
                    ? (
                        "\(failure): the topic is pinned",
                        "run 'needletail cluster drain \(layout.nodes[node].id)'"
                    )
                    : ("\(failure): there is no leader to copy from", "start a broker that has the records")
            }
            if layout.nodes.indices.contains(where: {
                layout.nodes[$0].accepts && !layout.isPresent(replica, on: $0)
            }) {
                return ("\(failure): no eligible broker has enough free space", UnmetGoal.addSpace)
            }
            if let excluded = layout.nodes.indices.first(where: {
                layout.scope.excluded.contains(layout.nodes[$0].id) && !layout.nodes[$0].isLeaving
                    && !layout.isPresent(replica, on: $0)
            }) {
                return (
                    "\(failure): broker \(layout.nodes[excluded].id) is in maintenance, demoted or being drained",
                    "run 'needletail cluster status', and wait until that has ended"
                )
            }
            if let factor {
                return (
                    "\(failure): fewer than \(factor) brokers are running and not cordoned",
                    "run 'needletail cluster brokers --fenced'"
                )
            }
            return (
                "\(failure): every eligible broker already has a replica",
                "add a broker, uncordon one with 'needletail cluster cordon ID --undo', or lower the replication factor"
            )
        }
    }
}
