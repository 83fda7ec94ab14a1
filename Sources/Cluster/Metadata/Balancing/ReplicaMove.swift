package import Vocabulary

/// The balancer's goals. A later one never worsens an earlier one.
package enum BalanceGoal: Int8, Comparable, CaseIterable, Sendable {
    case replicaCount, racks, diskCapacity, topicSpread, bytes, leaderTraffic

    package static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }

    package var purpose: String {
        switch self {
        case .replicaCount: "restore the replica count"
        case .racks: "spread replicas over racks"
        case .diskCapacity: "relieve filling disks"
        case .topicSpread: "spread each topic"
        case .bytes: "even out bytes"
        case .leaderTraffic: "even out leaders"
        }
    }
}

/// A change of one partition's brokers, preferred leader or log directories.
package struct ReplicaMove: Hashable, Sendable {
    package let partition: TopicPartition
    package let from: [BrokerID]
    package let to: [BrokerID]
    /// The most that is copied.
    package let bytes: Int64
    package let goal: BalanceGoal
    /// Where replicas go on brokers that have several log directories.
    package var directories: [BrokerID: String] = [:]
    /// The partition's write rate.
    package var bytesPerSecond: Int64 = 0
    /// It may replace a reassignment to `from`, which includes a stopped broker that is being drained.
    package var redirects: Bool = false
    package var task: BalanceTask = .automatic

    package init(
        _ partition: TopicPartition, from: [BrokerID], to: [BrokerID], bytes: Int64, goal: BalanceGoal
    ) {
        (self.partition, self.from, self.to, self.bytes, self.goal) = (partition, from, to, bytes, goal)
    }

    /// The brokers that have yet to copy their replica to another of their directories.
    package var copyingLocally: [BrokerID] { from.filter { directories[$0] != nil } }

    func encode(to out: inout FieldWriter) {
        out.put(partition.topic)
        out.put(partition.partition)
        out.put(from)
        out.put(to)
        out.put(zigzag: bytes)
        out.put(goal.rawValue)
        out.put(directories.sorted { $0.key < $1.key }) { out, entry in
            out.put(entry.key)
            out.put(entry.value)
        }
        out.put(zigzag: bytesPerSecond)
        out.put(redirects)
        task.encode(to: &out)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        partition = try TopicPartition(topic: input.string(), partition: input.integer(Int32.self))
        (from, to, bytes) = try (input.brokers(), input.brokers(), input.zigzag64())
        goal = try input.choice(BalanceGoal.self, "goal")
        let paths = try input.array { input throws(FieldError) in try (input.broker(), input.string()) }
        directories = Dictionary(paths) { $1 }
        (bytesPerSecond, redirects, task) = try (input.zigzag64(), input.boolean(), BalanceTask(from: &input))
    }
}

extension PartitionState {
    /// The replicas after the reassignment in progress.
    package var targetReplicas: [BrokerID] {
        removing.isEmpty ? replicas : replicas.filter { !removing.contains($0) }
    }
}

extension ClusterImage {
    package func partition(_ name: TopicPartition) -> PartitionState? {
        topic(named: name.topic).flatMap { partition($0.id, name.partition) }
    }
}
