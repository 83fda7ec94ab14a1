import Client
package import ClientSessions
import Records
import Vocabulary

/// Prints a consumer's records. They count as processed once standard output has taken them.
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
    package private(set) var decoderFailure: (any Error)?
    package private(set) var output: Output = Output(waits: false)
    package private(set) var hasConfirmed: Bool = false
    private let format: RecordFormat
    private let decoder: (any RecordDecoder)?
    private let countMax: Int

    package init(format: RecordFormat, decoder: (any RecordDecoder)?, countMax: Int?) {
        (self.format, self.decoder, self.countMax) = (format, decoder, countMax ?? .max)
    }

    package var isStopped: Bool { printed >= countMax || output.isClosed || decoderFailure != nil }

    /// Waits for room in standard output.
    package private(set) var isBlocked: Bool = false

    /// - Returns: whether more records may be ready.
    package func print(from session: ConsumerSession) throws(SessionError) -> Bool {
        let limit = now().adding(milliseconds: Self.stepMs)
        while writePending(of: session), !isStopped {
            guard now() < limit else { return true }
            let room = output.room
            isBlocked = room == 0
            if isBlocked { break }
            let count = try session.read(atMost: min(Self.stepCount, countMax - printed), at: now()) {
                record, payload, place, _ in
                // A record that will not fit goes alone, so that those before it are confirmed.
                let size: Int =
                    (record.view.key?.count ?? 0) + (record.view.value?.count ?? 0) + Self.framingBytes
                guard output.pendingCount == 0 || output.pendingCount + size <= room,
                    let decoded = decode(record, of: place, payload)
                else {
                    return false
                }
                format.write(record, decoded, of: place, payload, &output)
                return true
            }
            if count == 0 { break }
            printed += count
        }
        return false
    }

    /// - Returns: whether all records that were read are printed.
    @discardableResult
    package func writePending(of session: ConsumerSession) -> Bool {
        if output.pendingCount == 0 { PendingWarnings.write() }
        // Output that moves shows that the application is not stuck.
        if output.writeWithoutWaiting() { session.endWait(at: now()) }
        isBlocked = output.pendingCount > 0
        if isBlocked || output.isClosed { return false }
        session.partitions.confirm()
        hasConfirmed = printed > 0
        return true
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
