package import Client
import Glibc
import Records
import Vocabulary

/// Reads the records of consecutive segment files, each with the outcome of its transaction.
package struct SegmentScan {
    package enum Outcome {
        /// Outside a transaction, or in one whose commit marker follows.
        case committed
        case aborted
        /// The files hold no marker for its transaction, or a corrupt part may hide one.
        case undecided
    }

    package typealias Record = (offset: Int64, record: RecordToSend)

    private enum Item {
        case batch(BatchHeader, TransactionMarker?, [Record])
        case corrupt(String)
        case endOfFile
        /// A file starts after the end of the one before. The missing offsets may have held a marker.
        case gap
    }

    package private(set) var problems: [String] = []
    package private(set) var controlBatchCount: Int = 0
    package private(set) var recordCounts: [Outcome: Int] = [:]
    package private(set) var oldestTimestamp: Int64?
    private let paths: [String]
    /// For each transactional batch that has a marker, by its base offset.
    private var outcomes: [Int64: Outcome] = [:]

    /// Verifies all files, and matches transactions with their markers.
    /// - Parameter byteCount: the total size that the files must have, if it is known.
    package init(_ paths: [String], byteCount: Int64?) {
        self.paths = paths
        let found = paths.reduce(Int64(0)) { total, path in
            var info = stat()
            return total + (stat(path, &info) == 0 ? Int64(info.st_size) : 0)
        }
        let isIncomplete = byteCount.map { $0 != found } ?? false
        var open: [Int64: [(baseOffset: Int64, recordCount: Int)]] = [:]
        var (dataCount, decidedCounts) = (0, [Outcome: Int]())
        Self.walk(paths) { item in
            switch item {
            case .corrupt(let problem):
                problems.append(problem)
                open = [:]
            case .endOfFile: if isIncomplete { open = [:] }
            case .gap: open = [:]
            case .batch(let header, let marker, _) where header.isControl:
                controlBatchCount += 1
                guard let marker else { return }
                let outcome: Outcome = marker.isCommit ? .committed : .aborted
                for batch in open.removeValue(forKey: header.producerID) ?? [] {
                    outcomes[batch.baseOffset] = outcome
                    decidedCounts[outcome, default: 0] += batch.recordCount
                }
            case .batch(let header, _, let records):
                dataCount += records.count
                for time in records.lazy.map(\.record.timestamp.milliseconds) where time >= 0 {
                    oldestTimestamp = min(oldestTimestamp ?? time, time)
                }
                if header.isTransactional {
                    open[header.producerID, default: []].append((header.baseOffset, records.count))
                } else {
                    decidedCounts[.committed, default: 0] += records.count
                }
            }
        }
        recordCounts = decidedCounts
        recordCounts[.undecided] = dataCount - decidedCounts.values.reduce(0, +)
        if isIncomplete, let byteCount {
            problems.append("the .log files have \(found) bytes, but \(byteCount) were saved")
        }
    }

    /// Passes on the records of each intact batch with that outcome, in order.
    /// - Returns: false if the files have changed since they were verified.
    package func forEachBatch(_ wanted: Outcome, _ body: ([Record]) throws -> Void) rethrows -> Bool {
        var recordCount = 0
        try Self.walk(paths) { item in
            guard case .batch(let header, _, let records) = item, !header.isControl,
                wanted == (header.isTransactional ? outcomes[header.baseOffset] ?? .undecided : .committed)
            else { return }
            recordCount += records.count
            try body(records)
        }
        return recordCount == recordCounts[wanted, default: 0]
    }

    private static func walk(_ paths: [String], _ body: (Item) throws -> Void) rethrows {
        var next: Int64 = 0
        for path in paths {
            guard let reader = SegmentReader(path) else {
                try body(.corrupt("\(path) cannot be read: \(describe(errno))"))
                continue
            }
            while true {
                let (place, isFirst) = ("\(path), position \(reader.position)", reader.position == 0)
                switch reader.next() {
                case .batch(let header, let bytes):
                    if isFirst, header.baseOffset > next { try body(.gap) }
                    let item = decode(header, bytes, notBefore: next, at: place)
                    if case .batch = item { next = header.nextOffset }
                    try body(item)
                    continue
                case .end: break
                case .zeros(let count): try body(.corrupt("\(place): the last \(count) bytes are zeros"))
                case .bad(let reason): try body(.corrupt("\(place): \(reason)"))
                }
                break
            }
            try body(.endOfFile)
        }
    }

    private static func decode(
        _ header: BatchHeader, _ bytes: [UInt8], notBefore next: Int64, at place: String
    ) -> Item {
        guard batchChecksumHolds(bytes.span.bytes, header: header) else {
            return .corrupt("\(place): checksum mismatch in the batch at offset \(header.baseOffset)")
        }
        // The checksum does not cover the base offset.
        guard header.baseOffset >= next, header.baseOffset < 1 << 62 else {
            return .corrupt("\(place): offset \(header.baseOffset) is out of order")
        }
        var records: [Record] = []
        let chunk = FetchedChunk(
            place: TopicPartition(topic: "", partition: 0), bytes: bytes, from: 0, before: nil,
            highWatermark: 0)
        do throws(RecordError) {
            try chunk.forEachRecord { record, payload in
                records.append((record.offset.value, RecordToSend(record, in: payload)))
                return true
            }
        } catch {
            return .corrupt("\(place): the batch at offset \(header.baseOffset) cannot be decoded: \(error)")
        }
        return .batch(header, TransactionMarker(bytes.span.bytes, header), records)
    }
}
