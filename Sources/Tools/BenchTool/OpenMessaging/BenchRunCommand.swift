import ArgumentParser
import BenchLoad
import Client
import ClientRuntime
import CommandSupport
import ConfigSources
import JSONValues

struct BenchRunCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "run", abstract: "Run an OpenMessaging Benchmark (OMB) workload file.",
        discussion: """
            Creates new topics, runs the file's producers and consumer groups, and deletes the topics again. Options \
            take precedence over both files.

            Examples:
              needletail bench run workload.yaml --driver kafka.yaml --dry-run
              needletail bench run workload.yaml --time-scale 0.1 --rate-scale 0.1
              needletail bench run workload.yaml --omb-result result.json
              needletail bench run workload.yaml --p99 20ms --report capacity.html
            """)

    @Argument(help: ArgumentHelp("An OMB workload file.", valueName: "workload.yaml"), completion: .file())
    var file: String
    @Option(
        help: ArgumentHelp("An OMB driver file for Kafka.", valueName: "driver.yaml"), completion: .file())
    var driver: String?
    @Flag(help: "Print the plan, and do not connect.") var dryRun: Bool = false
    @Option(help: "Multiply the warm-up, the duration and the backlog by this.") var timeScale: Double = 1
    @Option(help: "Multiply the rate and the backlog by this.") var rateScale: Double = 1
    @Option(help: "Replaces the file's rate, such as 5000, 50k or 100MB.") var rate: Rate?
    @Option(help: "Replaces the file's duration.") var duration: TimeSpan?
    @Option(help: "Replaces the file's warm-up.") var warmup: TimeSpan?
    @Option(help: BenchTiming.drainHelp) var drain: TimeSpan = TimeSpan(
        milliseconds: BenchRun.Phases().drainMs)
    @Option(help: "Replaces the driver's replication factor.") var replicationFactor: Int16?
    @Option(help: ArgumentHelp("Set a property of the topics. May be repeated.", valueName: "name=value"))
    var topicConfig: [ConfigPair] = []
    @Option(help: "The start of the names of the topics and groups.") var topicPrefix: String = "bench"
    @Flag(help: "Keep the topics and groups afterwards. Several --generators always do.") var keepTopics:
        Bool = false
    @Option(help: ArgumentHelp("Also write the result in OMB's format.", valueName: "file")) var ombResult:
        String?
    @OptionGroup(title: "Cluster") var connection: ConnectionOptions
    @OptionGroup(title: "Search") var search: SearchOptions
    @OptionGroup(title: "Several machines") var generator: GeneratorOptions
    @OptionGroup(title: "Report") var reporting: BenchReporting

    func validate() throws {
        if ![timeScale, rateScale].allSatisfy({ $0 > 0 && $0 <= 1000 }) {
            throw ValidationError("--time-scale and --rate-scale must be above 0 and at most 1000.")
        }
        if ombResult != nil, generator.share.isPartial {
            throw ValidationError(
                "With --generators, pass --omb-result to 'bench report', which merges their results.")
        }
        try ReportFile.validate(
            json: reporting.json, ombResult: ombResult, page: reporting.report, inputs: [file, driver])
    }

    func run() throws {
        let (source, driver) = try readFiles()
        for line in source.unusedKeys + driver.unusedKeys { complain("warning: \(line)") }
        let searches = search.p99 != nil || source.rate == 0 && rate == nil
        var workload = try workload(source, driver, searches: searches)
        if let conflict = conflict(in: workload, searches: searches) { throw Failure.failed(conflict) }
        if dryRun {
            return try printPlan(driver.connection.described + workload.topics.described + workload.options)
        }
        workload.values = source.makeValues(for: workload.plan)
        var capacity = searches ? CapacitySearch(workload, search, driver.connection, reporting) : nil
        try (capacity?.run() ?? workload.run(driver.connection, reporting)).report(
            reporting, ombPath: ombResult)
    }

    private func readFiles() throws -> (OMBWorkload, OMBDriver) {
        do {
            return (try OMBWorkload(path: file), try OMBDriver(path: driver, connection: connection))
        } catch let problem as SettingsProblem {
            throw Failure.failed(problem.description)
        }
    }

    private func workload(_ source: OMBWorkload, _ driver: OMBDriver, searches: Bool) throws -> Workload {
        var topics = try BenchTopics.parse(["--create-topic"])
        (topics.topic, topics.topics, topics.partitions) = (
            topicPrefix, source.topics, Int32(source.partitions)
        )
        topics.replicationFactor = replicationFactor ?? driver.replicationFactor
        topics.topicConfig =
            driver.topicConfig.filter { !topicConfig.map(\.name).contains($0.name) } + topicConfig
        topics.deleteTopic = !keepTopics && !generator.share.isPartial

        var plan = ProducePlan()
        (plan.settings, plan.recordSize, plan.spreadsProducers) = (driver.producer, source.messageSize, true)
        plan.producerCount = source.topics * source.producersPerTopic
        plan.settings.bufferBytesMax =
            driver.bufferBytes ?? Workload.bufferBytes(producers: plan.producerCount / generator.generators)
        if source.keyDistributor != "NO_KEY" {
            (plan.keys, plan.keyLength) = (OMBWorkload.keyCount, OMBWorkload.keyLength)
        }
        plan.cyclesKeys = source.keyDistributor == "KEY_ROUND_ROBIN"
        let scaled = source.rate * rateScale
        let target = rate ?? (scaled > 0 && scaled < OMBWorkload.unlimitedRate ? .records(scaled) : nil)
        plan.recordsPerSecond = target?.recordsPerSecond(recordBytes: plan.bytesPerRecord)

        var groups = driver.groups
        (groups.subscriptions, groups.members) = (source.subscriptions, source.members)
        var workload = Workload(
            kind: "run", topics: topics, plan: plan, readers: .groups(groups),
            phases: phases(source, rate: plan.recordsPerSecond),
            share: generator.share, usesNewTopics: true)
        let options: JSON = [
            "name": .string(source.name), "driver": .string(driver.name),
            "replicationFactor": .of(topics.replicationFactor),
            "producers": .of(plan.producerCount), "producersPerTopic": .of(source.producersPerTopic),
            "rate": .of(searches ? "search" : target?.description), "recordSize": .of(source.messageSize),
            "payload": .string(source.payloadDescription), "keyDistributor": .string(source.keyDistributor),
            "acks": .string(driver.acks.rawValue), "idempotent": .bool(plan.settings.isIdempotent),
            "batchBytes": .of(plan.settings.batchBytes), "lingerMs": .int(plan.settings.lingerMs),
            "inFlight": .of(plan.settings.inFlightMax),
            "bufferBytes": .of(plan.settings.bufferBytesMax),
            "compression": .string(driver.compression.rawValue),
            "consumers": .of(workload.consumerCount), "subscriptionsPerTopic": .of(groups.subscriptions),
            "consumersPerSubscription": .of(groups.members),
            "groupProtocol": .string(groups.isClassic ? "classic" : "consumer"),
            "commit": .string(groups.commitsEachRead ? "after each fetch" : "every second"),
            "partitionBytes": .of(groups.fetch.partitionBytesMax),
            "backlogRecords": .of(workload.phases.backlog?.records ?? 0),
            "durationSeconds": .number(Double(workload.phases.durationMs ?? 0) / 1000),
        ]
        workload.options = options.members + workload.phases.described
        return workload
    }

    private func phases(_ source: OMBWorkload, rate: Double?) -> BenchRun.Phases {
        func scaled(_ milliseconds: Double) -> Int64 { Int64(min(1e12, milliseconds * timeScale).rounded()) }
        let durationMs = duration?.milliseconds ?? scaled(source.durationMs)
        var phases = BenchRun.Phases(
            warmupMs: warmup?.milliseconds ?? scaled(source.warmupMs), durationMs: durationMs,
            drainMs: drain.milliseconds)
        let records = min(
            1e15, source.backlogBytes * timeScale * rateScale / Double(max(1, source.messageSize))
        ).rounded(.up)
        if records > 0 { phases.backlog = BacklogPlan(records: Int(records), drainRatio: source.drainRatio) }
        // Intervals must divide OMB's periods of 10 s.
        let seconds = Double(durationMs) / 1000 + 2 * records / (rate ?? 100_000)
        phases.sampleMs = seconds <= 30 ? 100 : seconds <= 300 ? 1000 : 10_000
        return phases
    }

    private func conflict(in workload: Workload, searches: Bool) -> String? {
        let hasBacklog = workload.phases.backlog != nil
        if searches, hasBacklog {
            return "--p99 cannot be used with a backlog, which delays records on purpose"
        }
        if workload.share.startMs != nil, searches {
            return "a rate search cannot use --start-at or --generators; set a fixed --rate"
        }
        if workload.share.isPartial, hasBacklog {
            return "a backlog needs a single generator, which knows its size; remove --generators"
        }
        if workload.phases.durationMs == 0, !hasBacklog { return "the duration is 0; set --duration" }
        if workload.plan.settings.acks == 0,
            searches ? workload.consumerCount == 0 : workload.plan.recordsPerSecond == nil
        {
            return "acks=0 requires a fixed --rate, because no responses limit the send rate"
        }
        return nil
    }

    /// Writes no file, so that a dry run cannot replace a result.
    private func printPlan(_ plan: Described) throws {
        if reporting.json == "-" { return try BenchReporting.write(.object(plan), to: "-") }
        func text(_ value: JSON) -> String {
            value.string ?? value.array?.map(text).joined(separator: " ") ?? value.description
        }
        printTable(plan.map { [$0, $1 == .null ? "unlimited" : text($1)] })
    }
}
