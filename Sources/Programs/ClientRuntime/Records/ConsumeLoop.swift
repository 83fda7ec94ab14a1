package import Client
package import Records
package import TLS
package import Vocabulary

/// Prints chunks as they come until all is read, the count is reached, the reader is gone, or someone interrupts.
package final class ConsumeLoop {
    package struct UnreadableChunk: Error {
        package let place: TopicPartition
        package let from: Offset
        package let cause: RecordError
    }

    package let driver: SocketDriver<ConsumerClient>
    package let topics: [String]
    /// Where partitions stop before their end.
    package var limits: [TopicPartition: Offset] = [:]
    private let format: RecordFormat
    private let decoder: (any RecordDecoder)?
    /// Printed as they are.
    package private(set) var undecoded: Int = 0
    package private(set) var decoderFailure: (any Error)?
    private let countMax: Int
    package private(set) var printed = 0
    package private(set) var output = Output()
    package private(set) var failures: [(place: TopicPartition, error: ClientError)] = []
    /// Behind the last record that was printed, and of those that somebody took.
    private var printedUpTo: [TopicPartition: Int64] = [:]
    /// Partitions that somebody was told of, since they cannot be read.
    private var troubled: Set<TopicPartition> = []
    package private(set) var positions: [TopicPartition: Int64] = [:]

    package init(_ client: ConsumerClient, tls: TLSContext?, topics: [String], format: RecordFormat, decoder: (any RecordDecoder)?, countMax: Int?) {
        driver = SocketDriver([client], tls: tls)
        self.topics = topics
        self.format = format
        self.decoder = decoder
        self.countMax = countMax ?? .max
    }

    package func unassign(_ place: TopicPartition) {
        failures += driver.with(0) { client, _ in
            client.unassign(place)
            return client.takeFailures()
        }
        failures.removeAll { $0.place == place }
        (positions[place], printedUpTo[place]) = (nil, nil)
    }

    /// Restores the position of a partition that is assigned again.
    package func resume(_ place: TopicPartition, at offset: Int64) { (positions[place], printedUpTo[place]) = (offset, offset) }

    package var view: ClusterView { driver.machines[0].cluster.view }

    package var isStopped: Bool { driver.isInterrupted || printed >= countMax || output.isClosed || decoderFailure != nil }
    package var isFinished: Bool { driver.machines[0].consumer.isFinished }

    /// Prints what is there, and waits for more until `limit`.
    package func poll(until limit: Instant) throws(UnreadableChunk) {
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
        for place in found.subtracting(troubled).sorted() { complain("\(place) has no leader, or its leader cannot read it or does not respond; retrying") }
        troubled = found
    }

    private static let troubleMs: Int64 = 3000
    private static let reportedRecordsMax: Int = 20

    /// Writes buffered output and collects the remaining failures.
    package func flush() {
        output.flush()
        failures += driver.with(0) { client, _ in client.takeFailures() }
    }

    /// Nil if the decoder has failed.
    private func decode(_ record: FetchedChunk.Record, of place: TopicPartition, _ payload: RawSpan) -> DecodedRecord? {
        guard let decoder else { return DecodedRecord() }
        do {
            let decoded = try payload.withUnsafeBytes { try decoder.decode(record.view, of: place.topic, in: $0) }
            if decoded.failures.isEmpty { return decoded }
            undecoded += 1
            for (field, reason) in decoded.failures where undecoded <= Self.reportedRecordsMax {
                complain("error: \(place) offset \(record.offset.value): cannot decode the \(field): \(reason)")
            }
            if undecoded == Self.reportedRecordsMax + 1 { complain("further errors are only counted") }
            return decoded
        } catch {
            decoderFailure = error
            return nil
        }
    }

    private func print(_ chunk: FetchedChunk) throws(UnreadableChunk) {
        do throws(RecordError) {
            try chunk.forEachRecord { record, payload in
                guard let decoded = decode(record, of: chunk.place, payload) else { return false }
                format.write(record, decoded, of: chunk.place, payload, &output)
                printed += 1
                printedUpTo[chunk.place] = record.offset.value + 1
                return printed < countMax && !output.isClosed
            }
            if !isStopped { printedUpTo[chunk.place] = chunk.next.value }
        } catch {
            output.flush()
            throw UnreadableChunk(place: chunk.place, from: chunk.from, cause: error)
        }
    }
}
