import ArgumentParser
import Client
import Records
import Vocabulary

/// Prints chunks as they come until all is read, the count is reached, the reader is gone, or someone interrupts.
final class ConsumeLoop {
    private let driver: SocketDriver<ConsumerClient>
    private let topic: String
    private let format: RecordFormat
    private let countMax: Int
    private(set) var printed = 0
    private var output = Output()
    private var failures: [(place: TopicPartition, error: ClientError)] = []
    /// Behind the last record that was printed, and of those that somebody took.
    private var printedUpTo: [Int32: Int64] = [:]
    /// Partitions that somebody was told of, since they cannot be read.
    private var troubled: Set<TopicPartition> = []
    private(set) var positions: [Int32: Int64] = [:]

    init(_ client: ConsumerClient, topic: String, format: RecordFormat, countMax: Int?) {
        driver = SocketDriver([client])
        self.topic = topic
        self.format = format
        self.countMax = countMax ?? .max
    }

    /// The partitions to read: those wanted, or all. Waits for the topic to be known.
    func places(_ wanted: [Int32]) throws -> [TopicPartition] {
        driver.with(0) { client, _ in client.follow([topic]) }
        let limit = now().adding(milliseconds: driver.machines[0].cluster.settings.requestTimeoutMs)
        var unknowns = 0
        var age = 0
        while true {
            let cluster = driver.machines[0].cluster
            if cluster.viewAge != age, let known = cluster.view.topics[topic] {
                age = cluster.viewAge
                if known.error == .none, !known.partitions.isEmpty {
                    return try select(wanted, known.partitions.count)
                }
                unknowns += 1
                // A topic just created may not be known everywhere yet; one that is unknown thrice is not there.
                if unknowns >= 3 || !known.error.isRetriable { throw missing(known.error) }
            }
            if let reason = cluster.unreachable {
                throw Failure.unavailable("\(reason); is the broker running?")
            }
            if driver.isInterrupted { throw ExitCode(130) }
            guard now() < limit else {
                throw Failure.unavailable("no response from the broker; is it running?")
            }
            driver.turn(until: limit)
        }
    }

    private func missing(_ error: ErrorCode) -> ExitCode {
        Failure.failed(topicProblem(topic, error, nil))
    }

    private func select(_ wanted: [Int32], _ partitions: Int) throws -> [TopicPartition] {
        if let bad = wanted.first(where: { $0 < 0 || $0 >= partitions }) {
            throw Failure.failed("topic \(topic) has no partition \(bad); valid partitions are 0 to \(partitions - 1)")
        }
        let numbers = wanted.isEmpty ? Array(0..<Int32(partitions)) : Set(wanted).sorted()
        return numbers.map { TopicPartition(topic: topic, partition: $0) }
    }

    func assign(_ place: TopicPartition, from start: ReadStart, until stop: ReadStop) {
        driver.with(0) { client, _ in client.assign(place, from: start, until: stop) }
    }

    func unassign(_ place: TopicPartition) {
        driver.with(0) { client, _ in client.unassign(place) }
        (positions[place.partition], printedUpTo[place.partition]) = (nil, nil)
    }

    var isStopped: Bool { driver.isInterrupted || printed >= countMax || output.isClosed }
    var isFinished: Bool { driver.machines[0].consumer.isFinished }

    /// Prints what is there, and waits for more until `limit`.
    func turn(until limit: Instant = .distantFuture) throws {
        let chunks = driver.with(0) { client, _ in client.takeChunks() }
        for chunk in chunks where !isStopped { try print(chunk) }
        output.flush()
        if !output.isClosed { positions = printedUpTo }
        failures += driver.with(0) { client, _ in client.takeFailures() }
        if !isFinished || limit != .distantFuture, !isStopped { driver.turn(until: limit) }
        sayTrouble()
    }

    private func sayTrouble() {
        let found = Set(driver.machines[0].consumer.troubled(forMs: Self.troubleMs, at: now()))
        for place in found.subtracting(troubled).sorted() { complain("\(place) has no leader, or its leader does not respond; retrying") }
        troubled = found
    }

    private static let troubleMs: Int64 = 3000

    func run() throws {
        while !isStopped {
            // What came with the end is still to be taken.
            let wasFinished = isFinished
            try turn()
            if wasFinished { break }
        }
        try finish()
    }

    func finish() throws {
        output.flush()
        failures += driver.with(0) { client, _ in client.takeFailures() }
        for (place, error) in failures { complain("error: \(place): \(explain(error))") }
        if let problem = output.problem { throw Failure.failed("cannot write to standard output: \(problem)") }
        if !failures.isEmpty { throw ExitCode.failure }
    }

    private func explain(_ error: ClientError) -> String {
        if case .broker(.offsetOutOfRange, _) = error {
            return "offset out of range; run 'needletail topic describe \(Escape.shellWord(topic))' to see the start and end offsets"
        }
        return "\(error)"
    }

    private func print(_ chunk: FetchedChunk) throws {
        do throws(RecordError) {
            try chunk.forEachRecord { record, payload in
                format.write(record, of: chunk.place, payload, &output)
                printed += 1
                printedUpTo[chunk.place.partition] = record.offset.value + 1
                return printed < countMax && !output.isClosed
            }
            if !isStopped { printedUpTo[chunk.place.partition] = chunk.next.value }
        } catch {
            output.flush()
            throw Failure.failed(
                "\(chunk.place): the records after offset \(chunk.from) cannot be read: \(error)")
        }
    }
}
