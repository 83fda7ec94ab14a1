import Admin
import ArgumentParser
import CLinux
import Client
import ClientRuntime
import ClientSessions
import CommandSupport
import Configuration
import Metadata
import Shares
import Vocabulary

struct QueueWork: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "work", abstract: "Run a command for each task, and acknowledge by its exit code.",
        usage: "needletail queue work <topic> [<options>] -- <command> ...",
        discussion: """
            The command reads the task's value from standard input. Its environment has NEEDLETAIL_TASK_TOPIC, \
            _PARTITION, _OFFSET, _KEY, _TIMESTAMP and _DELIVERY_COUNT.

            Exit code 0 accepts the task, and 65 rejects it. Any other end releases it for another attempt. \
            126 and 127, with which a shell reports a command that it cannot run, also stop the worker. \
            That does not count as an attempt, but a worker's crash does.

            The task's lock is renewed while the command runs. SIGINT or SIGTERM waits for the running \
            commands; a second signal kills them. A new group starts at the oldest record, unless it has \
            share.auto.offset.reset, and gets the dead-letter topic GROUP.dead.

            Examples:
              needletail queue work emails -- ./send-email
              needletail queue work images --group resize --concurrency 8 --timeout 5m -- ./resize
              needletail queue work events --format json --idle-exit 10s -- jq .headers
            """)

    enum Input: String, ExpressibleByArgument, CaseIterable { case value, json }

    @Argument(help: "The topic.") var topic: String
    @Argument(parsing: .postTerminator, help: "The command and its arguments. No shell is involved.")
    var command: [String] = []
    @OptionGroup var connection: ConnectionOptions
    @Option(name: .shortAndLong, help: "The share group. (default: the topic's name)") var group: String?
    @Option(name: [.customShort("j"), .long], help: "How many commands run at once.") var concurrency: Int = 1
    @Option(
        name: .shortAndLong,
        help: "The command's input: the value, or the record as 'consume --format json' prints it.")
    var format: Input = .value
    @Option(help: "Kill a command after this long, and release its task.") var timeout: TimeSpan?
    @Option(help: ArgumentHelp("The exit code that rejects a task.", valueName: "code")) var rejectCode:
        Int32 = 65
    @Option(name: [.short, .long], help: "Exit after running the command this many times.")
    var count: Int?
    @Option(help: "Exit once the queue has had no task for this long.") var idleExit: TimeSpan?
    @Flag(name: .shortAndLong, help: "Report only errors and warnings.") var quiet: Bool = false

    func validate() throws {
        if command.first?.isEmpty != false { throw ValidationError("Give the command to run after '--'.") }
        if group == "" { throw ValidationError("--group must not be empty.") }
        if !(1...1000).contains(concurrency) {
            throw ValidationError("--concurrency must be from 1 to 1000.")
        }
        if !(1...255).contains(rejectCode) { throw ValidationError("--reject-code must be from 1 to 255.") }
        if let count, count < 1 { throw ValidationError("--count must be at least 1.") }
        if timeout?.milliseconds == 0 { throw ValidationError("--timeout must be at least 1ms.") }
    }

    func run() throws {
        guard let path = TaskProcess.executable(named: command[0]) else {
            throw Failure.failed("cannot run \(command[0]): no such executable file")
        }
        try connection.target().allow(.change)
        let group = group ?? topic
        var settings = ShareClient.Settings(group: group, topic: topic)
        let deliveryLimit: Int16?
        do {
            let queues = try QueueSession(connection)
            (settings.onlyTopicID, deliveryLimit) = (
                try prepare(group, queues), try queues.deliveryLimit(of: group)
            )
        }
        settings.awaitsStartSetting = settings.onlyTopicID == nil
        // Each command takes three descriptors.
        if concurrency > 200 { _ = nt_raise_descriptor_limit() }
        let session = WorkerSession(cluster: try connection.settings(clientID: "needletail-work"), settings) {
            QueueTask($0, in: $1, $2, format: format)
        }
        session.pausesAfterRedelivery = true
        let driver = SocketDriver([session], tls: try connection.config.load().kafkaTLS)
        let pool = TaskPool(self, path: path, deliveryLimit: deliveryLimit, driver: driver)
        try QueueWorker(self, group: group, pool: pool, driver: driver).run()
    }

    /// Kafka's default for a new group is to skip the existing records, which here are the backlog of tasks.
    /// - Returns: the topic's id, if the group would skip the first tasks of a re-created topic.
    private func prepare(_ group: String, _ queues: QueueSession) throws -> TopicID? {
        let places = try OffsetLookup(queues.session).partitions(of: [topic], numbers: [])
        let topicID = queues.session.view.topics[topic]?.id
        let settings = try queues.settings(of: group)
        var hasStart = settings?[Self.startSetting] != nil
        let isNew = try queues.describe(group) == nil
        if isNew { try queues.warnIfCompacted(topic) }
        if !hasStart {
            // Unlike the setting, the offsets apply at once.
            try startAtOldest(group, in: places, queues, knowsSettings: settings != nil)
            if isNew { hasStart = try queues.set([(Self.startSetting, "earliest")], for: group) == nil }
        }
        if let name = settings?[QueueProperties.deadLetterTopic.name], !name.isEmpty {
            if let problem = try queues.problem(ofDeadLetterTopic: name, reading: [topic]) {
                complain("warning: \(problem)")
            }
        } else if isNew, settings?[QueueProperties.deadLetterTopic.name] == nil {
            try addDeadLetterTopic(to: group, queues)
        } else if settings != nil, !quiet {
            complain(
                "note: group \(group) has no \(QueueProperties.deadLetterTopic.name), so tasks that keep failing are dropped; "
                    + "'needletail queue create' adds one")
        }
        return hasStart ? nil : topicID
    }

    private func addDeadLetterTopic(to group: String, _ queues: QueueSession) throws {
        let letters = DeadLetterSetup(group: group)
        if let problem = try letters.create(for: topic, queues)
            ?? queues.set(letters.groupSettings, for: group)
        {
            complain(
                "warning: group \(group) gets no dead-letter topic (\(problem)), so tasks that keep failing are "
                    + "dropped; 'needletail queue create' adds one")
        } else if !quiet {
            complain("note: tasks that keep failing go to the topic \(letters.topic)")
        }
    }

    private func startAtOldest(
        _ group: String, in places: [TopicPartition], _ queues: QueueSession, knowsSettings: Bool
    ) throws {
        func unread() throws -> [TopicPartition] {
            let known = try queues.partitions(of: group).filter { $0.place.topic == topic }
            return known.isEmpty
                ? places : known.filter { $0.startOffset == nil }.map(\.place).filter(Set(places).contains)
        }
        let starts = try OffsetLookup(queues.session).locate(.earliest, in: try unread()).map {
            ($0.place, $0.offset)
        }
        if starts.isEmpty { return }
        guard knowsSettings else {
            throw Failure.failed(
                "cannot tell where group \(group) starts (needs describe-configs on the group); grant that, or run "
                    + "'needletail queue reset \(Escape.shellWord(group)) --topic \(topic) --to earliest' once"
            )
        }
        switch try queues.setOffsets(of: group, to: starts) {
        case nil: break
        case .broker(.nonEmptyGroup, _):
            if try unread().isEmpty { return }
            throw Failure.failed(
                "group \(group) has other members, and would skip the existing tasks of \(topic); \(Self.startRemedy(group))"
            )
        case .broker(.groupIdNotFound, _):
            throw Failure.failed("group \(group) is a consumer group; choose another name with --group")
        case let error?: throw Failure.failed(queueProblem(group, error))
        }
    }

    static let startSetting: String = "share.auto.offset.reset"

    static func startRemedy(_ group: String) -> String {
        "run 'needletail config set --group \(Escape.shellWord(group)) \(startSetting)=earliest', and start again"
    }
}
