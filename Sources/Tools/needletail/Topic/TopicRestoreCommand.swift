import ArgumentParser
import BackupAdmin
import ClientRuntime
import CommandSupport
import JSONValues
import Messages
import Metadata
import Vocabulary

struct TopicRestoreCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "restore", abstract: "Bring a deleted or trimmed topic back from a restore point.",
        discussion: """
            Creates the topic with its old partitions and configs, and copies its committed records to their old \
            offsets. It is read-only until that is done. After an interruption, run the command again. Without \
            --at, it uses the last point that has records of the topic. If the topic was deleted and created again, \
            --at must choose between the two.

            Groups and queues get their positions back, even while they run. Their consumers see the topic only then. \
            The command exits with 1 if it cannot restore a position.

            The topic's retention applies again afterwards. Raise it with --config to keep old records.

            Examples:
              needletail topic restore orders
              needletail topic restore orders --at ago:2h --as orders-before-trim --config retention.ms=-1
            """)

    @Argument(help: "The topic's name in the restore point.") var name: String
    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var selection: PointOptions
    @Option(
        name: .customLong("as"),
        help: ArgumentHelp("The name of the new topic. (default: the old one)", valueName: "name"))
    var newName: String?
    @Option(
        name: .shortAndLong,
        help: ArgumentHelp("Replace a config of the topic. May be repeated.", valueName: "name=value"))
    var config: [ConfigPair] = []
    @Flag(
        help:
            "Use an expired point or one past the topic's retention, and skip the segments that are missing or corrupt."
    ) var force: Bool =
        false
    @Flag(help: "Restore although the point lacks some of the topic's records. --force implies it.")
    var allowMissingRecords: Bool = false
    @Flag(help: "Neither restore nor compare the schemas of its records.") var noSchemas: Bool = false
    @Flag(
        inversion: .prefixedNo,
        help:
            "Whether groups and queues get their positions back. (default: yes, unless --as names another topic)"
    )
    var positions: Bool?
    @Flag(help: "Show what would return, and change nothing.") var dryRun: Bool = false
    @Flag(help: "Print JSON.") var json: Bool = false

    func validate() throws {
        if let topic = [name, newName ?? name].first(where: TopicName.isInternal) {
            throw ValidationError("\(topic) is an internal topic. Only 'cluster restore' brings it back.")
        }
    }

    func run() throws {
        let (session, target) = (try AdminSession(connection), newName ?? name)
        let needs = "alter and cluster-action on the cluster, and all operations on the topic"
        var restore = try explainingBackupErrors(needs: needs) {
            try TopicRestore(of: name, as: target, at: selection.at, from: selection.points(session))
        }
        (restore.isForced, restore.configs) = (force, config.map { ($0.name, $0.value) })
        let point = restore.point
        let total = restore.source.partitions.reduce(0) { $0 + $1.remoteBytes }
        var warnings =
            try point.warnings
            + explainingBackupErrors(needs: needs) {
                try restore.warnings(at: wallClock()) + (noSchemas ? [] : restore.includeSchemas())
                    + (positions ?? (target == name) ? restore.includePositions() : [])
            }
        for warning in warnings { complain("warning: \(warning)") }
        if point.lacksRecords, !allowMissingRecords, !force {
            let problem: String =
                "the point lacks records of \(name); choose another with --at, or accept that with --allow-missing-records"
            guard dryRun else { throw Failure.failed("nothing was restored, because \(problem)") }
            warnings.append(problem)
            complain("warning: \(problem)")
        }
        var skipped: [String] = []
        var refusals: [(id: String, reason: String)] = []
        if !dryRun {
            try session.allow(.change)
            // It trims only the topic that it has created.
            session.waiveConfirmation()
            if restore.isResumed { complain("continuing the restore of \(target)") }
            var lines = ProgressLines()
            refusals = try explainingBackupErrors(needs: needs) {
                try restore.run {
                    lines.report("copied \(sizeText($0)) of \(sizeText(total))")
                } didSkip: {
                    skipped.append($0)
                    complain("warning: skipped \($0)")
                }
            }
        }
        for (id, reason) in refusals {
            let warning: String = "the position of group \(id) was not restored: \(reason)"
            warnings.append(warning)
            complain("warning: \(warning)")
        }
        let refused: Set<ExactText> = Set(refusals.map(\.id.exact))
        report(restore, as: target, without: refused, warnings: warnings, skipped: skipped)
        guard refused.isEmpty else {
            throw Failure.failed(
                "the records are back, but not the positions of \(count(refused.count, "group")); set those before the consumers continue"
            )
        }
    }

    private func report(
        _ restore: TopicRestore, as target: String, without refused: Set<ExactText>, warnings: [String],
        skipped: [String]
    ) {
        let (point, partitions) = (restore.point, restore.source.partitions)
        let groups: [String] = restore.groups.filter { !refused.contains($0.exact) }
        let queues: [String] = restore.queues.filter { !refused.contains($0.exact) }
        guard json else {
            print(
                "\(dryRun ? "would restore" : "restored") \(name)\(target == name ? "" : " as \(target)"), as of \(exactTimeText(point.timestamp))"
            )
            let rows = partitions.enumerated().map {
                ["\($0)", "\($1.startOffset)", "\($1.endOffset)", sizeText($1.remoteBytes)]
            }
            printTable([["partition", "start", "end", "size"]] + rows)
            let owners: [[String]] = groups.map { [$0, "group"] } + queues.map { [$0, "queue"] }
            if owners.isEmpty { return }
            print("")
            return printTable([["positions of", "type"]] + owners)
        }
        let rows = partitions.enumerated().map {
            JSON.object([
                ("partition", .int(Int64($0))), ("start", .int($1.startOffset)), ("end", .int($1.endOffset)),
                ("remoteBytes", .int($1.remoteBytes)),
            ])
        }
        print(
            JSON.object([
                ("topic", .string(target)), ("from", .string(name)), ("timestamp", .int(point.timestamp)),
                ("dryRun", .bool(dryRun)),
                ("partitions", .array(rows)), ("warnings", .strings(warnings)),
                ("skipped", .strings(skipped)), ("groups", .strings(groups)), ("queues", .strings(queues)),
            ]))
    }
}
