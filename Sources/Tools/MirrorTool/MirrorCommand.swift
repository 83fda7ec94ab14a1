import Admin
package import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Vocabulary

package struct MirrorCommand: ParsableCommand {
    package init() {}

    package static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "mirror", abstract: "Move topics from Kafka to this cluster, keeping their offsets.",
        discussion: """
            Mirrored topics are read-only until they are promoted. See docs/operate/migration.md.

            Examples:
              needletail mirror --from kafka:9092
              needletail mirror status --from kafka:9092
              needletail mirror promote --all --from kafka:9092
            """,
        subcommands: [MirrorCopy.self, MirrorStatus.self, MirrorPromote.self, MirrorDemote.self],
        defaultSubcommand: MirrorCopy.self)

    /// Runs `copy`, `promote` or `demote` for the simulator.
    /// - Returns: whether the exit code is 0.
    package static func run(_ arguments: [String], on host: any MirrorHost) -> Bool {
        do {
            switch try? parseAsRoot(arguments) {
            case let command as MirrorCopy: try command.run(on: host)
            case let command as MirrorPromote: try command.run(on: host)
            case let command as MirrorDemote: try command.run(on: host)
            default: invariantFailed("invalid arguments: \(arguments)")
            }
            return true
        } catch {
            host.write(error: "error: \((error as? MirrorError)?.message ?? "\(error)")")
            return false
        }
    }
}

/// Turns the ways in which a mirror command ends into exit codes.
func runMirrorCommand(_ body: () throws -> Void) throws {
    do {
        try body()
    } catch let error as MirrorError {
        throw error.exitCode
    } catch is MirrorLink.Interrupted {
        throw ExitCode(130)
    }
}

struct MirrorCopy: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "copy", abstract: "Copy topics, configs, ACLs and group offsets, and follow the source.",
        discussion: """
            It keeps its state on the target: stop or kill it at any time, and the same command continues. Aborted \
            records are not copied. It ends when all selected topics are promoted.

            Examples:
              needletail mirror --from kafka:9092 --dry-run
              needletail mirror --from kafka:9093 --from-config kafka.properties --topic 'orders.*' --max-rate 50MB
            """)

    @OptionGroup var source: SourceOptions
    @OptionGroup var connection: ConnectionOptions

    @Option(
        help: ArgumentHelp(
            "Copy these topics. May be repeated. (default: all but internal ones)", valueName: "regex"))
    var topic: [String] = []

    @Option(help: ArgumentHelp("Skip these topics. May be repeated.", valueName: "regex"))
    var excludeTopic: [String] = []

    @OptionGroup var groups: MirrorGroupOptions

    @Flag(help: "Do not copy ACLs.")
    var noAcls: Bool = false

    @Flag(help: "Neither copy nor compare the schemas of the selected topics.")
    var noSchemas: Bool = false

    @Option(help: ArgumentHelp("Do not copy this topic config. May be repeated.", valueName: "name"))
    var excludeConfig: [String] = []

    @Option(
        help: ArgumentHelp(
            "Replicas of each new topic. (default: the target's default, or the source's if that is more)",
            valueName: "n"))
    var replicationFactor: Int16?

    @Option(
        help: ArgumentHelp("Most bytes to read from the source each second, such as 50MB.", valueName: "size")
    )
    var maxRate: ByteSize?

    @Option(
        help: ArgumentHelp(
            "How often to copy topics, configs, ACLs and offsets, and to print progress.", valueName: "time"))
    var interval: TimeSpan = TimeSpan(milliseconds: 5000)

    @Option(
        help: ArgumentHelp(
            "Serve Prometheus metrics at /metrics on this address, without authentication.",
            valueName: "host:port"))
    var metricsListen: String?

    @Flag(help: "Exit when everything that was written before the start is copied.")
    var once: Bool = false

    @Flag(help: "With --once, succeed although records were deleted before they were copied.")
    var acceptLoss: Bool = false

    @Flag(help: "Continue from a cluster that was restored from the source, and has another cluster id.")
    var restoredSource: Bool = false

    @Flag(help: "Check both clusters and print what would be copied.")
    var dryRun: Bool = false

    @Flag(help: "Print progress as lines of JSON.")
    var json: Bool = false

    func validate() throws {
        guard source.isGiven else { throw ValidationError("Name the source cluster with --from HOST:PORT.") }
        _ = try NameFilter(included: topic, excluded: excludeTopic)
        if replicationFactor ?? 1 < 1 { throw ValidationError("--replication-factor must be at least 1.") }
        if maxRate?.bytes == 0 { throw ValidationError("--max-rate must be more than 0.") }
        if interval.milliseconds < 100 { throw ValidationError("--interval must be at least 100ms.") }
        if restoredSource, dryRun {
            throw ValidationError("--restored-source cannot be combined with --dry-run.")
        }
        guard let metricsListen else { return }
        if MirrorMetrics.listener(at: metricsListen) == nil {
            throw ValidationError("--metrics-listen needs HOST:PORT, such as 127.0.0.1:9650.")
        }
        if once || dryRun {
            throw ValidationError("--metrics-listen cannot be combined with --once or --dry-run.")
        }
    }

    func run() throws {
        if !dryRun { try connection.target().allow(.change) }
        try runMirrorCommand { try run(on: SocketMirrorHost(source: source, target: connection)) }
    }

    func run(on host: any MirrorHost) throws {
        let link = MirrorLink(on: host, timeoutMs: connection.requestTimeout, bytesPerSecond: maxRate?.bytes)
        let report = MirrorReport(link, asJSON: json)
        let filter = try NameFilter(included: topic, excluded: excludeTopic)
        let topics = MirrorTopics(
            link, replicationFactor: replicationFactor, skippedConfigs: excludeConfig, report: report)
        let session = MirrorSession(
            link, selecting: filter, topics: topics,
            groups: try groups.filter().map { MirrorGroups(link, selecting: $0) },
            acls: noAcls ? nil : MirrorACLs(link, report: report),
            schemas: noSchemas ? nil : MirrorSchemas(link, selecting: filter, topics: topics, report: report),
            report: report)
        let metrics = try metricsListen.flatMap(MirrorMetrics.listener).map(MirrorMetrics.init)
        defer { metrics?.stop() }
        link.observer = { metrics?.update($0, report) }
        try link.connect()
        if restoredSource { try session.adoptRestoredSource() }
        let (inventory, missingACLs) = try session.check(isOnce: once)
        if dryRun { return try printPlan(inventory, missingACLs: missingACLs, link) }
        if once { return try session.copyOnce(intervalMs: interval.milliseconds, acceptsLoss: acceptLoss) }
        // A signal is how a mirror that follows its source is meant to stop.
        do { try session.follow(intervalMs: interval.milliseconds) } catch is MirrorLink.Interrupted {}
    }

    private func printPlan(_ inventory: MirrorInventory, missingACLs: Int, _ link: MirrorLink) throws {
        _ = try MirrorStatus.show(inventory, link, byPartition: false, asJSON: json)
        complain(
            "would create \(count(inventory.topics.count { $0.state == .new }, "topic")) and \(count(missingACLs, "ACL")); nothing was changed"
        )
    }
}
