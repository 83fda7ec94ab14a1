import Metadata
import Vocabulary

/// The placement that the goals work on. Everything is an index into a flat array, for millions of replicas.
final class Layout {
    struct Node {
        let id: BrokerID
        let rack: Int
        let disks: Range<Int>
        let isRunning: Bool
        let isLeaving: Bool
        let accepts: Bool
        /// The sum of its replicas' weights.
        var load: Int64 = 0
        var replicas: [Int] = []
        /// For each replica, its run of adjacent partitions, by which samples are drawn. -1 for a large one.
        var runs: [Int32] = []
        /// The `changeCount` of its last change.
        var changedAt: Int = 0
    }

    struct Partition {
        let topic: Int
        let replicas: Range<Int>
        let bytes: Int64
        /// Of one copy.
        let cost: Int64
        let isMovable: Bool
        /// The replica that is the preferred leader.
        var leader: Int
        /// The first goal that has changed it.
        var goal: BalanceGoal?
    }

    struct Replica {
        let partition: Int
        let originalNode: Int
        let originalDisk: Int
        var node: Int = nowhere
        var disk: Int = nowhere
        /// In its node's `replicas`.
        var position: Int = 0
    }

    struct Topic {
        var partitions: Range<Int>
        var replicas: Range<Int>
        /// Replicas by node. Empty for a small topic, whose replicas are counted when needed.
        var counts: [Int32] = []
    }

    /// The place of a replica that a new replication factor has removed, or has yet to add.
    static let nowhere: Int = -1
    private static let countedTopicMin: Int = 16

    let model: ClusterModel
    let scope: PlanScope
    /// What a replica weighs apart from its bytes, so that empty ones are spread too.
    private let overhead: Int64
    /// A partition above this size is a noticeable part of a broker.
    private let largeBytes: Int64
    private(set) var nodes: [Node] = []
    private(set) var disks: [DiskUsage] = []
    private(set) var partitions: [Partition] = []
    private(set) var replicas: [Replica] = []
    private(set) var topics: [Topic] = []
    /// The nodes that stay, by rack. A broker without a rack is a rack of its own.
    private(set) var racks: [[Int]] = []
    private(set) var changeCount: Int = 0

    init(_ model: ClusterModel, _ scope: PlanScope) {
        (self.model, self.scope) = (model, scope)
        let total = model.partitions.reduce(0) { $0 + $1.plannedBytes }
        overhead = max(1 << 20, total / Int64(max(1, model.partitions.count)) / 20)
        largeBytes = max(overhead, total / Int64(max(1, model.brokers.count)) / 200)
        var indices: [BrokerID: Int] = [:]
        for broker in model.brokers {
            indices[broker.id] = add(broker, isLeaving: scope.leaving.contains(broker.id))
        }
        racks = nodes.indices.map { rack in
            nodes.indices.filter { nodes[$0].rack == rack && !nodes[$0].isLeaving }
        }
        .filter { !$0.isEmpty }
        for partition in model.partitions {
            let first = replicas.count
            for id in partition.replicas {
                let node =
                    indices[id]
                    ?? add(ClusterModel.Broker(id: id, rack: nil, isRunning: false), isLeaving: true)
                if node >= model.brokers.count { indices[id] = node }
                let disk = nodes[node].disks.lowerBound + partition[directoryOn: id]
                replicas.append(Replica(partition: partitions.count, originalNode: node, originalDisk: disk))
                if partition.isMoving, partition.adding.contains(id) {
                    disks[disk].expect(partition.plannedBytes)
                }
            }
            add(partition, firstReplica: first)
        }
        for topic in topics.indices where topics[topic].replicas.count >= Self.countedTopicMin {
            topics[topic].counts = Array(repeating: 0, count: nodes.count)
        }
        for replica in replicas.indices { attach(replica, to: replicas[replica].originalDisk) }
        for disk in disks.indices { disks[disk].beginPlanning() }
    }

    private func add(_ broker: ClusterModel.Broker, isLeaving: Bool) -> Int {
        let (node, first) = (nodes.count, disks.count)
        for directory in broker.directories.isEmpty
            ? [ClusterModel.Directory(path: "", capacity: nil)] : broker.directories
        {
            disks.append(DiskUsage(directory, on: node, maxPercent: scope.diskMaxPercent))
        }
        let rack = broker.rack.flatMap { name in model.brokers.firstIndex { $0.rack?.exact == name.exact } }
        nodes.append(
            Node(
                id: broker.id, rack: rack ?? node, disks: first..<disks.count,
                isRunning: broker.isRunning && !broker.directories.isEmpty, isLeaving: isLeaving,
                accepts: broker.acceptsReplicas && !isLeaving && !scope.excluded.contains(broker.id)))
        return node
    }

