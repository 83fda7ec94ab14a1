import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Configuration
import CoreProperties
import JSONValues
import Messages
import Metadata
import Shares
import Vocabulary

struct QueueCreate: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "create", abstract: "Create a queue: a topic, a share group and a dead-letter topic.",
        discussion: """
            The group starts at the topic's oldest record, gets only committed tasks, waits between attempts, \
            and copies the tasks that it gives up to the dead-letter topic, which keeps them without a time \
            limit. Unfinished tasks hold back the topic's retention.ms, up to --max-age.

            The command keeps whatever exists already, including the group's settings, unless an option \
            changes them. So it is safe to repeat, and it can complete a queue that was set up by hand.

            Examples:
              needletail queue create emails
              needletail queue create images --group resize --partitions 6 --backoff 10s --attempts 10
              needletail queue create billing --order-by-key --task-timeout 6h
            """)

    /// The broker's defaults for these could delete unfinished tasks.
    static let topicConfigs: [(String, String)] = [
        ("cleanup.policy", "delete"), ("retention.bytes", "-1"),
    ]
    /// For a group with Kafka's defaults.
    private static let defaultMaxAgeMs: Int64 = 90 * 86_400_000
    /// Kafka's default for `group.share.max.delivery.count.limit`.
    private static let kafkaAttemptsMax: String = "10"

    @Argument(help: "The topic.") var topic: String
    @OptionGroup var connection: ConnectionOptions
    @Option(name: .shortAndLong, help: "The share group. (default: the topic's name)") var group: String?
    @Option(name: .shortAndLong, help: "Partitions of a new topic. (default: the broker's num.partitions)")
    var partitions: Int32?
    @Option(
        name: .shortAndLong,
        help: "Replicas of a new topic. (default: the broker's default.replication.factor)")
    var replicationFactor: Int16?
    @Option(
        name: .shortAndLong,
        help: ArgumentHelp("Set a config of a new topic. May be repeated.", valueName: "name=value"))
    var config: [ConfigPair] = []
    @Option(help: "The delay before a task's second attempt. It doubles each time. (default: 1s)")
    var backoff: TimeSpan?
    @Option(
        help: "How often a task is tried. (default: 20, or the broker's group.share.delivery.count.limit)")
    var attempts: Int?
    @Option(help: "For how long the broker keeps a task locked for a worker that is alive. (default: 1h)")
    var taskTimeout: TimeSpan?
    @Flag(inversion: .prefixedNo, help: "Run the tasks with the same key one at a time, in their order.")
    var orderByKey: Bool?
    @Option(
        help:
            "The age up to which unfinished tasks hold back retention.ms. (default: 14 days more than that, while the disks have space)"
    )
    var maxAge: TimeSpan?
    @Option(help: ArgumentHelp("The topic for dead tasks. (default: GROUP.dead)", valueName: "topic"))
    var deadLetterTopic: String?
    @Flag(help: "Print the result as JSON.") var json: Bool = false

    func validate() throws {
        if group == "" { throw ValidationError("--group must not be empty.") }
        if let partitions, partitions < 1 { throw ValidationError("--partitions must be at least 1.") }
        if deadLetterTopic == topic { throw ValidationError("A queue cannot be its own dead-letter topic.") }
    }

    func run() throws {
        let (group, (isNew, letters)) = (group ?? topic, try create(QueueSession(connection)))
        guard json else {
            return print(
                "\(isNew ? "created" : "updated") queue \(topic), with group \(group) and dead-letter topic \(letters)"
            )
        }
        print(
            JSON.object([
                ("topic", .string(topic)), ("group", .string(group)), ("deadLetterTopic", .string(letters)),
                ("created", .bool(isNew)),
            ]))
    }

    var chosenSettings: [String: String] {
        [
            QueueProperties.deliveryCountLimit.name: attempts.map { "\($0)" },
            QueueProperties.retryBackoffMs.name: backoff.map { "\($0.milliseconds)" },
            QueueProperties.taskTimeoutMs.name: taskTimeout.map { "\($0.milliseconds)" },
            QueueProperties.ordersByKey.name: orderByKey.map { "\($0)" },
        ].compactMapValues { $0 }
    }

    func create(_ queues: QueueSession) throws -> (isNew: Bool, deadLetterTopic: String) {
        let group: String = group ?? topic
        let isNewGroup = try queues.describe(group) == nil
        if isNewGroup, try queues.isOtherGroup(group) {
            throw Failure.failed(WorkerSetup.otherGroupProblem(group))
        }
        guard let current = try QueueSettings(of: group, queues) else {
            throw Failure.failed("cannot read the settings of group \(group) (needs describe-configs on it)")
        }
        let existing = current[QueueProperties.deadLetterTopic.name].flatMap { $0.isEmpty ? nil : $0 }
        let letters = DeadLetterSetup(group: group, topic: deadLetterTopic ?? existing)
        if let problem = ShareConfig.problem(ofName: letters.topic, prefix: "") {
            throw Failure.failed("\(problem); choose a name with --dead-letter-topic")
        }
        let settings = try settings(of: group, current, isNew: isNewGroup, queues)
        // Only a check, so that a refused option creates no topic.
        if !settings.isEmpty, let problem = try queues.set(settings, for: group, validateOnly: true) {
            throw Failure.failed("group \(group): \(problem)")
        }
        let isNew = try createTopic(queues.session)
        if !isNew, let maxAge {
            let change: RetentionPreview.Changes = [
                (TopicProperties.shareRetentionMaxMs.name, "\(maxAge.milliseconds)")
            ]
            try RetentionChange(of: topic, change, queues.session).confirm(isConfirmed: false)
        }
        // Only --max-age can shorten the retention of existing records.
        if isNew || maxAge == nil { try connection.target().allowAdditions() }
        if let problem = try letters.create(for: topic, queues) { throw Failure.failed(problem) }
        let copies: String = QueueProperties.copiesDeadRecords.name
        let defaults: [(name: String, value: String)] = letters.groupSettings.filter {
            $0.name != copies || !current.isChosen(copies)
        }
        if let problem = try queues.set(defaults + settings, for: group) {
            throw Failure.failed("group \(group): \(problem)")
        }
        try start(group, queues, isAtOldest: current.startsAtOldest)
        try holdBackRetention(queues, groupHolds: current[QueueProperties.keepsTasks.name] == "true")
        return (isNew, letters.topic)
    }

    /// Only the topic and the group's position.
    func createWithoutDeadLetters(_ queues: QueueSession) throws {
        _ = try createTopic(queues.session)
        let group: String = group ?? topic
        try start(group, queues, isAtOldest: QueueSettings(of: group, queues)?.startsAtOldest == true)
    }

    /// - Returns: false if it exists.
    private func createTopic(_ session: AdminSession) throws -> Bool {
        let request = AdminRequests.createTopics(
            [topic], partitions: partitions ?? -1, replicationFactor: replicationFactor ?? -1,
            configs: config.map { ($0.name, $0.value) }
                + Self.topicConfigs.filter { name, _ in !config.contains { $0.name == name } },
            validateOnly: false)
        let result = try session.call(request).topics.first
        switch ErrorCode.of(result?.errorCode ?? -1) {
        case .none: return true
        case .topicAlreadyExists:
            guard
                let option = try session.unmetOption(
                    of: topic, partitions: partitions, replicationFactor: replicationFactor, configs: config)
            else { return false }
            throw Failure.failed(
                "topic \(topic) exists, and does not match \(option); nothing was changed. "
                    + "Leave the option out, or use 'needletail topic alter' first")
        case let code: throw Failure.failed(topicProblem(topic, code, result?.errorMessage))
        }
    }

    /// - Parameter groupHolds: the group does so by itself, and only while the disks have space.
    private func holdBackRetention(_ queues: QueueSession, groupHolds: Bool) throws {
        if let bytes = try queues.topicSetting("retention.bytes", of: topic), bytes != "-1" {
            complain("warning: retention.bytes=\(bytes) deletes tasks even if they are unfinished")
        }
        try queues.warnIfCompacted(topic)
        let name = TopicProperties.shareRetentionMaxMs.name
        let isSet =
            try config.contains { $0.name == name } || queues.topicSetting(name, of: topic) != nil
        guard maxAge != nil || !isSet && !groupHolds else { return }
        // Other groups may rely on the present age.
        let present: Int64 = TopicRetention(
            try queues.session.call(AdminRequests.describeTopicConfigs([topic])).results.flatMap(\.configs)
        ).taskAgeMs
        let value = "\(maxAge?.milliseconds ?? max(Self.defaultMaxAgeMs, present == .max ? 0 : present))"
        let request = AdminRequests.alterTopicConfigs(topic, set: [(name, value)], delete: [])
        let response = try queues.session.call(request)
        guard let refusal = response.responses.first(where: { $0.errorCode != 0 }) else { return }
        let problem = brokerProblem(
            .of(refusal.errorCode), refusal.errorMessage, needs: "alter-configs on the topic")
        if maxAge != nil { throw Failure.failed("cannot set \(name) on topic \(topic): \(problem)") }
        // Kafka lacks the config.
        complain("warning: retention can delete unfinished tasks, because \(name) cannot be set: \(problem)")
    }

    /// The options, and our default for each setting that has Kafka's instead.
    private func settings(of group: String, _ current: QueueSettings, isNew: Bool, _ queues: QueueSession)
        throws
        -> [(name: String, value: String)]
    {
        var values: [String: String] = [:]
        var defaults = [
            QueueProperties.autoOffsetReset.definition, QueueProperties.retryBackoffMs.definition,
        ]
        // In an existing group, these would change which tasks run and how often.
        if isNew {
            defaults += [
                QueueProperties.isolationLevel.definition, QueueProperties.deliveryCountLimit.definition,
            ]
        }
        for setting in defaults where !current.isChosen(setting.name) {
            if let value = current[setting.name], value == setting.kafkaDefault {
                values[setting.name] = setting.defaultValue
            }
        }
        let limit = QueueProperties.deliveryCountLimit.name
        // The broker's maximum may be lower.
        if let value = values[limit], try queues.set([(limit, value)], for: group, validateOnly: true) != nil
        {
            let fallback = Self.kafkaAttemptsMax
            values[limit] =
                try queues.set([(limit, fallback)], for: group, validateOnly: true) == nil ? fallback : nil
        }
        values.merge(chosenSettings) { $1 }
        return values.keys.sorted().map { ($0, values[$0]!) }
    }

    /// With a position, the group appears in lists and metrics before its first worker does.
    private func start(_ group: String, _ queues: QueueSession, isAtOldest: Bool) throws {
        guard isAtOldest, try !queues.partitions(of: group).contains(where: { $0.place.topic == topic })
        else { return }
        let starts = try queues.awaitStartOffsets(of: topic)
        switch try queues.setOffsets(of: group, to: starts) {
        // Its members start at the oldest record too, because of the setting.
        case nil, .broker(.nonEmptyGroup, _): break
        case let error?: throw Failure.failed(queueProblem(group, error))
        }
    }
}
