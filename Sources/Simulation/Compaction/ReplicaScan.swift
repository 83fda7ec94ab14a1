import CommitLog
import Partitions
import Records
import Vocabulary

/// Consumes one replica at both isolation levels, through the read path that serves Fetch.
///
/// The log start offset, last stable offset and aborted transactions are the replica's own.
struct ReplicaScan {
    private struct Fetch {
        let batches: [StrictBatch]
        let aborted: [AbortedTransaction]
    }

    private let partition: Partition
    private let scratch: CodecScratch
    /// The committed batches that a follower would copy. Consumers are not sent all of the empty ones.
    private var segments: [[StrictBatch]] = []
    private(set) var contents: ReplicaContents
    /// The position of a consumer that has fetched all that it can.
    private(set) var finalPosition: Int64 = 0

    /// - Parameter fetchBytes: the size of `read_committed` fetches. Small ones begin inside transactions.
    init(_ partition: Partition, bounds: Partition.Bounds, fetchBytes: Int, scratch: CodecScratch)
        throws(Violation)
    {
        self.partition = partition
        self.scratch = scratch
        let start = bounds.startOffset.value
        contents = ReplicaContents(logEnd: partition.logEnd.value)
        contents.logStart = start
        contents.highWatermark = bounds.highWatermark.value
        contents.lastStableOffset = bounds.lastStableOffset.value
        segments = try storedBatches(bounds.reader)
        let uncommitted = try consume(.readUncommitted, fetchBytes: 1 << 20).flatMap(\.batches)
        finalPosition = uncommitted.last?.header.nextOffset ?? start
        contents.records = uncommitted.flatMap(\.records).filter { $0.offset >= start }
        do { try readCommitted(fetchBytes: fetchBytes) } catch {
            throw Violation(error.rule, "\(error.details); log: \(layout)")
        }
    }

    private mutating func readCommitted(fetchBytes: Int) throws(Violation) {
        let start = contents.logStart
        for fetch in try consume(.readCommitted, fetchBytes: fetchBytes) {
            var filter = AbortFilter(fetch.aborted)
            for batch in fetch.batches {
                if batch.marker?.isCommit == false { filter.passAbortMarker(batch.header) }
                guard !batch.records.isEmpty, try !filter.skips(batch.header) else { continue }
                for (offset, _) in batch.records where offset >= start { contents.committed.insert(offset) }
            }
        }
    }

    /// The first transactional batch, even an empty one, that no marker follows.
    /// A replica that copies this log would stop its last stable offset there.
    var firstUnterminatedBatch: Int64? {
        var open: [Int64: Int64] = [:]
        for batch in segments.joined() where batch.header.isTransactional {
            let producer = batch.header.producerID
            if batch.marker != nil { open[producer] = nil }
            if !batch.header.isControl, open[producer] == nil { open[producer] = batch.header.baseOffset }
        }
        return open.values.min()
    }

    /// Describes the first thing that compaction has yet to remove.
    func firstRemovable(keepsLastBatch: Bool) -> String? {
        let keptFrom = keepsLastBatch ? segments.last?.last?.header.baseOffset : nil
        var keys: Set<Int> = []
        for (offset, record) in contents.records {
            if !contents.committed.contains(offset) { return "an aborted record at \(offset)" }
            if record.isTombstone, offset < keptFrom ?? .max { return "a tombstone at \(offset)" }
            if !keys.insert(record.key).inserted { return "a second value of key \(record.key) at \(offset)" }
        }
        var hasBatches: [Int64: Bool] = [:]
        var lastOffsets: [Int64: Int64] = [:]
        for batch in segments.joined() { lastOffsets[batch.header.producerID] = batch.header.lastOffset }
        for batch in segments.joined() where batch.header.isTransactional {
            // A producer's last marker stays, for its epoch.
            if lastOffsets[batch.header.producerID] == batch.header.lastOffset { continue }
            // The first segment can hold batches below the log start offset.
            let isNeeded = hasBatches[batch.header.producerID] ?? (contents.logStart > 0)
            if batch.marker != nil, !isNeeded { return "a marker at \(batch.header.baseOffset)" }
            hasBatches[batch.header.producerID] = !batch.header.isControl
        }
        return nil
    }

