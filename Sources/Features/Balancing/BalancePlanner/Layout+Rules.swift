import Metadata
import Vocabulary

// Where a replica may go, and what that costs.
extension Layout {
    /// Whether the replica's partition is on that node.
    func isPresent(_ replica: Int, on node: Int) -> Bool {
        partition(of: replica).replicas.contains { replicas[$0].node == node }
    }

    /// The partition's other replicas in that node's rack.
    func rackMates(of replica: Int, on node: Int) -> Int {
        partition(of: replica).replicas.count {
            $0 != replica && replicas[$0].node != Self.nowhere
                && nodes[replicas[$0].node].rack == nodes[node].rack
        }
    }

    /// Whether the move keeps the partition's replica count and its spread over racks.
    func mayMove(_ replica: Int, to node: Int) -> Bool {
        let source = replicas[replica].node
        guard nodes[node].accepts, partition(of: replica).isMovable, !isPresent(replica, on: node) else {
            return false
        }
        return nodes[source].rack == nodes[node].rack
            || rackMates(of: replica, on: node) <= rackMates(of: replica, on: source)
    }

    func isResting(_ replica: Int) -> Bool {
        scope.task == .automatic && model.partitions[replicas[replica].partition].isResting
    }

    /// The directory that would take the replica.
    /// - Parameters:
    ///   - leaving: a replica that leaves the node in exchange.
    ///   - isUrgent: the directory may fill up to its limit, without the usual margin.
    func disk(for replica: Int, on node: Int, leaving: Int? = nil, isUrgent: Bool = false) -> Int? {
        let (bytes, original) = (partition(of: replica).bytes, originalDisk(of: replica, on: node))
        var best: Int?
        for disk in nodes[node].disks where !disks[disk].isCordoned && disk != replicas[replica].disk {
            let freed = leaving.map { replicas[$0].disk == disk ? partition(of: $0).bytes : 0 } ?? 0
            guard isUrgent || bytes - freed <= disks[disk].room else { continue }
            if disk == original { return disk }
            guard disks[disk].canHold(bytes) else { continue }
            if best.map({ disks[disk].room > disks[$0].room }) ?? true { best = disk }
        }
        return best
    }

    /// The best directory on another node for a replica that must move, by the order of the goals.
    func bestDisk(for replica: Int, isUrgent: Bool, where isAllowed: (_ node: Int) -> Bool) -> Int? {
        var best: (disk: Int, rank: (Int, Int, Int, Int64))?
        let topic = partition(of: replica).topic
        for node in nodes.indices
        where nodes[node].accepts && !isPresent(replica, on: node) && isAllowed(node) {
            var rank = (rackMates(of: replica, on: node), 0, count(of: topic, on: node), nodes[node].load)
            if let best, best.rank <= rank { continue }
            let roomy = disk(for: replica, on: node)
            guard let disk = roomy ?? (isUrgent ? disk(for: replica, on: node, isUrgent: true) : nil) else {
                continue
            }
            if roomy == nil { rank = (rank.0, 1, 0, -disks[disk].room) }
            if best.map({ rank < $0.rank }) ?? true { best = (disk, rank) }
        }
        return best?.disk
    }

    /// What the move adds to the plan's cost. Nothing if the plan moves the replica anyway, and less if it returns.
    func cost(of replica: Int, to node: Int) -> Int64 {
        let cost = partition(of: replica).cost
        return (originalDisk(of: replica, on: node) == nil ? cost : 0)
            - (originalDisk(of: replica, on: replicas[replica].node) == nil ? cost : 0)
    }

    /// The most that one of the node's directories may still get.
    func room(on node: Int) -> Int64 {
        nodes[node].disks.reduce(-1) { disks[$1].isCordoned ? $0 : max($0, disks[$1].room) }
    }

    /// The difference between the model and the layout.
    func move(of index: Int) -> ReplicaMove? {
        guard let goal = partitions[index].goal else { return nil }
        let (partition, old) = (partitions[index], model.partitions[index])
        let placed = ([partition.leader] + partition.replicas.filter { $0 != partition.leader })
            .filter { replicas[$0].node != Self.nowhere }
        let copies = placed.filter { originalDisk(of: $0, on: replicas[$0].node) != replicas[$0].disk }
        let target = placed.map { nodes[replicas[$0].node].id }
        if copies.isEmpty, target.first == old.replicas.first, target.count == old.replicas.count {
            return nil
        }
        var move = ReplicaMove(
            old.name, from: old.replicas, to: target, bytes: old.bytes * Int64(copies.count), goal: goal)
        (move.task, move.redirects, move.bytesPerSecond) = (scope.task, old.isMoving, old.bytesPerSecond)
        for replica in copies.map({ replicas[$0] }) where nodes[replica.node].disks.count > 1 {
            move.directories[nodes[replica.node].id] = disks[replica.disk].path
        }
        return move
    }

    /// One entry for each distinct cause, with the partitions that it holds back.
    func unmet(_ goal: BalanceGoal, _ cause: (_ partition: Int) -> (text: String, remedy: String)?)
        -> [UnmetGoal]
    {
        var groups: [(text: String, remedy: String, first: Int, count: Int)] = []
        for index in partitions.indices {
            guard let (text, remedy) = cause(index) else { continue }
            if let known = groups.firstIndex(where: { $0.text == text }) {
                groups[known].count += 1
            } else {
                groups.append((text, remedy, index, 1))
            }
        }
        return groups.map {
            UnmetGoal(
                goal, "\(examples(model.partitions[$0.first].name, of: $0.count, "partition")) \($0.text)",
                remedy: $0.remedy)
        }
    }
}

extension UnmetGoal {
    static let addSpace: String = "add a broker, grow a volume, or shorten retention"

    package var lacksSpace: Bool { remedy == Self.addSpace }
}
