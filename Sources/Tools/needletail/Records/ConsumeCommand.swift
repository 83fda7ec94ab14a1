import Admin
import ArgumentParser
import Client
import ClientRuntime
import ClientSessions
import CommandSupport
import SchemaTool
import Vocabulary

/// `needletail consume`: records to standard output.
struct ConsumeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "consume",
        abstract: "Print a topic's records.",
        discussion: """
            Stops at the end offsets that it finds at startup. With --follow, waits for new records, also \
            through outages, and reads added partitions and a re-created topic from their beginning. Exits \
            with 1 if an open transaction keeps it from those offsets, or if records were deleted before it read them.

            With --group, joins a consumer group and resumes from its committed offsets. --from and \
            --timestamp then apply only to partitions without one. An offset is committed after its record \
            is printed, and has left the pipe if there is one. A member whose output takes nothing for 5 minutes \
            leaves the group until it does.

            --format is 'value', 'key-value' (tab-separated), 'json' (one object per line, with keyBase64 \
            and valueBase64 for data that is not UTF-8) or a template. A template may contain %t topic, %p \
            partition, %o offset, %k key, %v value, %T timestamp in ms, %h headers, %K key size and %V value \
            size (-1 for null), %%, \\n, \\t and \\0.

            With --decode, a key or value that cannot be decoded is printed unchanged and reported on standard \
            error, and the command exits with 1.

            On a terminal, control characters other than newline and tab are escaped. A pipe or a file gets the exact bytes.

            Examples:
              needletail consume orders
              needletail consume orders --from end --follow
              needletail consume orders payments --from ago:2h --until ago:1h
              needletail consume orders --key alice
              needletail consume orders --decode value
              needletail consume tasks --group workers --follow
              needletail consume orders --partition 0 --from 1000 --count 10 --format json
              needletail consume orders --timestamp 1767225600000 --format '%p/%o %k: %v\\n'
            """)

    @Argument(help: ArgumentHelp("One or more topics.", valueName: "topic")) var topics: [String]
    @OptionGroup var connection: ConnectionOptions
    @Option(
        parsing: .unconditional, help: """
            Where to start: beginning (the default), end, an offset, 'ago:90m' or an ISO 8601 time such as \
            '2026-01-01T12:00+01:00' (UTC without the offset). A negative offset counts back from the end of \
            each partition, including transaction markers.
            """, transform: From.init(argument:))
    var from: From?
    @Option(help: ArgumentHelp("Start at this Unix time in milliseconds, or ISO 8601 time.", valueName: "time"), transform: PastTime.parse)
    var timestamp: Int64?
    @Option(
        help: ArgumentHelp("Stop each partition before this offset, or before its first record of this time or later.", valueName: "position"),
        transform: LogPosition.init(argument:))
    var until: LogPosition?
    @Option(name: .shortAndLong, help: "Read only this partition. May be repeated.") var partition: [Int32] = []
    @Option(help: ArgumentHelp("Print only the records with this key. With --decode key, it is compared with the JSON.", valueName: "text")) var key: String?
    @Option(name: .shortAndLong, help: ArgumentHelp("Join this consumer group.", valueName: "name")) var group: String?
    @Flag(name: [.customShort("F"), .long], help: "Wait for new records until interrupted.")
    var follow = false
    @Option(name: .shortAndLong, help: "Stop after this many records.") var count: Int?
    @Option(name: .shortAndLong, help: ArgumentHelp("Output format or template.", valueName: "format"))
    var format: RecordFormat = .valueOnly
    @OptionGroup(title: "Schema options") var decoding: DecodingOptions
    @Flag(help: "Include records of open and aborted transactions (read_uncommitted).") var uncommitted = false
    @Flag(name: .shortAndLong, help: "Print the record count to standard error.") var verbose = false

    enum From {
        case beginning, end, offset(Int64), time(Int64)

        init(argument: String) throws {
            switch argument {
            case "beginning": self = .beginning
            case "end": self = .end
            default:
                if let time = try PastTime(argument: argument) {
                    self = .time(time.milliseconds)
                } else if let number = Int64(argument) {
                    self = .offset(number)
                } else {
                    throw ValidationError("expected beginning, end, an offset, an ISO 8601 time, time:MS or ago:AGE")
                }
            }
        }
    }

    func validate() throws {
        if from != nil, timestamp != nil {
            throw ValidationError("--from and --timestamp cannot be used together.")
        }
        if group != nil, !partition.isEmpty { throw ValidationError("--group and --partition cannot be used together.") }
        if group != nil, key != nil { throw ValidationError("--key cannot be used with --group, which would commit the other records unread.") }
        if follow, until != nil { throw ValidationError("--until and --follow cannot be used together.") }
        if group == "" { throw ValidationError("--group must not be empty.") }
        if let count, count < 1 { throw ValidationError("--count must be at least 1.") }
    }

    func run() throws {
        let decoder = try decoding.decoder(of: topics, connection, follows: follow)
        let names = Set(topics).sorted()
        let (places, limits, transactions) = try locate(names)
        var settings = ConsumerSettings(topics: group != nil || follow && partition.isEmpty ? names : [])
        (settings.start, settings.continuesAfterDeletedRecords) = (start, follow || group != nil)
        (settings.fetch.readsCommitted, settings.fetch.prefetchBytesMax) = (!uncommitted, 8 << 20)
        if !follow { (settings.ends, settings.fetch.patienceMs) = (limits, connection.requestTimeout) }
        settings.group = group.map { ConsumerSettings.Group(name: $0, memberID: "needletail-\(UInt64.random(in: 0 ... .max))") }
        settings.group?.processingTimeoutMs = Self.processingTimeoutMs
        if settings.start != .end { settings.group?.commitsStart = false }
        var cluster = try connection.settings(clientID: Self.clientID)
        // Nothing else reveals added partitions.
        if follow { cluster.metadataAgeMaxMs = 2000 }
        let session = ConsumerSession(cluster: cluster, settings, at: now())
        if settings.topics.isEmpty { session.assign(Set(places)) }
        // An offset from the command line that never was in range is an error.
        if case .offset = start, group == nil { for place in places { session.partitions.seek(place, to: start) } }
        let printer = RecordPrinter(format: format, decoder: decoder, key: key, countMax: count, commits: group != nil)
        try Consumption(session, tls: try connection.config.load().kafkaTLS, printer, self, transactions).run()
        if verbose { complain("\(printer.printed) records from \(names.joined(separator: ", "))") }
        if printer.printed == 0, printer.sawEncodedKey { complain("no key matched; if the keys have a schema, add --decode key") }
        // Last, so that a group has committed the records that were printed.
        if let failure = printer.decoderFailure { throw failure }
        if printer.undecoded > 0 { throw Failure.failed("\(CommandSupport.count(printer.undecoded, "record")) could not be decoded") }
    }

    static let processingTimeoutMs: Int32 = 300_000
    private static let clientID: String = "needletail-consume"

    /// The partitions to read, where `--until` stops them, and what may stop them earlier.
    private func locate(_ names: [String]) throws -> (
        places: [TopicPartition], limits: [TopicPartition: Offset], transactions: OpenTransactions?
    ) {
        let session = try AdminSession(connection, clientID: Self.clientID, acceptsStaleMetadata: false)
        // A topic that was just created may not be known everywhere yet.
        for attempt in 1... {
            let view = try session.refresh(topics: names)
            guard let name = names.first(where: { view.partitions(of: $0).isEmpty }) else { break }
            let code = view.topics[name]?.error ?? .unknownTopicOrPartition
            if attempt == 3 || !code.isRetriable { throw Failure.failed(topicProblem(name, code, nil)) }
        }
        let places = try names.flatMap { try partitions(of: $0, in: session.view) }
        if case .offset(let offset) = until, offset >= 1_000_000_000_000 { complain("warning: --until \(offset) means an offset; for a time, use time:\(offset)") }
        let logs = try until.map { try OffsetOperations(session).locate($0, in: places) } ?? []
        let limits: [TopicPartition: Offset] = logs.reduce(into: [:]) { $0[$1.place] = Offset($1.offset) }
        let stopsAtTransactions: Bool = !follow && !uncommitted && (start != .end || group != nil)
        return (places, limits, stopsAtTransactions ? try OpenTransactions(in: places, before: limits, session) : nil)
    }

    func partitions(of topic: String, in view: ClusterView) throws -> [TopicPartition] {
        let all = view.partitions(of: topic)
        if let bad = partition.first(where: { !all.indices.contains(Int($0)) }) {
            throw Failure.failed("topic \(topic) has no partition \(bad); valid partitions are 0 to \(all.count - 1)")
        }
        return all.filter { partition.isEmpty || partition.contains($0.partition) }
    }

    private var start: ReadStart {
        if let timestamp { return .timestamp(Timestamp(milliseconds: timestamp)) }
        switch from ?? .beginning {
        case .beginning: return .beginning
        case .end: return .end
        case .time(let milliseconds): return .timestamp(Timestamp(milliseconds: milliseconds))
        case .offset(let number) where number >= 0: return .offset(Offset(number))
        case .offset(let number): return .beforeEnd(-max(number, -.max))
        }
    }
}
