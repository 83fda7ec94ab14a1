import ArgumentParser
import Client
import ClientRuntime
import ClientSessions
import CommandSupport
import Records
import SchemaTool
import Vocabulary

/// `needletail produce`: lines of standard input become records.
struct ProduceCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "produce",
        abstract: "Send the lines of standard input as records.",
        discussion: """
            Each line is a value, or a key and a value with --key-separator. Keys are partitioned as by \
            Kafka's Java client and kafka-python. librdkafka (confluent-kafka, kcat) chooses the same \
            partitions only with partitioner=murmur2_random.

            With --format json, each line is an object as 'consume --format json' prints it. It needs value or \
            valueBase64, and may have key, keyBase64, headers, timestamp and partition. A record whose timestamp \
            is beyond the topic's retention is not sent. For a copy, first create the topic with the partitions, \
            the cleanup.policy and the retention of the original. The JSON of 'kcat -J' and 'rpk topic consume' is read too. \
            Records from another cluster are not sent if their schema id exists in this one.

            With --format csv, the first row names the columns, and each other row becomes a JSON object of strings.

            With --acks all, the producer is idempotent, so retries do not duplicate or reorder records. \
            Prints a summary to standard error, and exits with 1 if any record was not delivered.

            Examples:
              echo 'hello' | needletail produce greetings
              needletail produce orders --key-separator : --compression zstd < orders.txt
              needletail produce orders --header source=import --partition 0 < lines.txt
              needletail produce orders --format csv --key-field id --json-column total < orders.csv
              echo 'remind alice' | needletail produce emails --delay 2h
              needletail produce orders --value-subject orders-value < orders.jsonl
              needletail consume orders --format json | needletail produce orders-copy --format json
            """)

    static let clientID: String = "needletail-produce"

    @Argument(help: "The topic.") var topic: String
    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var input: ProduceInputOptions
    @OptionGroup(title: "Schema options") var encoding: EncodingOptions
    @Option(
        name: [.customShort("H"), .long],
        help: ArgumentHelp("Add a header to every record. May be repeated.", valueName: "name=value"))
    var header: [NameAndValue] = []
    @Option(help: "Make each record a task that a queue delivers this long after its line is read. Sets the header needletail.deliver-at.")
    var delay: TimeSpan?
    @Option(name: .shortAndLong, help: "Send all records to this partition instead of partitioning by key.")
    var partition: Int32?
    @Option(name: .shortAndLong, help: "Wait for all in-sync replicas (all), the leader (1) or no response (0).")
    var acks: Acks = .all
    @Option(name: [.customShort("z"), .long], help: "Compression codec.")
    var compression: Compression = .none
    @Option(help: ArgumentHelp("Maximum batch size.", valueName: "bytes")) var batchBytes =
        64 * 1024
    @Option(help: ArgumentHelp("How long a batch waits for more records.", valueName: "ms")) var lingerMs:
        Int64 = 5
    @Option(help: ArgumentHelp("How long to keep trying to deliver a record.", valueName: "ms"))
    var deliveryTimeout: Int64 = 120_000
    @Option(help: ArgumentHelp("Append the lines that were not delivered to this file.", valueName: "file"), completion: .file())
    var rejects: String?
    @Flag(name: .shortAndLong, help: "Do not print the summary on success.") var quiet = false

    func validate() throws {
        if batchBytes < 100 { throw ValidationError("--batch-bytes must be at least 100.") }
        if encoding.encodesKeys, !input.hasKeys {
            throw ValidationError("A schema for keys requires --key-separator, --key-field, --key or --format json.")
        }
        if rejects != nil, acks == .none { throw ValidationError("--rejects needs the broker's responses; use --acks 1 or all.") }
        if delay != nil, header.contains(where: { $0.name.utf8.elementsEqual(DeliverySchedule.header) }) {
            throw ValidationError("Give either --delay or the header needletail.deliver-at.")
        }
        if lingerMs < 0 { throw ValidationError("--linger-ms must not be negative.") }
    }

    func run() throws {
        var settings = Producer.Settings()
        settings.acks = acks.number
        settings.isIdempotent = acks == .all
        settings.codec = compression.codec
        settings.batchBytes = batchBytes
        settings.lingerMs = lingerMs
        settings.deliveryTimeoutMs = deliveryTimeout
        settings.seed = UInt64(truncatingIfNeeded: wallClock().milliseconds)
        var cluster = try connection.settings(clientID: Self.clientID)
        cluster.allowsTopicCreation = true
        cluster.confirmationTimeoutMs = deliveryTimeout
        try connection.target().allow(.change)
        let parser = try encoding.wrap(input.parser(encodesKeys: encoding.encodesKeys), topic: topic, connection)
        let copy: CopyCheck? = input.format == .json ? try CopyCheck(self) : nil
        let rejected: RejectedLines?
        do { rejected = try rejects.map(RejectedLines.init) } catch { throw Failure.failed(error.message) }
        let records = RecordInput(
            lines: input.lines, parser: parser,
            headers: header.map { .init(key: $0.name, value: Array($0.value.utf8)) }, partition: partition,
            delayMs: delay?.milliseconds, rejects: rejected)
        let loop = ProduceLoop(
            ProducerSession(cluster: cluster, settings), tls: try connection.config.load().kafkaTLS,
            topic: topic, input: records, explain: ProduceLoop.explain)
        try loop.run(isAcknowledged: acks != .none, quiet: quiet, copy: copy)
    }
}
