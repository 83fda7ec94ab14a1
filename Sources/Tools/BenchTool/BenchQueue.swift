import Admin
import ArgumentParser
import BenchLoad
import Client
import ClientRuntime
import CommandSupport
import Glibc
import JSONValues
import Vocabulary

struct BenchQueue: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "queue", abstract: "Measure a task queue: share consumers that accept every task.",
        discussion: """
            Produces the tasks, then measures a new share group until it has finished them. A task counts \
            once its accept is confirmed. Each worker has its own connections.

            With --delay, every task is scheduled for a random time within --spread, and latency is how \
            late it arrives. The broker's clock must agree with this machine's.

            Examples:
              needletail bench queue --temporary-topic --workers 16
              needletail bench queue --temporary-topic --workers 200 --max-records 1 --tasks 100000
              needletail bench queue --temporary-topic --tasks 1000000 --delay 20s --spread 60s
            """)

    enum AcquireMode: String, ExpressibleByArgument, CaseIterable {
        case recordLimit = "record_limit"
        case batchOptimized = "batch_optimized"
    }

    @OptionGroup(title: "Cluster") var connection: ConnectionOptions
    @OptionGroup(title: "Topics") var topics: BenchTopics
    @Option(help: "Number of tasks.") var tasks: Int = 1_000_000
    @Option(help: "Number of workers, each a member of the group.") var workers: Int = 1
    @Option(help: "Size of each task.") var recordSize: ByteSize = ByteSize(100)
    @Option(help: "Size of the producer's batches.") var batchBytes: ByteSize = ByteSize(16 << 10)
    @Option(help: "Tasks per fetch.") var maxRecords: Int = 500
    @Option(help: "With batch_optimized, Kafka may exceed --max-records.") var acquireMode: AcquireMode =
        .recordLimit
    @Option(help: "Schedule the tasks, starting this long after the command starts.") var delay: TimeSpan?
    @Option(help: "The period in which scheduled tasks become due.") var spread: TimeSpan = TimeSpan(
        milliseconds: 10_000)
    @Option(help: "Stop after this long, even if tasks remain.") var duration: TimeSpan?
    @Option(help: "How long to work before measuring.") var warmup: TimeSpan = TimeSpan(milliseconds: 0)
    @OptionGroup(title: "Report") var reporting: BenchReporting

    func validate() throws {
        if tasks < 1 || maxRecords < 1 {
            throw ValidationError("--tasks and --max-records must be at least 1.")
        }
        if !(1...1000).contains(workers) { throw ValidationError("--workers must be from 1 to 1000.") }
        if topics.topics != 1 { throw ValidationError("--topics must be 1.") }
        if !(8...1 << 26).contains(recordSize.bytes) {
            throw ValidationError("--record-size must be from 8 to 64MiB.")
        }
    }

    func run() throws {
        let topics = topics.temporaryTopic ? topics.unique(to: GeneratorShare().makeRunID()) : topics
        let topic = try topics.prepare(connection, replaces: !topics.temporaryTopic)[0]
        if topics.temporaryTopic { try connection.target().allowAdditions() }
        var isDeleted = false
        defer {
            if topics.temporaryTopic, !isDeleted, (try? topics.delete(AdminSession(connection))) == nil {
                complain("error: \(topics.deletionError)")
            }
        }
        let group = "needletail-bench-\(getpid())-\(wallClock().milliseconds)"
        try connection.target().allow(.change)
        let queues = try QueueSession(connection)
        let lookup = OffsetLookup(queues.session)
        let ends = try lookup.locate(.latest, in: try lookup.partitions(of: [topic], numbers: []))
        try queues.create(group, at: ends.map { ($0.place, $0.offset) })
        defer { deleteGroup(group) }

        let firstDueMs = delay.map { wallClock().milliseconds + $0.milliseconds }
        let dueMs = firstDueMs.map { $0...$0 + spread.milliseconds }
        try produce(to: topic, dueMs: dueMs)
        let phases = BenchRun.Phases(
            warmupMs: warmup.milliseconds, durationMs: duration?.milliseconds,
            sendIntervalMs: QueueProgress.stallMs + (delay.map { $0.milliseconds + spread.milliseconds } ?? 0)
        )
        let meter = BenchMeter(reportsReads: true)
        let run = try BenchRun(
            readers: try clients(group, topic, lastDueMs: dueMs?.upperBound, meter), meter: meter,
            phases: phases, connection, reporting)
        var result = try run.execute(
            kind: "queue", latencyKind: delay == nil ? "delivery to confirmed accept" : "due time to delivery"
        )
        isDeleted = true
        if topics.deleteTopic, (try? topics.delete(AdminSession(connection))) == nil {
            result.errors[topics.deletionError] = 1
        }
        if result.counts.records == 0, !result.hasFailed, !result.isInterrupted {
            throw Failure.failed(
                "no task was finished while measuring; raise --tasks or --duration, or lower --warmup")
        }
        result.options = try connection.described + topics.described + described + phases.described
        try result.report(reporting)
    }

    private func produce(to topic: String, dueMs: ClosedRange<Int64>?) throws {
        let producer = try BlockingProducer(
            connection, clientID: "needletail-bench", batchBytes: batchBytes.bytes)
        var source = QueueTasks(count: tasks, recordBytes: recordSize.bytes, dueMs: dueMs)
        while case let records = source.next(), !records.isEmpty {
            guard try producer.sendOrExit(records, to: topic).isEmpty else {
                throw Failure.failed("the tasks exceed the topic's max.message.bytes; lower --record-size")
            }
            if producer.isInterrupted { throw ExitCode(130) }
        }
        if let dueMs, wallClock().milliseconds > dueMs.lowerBound {
            throw Failure.failed("the first tasks were due before all were produced; raise --delay")
        }
    }

    private func clients(_ group: String, _ topic: String, lastDueMs: Int64?, _ meter: BenchMeter) throws
        -> [any Load]
    {
        let cluster = try connection.settings(clientID: "needletail-bench")
        let progress = QueueProgress(taskCount: tasks, lastDueMs: lastDueMs)
        return (0..<workers).map { _ in
            var settings = ShareClient.Settings(group: group, topic: topic)
            settings.limitsRecords = acquireMode == .recordLimit
            return QueueLoad(
                ShareClient(cluster: cluster, share: settings), recordsMax: maxRecords,
                recordBytes: recordSize.bytes, progress: progress, meter: meter)
        }
    }

    private func deleteGroup(_ group: String) {
        if (try? QueueSession(connection).deleteOwn(group)) != true {
            complain("warning: cannot delete the benchmark's group; run 'needletail group delete \(group)'")
        }
    }

    private var described: Described {
        [
            ("tasks", .int(Int64(tasks))), ("workers", .int(Int64(workers))),
            ("recordSize", .int(Int64(recordSize.bytes))), ("batchBytes", .int(Int64(batchBytes.bytes))),
            ("maxRecords", .int(Int64(maxRecords))), ("acquireMode", .string(acquireMode.rawValue)),
            ("delaySeconds", delay.map { .number(Double($0.milliseconds) / 1000) } ?? .null),
            ("spreadSeconds", delay == nil ? .null : .number(Double(spread.milliseconds) / 1000)),
        ]
    }
}
