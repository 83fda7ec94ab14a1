import Admin
import ArgumentParser
import Client
package import CommandSupport
import Configuration
import Messages
import Shares
import Vocabulary

/// The section `queues` of an application's file.
package struct QueueDeclarations {
    private static let options: [String] = [
        "group", "attempts", "backoff", "task-timeout", "dead-letter-topic",
    ]

    private let queues: [(entry: Declaration, command: QueueCreate, configs: [ConfigPair])]

    package init(_ file: Declaration) throws {
        var groups: Set<[ExactText]> = []
        var settings: [[ExactText]: String] = [:]
        queues = try file.items("queues", keys: ["topic"] + Self.options + ["order-by-key", "config"]).map {
            entry in
            let order: [String] =
                try entry.flag("order-by-key").map { [$0 ? "--order-by-key" : "--no-order-by-key"] } ?? []
            let command: QueueCreate = try entry.parse(
                as: QueueCreate.self, options: Self.options, last: order + ["--", entry.required("topic")])
            guard groups.insert([(command.group ?? command.topic).exact, command.topic.exact]).inserted else {
                throw entry.problem("this queue is listed twice")
            }
            let configs: [ConfigPair] = try entry.configs()
            if let twice = configs.first(where: { command.chosenSettings[$0.name] != nil }) {
                throw entry.problem("another key of this entry already sets \(twice.name)")
            }
            let letters: [(String, String)] =
                command.deadLetterTopic.map { [("dead-letter-topic", $0)] } ?? []
            for (name, value) in command.chosenSettings.map({ ($0.key, $0.value) })
                + configs.map({ ($0.name, $0.value) }) + letters
            where settings.updateValue(value, forKey: [(command.group ?? command.topic).exact, name.exact])
                ?? value != value
            {
                throw entry.problem("an earlier entry gives this group another \(name)")
            }
            return (entry, command, configs)
        }
    }

    /// What their topics get at their creation, unless the file says otherwise.
    package var topicDefaults: [String: [(String, String)]] {
        queues.map(\.command).reduce(into: [:]) { defaults, queue in
            defaults[queue.topic] = defaults[queue.topic] ?? QueueCreate.topicConfigs
            let letters: DeadLetterSetup = DeadLetterSetup(
                group: queue.group ?? queue.topic, topic: queue.deadLetterTopic)
            defaults[letters.topic] = DeadLetterSetup.topicConfigs.map { ($0.name, $0.value) }
        }
    }

    /// - Parameter configured: the topics to which the file gives configs, and which may so become fit for dead letters.
    package func plan(_ plan: inout Plan, configured: Set<String>, _ connection: ConnectionOptions) throws {
        if queues.isEmpty { return }
        let session: QueueSession = try QueueSession(connection)
        let settings: [QueueSettings?] = try queues.map {
            try QueueSettings(of: $0.command.group ?? $0.command.topic, session)
        }
        let letterTopics: [String] = zip(queues.map(\.command), settings).map { command, current in
            let chosen: String? = command.deadLetterTopic ?? current?[QueueProperties.deadLetterTopic.name]
            return DeadLetterSetup(group: command.group ?? command.topic, topic: chosen == "" ? nil : chosen)
                .topic
        }
        let view: ClusterView = try session.session.refresh(
            topics: queues.map(\.command.topic) + letterTopics)
        for (index, (entry, parsed, configs)) in queues.enumerated() {
            var command: QueueCreate = parsed
            command.connection = connection
            let (group, letters): (String, String) = (command.group ?? command.topic, letterTopics[index])
            guard let current = settings[index] else {
                plan.refuse(
                    entry, "cannot read the settings of group \(group) (needs describe-configs on it)")
                continue
            }
            let wanted: [ConfigPair] =
                command.chosenSettings.sorted(by: <).compactMap { ConfigPair(argument: "\($0)=\($1)") }
                + configs
            let changes: [(name: String, value: String)] = wanted.filter {
                !$0.matches(current[$0.name]) || !current.isChosen($0.name)
            }.map { ($0.name, $0.value) }
            let exists: Bool =
                try !view.partitions(of: command.topic).isEmpty
                && (!current.startsAtOldest
                    || session.partitions(of: group).contains { $0.place.topic == command.topic })
            if try !exists && session.isOtherGroup(group) {
                plan.refuse(entry, WorkerSetup.otherGroupProblem(group))
            } else if !changes.isEmpty, let problem = try session.set(changes, for: group, validateOnly: true)
            {
                plan.refuse(entry, "group \(group): \(problem)")
            }
            if exists, current.keepsTasks(after: []), !current.keepsTasks(after: changes) {
                plan.requireConfirmation(
                    entry, "retention could then delete the unfinished tasks of \(group)")
            }
            let hasLetters: Bool = !view.partitions(of: letters).isEmpty
            let needsLetters: Bool =
                letters == current[QueueProperties.deadLetterTopic.name]
                ? !hasLetters : command.deadLetterTopic != nil
            if !exists || needsLetters {
                if let problem = ShareConfig.problem(ofName: letters, prefix: "") {
                    plan.refuse(entry, "\(problem); choose a name with dead-letter-topic")
                } else if hasLetters, !configured.contains(letters),
                    let problem = try session.problem(ofDeadLetterTopic: letters, reading: [command.topic])
                {
                    plan.refuse(entry, problem)
                }
            }
            let lines: [String] =
                exists
                ? changes.map { "queue \(group): \($0) from \(current[$0] ?? "unset") to \($1)" }
                    + (needsLetters ? ["queue \(group): dead-letter topic \(letters)"] : [])
                : ["create queue \(group) on topic \(command.topic)"]
            plan.add(lines) {
                if !changes.isEmpty, let problem = try session.set(changes, for: group) {
                    throw entry.problem(problem)
                }
                if !exists || needsLetters { _ = try command.create(session) }
            }
        }
    }

    package static func export(_ connection: ConnectionOptions) throws -> [YAMLNode] {
        let session: QueueSession = try QueueSession(connection)
        return try session.names().flatMap { group in
            let own: [DescribeConfigsResponse.DescribeConfigsResourceResult] = try session.session.configs(
                AdminRequests.groupResource, group
            ).filter { $0.configSource == ConfigSource.group.rawValue }.sorted { $0.name < $1.name }
            let letters: String = QueueProperties.deadLetterTopic.name
            return try Set(session.partitions(of: group).map(\.place.topic)).sorted().map { topic in
                YAMLNode(entries: [
                    ("topic", YAMLNode(topic)), ("group", YAMLNode(group)),
                    (
                        "dead-letter-topic",
                        own.first { $0.name == letters && $0.value != "" }?.value.map { YAMLNode($0) }
                    ),
                    (
                        "config",
                        YAMLNode(
                            entries: own.filter { $0.name != letters }.map {
                                ($0.name, $0.value.map { YAMLNode($0) })
                            })
                    ),
                ])
            }
        }
    }
}
