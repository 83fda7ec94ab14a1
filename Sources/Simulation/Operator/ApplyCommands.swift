import CommandSupport
import Configuration
import CoreProperties
import HashTreeCollections
import Metadata
import Vocabulary

/// `apply` without `--yes`, with newer and older versions of one file. Each version has longer retentions than the
/// one before, and the first ones have more partitions.
final class ApplyCommands {
    private static let topics: [String] = ["applied.0", "applied.1"]
    private static let retention: String = TopicProperties.retentionMs.name
    private static let dayMs: Int64 = 86_400_000

    private unowned let cluster: Cluster
    private let replicas: Int
    private var newest: Int64 = 0

    private var world: World { cluster.world }

    init(cluster: Cluster, replicas: Int) {
        self.cluster = cluster
        self.replicas = replicas
    }

    /// - Returns: false if the command has failed.
    func apply() -> Bool {
        if newest == 0 || world.workload.once(in: 2) { newest += 1 }
        let version: Int64 = max(1, newest - world.workload.pick(0, 0, 0, 1, 2))
        let conflicts: [String]? = CommandSession.run(in: cluster, diesAt: world.anyCommandDeath()) {
            try apply(version, through: $0)
        }
        world.note(.world, "applied a file", text: "version \(version): \(conflicts ?? ["failed"])")
        return conflicts != nil
    }

    /// Call after the faults have healed.
    func finish() {
        guard newest > 0 else { return }
        cluster.require("a file can be applied again, and then shows no drift") {
            let remaining: Plan? = CommandSession.run(in: cluster) { session in
                _ = try apply(newest, through: session)
                return try plan(newest, through: session)
            }
            guard let remaining else { return cluster.standing }
            let drift: [String] = remaining.conflicts + remaining.steps.flatMap(\.lines)
            return drift.isEmpty && storedVersions == Self.topics.map { _ in newest } ? nil : "\(drift)"
        }
    }

    /// - Returns: the conflicts.
    private func apply(_ version: Int64, through session: CommandSession) throws -> [String] {
        let before: [Int64] = storedVersions
        let plan: Plan = try plan(version, through: session)
        guard plan.conflicts.isEmpty else { return plan.conflicts }
        // The request of a killed command can arrive at any time, so only what was true throughout counts.
        for (topic, stored) in zip(Self.topics, zip(before, storedVersions).map(min)) where stored > version {
            for line in plan.steps.flatMap(\.lines) where line.hasPrefix("topic \(topic): \(Self.retention)")
            {
                world.fail("apply shortens nothing unasked", "'\(line)', but it is \(stored) days")
            }
        }
        for step in plan.steps { try step.perform() }
        return []
    }

    private func plan(_ version: Int64, through session: CommandSession) throws -> Plan {
        let entry: Declaration = try Declaration(YAMLNode(entries: []), in: "file", keys: nil)
        let configs: [ConfigPair] = [ConfigPair(argument: "\(Self.retention)=\(version)d")].compactMap(\.self)
        let factor: Int16 = Int16(min(replicas, cluster.brokerNodes.count))
        let topics: [TopicPlanner.Topic] = Self.topics.map {
            TopicPlanner.Topic(
                entry, name: $0, partitions: Int32(min(version, 2)), factor: factor, configs: configs)
        }
        var plan: Plan = Plan(isConfirmed: false)
        _ = try TopicPlanner(session).add(topics, to: &plan)
        return plan
    }

    /// Of each topic, or 0.
    private var storedVersions: [Int64] {
        Self.topics.map { name in
            let value: String? = cluster.newestImage?.configs[.topic(name)]?[Self.retention]
            return (value.flatMap { Int64($0) } ?? 0) / Self.dayMs
        }
    }
}