    var events: Set<CompactionEvent> {
        let codecs: [Codec: CompactionEvent] = [
            .gzip: .gzip, .snappy: .snappy, .lz4: .lz4, .zstd: .zstd,
        ]
        var events: Set<CompactionEvent> = [partition.isLed ? .leaderRead : .followerRead]
        var openInSegment: [Int64: Int] = [:]
        for (index, segment) in segments.enumerated() {
            for batch in segment {
                let header = batch.header
                if let codec = codecs[header.codec] { events.insert(codec) }
                if header.recordCount == 0 { events.insert(.emptyBatch) }
                guard header.isTransactional else { continue }
                if openInSegment[header.producerID] ?? index < index {
                    events.insert(.transactionAcrossSegments)
                }
                openInSegment[header.producerID] = header.isControl ? nil : index
            }
        }
        if contents.lastStableOffset < contents.highWatermark { events.insert(.openTransaction) }
        let stableCount = contents.records.count { $0.offset < contents.lastStableOffset }
        if contents.committed.count < stableCount { events.insert(.abortedRecordFiltered) }
        return events
    }

    /// The batches by segment, for the message of a failed run.
    var layout: String {
        func describe(_ batch: StrictBatch) -> String {
            let header = batch.header
            let producer = header.isTransactional ? " by \(header.producerID):\(header.producerEpoch)" : ""
            let content =
                batch.marker.map { $0.isCommit ? " commit" : " abort" }
                ?? "-\(header.lastOffset) (\(header.recordCount))"
            return "\(header.baseOffset)\(content)\(producer)"
        }
        return segments.map { $0.map(describe).joined(separator: ", ") }.joined(separator: " | ")
    }

    private func storedBatches(_ reader: LogReader) throws(Violation) -> [[StrictBatch]] {
        var segments: [[StrictBatch]] = []
        var position = contents.logStart
        while position < contents.highWatermark {
            let bytes: [UInt8]
            do { bytes = try reader.batches(from: Offset(position), maxBytes: 1 << 20) } catch {
                throw Violation("an in-sync replica can be read", "\(error) at \(position)")
            }
            let batches = try StrictBatch.decodeAll(bytes, scratch: scratch)
            guard let next = batches.last?.header.nextOffset, next > position else { break }
            segments.append(batches.filter { $0.header.lastOffset < contents.highWatermark })
            position = next
        }
        return segments
    }

    private func consume(_ isolation: Partition.Isolation, fetchBytes: Int) throws(Violation) -> [Fetch] {
        var fetches: [Fetch] = []
        var position = contents.logStart
        while let fetch = try fetch(from: position, isolation, maxBytes: fetchBytes) {
            if fetch.batches.isEmpty {
                throw Violation("consumers make progress", "no whole batch at \(position)")
            }
            for batch in fetch.batches {
                let first = position == contents.logStart ? batch.header.lastOffset : batch.header.baseOffset
                guard first >= position else {
                    throw Violation(
                        "consumers make progress", "offset \(first) is returned at position \(position)")
                }
                position = batch.header.nextOffset
            }
            fetches.append(fetch)
        }
        return fetches
    }

    private func fetch(from offset: Int64, _ isolation: Partition.Isolation, maxBytes: Int) throws(Violation)
        -> Fetch?
    {
        let rule = "an in-sync replica can be read"
        var read = partition.read(
            from: Offset(offset), maxBytes: maxBytes, minOneBatch: true, isolation: isolation,
            currentEpoch: .unknown, followerWillDo: true)
        if let lookUp = read.lookUp {
            read.found(Result { () throws(LogError) in try lookUp.run(mayWait: true) })
        }
        guard read.error == .none else {
            throw Violation(rule, "\(read.error) at \(offset): \(read.message)")
        }
        guard let slice = read.slice else { return nil }
        let bytes: [UInt8]
        do {
            bytes = try slice.readBytes(from: partition.disk.disk)
        } catch {
            throw Violation(rule, "\(error) at \(offset)")
        }
        return Fetch(batches: try StrictBatch.decodeAll(bytes, scratch: scratch), aborted: read.aborted)
    }
}
