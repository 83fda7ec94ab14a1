import ArgumentParser
import CommandSupport

struct BenchCapacity: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "capacity", abstract: "Find the highest rate that holds a latency target.",
        discussion: """
            Short trials start at --rate, or at 1000 records/s, and narrow the limit down to 5%. A longer run then \
            confirms it. Without --topic, every trial has a temporary topic.

            Examples:
              needletail bench capacity --p99 20ms --partitions 12 --report capacity.html
              needletail bench capacity --p99 50ms --end-to-end --like-client
              needletail bench compare --a k1:9092 --b k2:9092 -- capacity --p99 20ms
            """)

    @OptionGroup(title: "Search") var search: SearchOptions
    @Flag(help: "Add consumers, and apply the target to end-to-end latency.") var endToEnd: Bool = false
    @Option(help: "How long the confirming run measures.") var duration: TimeSpan = TimeSpan(
        milliseconds: 30_000)
    @Option(help: "How long each run lasts before it measures.") var warmup: TimeSpan = TimeSpan(
        milliseconds: 1000)
    @OptionGroup(title: "Cluster") var connection: ConnectionOptions
    @OptionGroup(title: "Topics") var topics: BenchTopics
    @OptionGroup(title: "Producing") var producing: BenchProducing
    @OptionGroup(title: "Consuming") var consuming: BenchConsuming
    @OptionGroup(title: "Report") var reporting: BenchReporting

    func validate() throws {
        if search.p99 == nil { throw ValidationError("Specify the latency target, such as --p99 20ms.") }
        if duration.milliseconds < search.trial.milliseconds {
            throw ValidationError("--duration must be at least --trial.")
        }
        if producing.acks == .none, !endToEnd {
            throw ValidationError("--acks 0 has no latency to hold. Add --end-to-end.")
        }
        if topics.deleteTopic, !topics.createTopic {
            throw ValidationError(
                "--delete-topic requires --create-topic, because the next trial needs the topic.")
        }
    }

    func run() throws {
        let phases = BenchRun.Phases(warmupMs: warmup.milliseconds, durationMs: duration.milliseconds)
        var workload = Workload(topics, producing, endToEnd ? consuming : nil, phases: phases)
        if topics.topic == nil {
            (workload.usesNewTopics, workload.topics.createTopic, workload.topics.deleteTopic) = (
                true, true, true
            )
        }
        var capacity = CapacitySearch(workload, search, connection, reporting)
        try capacity.run().report(reporting)
    }
}

struct SearchOptions: ParsableArguments {
    /// In milliseconds.
    @Option(
        help: ArgumentHelp(
            "Search for the highest rate whose p99 latency is at most this, such as 20ms.", valueName: "time"),
        transform: Self.milliseconds)
    var p99: Double?
    @Option(help: "How long each trial of a search measures.") var trial: TimeSpan = TimeSpan(
        milliseconds: 5000)
    @Option(help: "The highest rate to try, such as 50k or 100MB.") var maxRate: Rate?

    func validate() throws {
        if trial.milliseconds < 100 { throw ValidationError("--trial must be at least 100ms.") }
    }

    /// Unlike a `TimeSpan`, it keeps fractions of a millisecond, and does not take a bare number for seconds.
    private static func milliseconds(_ text: String) throws -> Double {
        let value =
            text.hasSuffix("ms")
            ? Double(text.dropLast(2)) : text.hasSuffix("s") ? Double(text.dropLast()).map { $0 * 1000 } : nil
        guard let value, value > 0, value <= 3_600_000 else {
            throw ValidationError("expected up to an hour in ms or s, such as 20ms")
        }
        return value
    }
}
