import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Configuration
import Messages
import Metadata
import Vocabulary

/// The section `topics` of an application's file.
struct TopicDeclarations {
    typealias Topic = TopicPlanner.Topic

    let topics: [Topic]

    init(_ file: Declaration, ignoresFactor: Bool) throws {
        let options: [String] = ["partitions", "replication-factor"]
        var names: Set<String> = []
        topics = try file.items("topics", keys: ["name"] + options + ["config"]).map { entry in
            let name: String = try entry.required("name")
            if let problem = TopicName.problem(name) { throw entry.problem(problem) }
            guard names.insert(name).inserted else { throw entry.problem("topic \(name) is listed twice") }
            let command: TopicCreate = try entry.parse(
                as: TopicCreate.self, options: options, last: ["--", name])
            guard command.replicationFactor ?? 1 > 0 else {
                throw entry.problem("replication-factor must be at least 1")
            }
            let configs: [ConfigPair] = try entry.configs()
            ConfigAdvice.warnOfMissingUnits(in: configs)
            return Topic(
                entry, name: name, partitions: command.partitions,
                factor: ignoresFactor ? nil : command.replicationFactor,
                configs: configs)
        }
    }

    /// - Parameter defaults: by topic, the configs that a new one gets unless the file has them.
    func plan(_ plan: inout Plan, defaults: [String: [(String, String)]], _ connection: ConnectionOptions)
        throws
    {
        if topics.isEmpty { return }
        let session: AdminSession = try AdminSession(connection)
        let existing: [Topic] = try TopicPlanner(session, explain: ConfigAdvice.explain).add(
            topics, defaults: defaults, to: &plan)
        let factors: [String: [Int]] = Self.factors(
            of: existing.filter { $0.factor != nil }.map(\.name), session)
        for topic in existing {
            guard let factor = topic.factor, let current = factors[topic.name], current != [Int(factor)]
            else { continue }
            func watch() throws -> MoveWatch {
                try MoveWatch(
                    .replicationFactor(topic: topic.name, Int32(factor)), MoveOptions.parse([]), session,
                    connection)
            }
            // It fails if there are too few brokers.
            _ = try watch()
            let old: String = current.map { "\($0)" }.joined(separator: " and ")
            plan.add(["topic \(topic.name): replication factor from \(old) to \(factor)"]) {
                try watch().run()
            }
            if current.contains(where: { $0 > factor }) {
                plan.requireConfirmation(topic.entry, "\(topic.name) would have fewer copies")
            }
        }
    }

    /// The distinct numbers of replicas of each topic's partitions, once their moves have ended.
    private static func factors(of topics: [String], _ session: AdminSession) -> [String: [Int]] {
        if topics.isEmpty { return [:] }
        var targets: [TopicPartition: Int] = [:]
        // A user without DESCRIBE on the cluster sees no moves.
        for topic in session.callIfReachable(
            AdminRequests.listReassignments(), to: .controller, versionMax: 0)?.topics ?? []
        {
            for move in topic.partitions {
                targets[TopicPartition(topic: topic.name, partition: move.partitionIndex)] =
                    move.replicas.count - move.removingReplicas.count
            }
        }
        let view: ClusterView = session.view
        return topics.reduce(into: [:]) { found, name in
            found[name] = Set(
                view.partitions(of: name).compactMap { targets[$0] ?? view[$0]?.replicas.count }
            ).sorted()
        }
    }

    static func export(_ connection: ConnectionOptions) throws -> [YAMLNode] {
        let session: AdminSession = try AdminSession(connection)
        let view: ClusterView = try session.refresh(topics: nil)
        let names: [String] = view.sortedTopics.filter {
            !$0.topic.isInternal && $0.name != TopicName.schemas
        }.map(\.name)
        let stored: [String: TopicPlanner.Configs] = try TopicPlanner(session).configs(of: names)
        let factors: [String: [Int]] = factors(of: names, session)
        return names.map { name in
            // Moves and mirrors keep their state in configs.
            let own = stored[name, default: []].filter {
                $0.configSource == ConfigSource.topic.rawValue && !$0.name.hasSuffix(".throttled.replicas")
                    && !$0.name.hasPrefix("mirror.")
            }.sorted { $0.name < $1.name }
            return YAMLNode(entries: [
                ("name", YAMLNode(name)), ("partitions", YAMLNode(view.partitions(of: name).count)),
                ("replication-factor", factors[name].flatMap { $0.count == 1 ? YAMLNode($0[0]) : nil }),
                ("config", YAMLNode(entries: own.map { ($0.name, $0.value.map { YAMLNode($0) }) })),
            ])
        }
    }
}
