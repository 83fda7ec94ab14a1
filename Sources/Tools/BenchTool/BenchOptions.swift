import ArgumentParser
import BenchLoad
import Client
import ClientRuntime
import CommandSupport
import Glibc
import JSONValues
import Vocabulary

/// What producers do.
struct BenchProducing: ParsableArguments {
    @Option(help: "Size of each record's value.") var recordSize = ByteSize(1024)
    @Option(help: "Number of producers, each with its own connections.") var producers = 1
    @Option(help: "The producers' acks setting.") var acks: Acks = .all
    @Flag(help: "Use idempotent producers.") var idempotent = false
    @Flag(
        help: """
            Imitate the defaults of Kafka's Java producer: idempotent, 16 KiB batches, one batch per \
            partition in each request.
            """)
    var likeClient = false
    @Option(help: "Batch size before compression. (default: 256KiB, or 16KiB with --like-client)") var batchBytes: ByteSize?
    @Option(
        help: ArgumentHelp("With --rate: how long a record waits for its batch to fill.", valueName: "ms"))
    var lingerMs: Int64 = 5
    @Option(help: "Maximum in-flight requests per producer and broker.") var inFlight = 5
    @Option(help: "Compression codec.") var compression: Compression = .none
    @Option(help: "Number of distinct keys, or 0 for records without a key.") var keys = 0
    @Option(help: "Record contents: random, zeros or compressible:FRACTION.") var payload: PayloadKind = .random
    @Option(
        help:
            "Total records or bytes per second, such as 5000, 50k or 100MB. (default: unlimited)"
    )
    var rate: Rate?

    func validate() throws {
        if producers < 1 || inFlight < 1 {
            throw ValidationError("--producers and --in-flight must be at least 1.")
        }
        if keys < 0 || lingerMs < 0 { throw ValidationError("--keys and --linger-ms must not be negative.") }
        if let batchBytes, batchBytes.bytes < 100 { throw ValidationError("--batch-bytes must be at least 100.") }
        if idempotent, acks != .all { throw ValidationError("--idempotent requires --acks all.") }
        if likeClient, acks != .all { throw ValidationError("--like-client requires --acks all.") }
        if acks == .none, rate == nil {
            throw ValidationError("--acks 0 requires --rate, because no responses limit the send rate.")
        }
    }

    var described: Described {
        [
            ("recordSize", .int(Int64(recordSize.bytes))), ("producers", .int(Int64(producers))),
            ("acks", .string(acks.rawValue)), ("idempotent", .bool(idempotent || likeClient)), ("likeClient", .bool(likeClient)),
            ("batchBytes", .int(Int64(bytesOfBatch))), ("lingerMs", .int(lingerMs)),
            ("inFlight", .int(Int64(inFlight))), ("compression", .string(compression.rawValue)),
            ("keys", .int(Int64(keys))), ("payload", .string(payload.description)),
            ("rate", rate.map { .string($0.description) } ?? .null),
        ]
    }

    private var bytesOfBatch: Int { batchBytes?.bytes ?? (likeClient ? 16 << 10 : 256 << 10) }

    var plan: ProducePlan {
        var plan = ProducePlan()
        (plan.payload, plan.recordSize, plan.keys, plan.producerCount) = (payload, recordSize.bytes, keys, producers)
        plan.settings.acks = acks.number
        plan.settings.isIdempotent = idempotent || likeClient
        plan.settings.batchBytes = bytesOfBatch
        plan.settings.lingerMs = lingerMs
        plan.settings.inFlightMax = inFlight
        plan.settings.codec = compression.codec
        plan.settings.bufferBytesMax = Workload.bufferBytes(producers: producers)
        plan.recordsPerSecond = rate?.recordsPerSecond(recordBytes: plan.bytesPerRecord)
        return plan
    }
}

/// What consumers do.
struct BenchConsuming: ParsableArguments {
    @Option(help: "Number of consumers. They split the partitions.") var consumers = 1
    @Option(help: "Maximum bytes per fetch.") var fetchBytes = ByteSize(8 << 20)
    @Option(help: "Maximum bytes per partition in a fetch.") var partitionBytes = ByteSize(1 << 20)
    @Option(help: "Minimum bytes that the broker waits for before it responds.") var fetchMinBytes: Int32 = 1
    @Option(help: ArgumentHelp("Maximum time to wait for --fetch-min-bytes.", valueName: "ms"))
    var fetchWaitMs: Int32 = 500
    @Flag(help: "Verify the checksum of every batch.") var verify = false

    func validate() throws {
        if consumers < 1 { throw ValidationError("--consumers must be at least 1.") }
    }

    func groupPlan(subscriptions: Int) -> GroupPlan {
        var plan = GroupPlan(subscriptions: subscriptions, members: consumers)
        plan.fetch.fetchBytesMax = Int32(clamping: fetchBytes.bytes)
        plan.fetch.partitionBytesMax = Int32(clamping: partitionBytes.bytes)
        (plan.fetch.minBytes, plan.fetch.maxWaitMs) = (fetchMinBytes, fetchWaitMs)
        return plan
    }

