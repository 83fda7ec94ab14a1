import Admin
import ArgumentParser
import ClientRuntime
import CommandSupport
import Configuration
import JSONValues
import Metadata
import Shares
import Vocabulary

struct QueueRedrive: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "redrive", abstract: "Produce a share group's dead letters to their topics again.",
        discussion: """
            Each task becomes a new record in its original partition, which every reader of the topic sees. \
            A letter without a copy of its task is restored from the log, if the record is still there.

            The command stops at the letters that exist when it starts, and leaves them in their topic. It \
            commits its position as the consumer group GROUP.redrive, so the next run continues after them. \
            While another redrive of the group is running, it waits for up to a minute.

            Examples:
              needletail queue redrive mailers --dry-run
              needletail queue redrive mailers --count 10
              needletail queue redrive mailers --from ago:2h
            """)

    @Argument(help: "The group's name.") var name: String
    @OptionGroup var connection: ConnectionOptions
    @Option(
        help: ArgumentHelp("The topic to read. (default: the group's dead-letter topic)", valueName: "topic"))
    var deadLetterTopic: String?
    @Option(
        help: ArgumentHelp(
            "Start at earliest, an offset, a time or ago:AGE in the dead-letter topic. (default: after the last run)",
            valueName: "position"), transform: LogPosition.init(argument:))
    var from: LogPosition?
    @Option(name: [.short, .long], help: "Redrive at most this many tasks.") var count: Int?
    @Flag(help: "Allow compacted topics, where a redriven task replaces its key's newer value.")
    var allowCompacted: Bool = false
    @Flag(help: "Count the tasks without producing them.") var dryRun: Bool = false
    @Flag(help: "Print the result as JSON.") var json: Bool = false

    func validate() throws {
        if let count, count < 1 { throw ValidationError("--count must be at least 1.") }
    }

    func run() throws {
        let queues = try QueueSession(connection)
        _ = try queues.existing(name)
        guard
            let source = try deadLetterTopic
                ?? queues.settings(of: name)?[QueueProperties.deadLetterTopic.name],
            !source.isEmpty
        else {
            throw Failure.failed(
                "group \(name) has no \(QueueProperties.deadLetterTopic.name), or you may not read it; pass --dead-letter-topic"
            )
        }
        let cluster = try RedriveSession(self, from: source, queues: queues)
        var options = Redrive.Options()
        (options.countMax, options.ignoresPosition) = (count ?? .max, from != nil)
        (options.allowsCompacted, options.isDryRun) = (allowCompacted, dryRun)
        let redrive = Redrive(
            of: name, reading: try queues.partitions(of: name).map(\.place), options, in: cluster)
        do { try run(redrive, in: cluster) } catch {
            let failure: any Error = (error as? RedriveError).map { Failure.failed(explain($0)) } ?? error
            // After an error, the operator still needs to know what was produced.
            if let warning = redrive.repeatWarning { cluster.warn(warning) }
            report(redrive, source)
            throw failure
        }
        report(redrive, source)
        if redrive.skippedCount == 0 { return }
        if !dryRun {
            complain(
                "later runs continue after the skipped letters; to try one again, pass --from OFFSET --count 1"
            )
        }
        throw ExitCode.failure
    }

    private func run(_ redrive: Redrive, in cluster: RedriveSession) throws {
        if !dryRun {
            try cluster.session.allow(.change)
            // Its own offsets need no confirmation.
            cluster.session.waiveConfirmation()
        }
        // Pauses of 100 ms, for longer than the default session timeout, after which a killed run's lock expires.
        for attempt in 0..<600 {
            do { try redrive.run() } catch RedriveError.busy {
                if attempt == 0 { complain("note: waiting for another redrive of group \(name)") }
                try cluster.session.pause()
                continue
            }
            if cluster.shouldStop { throw ExitCode(130) }
            return
        }
        throw RedriveError.busy
    }

    private func explain(_ error: RedriveError) -> String {
        switch error {
        case .busy, .overtaken: "another redrive of group \(name) is running; run the command again after it"
        case .positionNotStored(let code):
            "cannot store the position: \(groupProblem(RedrivePosition.group(of: name), code, nil))"
        case .offsetGone(let place, let offset):
            "\(place) no longer has offset \(offset); run the command again"
        case .compacted(let topic):
            "\(topic) is compacted, so a redriven task would replace its key's newer value; "
                + "pass --allow-compacted to proceed"
        case .compactionUnknown(let topic):
            "cannot check whether \(topic) is compacted (needs describe-configs on the topic); "
                + "pass --allow-compacted to skip the check"
        }
    }

    private func report(_ redrive: Redrive, _ source: String) {
        if redrive.repeatedCount > 0 {
            let letters = CommandSupport.count(redrive.repeatedCount, "letter")
            complain("note: left out \(letters) with the origin and contents of an earlier one")
        }
        guard json else {
            let tasks = CommandSupport.count(redrive.redrivenCount, "task")
            return print(
                "\(dryRun ? "would redrive" : "redrove") \(tasks) from \(source); \(redrive.skippedCount) skipped"
            )
        }
        print(
            JSON.object([
                ("group", .string(name)), ("deadLetterTopic", .string(source)),
                ("redriven", .int(Int64(redrive.redrivenCount))),
                ("skipped", .int(Int64(redrive.skippedCount))),
                ("done", .bool(!dryRun)),
            ]))
    }
}
