import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Configuration
import CoreProperties
import Messages
import Metadata
import Vocabulary

/// The section `topics` of an application's file.
struct TopicDeclarations {
    private struct Topic {
        let entry: Declaration
        let name: String
        let partitions: Int32?
        let factor: Int16?
        let configs: [ConfigPair]
    }

    private static let topicsPerRequest: Int = 100

    private let topics: [Topic]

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
                entry: entry, name: name, partitions: command.partitions,
                factor: ignoresFactor ? nil : command.replicationFactor,
                configs: configs)
        }
    }

    /// Those that the file makes fit for dead letters.
    var letterTopics: Set<String> {
        let name: String = TopicProperties.acceptsDeadLetters.name
        return Set(
            topics.filter { $0.configs.contains { $0.name == name && $0.matches("true") } }.map(\.name))
    }

    /// - Parameter defaults: by topic, the configs that a new one gets unless the file has them.
    func plan(_ plan: inout Plan, defaults: [String: [(String, String)]], _ connection: ConnectionOptions)
        throws
    {
        if topics.isEmpty { return }
        let session: AdminSession = try AdminSession(connection)
        let view: ClusterView = try session.refresh(topics: topics.map(\.name))
        let existing: [Topic] = topics.filter { !view.partitions(of: $0.name).isEmpty }
        for new in topics.filter({ view.partitions(of: $0.name).isEmpty }).chunks(of: Self.topicsPerRequest) {
            for (topic, problem) in try create(new, defaults, validateOnly: true, session) {
                plan.refuse(topic.entry, problem)
            }
            plan.add(new.map { "create topic \($0.name)" }) {
                for (topic, problem) in try create(new, defaults, validateOnly: false, session) {
                    throw topic.entry.problem(problem)
                }
            }
        }
        let stored: [String: [DescribeConfigsResponse.DescribeConfigsResourceResult]] = try Self.configs(
            of: existing.filter { !$0.configs.isEmpty }.map(\.name), session)
        for topic in existing { try planChanges(of: topic, stored[topic.name] ?? [], &plan, session) }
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

    /// - Returns: the refusals.
    private func create(
        _ topics: [Topic], _ defaults: [String: [(String, String)]], validateOnly: Bool,
        _ session: AdminSession
    ) throws
        -> [(Topic, String)]
    {
        var request: CreateTopicsRequest = CreateTopicsRequest(timeoutMs: 30_000, validateOnly: validateOnly)
        request.topics = topics.flatMap { topic in
            let added: [(String, String)] = defaults[topic.name, default: []].filter { name, _ in
                !topic.configs.contains { $0.name == name }
            }
            return AdminRequests.createTopics(
                [topic.name], partitions: topic.partitions ?? -1, replicationFactor: topic.factor ?? -1,
                configs: topic.configs.map { ($0.name, $0.value) } + added, validateOnly: validateOnly
            ).topics
        }
        return try session.call(request).topics.filter { $0.errorCode != 0 }.compactMap { result in
            guard let topic = topics.first(where: { $0.name == result.name }) else { return nil }
            // Several instances of an application can apply its file at once.
            if ErrorCode.of(result.errorCode) == .topicAlreadyExists,
                try session.unmetOption(
                    of: topic.name, partitions: topic.partitions, replicationFactor: topic.factor,
                    configs: topic.configs) == nil
            {
                return nil
            }
            return (
                topic,
                topicProblem(topic.name, .of(result.errorCode), ConfigAdvice.explain(result.errorMessage))
            )
        }
    }

    private func planChanges(
        of topic: Topic, _ stored: [DescribeConfigsResponse.DescribeConfigsResourceResult],
        _ plan: inout Plan, _ session: AdminSession
    ) throws {
        let (name, places): (String, [TopicPartition]) = (topic.name, session.view.partitions(of: topic.name))
        /// Validates it now.
        func add(_ lines: [String], _ send: @escaping (_ validateOnly: Bool) throws -> (Int16, String?)?)
            throws
        {
            func problem(validateOnly: Bool) throws -> String? {
                try send(validateOnly).flatMap {
                    $0 == 0 ? nil : topicProblem(name, .of($0), ConfigAdvice.explain($1))
                }
            }
            if let problem = try problem(validateOnly: true) { plan.refuse(topic.entry, problem) }
            let entry: Declaration = topic.entry
            plan.add(lines) {
                if let problem = try problem(validateOnly: false) { throw entry.problem(problem) }
            }
        }
        let changed: [ConfigPair] = topic.configs.filter { pair in
            !stored.contains {
                $0.name == pair.name && $0.configSource == ConfigSource.topic.rawValue
                    && pair.matches($0.value)
            }
        }
        let changes: RetentionPreview.Changes = changed.map { ($0.name, $0.value) }
        if !changed.isEmpty {
            let lines: [String] = changed.map { pair in
                plan.check(
                    pair, from: stored.first { $0.name == pair.name }?.value, of: "topic \(name)", topic.entry
                )
            }
            try add(lines) {
                var request: IncrementalAlterConfigsRequest = AdminRequests.alterTopicConfigs(
                    name, set: changed.map { ($0.name, $0.value) }, delete: [])
                request.validateOnly = $0
                return try session.call(request).responses.first.map { ($0.errorCode, $0.errorMessage) }
            }
        }
        if let count = topic.partitions, count < places.count {
            plan.refuse(
                topic.entry, "topic \(name) has \(places.count) partitions, and their number cannot fall")
        } else if let count = topic.partitions, count > places.count {
            try add(["topic \(name): partitions from \(places.count) to \(count)"]) {
                var request: CreatePartitionsRequest = AdminRequests.createPartitions(name, count: count)
                request.validateOnly = $0
                return try session.call(request).results.first.map { ($0.errorCode, $0.errorMessage) }
            }
            if let risk = try session.riskOfAddingPartitions(to: name, with: places, changing: changes) {
                plan.requireConfirmation(topic.entry, risk)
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

    private static func configs(of topics: [String], _ session: AdminSession) throws -> [String:
        [DescribeConfigsResponse.DescribeConfigsResourceResult]]
    {
        try topics.chunks(of: topicsPerRequest).flatMap {
            try session.call(AdminRequests.describeTopicConfigs($0)).results
        }
        .reduce(into: [:]) { found, result in
            guard result.errorCode == 0 else {
                throw Failure.failed(
                    topicProblem(result.resourceName, .of(result.errorCode), result.errorMessage))
            }
            found[result.resourceName] = result.configs
        }
    }

    static func export(_ connection: ConnectionOptions) throws -> [YAMLNode] {
        let session: AdminSession = try AdminSession(connection)
        let view: ClusterView = try session.refresh(topics: nil)
        let names: [String] = view.sortedTopics.filter {
            !$0.topic.isInternal && $0.name != TopicName.schemas
        }.map(\.name)
        let stored: [String: [DescribeConfigsResponse.DescribeConfigsResourceResult]] = try configs(
            of: names, session)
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
