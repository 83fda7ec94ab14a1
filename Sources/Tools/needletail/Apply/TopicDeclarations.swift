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
            return Topic(
                entry: entry, name: name, partitions: command.partitions,
                factor: ignoresFactor ? nil : command.replicationFactor,
                configs: try entry.configs())
        }
    }

    var configured: Set<String> { Set(topics.filter { !$0.configs.isEmpty }.map(\.name)) }

    /// - Parameter defaults: by topic, the configs that a new one gets unless the file has them.
    /// - Parameter isConfirmed: changes that delete records or copies are wanted.
    func plan(
        _ plan: inout Plan, defaults: [String: [(String, String)]], isConfirmed: Bool,
        _ connection: ConnectionOptions
    ) throws {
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
        for topic in existing {
            let risks: [String] = try planChanges(
                of: topic, stored[topic.name] ?? [], &plan, session, connection)
            for risk in risks where !isConfirmed {
                plan.refuse(topic.entry, "\(risk); pass --yes if that is intended")
            }
            plan.isDestructive = plan.isDestructive || !risks.isEmpty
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
            topics.first { $0.name == result.name }.map {
                ($0, topicProblem($0.name, .of(result.errorCode), ConfigAdvice.explain(result.errorMessage)))
            }
        }
    }

    /// - Returns: how the changes can lose records.
    private func planChanges(
        of topic: Topic, _ stored: [DescribeConfigsResponse.DescribeConfigsResourceResult],
        _ plan: inout Plan, _ session: AdminSession,
        _ connection: ConnectionOptions
    ) throws -> [String] {
        let (name, places): (String, [TopicPartition]) = (topic.name, session.view.partitions(of: topic.name))
        var risks: [String] = []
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
            try add(
                changed.map { pair in
                    "topic \(name): \(pair.name) from \(stored.first { $0.name == pair.name }?.value ?? "unset") to \(pair.value)"
                }
            ) {
                var request: IncrementalAlterConfigsRequest = AdminRequests.alterTopicConfigs(
                    name, set: changed.map { ($0.name, $0.value) }, delete: [])
                request.validateOnly = $0
                return try session.call(request).responses.first.map { ($0.errorCode, $0.errorMessage) }
            }
            if try RetentionPreview(of: changes, at: .topic, topics: [name], session).topics.contains(
                where: \.keepsLess)
            {
                risks.append("these configs let \(name) delete records that it keeps now")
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
            risks +=
                try session.riskOfAddingPartitions(to: name, with: places, changing: changes).map { [$0] }
                ?? []
        }
        if let factor = topic.factor, case let current = Self.factor(of: name, session.view),
            current != factor
        {
            func watch() throws -> MoveWatch {
                try MoveWatch(
                    .replicationFactor(topic: name, Int32(factor)), MoveOptions.parse([]), session, connection
                )
            }
            // It fails if there are too few brokers.
            _ = try watch()
            plan.add(["topic \(name): replication factor from \(current) to \(factor)"]) { try watch().run() }
            if factor < current { risks.append("\(name) would have fewer copies") }
        }
        return risks
    }

    /// A partition has more replicas while it moves.
    private static func factor(of topic: String, _ view: ClusterView) -> Int {
        view.topics[topic]?.partitions.map(\.replicas.count).min() ?? 0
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
        return names.map { name in
            // A move sets these while it lasts.
            let own = stored[name, default: []].filter {
                $0.configSource == ConfigSource.topic.rawValue && !$0.name.hasSuffix(".throttled.replicas")
            }.sorted { $0.name < $1.name }
            return YAMLNode(entries: [
                ("name", YAMLNode(name)), ("partitions", YAMLNode(view.partitions(of: name).count)),
                ("replication-factor", YAMLNode(factor(of: name, view))),
                ("config", YAMLNode(entries: own.map { ($0.name, $0.value.map { YAMLNode($0) }) })),
            ])
        }
    }
}
