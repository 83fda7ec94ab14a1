import Admin
import ArgumentParser
import Client
import ClientRuntime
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
            through outages, and reads added partitions and a re-created topic from their beginning.

            With --group, joins a consumer group and resumes from its committed offsets. --from and \
            --timestamp then apply only to partitions without one. An offset is committed after its record \
            is printed.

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
        if follow, until != nil { throw ValidationError("--until and --follow cannot be used together.") }
        if group == "" { throw ValidationError("--group must not be empty.") }
        if let count, count < 1 { throw ValidationError("--count must be at least 1.") }
    }

    func run() throws {
        var settings = Consumer.Settings()
        settings.readsCommitted = !uncommitted
        if !follow { settings.patienceMs = connection.requestTimeout }
        var cluster = try connection.settings(clientID: "needletail-consume")
        // Nothing else reveals added partitions.
        if follow { cluster.metadataAgeMaxMs = 2000 }
        let decoder = try decoding.decoder(of: topics, connection, follows: follow)
        let loop = ConsumeLoop(
            ConsumerClient(cluster: cluster, consumer: settings), tls: try connection.config.load().kafkaTLS,
            topics: Set(topics).sorted(), format: format, decoder: decoder, countMax: count)
        let places = try loop.topics.flatMap { try loop.places(partition, of: $0) }
        if case .offset(let offset) = until, offset >= 1_000_000_000_000 { complain("warning: --until \(offset) means an offset; for a time, use time:\(offset)") }
        if let until {
            let session = try AdminSession(connection)
            try session.refresh(topics: loop.topics)
            for log in try OffsetOperations(session).locate(until, in: places) { loop.limits[log.place] = Offset(log.offset) }
        }
        if let group {
            let groups = try GroupSession(connection, clientID: "needletail-consume")
            try GroupConsumption(loop, group: group, groups, from: start, follows: follow, timeoutMs: connection.requestTimeout).run()
        } else {
            try DirectConsumption(loop, partitions: partition, from: start, follows: follow).run(places)
        }
        if verbose { complain("\(loop.printed) records from \(loop.topics.joined(separator: ", "))") }
        try loop.reportDecoding()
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
