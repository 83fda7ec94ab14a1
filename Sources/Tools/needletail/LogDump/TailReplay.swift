import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Records
import Vocabulary

/// Produces a saved tail's records in order. It stores its position only after they are acknowledged, so an
/// interrupted run loses none. An invalid record is stored with the position, and later runs try it again.
final class TailReplay {
    /// Smaller than any sensible `max.message.bytes`.
    private static let batchBytes: Int = 16 << 10
    private static let pendingBytesMax: Int = 1 << 20

    private(set) var producedCount: Int = 0
    private(set) var invalidCount: Int = 0
    private let directory: SavedTailDirectory
    private let scan: SegmentScan
    private let target: TopicPartition
    private var positions: [String: Int64]

    init(
        _ directory: SavedTailDirectory, _ scan: SegmentScan, to target: TopicPartition,
        positions: [String: Int64]
    ) {
        (self.directory, self.scan, self.target, self.positions) = (directory, scan, target, positions)
    }

    /// After a demotion, a follower's tail can begin before the offset at which the clusters diverged.
    func hasRecords(before end: Int64) -> Bool {
        var isFound = false
        for outcome in [SegmentScan.Outcome.committed, .undecided] {
            _ = scan.forEachBatch(outcome) { isFound = isFound || $0.contains { $0.offset < end } }
        }
        return isFound
    }

    func skipRecords(before end: Int64) {
        for outcome in [SegmentScan.Outcome.committed, .undecided] {
            positions[key(outcome)] = max(end, positions[key(outcome)] ?? 0)
        }
    }

    /// How many records with that outcome no run has produced to the target yet.
    func pendingCount(_ outcome: SegmentScan.Outcome) -> Int {
        guard let start = positions[key(outcome)] else { return scan.recordCounts[outcome, default: 0] }
        var count = 0
        _ = scan.forEachBatch(outcome) { records in
            count += records.count { $0.offset >= start || positions[invalidKey($0.offset)] != nil }
        }
        return count
    }

    /// - Parameter time: replaces the records' timestamps.
    func produce(_ outcome: SegmentScan.Outcome, at time: Timestamp?, _ connection: ConnectionOptions) throws
    {
        // Fails before anything is produced if the position cannot be stored.
        try directory.write(positions: positions)
        let producer = try BlockingProducer(
            connection, clientID: "needletail-replay", batchBytes: Self.batchBytes)
        let start = positions[key(outcome)] ?? 0
        var (pending, pendingBytes) = ([SegmentScan.Record](), 0)
        func flush() throws {
            guard let last = pending.last else { return }
            let invalid = try send(pending, with: producer, connection)
            for record in pending where record.offset < start { positions[invalidKey(record.offset)] = nil }
            for record in invalid {
                let offset = pending[record.id].offset
                complain("error: the record at offset \(offset) \(record.reason(in: target.topic))")
                positions[invalidKey(offset)] = offset
            }
            (producedCount, invalidCount) = (
                producedCount + pending.count - invalid.count, invalidCount + invalid.count
            )
            (pending, pendingBytes) = ([], 0)
            positions[key(outcome)] = max(start, last.offset + 1)
            try directory.write(positions: positions)
            if producer.isInterrupted { throw ExitCode(130) }
        }
        let isUnchanged = try scan.forEachBatch(outcome) { records in
            for (offset, saved) in records where offset >= start || positions[invalidKey(offset)] != nil {
                var record = saved
                record.partition = target.partition
                if let time { record.timestamp = time }
                let size = Self.size(of: record)
                // A record that may be refused for its size travels alone, so that none overtakes it.
                if size > Self.batchBytes { try flush() }
                pending.append((offset, record))
                pendingBytes += size
                if size > Self.batchBytes || pendingBytes > Self.pendingBytesMax { try flush() }
            }
        }
        guard isUnchanged else {
            throw Failure.failed("\(directory.path) changed or became unreadable during the replay")
        }
        try flush()
    }

    private func send(
        _ records: [SegmentScan.Record], with producer: BlockingProducer, _ connection: ConnectionOptions
    ) throws -> [RefusedRecord] {
        do {
            var refused = try producer.sendOrExit(records.map(\.record), to: target.topic)
            if records.count == 1, refused.contains(where: \.isTooLarge) {
                // The original may have fitted because it was compressed.
                let compressing = try BlockingProducer(
                    connection, clientID: "needletail-replay", batchBytes: Self.batchBytes, codec: .gzip)
                refused = try compressing.sendOrExit(records.map(\.record), to: target.topic)
            }
            guard let first = refused.first(where: \.isTooLarge)?.id else { return refused }
            throw Failure.failed(
                "the record at offset \(records[first].offset) exceeds max.message.bytes of \(target.topic); "
                    + "raise it, and run the command again")
        } catch {
            complain(
                "the next run continues at offset \(records[0].offset), and may repeat up to "
                    + count(records.count, "record"))
            throw error
        }
    }

    private func invalidKey(_ offset: Int64) -> String { "\(target.topic)/invalid/\(offset)" }

    private func key(_ outcome: SegmentScan.Outcome) -> String {
        "\(target.topic)/\(outcome == .undecided ? "undecided" : "committed")"
    }

    /// An estimate, with room for the record's framing.
    private static func size(of record: RecordToSend) -> Int {
        let headerBytes = record.headers.reduce(0) { $0 + $1.keyBytes.count + ($1.value?.count ?? 0) + 8 }
        return (record.key?.count ?? 0) + (record.value?.count ?? 0) + headerBytes + 32
    }
}
