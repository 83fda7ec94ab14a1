import Admin
import ArgumentParser
import Client
package import CommandSupport
import Configuration
import CoreProperties
import Messages
import Metadata
import Shares
import Vocabulary

/// The section `queues` of an application's file.
package struct QueueDeclarations {
    private struct Queue {
        let entry: Declaration
        let command: QueueCreate

        var group: String { command.group ?? command.topic }
    }

    private static let options: [String] = [
        "group", "attempts", "backoff", "task-timeout", "dead-letter-topic",
    ]
    private static let letterSetting: String = QueueProperties.deadLetterTopic.name

    private var queues: [Queue] = []
    /// By group and name, from all of the group's entries.
    private var settings: [ExactText: [String: ConfigPair]] = [:]

    package init(_ file: Declaration) throws {
        var seen: Set<[ExactText]> = []
        let keys: [String] = ["topic"] + Self.options + ["dead-letters", "order-by-key", "config"]
        for entry in try file.items("queues", keys: keys) {
            let order: [String] =
                try entry.flag("order-by-key").map { [$0 ? "--order-by-key" : "--no-order-by-key"] } ?? []
            let command: QueueCreate = try entry.parse(
                as: QueueCreate.self, options: Self.options, last: order + ["--", entry.required("topic")])
            let queue: Queue = Queue(entry: entry, command: command)
            if let problem = TopicName.problem(command.topic) { throw entry.problem(problem) }
            guard seen.insert([queue.group.exact, command.topic.exact]).inserted else {
                throw entry.problem("this queue is listed twice")
            }
            let configs: [ConfigPair] = try entry.configs()
            guard !configs.contains(where: { $0.name == Self.letterSetting }) else {
                throw entry.problem(
                    "use the key dead-letter-topic, or 'dead-letters: false', instead of \(Self.letterSetting)"
                )
            }
            let letters: [String?] = [
                command.deadLetterTopic, try entry.flag("dead-letters") == false ? "" : nil,
            ]
            let options: [String] =
                command.chosenSettings.map { "\($0)=\($1)" }
                + letters.compactMap { $0.map { "\(Self.letterSetting)=\($0)" } }
            for pair in options.compactMap(ConfigPair.init) + configs
            where settings[queue.group.exact, default: [:]].updateValue(pair, forKey: pair.name)?.matches(
                pair.value) == false
            {
                throw entry.problem("the file gives group \(queue.group) two values of \(pair.name)")
            }
            queues.append(queue)
        }
    }

    /// Empty for none.
    private func letterTopic(of group: String, current: String?) -> String {
        settings[group.exact]?[Self.letterSetting]?.value
            ?? DeadLetterSetup(group: group, topic: current == "" ? nil : current).topic
    }

    /// What their topics get at their creation, unless the file says otherwise.
    package var topicDefaults: [String: [(String, String)]] {
        queues.reduce(into: [:]) { defaults, queue in
            defaults[queue.command.topic] = defaults[queue.command.topic] ?? QueueCreate.topicConfigs
            defaults[letterTopic(of: queue.group, current: nil)] = DeadLetterSetup.topicConfigs.map {
                ($0.name, $0.value)
            }
        }
    }

    /// - Parameter listed: the file's section `topics`.
    package func plan(_ plan: inout Plan, listed: [TopicPlanner.Topic], _ connection: ConnectionOptions)
        throws
    {
        if queues.isEmpty { return }
        let session: QueueSession = try QueueSession(connection)
        var (stored, letters): ([ExactText: QueueSettings], [ExactText: String]) = ([:], [:])
        for queue in queues where letters[queue.group.exact] == nil {
            let current: QueueSettings? = try QueueSettings(of: queue.group, session)
            stored[queue.group.exact] = current
            letters[queue.group.exact] = letterTopic(of: queue.group, current: current?[Self.letterSetting])
        }
        let allLetters: Set<String> = Set(letters.values).subtracting([""])
        let view: ClusterView = try session.session.refresh(
            topics: queues.map(\.command.topic) + allLetters.sorted())
        let letterTopics: Set<String> = Set(
            listed.filter { $0.sets(TopicProperties.acceptsDeadLetters.name, to: "true") }.map(\.name))
        var (planned, checked): (Set<ExactText>, Set<String>) = ([], Set(listed.map(\.name) + [""]))
        // A queue that reads dead letters must not create their topic.
        for queue in queues.filter({ !allLetters.contains($0.command.topic) })
            + queues.filter({ allLetters.contains($0.command.topic) })
        {
            let (entry, group, topic): (Declaration, String, String) = (
                queue.entry, queue.group, queue.command.topic
            )
            guard let current = stored[group.exact], let letters = letters[group.exact] else {
                plan.refuse(
                    entry, "cannot read the settings of group \(group) (needs describe-configs on it)")
                continue
            }
            let isFirst: Bool = planned.insert(group.exact).inserted
            let hasLetterTopic: Bool = !view.partitions(of: letters).isEmpty
            let needsLetters: Bool =
                isFirst && letters != "" && (letters != current[Self.letterSetting] || !hasLetterTopic)
            let exists: Bool =
                try !view.partitions(of: topic).isEmpty
                && (!current.startsAtOldest
                    || session.partitions(of: group).contains { $0.place.topic == topic })
            if try !exists && session.isOtherGroup(group) {
                plan.refuse(entry, WorkerSetup.otherGroupProblem(group))
                continue
            }
            let missing: [String] = [topic, letters].filter {
                view.partitions(of: $0).isEmpty && checked.insert($0).inserted
            }
            try TopicPlanner(session.session).checkCreation(of: missing, entry, in: &plan)
            if letters != "", !exists || needsLetters {
                if let problem = ShareConfig.problem(ofName: letters, prefix: "") {
                    plan.refuse(entry, "\(problem); choose a name with dead-letter-topic")
                } else if hasLetterTopic, !letterTopics.contains(letters),
                    let problem = try session.problem(ofDeadLetterTopic: letters, reading: [topic])
                {
                    plan.refuse(entry, problem)
                }
            }
            let changed: [ConfigPair] = isFirst ? changedSettings(of: group, current) : []
            // `QueueCreate` names a dead-letter topic once that exists.
            let changes: [(name: String, value: String)] = changed.filter {
                $0.name != Self.letterSetting || letters == ""
            }
            .map { ($0.name, $0.value) }
            if !changes.isEmpty, let problem = try session.set(changes, for: group, validateOnly: true) {
                plan.refuse(entry, "group \(group): \(problem)")
            }
            var lines: [String] = exists ? [] : ["create queue \(group) on topic \(topic)"]
            if try exists || isFirst && session.describe(group) != nil {
                // A broker that lagged has caught up during the validation.
                let latest: QueueSettings =
                    try changes.isEmpty ? current : QueueSettings(of: group, session) ?? current
                lines += changed.map { plan.check($0, from: latest[$0.name], of: "queue \(group)", entry) }
                if needsLetters, current[Self.letterSetting] ?? "" == "" {
                    plan.requireConfirmation(
                        entry,
                        "the dead tasks of \(group) would move to \(letters), and then last only as long as its records"
                    )
                }
            }
            if exists, needsLetters { lines.append("queue \(group): dead-letter topic \(letters)") }
            var command: QueueCreate = queue.command
            (command.connection, command.deadLetterTopic) = (connection, letters)
            plan.add(lines) {
                if !changes.isEmpty, let problem = try session.set(changes, for: group) {
                    throw entry.problem(problem)
                }
                guard !exists || needsLetters else { return }
                if letters == "" {
                    try command.createWithoutDeadLetters(session)
                } else {
                    _ = try command.create(session)
                }
            }
        }
    }

    /// Without a first dead-letter topic, which has a step of its own.
    private func changedSettings(of group: String, _ current: QueueSettings) -> [ConfigPair] {
        settings[group.exact, default: [:]].values.sorted { $0.name < $1.name }.filter {
            $0.name == Self.letterSetting
                ? !["", $0.value].contains(current[$0.name] ?? "")
                : !$0.matches(current[$0.name]) || !current.isChosen($0.name)
        }
    }

    package static func export(_ connection: ConnectionOptions) throws -> [YAMLNode] {
        let session: QueueSession = try QueueSession(connection)
        return try session.names().flatMap { group in
            let own: [DescribeConfigsResponse.DescribeConfigsResourceResult] = try session.session.configs(
                AdminRequests.groupResource, group
            ).filter { $0.configSource == ConfigSource.group.rawValue }.sorted { $0.name < $1.name }
            let letters: String? = own.first { $0.name == letterSetting && $0.value != "" }?.value
            return try Set(session.partitions(of: group).map(\.place.topic)).sorted().map { topic in
                YAMLNode(entries: [
                    ("topic", YAMLNode(topic)), ("group", YAMLNode(group)),
                    letters.map { ("dead-letter-topic", YAMLNode($0)) } ?? ("dead-letters", YAMLNode(false)),
                    (
                        "config",
                        YAMLNode(
                            entries: own.filter { $0.name != letterSetting }.map {
                                ($0.name, $0.value.map { YAMLNode($0) })
                            })
                    ),
                ])
            }
        }
    }
}