    private func add(_ partition: ClusterModel.Partition, firstReplica first: Int) {
        let index = partitions.count
        let isMovable = !partition.replicas.isEmpty && mayMove(partition, replicas[first...])
        if isMovable, let factor = scope.task.replicaCount ?? grownCount(of: partition, replicas[first...]) {
            // One more than there are brokers is enough to find that the factor is too high.
            while replicas.count - first < min(factor, nodes.count + 1) {
                replicas.append(
                    Replica(partition: index, originalNode: Self.nowhere, originalDisk: Self.nowhere))
            }
        }
        let known =
            index > 0 && model.partitions[index - 1].name.topic == partition.name.topic
            ? topics.popLast() : nil
        topics.append(
            Topic(
                partitions: (known?.partitions.lowerBound ?? index)..<index + 1,
                replicas: (known?.replicas.lowerBound ?? first)..<replicas.count))
        partitions.append(
            Partition(
                topic: topics.count - 1, replicas: first..<replicas.count, bytes: partition.plannedBytes,
                // A new replica of a tiered partition skips most of what is uploaded.
                cost: overhead + partition.plannedBytes / (partition.isTiered ? 4 : 1), isMovable: isMovable,
                leader: first))
    }

    /// Nil unless the partition is below its target, and a broker can take another replica.
    private func grownCount(of partition: ClusterModel.Partition, _ own: ArraySlice<Replica>) -> Int? {
        guard own.count < partition.replicaTarget, !partition.isMoving,
            scope.task == .automatic || scope.task == .rebalance
        else { return nil }
        let staying: [Int] = own.map(\.originalNode).filter { !nodes[$0].isLeaving }
        return min(partition.replicaTarget, nodes.indices.count { nodes[$0].accepts || staying.contains($0) })
    }

    private func mayMove(_ partition: ClusterModel.Partition, _ own: ArraySlice<Replica>) -> Bool {
        if partition.awaitsBucket { return false }
        return switch scope.task {
        case .rebalance: !partition.isMoving && !partition.isPinned && partition.hasLeader
        case .automatic:
            !partition.isPinned && partition.hasLeader
                && (!partition.isMoving || own.contains { nodes[$0.originalNode].isLeaving })
        case .replicationFactor, .raiseReplication: !partition.isMoving && scope.task.concerns(partition)
        case .drain(let id):
            // A reassignment that waits for a stopped broker, or for a replica that cannot catch up, would never end.
            own.contains {
                nodes[$0.originalNode].id == id
                    && !(partition.isMoving && nodes[$0.originalNode].isRunning
                        && partition.outOfSync[id, default: .behind] == .behind)
            }
        }
    }

    // MARK: - Changes

    func move(_ replica: Int, to disk: Int, for goal: BalanceGoal) {
        changeCount += 1
        let old = replicas[replica]
        if old.node != Self.nowhere {
            count(replica, -1)
            let (last, run) = (nodes[old.node].replicas.removeLast(), nodes[old.node].runs.removeLast())
            if last != replica {
                (nodes[old.node].replicas[old.position], nodes[old.node].runs[old.position]) = (last, run)
                replicas[last].position = old.position
            }
            (replicas[replica].node, replicas[replica].disk) = (Self.nowhere, Self.nowhere)
        }
        attach(replica, to: disk)
        partitions[old.partition].goal = min(goal, partitions[old.partition].goal ?? goal)
    }

    func makeLeader(_ replica: Int) {
        let partition = replicas[replica].partition
        partitions[partition].leader = replica
        partitions[partition].goal = partitions[partition].goal ?? .leaderTraffic
    }

    private func attach(_ replica: Int, to disk: Int) {
        if disk == Self.nowhere { return }
        let node = disks[disk].node
        (replicas[replica].node, replicas[replica].disk) = (node, disk)
        replicas[replica].position = nodes[node].replicas.count
        nodes[node].replicas.append(replica)
        nodes[node].runs.append(
            partition(of: replica).bytes > largeBytes ? -1 : Int32(replicas[replica].partition >> 8))
        count(replica, 1)
    }

    private func count(_ replica: Int, _ sign: Int64) {
        let (node, disk, partition) = (replicas[replica].node, replicas[replica].disk, partition(of: replica))
        nodes[node].load += sign * weight(of: replica)
        nodes[node].changedAt = changeCount
        disks[disk].add(sign * partition.bytes, isCopy: originalDisk(of: replica, on: node) != disk)
        if !topics[partition.topic].counts.isEmpty { topics[partition.topic].counts[node] += Int32(sign) }
    }

    // MARK: - Queries

    func partition(of replica: Int) -> Partition { partitions[replicas[replica].partition] }

    func weight(of replica: Int) -> Int64 { partition(of: replica).bytes + overhead }

    func count(of topic: Int, on node: Int) -> Int {
        topics[topic].counts.isEmpty
            ? topics[topic].replicas.count { replicas[$0].node == node } : Int(topics[topic].counts[node])
    }

    /// Where the replica's partition was on that node before the plan.
    func originalDisk(of replica: Int, on node: Int) -> Int? {
        partition(of: replica).replicas.first { replicas[$0].originalNode == node }.map {
            replicas[$0].originalDisk
        }
    }
}
