import Admin
import ArgumentParser
import Client
import ClientRuntime
import Vocabulary

struct QueueWork: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "work", abstract: "Run a command for each task, and acknowledge by its exit code.",
        usage: "needletail queue work <topic> [<options>] -- <command> ...",
        discussion: """
            The command reads the task's value from standard input. Its environment has NEEDLETAIL_TASK_TOPIC, \
            _PARTITION, _OFFSET, _KEY, _TIMESTAMP and _DELIVERY_COUNT.

            Exit code 0 accepts the task, and 65 rejects it. Any other end releases it for another attempt. \
            126 and 127, with which a shell reports a command that it cannot run, also stop the worker.

            The task's lock is renewed while the command runs. SIGINT or SIGTERM waits for the running \
            commands; a second signal kills them. A new group starts at the oldest record, unless it has \
            share.auto.offset.reset.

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
    @Option(help: "The command's input: the value, or the record as 'consume --format json' prints it.")
    var format: Input = .value
    @Option(help: "Kill a command after this long, and release its task.") var timeout: TimeSpan?
    @Option(help: ArgumentHelp("The exit code that rejects a task.", valueName: "code")) var rejectCode:
        Int32 = 65
    @Option(name: [.customShort("n"), .long], help: "Exit after running the command this many times.")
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
        try prepare(group)
        let client = ShareClient(
            cluster: try connection.settings(clientID: "needletail-work"),
            share: ShareClient.Settings(group: group, topic: topic))
        let driver = SocketDriver([client], tls: try connection.config.load().kafkaTLS)
        try QueueWorker(self, group: group, path: path, driver: driver).run()
    }

    /// Kafka's default for a new group is to skip the existing records, which here are the backlog of tasks.
    private func prepare(_ group: String) throws {
        let queues = try QueueSession(connection)
        let lookup = OffsetLookup(queues.session)
        let places = try lookup.partitions(of: [topic], numbers: [])
        let settings = try queues.settings(of: group)
        func isNew() throws -> Bool { try !queues.partitions(of: group).contains { $0.place.topic == topic } }
        if settings?["share.auto.offset.reset"] == nil, try isNew() {
            let starts = try lookup.locate(.earliest, in: places).map { ($0.place, $0.offset) }
            switch try queues.setOffsets(of: group, to: starts) {
            case nil: break
            case .broker(.nonEmptyGroup, _):
                guard try isNew() else { break }
                throw Failure.failed(
                    "group \(group) is active on other topics, and would skip the existing tasks of \(topic); choose "
                        + "its start with 'needletail config set --group \(Escape.shellWord(group)) "
                        + "share.auto.offset.reset=earliest', or use another --group")
            case .broker(.groupIdNotFound, _):
                throw Failure.failed("group \(group) is a consumer group; choose another name with --group")
            case let error?: throw Failure.failed(queueProblem(group, error))
            }
        }
        if let settings, settings[DeadLetter.topicSetting]?.isEmpty != false, !quiet {
            complain(
                "note: group \(group) has no \(DeadLetter.topicSetting), so tasks that keep failing are dropped"
            )
        }
    }
}
