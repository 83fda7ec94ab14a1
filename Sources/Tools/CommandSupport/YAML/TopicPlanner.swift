package import Admin
import Client
package import Messages
import Configuration
import Vocabulary

/// Plans the topics of an application's file: their creation, their configs and their partitions.
package struct TopicPlanner {
    package typealias Configs = [DescribeConfigsResponse.DescribeConfigsResourceResult]

    package struct Topic {
        package let entry: Declaration
        package let name: String
        let partitions: Int32?
        package let factor: Int16?
        let configs: [ConfigPair]

        package init(
            _ entry: Declaration, name: String, partitions: Int32?, factor: Int16?, configs: [ConfigPair]
        ) {
            self.entry = entry
            self.name = name
            self.partitions = partitions
            self.factor = factor
            self.configs = configs
        }

        package func sets(_ name: String, to value: String) -> Bool {
            configs.contains { $0.name == name && $0.matches(value) }
        }
    }

    private static let topicsPerRequest: Int = 100

    private let session: any MetadataConnection
    private let explain: (String?) -> String?

    /// - Parameter explain: adds advice to a broker's error message.
    package init(_ session: any MetadataConnection, explain: @escaping (String?) -> String? = { $0 }) {
        self.session = session
        self.explain = explain
    }

    /// - Parameter defaults: by topic, the configs that a new one gets unless the file has them.
    /// - Returns: the topics that exist already.
    package func add(_ topics: [Topic], defaults: [String: [(String, String)]] = [:], to plan: inout Plan)
        throws -> [Topic]
    {
        let view: ClusterView = try session.refresh(topics: topics.map(\.name))
        let existing: [Topic] = topics.filter { !view.partitions(of: $0.name).isEmpty }
        for new in topics.filter({ view.partitions(of: $0.name).isEmpty }).chunks(of: Self.topicsPerRequest) {
            let perform: () throws -> Void = try plan.validate { try create(new, defaults, validateOnly: $0) }
            plan.add(new.map { "create topic \($0.name)" }, perform: perform)
        }
        let stored: [String: Configs] = try configs(of: existing.filter { !$0.configs.isEmpty }.map(\.name))
        for topic in existing {
            try addConfigs(of: topic, stored[topic.name] ?? [], to: &plan)
            try addPartitions(of: topic, to: &plan)
        }
        return existing
    }

    /// For topics that another step creates, with the cluster's defaults.
    package func checkCreation(of names: [String], _ entry: Declaration, in plan: inout Plan) throws {
        if names.isEmpty { return }
        let topics: [Topic] = names.map { Topic(entry, name: $0, partitions: nil, factor: nil, configs: []) }
        plan.refuse(try create(topics, [:], validateOnly: true))
    }

    package func configs(of topics: [String]) throws -> [String: Configs] {
        try topics.chunks(of: Self.topicsPerRequest).flatMap {
            try session.call(AdminRequests.describeTopicConfigs($0)).results
        }
        .reduce(into: [:]) { found, result in
            guard result.errorCode == 0 else {
                throw Plan.Refusal(
                    topicProblem(result.resourceName, .of(result.errorCode), result.errorMessage))
            }
            found[result.resourceName] = result.configs
        }
    }

    private func create(_ topics: [Topic], _ defaults: [String: [(String, String)]], validateOnly: Bool)
        throws
        -> [Plan.Refusal]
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
        return try session.call(request).topics.compactMap { result in
            guard let topic = topics.first(where: { $0.name == result.name }) else { return nil }
            // Several instances of an application can apply its file at once.
            if ErrorCode.of(result.errorCode) == .topicAlreadyExists,
                try session.unmetOption(
                    of: topic.name, partitions: topic.partitions, replicationFactor: topic.factor,
                    configs: topic.configs) == nil
            {
                return nil
            }
            return refusal(of: topic, result.errorCode, result.errorMessage)
        }
    }

    private func addConfigs(of topic: Topic, _ stored: Configs, to plan: inout Plan) throws {
        let changed: [ConfigPair] = topic.configs.filter { pair in
            !stored.contains {
                $0.name == pair.name && $0.configSource == ConfigSource.topic.rawValue
                    && pair.matches($0.value)
            }
        }
        if changed.isEmpty { return }
        let perform: () throws -> Void = try plan.validate { validateOnly in
            var request: IncrementalAlterConfigsRequest = AdminRequests.alterTopicConfigs(
                topic.name, set: changed.map { ($0.name, $0.value) }, delete: [])
            request.validateOnly = validateOnly
            return try session.call(request).responses.compactMap {
                refusal(of: topic, $0.errorCode, $0.errorMessage)
            }
        }
        // The broker may have lagged. It has responded to the validation only after catching up with the controller.
        let current: Configs = try configs(of: [topic.name])[topic.name] ?? []
        let lines: [String] = changed.map { pair in
            plan.check(
                pair, from: current.first { $0.name == pair.name }?.value, of: "topic \(topic.name)",
                topic.entry)
        }
        plan.add(lines, perform: perform)
    }

    private func addPartitions(of topic: Topic, to plan: inout Plan) throws {
        let (name, places): (String, [TopicPartition]) = (topic.name, session.view.partitions(of: topic.name))
        guard let count = topic.partitions, count != places.count else { return }
        guard count > places.count else {
            return plan.refuse(
                topic.entry, "topic \(name) has \(places.count) partitions, and their number cannot fall")
        }
        let perform: () throws -> Void = try plan.validate { validateOnly in
            var request: CreatePartitionsRequest = AdminRequests.createPartitions(name, count: count)
            request.validateOnly = validateOnly
            return try session.call(request).results.compactMap {
                refusal(of: topic, $0.errorCode, $0.errorMessage)
            }
        }
        plan.add(["topic \(name): partitions from \(places.count) to \(count)"], perform: perform)
        if try LogContents(of: places, session).mayHaveRecords(in: places) {
            plan.requireConfirmation(
                topic.entry,
                "\(name) has records; with more partitions, a key's new records can overtake its old ones, "
                    + "and compaction no longer replaces those")
        }
    }

    private func refusal(of topic: Topic, _ code: Int16, _ message: String?) -> Plan.Refusal? {
        code == 0 ? nil : Plan.Refusal(topicProblem(topic.name, .of(code), explain(message)), at: topic.entry)
    }
}
