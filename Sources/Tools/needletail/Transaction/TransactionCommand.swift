import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import JSONValues
import Messages
import Vocabulary

/// `needletail transaction`: what producers have open, and what nobody will end any more.
struct TransactionCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "transaction",
        abstract: "List, describe and abort transactions.",
        discussion: """
            Examples:
              needletail transaction list
              needletail transaction describe payments-1
              needletail transaction list --hanging
              needletail transaction abort payments-1
            """,
        subcommands: [TransactionList.self, TransactionDescribe.self, TransactionAbort.self])
}

struct TransactionList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List transactional ids or hanging transactions.",
        discussion: """
            A hanging transaction is open in a partition but unknown to its coordinator. It never completes, \
            and blocks read_committed consumers. --hanging checks only producers that have been idle for \
            --silent-for minutes.

            Examples:
              needletail transaction list --state Ongoing --pattern 'payments-.*'
              needletail transaction list --hanging --topic orders
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(help: "Filter by state: Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit or CompleteAbort.") var state: [String] = []
    @Option(help: "Show only ids that match this regular expression.") var pattern: String?
    @Flag(help: "Search the partitions for hanging transactions.") var hanging = false
    @Option(help: "With --hanging, search only this topic. May be repeated.") var topic: [String] = []
    @Option(help: "With --hanging, the producer's minimum idle time in minutes.") var silentFor = 15
    @Flag(help: "Print one JSON object per line.") var json = false

    func validate() throws {
        if hanging, !state.isEmpty || pattern != nil { throw ValidationError("--state and --pattern cannot be used with --hanging.") }
        if !hanging, !topic.isEmpty { throw ValidationError("--topic requires --hanging.") }
    }

    func run() throws {
        let session = try TransactionSession(connection)
        if hanging {
            show(try session.hanging(in: topic.isEmpty ? nil : topic, silentForMs: Int64(silentFor) * 60_000))
            if session.unsearched.isEmpty { return }
            throw Failure.failed("partitions without a leader were not searched: \(abbreviated(session.unsearched)); run 'needletail cluster status'")
        }
        let found = try session.list(states: state, pattern: pattern)
        if json {
            for one in found {
                print(
                    JSON.object([
                        ("transactionalId", .string(one.id)), ("state", .string(one.state)), ("producerId", .int(one.producerID)),
                        ("coordinator", .int(Int64(one.coordinator.value))),
                    ]))
            }
        } else if found.isEmpty {
            complain(state.isEmpty && pattern == nil ? "no transactional ids found" : "no transactional ids match the filter")
        } else {
            printTable([["transactional id", "state", "producer id", "coordinator"]] + found.map { [$0.id, $0.state, "\($0.producerID)", "\($0.coordinator)"] })
        }
    }

    private func show(_ found: [HangingTransaction]) {
        if json {
            for one in found {
                print(
                    JSON.object([
                        ("topic", .string(one.place.topic)), ("partition", .int(Int64(one.place.partition))), ("startOffset", .int(one.startOffset)),
                        ("producerId", .int(one.producerID)), ("producerEpoch", .int(Int64(one.producerEpoch))), ("silentMs", .int(one.silentMs)),
                    ]))
            }
        } else if found.isEmpty {
            print("no hanging transactions found")
        } else {
            var rows = [["topic", "partition", "start offset", "producer id", "epoch", "silent for"]]
            rows += found.map {
                [$0.place.topic, "\($0.place.partition)", "\($0.startOffset)", "\($0.producerID)", "\($0.producerEpoch)", ageText($0.silentMs)]
            }
            printTable(rows)
            let (place, offset) = (found[0].place, found[0].startOffset)
            // The parser takes a separate value that begins with a dash for an option.
            let topic = place.topic.exact.hasPrefix("-") ? ["--topic=\(place.topic)"] : ["--topic", place.topic]
            let command = ["needletail", "transaction", "abort"] + topic + ["--partition", "\(place.partition)", "--start-offset", "\(offset)"]
            print(TerminalLine("abort one with: ") + TerminalLine(command: command))
        }
    }
}

struct TransactionDescribe: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "describe", abstract: "Show a transaction's state, producer and partitions.",
        discussion: """
            Example:
              needletail transaction describe payments-1
            """)

    @Argument(help: "Transactional ids.") var ids: [String]
    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Print one JSON object per line.") var json = false

    func run() throws {
        let session = try TransactionSession(connection)
        var failed = false
        for id in ids {
            let found = try session.describe(id)
            if found.errorCode != 0 {
                failed = true
                complain("error: \(transactionProblem(id, .of(found.errorCode)))")
                continue
            }
            let age = found.transactionStartTimeMs < 0 ? nil : max(0, wallClock().milliseconds - found.transactionStartTimeMs)
            if json {
                print(
                    JSON.object([
                        ("transactionalId", .string(id)), ("state", .string(found.transactionState)), ("producerId", .int(found.producerId)),
                        ("producerEpoch", .int(Int64(found.producerEpoch))), ("timeoutMs", .int(Int64(found.transactionTimeoutMs))),
                        ("ageMs", age.map(JSON.int) ?? .null),
                        ("partitions", .array(found.topics.flatMap { topic in
                            topic.partitions.map { .object([("topic", .string(topic.topic)), ("partition", .int(Int64($0)))]) }
                        })),
                    ]))
                continue
            }
            print("\(id)  \(found.transactionState)  producer \(found.producerId), epoch \(found.producerEpoch)  timeout \(ageText(Int64(found.transactionTimeoutMs)))")
            if let age { print("  started \(ageText(age)) ago") }
            for topic in found.topics { print("  \(topic.topic): \(topic.partitions.map(String.init).joined(separator: ", "))") }
        }
        if failed { throw ExitCode.failure }
    }
}

struct TransactionAbort: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "abort", abstract: "Abort an open or hanging transaction.",
        discussion: """
            With a transactional id, aborts its open transaction and fences the producer, which must then be \
            restarted. To abort a hanging transaction, pass the topic, partition and start offset that \
            'needletail transaction list --hanging' prints.

            Examples:
              needletail transaction abort payments-1
              needletail transaction abort --topic orders --partition 3 --start-offset 4711
            """)

    @Argument(help: "The transactional id.") var id: String?
    @OptionGroup var connection: ConnectionOptions
    @Option(help: "Topic of the hanging transaction.") var topic: String?
    @Option(help: "Partition of the hanging transaction.") var partition: Int32?
    @Option(help: "First offset of the hanging transaction.") var startOffset: Int64?

    func validate() throws {
        let place = [topic != nil, partition != nil, startOffset != nil]
        guard id == nil ? place.allSatisfy(\.self) : !place.contains(true) else {
            throw ValidationError("Specify either a transactional id, or --topic, --partition and --start-offset.")
        }
    }

    func run() throws {
        let session = try TransactionSession(connection)
        if let id {
            try session.abort(id)
            print("aborted the open transaction of \(id) and fenced its producer")
        } else {
            let place = TopicPartition(topic: topic!, partition: partition!)
            try session.abort(at: place, startOffset: startOffset!)
            print("aborted the transaction at offset \(startOffset!) of \(place)")
        }
    }
}
