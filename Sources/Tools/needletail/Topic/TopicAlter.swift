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
            not moved, so a key may map to a different partition afterwards. A compacted topic with records needs \
            --yes for that, because a tombstone in the new partition never removes the value in the old one.

            Before a change of retention, the command says which records it deletes, and at a terminal asks for \
            confirmation. In a script, a --delete-config that deletes records needs --yes.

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
    @Flag(help: "Confirm a change that deletes records, or adds partitions to a compacted topic.") var yes: Bool = false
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
        let changes: RetentionPreview.Changes = config.map { ($0.name, $0.value) } + deleteConfig.map { ($0, nil) }
        ConfigAdvice.warnOfMissingUnits(in: config)
        try requireKnownDeletions(session)
        var partitions: Int32? = partitions
        if let count = partitions, try session.refresh(topics: [name]).partitions(of: name).count == count {
            print("\(name) already has \(CommandSupport.count(Int(count), "partition"))")
            partitions = nil
        }
        if let partitions { try checkGrowth(to: partitions, with: changes, session) }
        let watch: MoveWatch? = try replicationFactor.map { try planReplicationFactor(Int32($0), session) }
        if !changes.isEmpty {
            try RetentionChange(of: name, changes, session).confirm(isConfirmed: yes)
            let request = AdminRequests.alterTopicConfigs(
                name, set: config.map { ($0.name, $0.value) }, delete: deleteConfig)
            let response = try session.call(request)
            for answer in response.responses { try check(answer.errorCode, answer.errorMessage) }
            for pair in config { print("\(name): \(pair.name)=\(pair.value)") }
            for key in deleteConfig { print("\(name): \(key) reset to its default") }
            if replicationFactor == nil { ConfigAdvice.warnOfMinimumISR(in: config, of: name, session) }
        }
        if let partitions {
            let response = try session.call(AdminRequests.createPartitions(name, count: partitions))
            for answer in response.results { try check(answer.errorCode, answer.errorMessage) }
            print("\(name): \(count(Int(partitions), "partition"))")
        }
        guard let watch, let replicationFactor else { return }
        if moves.dryRun { return watch.printPlan() }
        try watch.run()
        print("\(name): replication factor \(replicationFactor)")
    }

    private func planReplicationFactor(_ factor: Int32, _ session: AdminSession) throws -> MoveWatch {
        _ = try OffsetLookup(session).partitions(of: [name], numbers: [])
        return try MoveWatch(.replicationFactor(topic: name, factor), moves, session, connection)
    }

    private func checkGrowth(to total: Int32, with changes: RetentionPreview.Changes, _ session: AdminSession) throws {
        let places: [TopicPartition] = try session.refresh(topics: [name]).partitions(of: name)
        let risk: String? = yes ? nil : try session.riskOfAddingPartitions(to: name, with: places, changing: changes)
        if risk == nil, changes.isEmpty { return }
        // A refused count must not leave the configs changed, or be confirmed in vain.
        var request: CreatePartitionsRequest = AdminRequests.createPartitions(name, count: total)
        request.validateOnly = true
        for result in try session.call(request).results { try check(result.errorCode, result.errorMessage) }
        guard let risk else { return }
        throw Failure.failed(
            "nothing was changed, because \(risk). Copy the records to a new topic with 'produce --format json "
                + "--ignore partition', or pass --yes")
    }

    /// Like Kafka, the broker accepts the deletion of any name, so a typo would look like a success.
    private func requireKnownDeletions(_ session: AdminSession) throws {
        if deleteConfig.isEmpty { return }
        let response = try session.call(AdminRequests.describeTopicConfigs([name]))
        let known = response.results.flatMap(\.configs).map(\.name)
        for key in deleteConfig where !known.isEmpty && !known.contains(key) && !ConfigCatalogue.topic.unlistedNames.contains(key) {
            throw Failure.failed("unknown topic config '\(key)'; nothing was changed\(ConfigCatalogue.topic.suggestion(for: key))")
        }
    }

    private func check(_ code: Int16, _ message: String?) throws {
        guard code != 0 else { return }
        throw Failure.failed(topicProblem(name, .of(code), ConfigAdvice.explain(message)))
    }
}
