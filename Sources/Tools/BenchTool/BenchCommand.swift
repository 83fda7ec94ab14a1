package import ArgumentParser
import BenchLoad
import Client
import CommandSupport
import JSONValues

/// `needletail bench`: load for any Kafka-compatible broker, and what it cost.
package struct BenchCommand: ParsableCommand {
    package init() {}

    package static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Measure a broker: throughput, latency, CPU and memory.",
        discussion: """
            With --rate, records follow a fixed schedule and latency is measured from each record's \
            scheduled time, which avoids coordinated omission. Without --rate, records are sent as fast as \
            the broker accepts them and latency is measured per request.

            Throughput counts key and value bytes. 1 MB is 10^6 bytes and 1 GB is 10^9 bytes.

            Examples:
              needletail bench produce --temporary-topic --batch-bytes 256KiB
              needletail bench consume --topic bench --duration 10s --broker-pid 4711
              needletail bench end-to-end --temporary-topic --rate 10k --json result.json
              needletail bench run workload.yaml --driver kafka.yaml
              needletail bench capacity --p99 20ms
              needletail bench queue --temporary-topic --workers 16
              needletail bench znode create --clients 16 --duration 10s
              needletail bench compare --a k1:9092 --b k2:9092 -- produce --temporary-topic
              needletail bench report before.json after.json --report report.html
              needletail bench disk /var/lib/needletail
            """,
        subcommands: [BenchProduce.self, BenchConsume.self, BenchEndToEnd.self, BenchRunCommand.self, BenchCapacity.self, BenchQueue.self, BenchZnode.self, BenchCompare.self, BenchReportCommand.self, BenchDisk.self])

    /// Whether `command` is a subcommand that takes measurements.
    package static func measures(_ command: any ParsableCommand) -> Bool {
        !(command is BenchReportCommand) && configuration.subcommands.contains { $0 == type(of: command) }
    }
}

struct BenchProduce: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "produce", abstract: "Measure produce throughput and latency.",
        discussion: """
            Examples:
              needletail bench produce --temporary-topic --partitions 6 --duration 10s
              needletail bench produce --temporary-topic --rate 50k --keys 1000
              needletail bench produce --compression zstd --payload compressible:0.7
              needletail bench produce --like-client --temporary-topic --partitions 30
              needletail bench produce --temporary-topic --report report.html
            """)

    @OptionGroup(title: "Cluster") var connection: ConnectionOptions
    @OptionGroup(title: "Topics") var topics: BenchTopics
    @OptionGroup(title: "Producing") var producing: BenchProducing
    @OptionGroup(title: "Run") var timing: BenchTiming
    @OptionGroup(title: "Report") var reporting: BenchReporting
    @OptionGroup(title: "Several machines") var generator: GeneratorOptions

    func run() throws {
        var workload = Workload(topics, producing, nil, phases: timing.phases())
        (workload.plan.recordCount, workload.share) = (timing.records, generator.share)
        try workload.run(connection, reporting).report(reporting)
    }
}

struct BenchConsume: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "consume", abstract: "Measure fetch throughput and latency.",
        discussion: """
            Reads every partition once. With --duration, rereads them until the time is up. Latency is \
            measured per Fetch request.

            Examples:
              needletail bench consume --topic bench
              needletail bench consume --consumers 2 --duration 20s --json -
            """)

    @OptionGroup(title: "Cluster") var connection: ConnectionOptions
    @OptionGroup(title: "Topics") var topics: BenchTopics
    @OptionGroup(title: "Consuming") var consuming: BenchConsuming
    @OptionGroup(title: "Run") var timing: BenchTiming
    @OptionGroup(title: "Report") var reporting: BenchReporting

    func validate() throws {
        if topics.temporaryTopic { throw ValidationError("A temporary topic has no records to read.") }
    }

    func run() throws {
        var topics = topics
        // This command deletes nothing, least of all the records that it is to read.
        topics.deleteTopic = false
        let names = try topics.prepare(connection, replaces: false)
        let (meter, phases) = (BenchMeter(reportsReads: true), timing.phases(defaultMs: nil))
        meter.readsLeft = timing.records ?? .max
        let loads = try consuming.loads(connection, names, start: .beginning, rewinds: timing.duration != nil, share: GeneratorShare(), meter: meter)
        var result = try BenchRun(readers: loads, meter: meter, phases: phases, connection, reporting).execute(kind: "consume", latencyKind: "fetch")
        result.options = try connection.described + topics.described + consuming.described + phases.described
        try result.report(reporting)
    }
}

struct BenchEndToEnd: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "end-to-end", abstract: "Measure latency from producer to consumer.",
        discussion: """
            Each record carries its scheduled send time and a number, so the consumers also find lost, repeated and reordered records.

            Examples:
              needletail bench end-to-end --temporary-topic --rate 1000 --linger-ms 0
              needletail bench end-to-end --temporary-topic --rate 50MB --consumers 2
            """)

    @OptionGroup(title: "Cluster") var connection: ConnectionOptions
    @OptionGroup(title: "Topics") var topics: BenchTopics
    @OptionGroup(title: "Producing") var producing: BenchProducing
    @OptionGroup(title: "Consuming") var consuming: BenchConsuming
    @OptionGroup(title: "Run") var timing: BenchTiming
    @OptionGroup(title: "Report") var reporting: BenchReporting
    @OptionGroup(title: "Several machines") var generator: GeneratorOptions
    @Option(help: "Read with this many consumer groups of --consumers members. Each group reads every record.") var groups: Int?

    func validate() throws {
        if let groups, !(1...1000).contains(groups) { throw ValidationError("--groups must be between 1 and 1000.") }
        if groups != nil, !topics.temporaryTopic {
            throw ValidationError("--groups needs --temporary-topic, so that the groups and their records are new.")
        }
        if groups != nil, consuming.verify { throw ValidationError("Consumer groups always verify checksums; leave out --verify.") }
    }

    func run() throws {
        var workload = Workload(topics, producing, consuming, phases: timing.phases())
        if let groups {
            workload.readers = .groups(consuming.groupPlan(subscriptions: groups))
            workload.options.append(("groups", .int(Int64(groups))))
        }
        (workload.plan.recordCount, workload.share) = (timing.records, generator.share)
        try workload.run(connection, reporting).report(reporting)
    }
}
