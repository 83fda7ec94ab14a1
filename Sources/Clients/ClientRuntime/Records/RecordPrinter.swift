import Client
package import ClientSessions
import Records
package import Vocabulary

/// Prints a consumer's records. They count as processed once standard output has taken them, or for a group
/// and a pipe, once its reader has.
///
/// It reads only as many as standard output has room for, so a slow reader delays no heartbeat, commit or rebalance.
package final class RecordPrinter {
    private static let reportedRecordsMax: Int = 20
    /// Heartbeats and commits get their turn between so many records.
    private static let stepCount: Int = 1000
    /// What a format adds to a record, roughly.
    private static let framingBytes: Int = 200
    private static let stepMs: Int64 = 100

    package private(set) var printed: Int = 0
    /// Printed as they are.
    package private(set) var undecoded: Int = 0
    /// A key that did not match begins like one with a schema id, and was not decoded.
    package private(set) var sawEncodedKey: Bool = false
    package private(set) var decoderFailure: (any Error)?
    package private(set) var output: Output = Output(waits: false)
    private let format: RecordFormat
    private let decoder: (any RecordDecoder)?
    private let countMax: Int
    private let key: String?
    private let piped: PipedRecords?

    /// - Parameter key: only the records with it are printed.
    package init(
        format: RecordFormat, decoder: (any RecordDecoder)?, key: String?, countMax: Int?, commits: Bool
    ) {
        self.key = key
        piped = commits && Output().isPipe ? PipedRecords() : nil
        (self.format, self.decoder, self.countMax) = (format, decoder, countMax ?? .max)
    }

    package var isStopped: Bool { printed >= countMax || output.isClosed || decoderFailure != nil }

    /// Waits for room in standard output.
    package private(set) var isBlocked: Bool = false

    /// Waits for the reader to empty the pipe.
    package var isPaused: Bool { piped?.pausesPrinting == true && output.pendingCount == 0 }

    /// The records that were read and have not left the pipe, so that they must not be committed.
    package var unreadCount: Int { piped?.unreadCount ?? 0 }
    /// When to look again whether they have.
    package var nextPoll: Instant { piped?.nextPoll ?? .distantFuture }
    package var readerMovedAt: Instant { piped?.movedAt ?? now() }

    /// Commits what has left the pipe, for a command that ends before it is empty.
    package func commitTaken(in session: ConsumerSession) { piped?.commitTaken(session) }

    /// - Returns: whether more records may be ready.
    package func print(from session: ConsumerSession) throws(SessionError) -> Bool {
        let limit = now().adding(milliseconds: Self.stepMs)
        while writePending(of: session), !isStopped, !isPaused {
            guard now() < limit else { return true }
            let room = output.room
            isBlocked = room == 0
            if isBlocked { break }
            let count = try session.read(
                atMost: key == nil ? min(Self.stepCount, countMax - printed) : Self.stepCount, at: now()
            ) {
                record, payload, place, serial in
                if printed >= countMax { return false }
                if let key, !has(key, record, of: place, payload) { return decoderFailure == nil }
                // A record that will not fit goes alone, so that those before it are confirmed.
                let size: Int =
                    (record.view.key?.count ?? 0) + (record.view.value?.count ?? 0) + Self.framingBytes
                guard output.pendingCount == 0 || output.pendingCount + size <= room,
                    let decoded = decode(record, of: place, payload)
                else {
                    return false
                }
                format.write(record, decoded, of: place, payload, &output)
                piped?.add(record, of: place, serial: serial, endingAt: output.position)
                printed += 1
                return true
            }
            if count == 0 { break }
        }
        return false
    }

    /// - Returns: whether all records that were read are printed.
    @discardableResult
    package func writePending(of session: ConsumerSession) -> Bool {
        if output.pendingCount == 0 { PendingWarnings.write() }
        // Output that moves shows that the application is not stuck.
        if output.writeWithoutWaiting() { session.endWait(at: now()) }
        if let piped {
            let taken: Int = output.takenPosition()
            piped.advance(to: taken, hasReader: !output.isClosed, isLast: printed >= countMax, session)
        }
        isBlocked = output.pendingCount > 0 && !output.isClosed
        if isBlocked || output.isClosed { return false }
        if piped == nil { session.partitions.confirm() }
        return true
    }

    /// A decoded key matches as JSON, and a decoded string also without its quotes.
    private func has(
        _ key: String, _ record: FetchedChunk.Record, of place: TopicPartition, _ payload: RawSpan
    ) -> Bool {
        guard let range = record.view.key else { return false }
        return payload.withUnsafeBytes { bytes in
            if range.count == key.utf8.count, bytes[range].elementsEqual(key.utf8) { return true }
            do {
                guard let text = try decoder?.key(of: record.view, of: place.topic, in: bytes) else {
                    if range.count > 5, bytes[range.lowerBound] <= 1 { sawEncodedKey = true }
                    return false
                }
                return text.exact == key.exact || text.exact == Escape.json(key).exact
            } catch {
                decoderFailure = error
                return false
            }
        }
    }

    /// Nil if the decoder has failed.
    private func decode(_ record: FetchedChunk.Record, of place: TopicPartition, _ payload: RawSpan)
        -> DecodedRecord?
    {
        guard let decoder else { return DecodedRecord() }
        do {
            let decoded = try payload.withUnsafeBytes {
                try decoder.decode(record.view, of: place.topic, in: $0)
            }
            if decoded.failures.isEmpty { return decoded }
            undecoded += 1
            for (field, reason) in decoded.failures where undecoded <= Self.reportedRecordsMax {
                complain(
                    "error: \(place) offset \(record.offset.value): cannot decode the \(field): \(reason)")
            }
            if undecoded == Self.reportedRecordsMax + 1 { complain("further errors are only counted") }
            return decoded
        } catch {
            decoderFailure = error
            return nil
        }
    }
}