    var described: Described {
        [
            ("consumers", .int(Int64(consumers))), ("fetchBytes", .int(Int64(fetchBytes.bytes))),
            ("partitionBytes", .int(Int64(partitionBytes.bytes))),
            ("fetchMinBytes", .int(Int64(fetchMinBytes))),
            ("fetchWaitMs", .int(Int64(fetchWaitMs))), ("verify", .bool(verify)),
        ]
    }

    func loads(
        _ connection: ConnectionOptions, _ topics: [String], start: ReadStart, rewinds: Bool, share: GeneratorShare, meter: BenchMeter
    ) throws -> [any Load] {
        let view = try AdminSession(connection).refresh(topics: topics)
        let places = topics.flatMap { name in
            (view.topics[name]?.partitions ?? []).indices.map {
                TopicPartition(topic: name, partition: Int32($0))
            }
        }
        var plan = ConsumePlan()
        plan.fetchBytes = Int32(clamping: fetchBytes.bytes)
        plan.partitionBytes = Int32(clamping: partitionBytes.bytes)
        plan.minBytes = fetchMinBytes
        plan.maxWaitMs = fetchWaitMs
        plan.verifies = verify
        plan.rewinds = rewinds
        plan.startsAtEnd = start == .end
        let settings = try connection.settings(clientID: "needletail-bench")
        let count = min(consumers, max(1, places.count))
        // Further consumers read the same partitions again, and would report every record as repeated.
        if plan.startsAtEnd, count < consumers { complain("warning: only \(count) of the consumers have a partition; raise --partitions") }
        return share.indexes(of: plan.startsAtEnd ? count : consumers).map { index in
            let mine = places.enumerated().filter { $0.offset % count == index % count }.map(\.element)
            return ConsumeLoad(plan, places: mine, cluster: settings, meter: meter)
        }
    }
}

/// How long.
struct BenchTiming: ParsableArguments {
    @Option(help: "How long to measure, such as 2m. (default: 10s without --records; one pass for consume)") var duration: TimeSpan?
    @Option(help: "Stop after this many records.") var records: Int?
    @Option(help: "How long to run before measuring.") var warmup = TimeSpan(milliseconds: 0)
    @Option(help: BenchTiming.drainHelp) var drain = TimeSpan(milliseconds: BenchRun.Phases().drainMs)

    static let drainHelp: ArgumentHelp = "How long to wait for unfinished records after measuring."

    func validate() throws {
        if let records, records < 1 { throw ValidationError("--records must be at least 1.") }
    }

    /// - Parameter defaultMs: the duration without --duration and --records.
    func phases(defaultMs: Int64? = 10_000) -> BenchRun.Phases {
        BenchRun.Phases(
            warmupMs: warmup.milliseconds, durationMs: duration?.milliseconds ?? (records == nil ? defaultMs : nil), drainMs: drain.milliseconds)
    }
}

/// What is said of it.
struct BenchReporting: ParsableArguments {
    @Option(
        help: "Measure the CPU time and memory of this local broker process. May be repeated."
    )
    var brokerPid: [Int32] = []
    @Option(
        help: ArgumentHelp(
            "Write the result as JSON to this file. With -, print JSON instead of the table.",
            valueName: "file"))
    var json: String?
    @Option(help: ReportFile.help) var report: ReportFile?
    @Flag(
        inversion: .prefixedNo, help: "Show progress on standard error. (default: on for a terminal)")
    var progress: Bool?
    @Option(help: "A label for this run in the JSON result and the report.") var label: String?

    func validate() throws {
        try Self.requireWritable(json)
        try report?.validate(distinctFrom: [json])
    }

    /// Writes the JSON and the page. If one cannot be written, the other still is.
    func save(_ result: @autoclosure () -> JSON, hasFailed: Bool) throws {
        if json == nil, report == nil { return }
        let result = result()
        let saved = Result { if let json { try Self.write(result, to: json) } }
        try report?.write(result: result, hasFailed: hasFailed)
        try saved.get()
    }

    /// Fails before a run whose result could not be saved. It leaves an existing file as it is.
    static func requireWritable(_ path: String?, option: String = "--json") throws {
        guard let path, path != "-" else { return }
        var status = stat()
        var problem = stat(path, &status) == 0 ? 0 : errno
        if problem == 0 {
            problem = status.st_mode & S_IFMT == S_IFDIR ? EISDIR : access(path, W_OK) == 0 ? 0 : errno
        } else if problem == ENOENT, !path.isEmpty {
            let directory = path.lastIndex(of: "/").map { String(path[...$0]) } ?? "."
            problem = access(directory, W_OK | X_OK) == 0 ? 0 : errno
        }
        if problem != 0 { throw SystemError("cannot write \(path): \(describe(problem)); choose another file for \(option)") }
    }

    /// - Parameter path: a file, or - for standard output.
    static func write(_ result: JSON, to path: String) throws { try write(Array("\(result)\n".utf8), to: path) }

    static func write(_ bytes: [UInt8], to path: String) throws {
        if path == "-" {
            var output: Output = Output()
            output.append(verbatim: bytes)
            return output.flush()
        }
        let fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o644)
        guard fd >= 0 else { throw Failure.failed("cannot write \(path): \(describe(errno))") }
        defer { close(fd) }
        guard writeAll(fd, bytes) else { throw Failure.failed("cannot write \(path): \(describe(errno))") }
    }
}
