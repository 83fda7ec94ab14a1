import Admin
import ArgumentParser
import Assembly
import Client
import ClientRuntime
import CommandSupport
import Configuration
import Messages
import Metadata
import Vocabulary

struct TopicAlter: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "alter", abstract: "Change a topic's configuration, partition count or replication factor.",
        discussion: """
            Other configs keep their values. The partition count can only increase. Existing records are \
            not moved, so a key may map to a different partition afterwards.

            --replication-factor keeps the leaders, spreads the replicas over racks and brokers, and waits until \
            they are copied. If you interrupt it, run it again.

            Examples:
              needletail topic alter orders --config retention.ms=3600000
              needletail topic alter orders --delete-config retention.ms
              needletail topic alter orders --partitions 12
              needletail topic alter orders --replication-factor 3 --rate 50MB
            """)

    @Argument(help: "The topic's name.") var name: String
    @OptionGroup var connection: ConnectionOptions
    @Option(
        name: .shortAndLong,
        help: ArgumentHelp("Set a topic config. May be repeated.", valueName: "name=value"))
    var config: [ConfigPair] = []
    @Option(
        help: ArgumentHelp("Reset a topic config to its default. May be repeated.", valueName: "name"))
    var deleteConfig: [String] = []
    @Option(name: .shortAndLong, help: "The new total number of partitions.") var partitions: Int32?
    @Option(name: .shortAndLong, help: "The new number of replicas per partition.") var replicationFactor: Int16?
    @OptionGroup(title: "With --replication-factor") var moves: MoveOptions

    func validate() throws {
        let changesMore = !config.isEmpty || !deleteConfig.isEmpty || partitions != nil
        if !changesMore, replicationFactor == nil {
            throw ValidationError("Nothing to change. Specify --config, --delete-config, --partitions or --replication-factor.")
        }
        if replicationFactor ?? 1 < 1 { throw ValidationError("--replication-factor must be at least 1.") }
        if moves.dryRun, changesMore { throw ValidationError("--dry-run works only with --replication-factor alone.") }
        if partitions != nil, replicationFactor != nil {
            throw ValidationError("Change --partitions and --replication-factor in separate commands.")
        }
    }

    func run() throws {
        let session = try AdminSession(connection)
        if !config.isEmpty || !deleteConfig.isEmpty {
            let changes: [(name: String, value: String?)] = config.map { ($0.name, $0.value) } + deleteConfig.map { ($0, nil) }
            ConfigAdvice.warnOfMissingUnits(in: config)
            let retention = try RetentionChange(of: name, changes, session)
            let request = AdminRequests.alterTopicConfigs(
                name, set: config.map { ($0.name, $0.value) }, delete: deleteConfig)
            let response = try session.call(request)
            for answer in response.responses { try check(answer.errorCode, answer.errorMessage) }
            for pair in config { print("\(name): \(pair.name)=\(pair.value)") }
            retention?.warn()
            if replicationFactor == nil { ConfigAdvice.warnOfMinimumISR(in: config, of: name, session) }
            if !deleteConfig.isEmpty { try reportDeletions(session) }
        }
        if let partitions {
            let response = try session.call(AdminRequests.createPartitions(name, count: partitions))
            for answer in response.results { try check(answer.errorCode, answer.errorMessage) }
            print("\(name): \(count(Int(partitions), "partition"))")
        }
        if let replicationFactor { try setReplicationFactor(to: Int(replicationFactor), session) }
    }

    private func setReplicationFactor(to factor: Int, _ session: AdminSession) throws {
        _ = try OffsetLookup(session).partitions(of: [name], numbers: [])
        let watch = try MoveWatch(.replicationFactor(topic: name, Int32(factor)), moves, session, connection)
        if moves.dryRun { return watch.printPlan() }
        try watch.run()
        print("\(name): replication factor \(factor)")
    }

    /// Like Kafka, the broker accepts the deletion of any name, so a typo needs a warning.
    private func reportDeletions(_ session: AdminSession) throws {
        let response = try session.call(AdminRequests.describeTopicConfigs([name]))
        let known = response.results.flatMap(\.configs).map(\.name)
        for key in deleteConfig {
            if known.isEmpty || known.contains(key) || ConfigCatalogue.topic.unlistedNames.contains(key) {
                print("\(name): \(key) reset to its default")
            } else {
                complain("warning: unknown topic config '\(key)'\(ConfigCatalogue.topic.suggestion(for: key))")
            }
        }
    }

    private func check(_ code: Int16, _ message: String?) throws {
        guard code != 0 else { return }
        throw Failure.failed(topicProblem(name, .of(code), ConfigAdvice.explain(message)))
    }
}
