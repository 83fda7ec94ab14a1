package import Records
import Vocabulary

/// Where a consumer continues in a partition.
package struct ReadPosition: Equatable, Sendable {
    package var offset: Int64
    /// Of the record before the offset, or -1. It reveals a truncation (KIP-320).
    package var leaderEpoch: Int32

    package init(offset: Int64, leaderEpoch: Int32 = -1) {
        (self.offset, self.leaderEpoch) = (offset, leaderEpoch)
    }
}

/// Reads a chunk in steps. It holds one decompressed batch at a time, and skips markers and aborted transactions.
package final class RecordCursor {
    package let chunk: FetchedChunk
    /// Nil until something was read or skipped.
    package private(set) var position: ReadPosition?
    private let decompressedBytesMax: Int
    private let start: Int64
    private let end: Int64
    private var aborted: AbortedBatches
    /// The next batch with visible records, which starts at `batchAt`.
    private var header: BatchHeader?
    private var batchAt: Int = 0
    /// The chunk's bytes or the decompressed ones, and where that batch's unread records are in them.
    private var payload: [UInt8] = []
    private var payloadRange: Range<Int> = 0..<0
    private var recordAt: Int = 0
    private var recordsLeft: Int32 = 0
    /// What its records take from its header.
    private var base: (offset: Int64, timestamp: Int64, type: TimestampType, epoch: Int32) = (
        0, 0, .createTime, 0
    )

    package init(_ chunk: FetchedChunk, decompressedBytesMax: Int) {
        (self.chunk, self.decompressedBytesMax) = (chunk, decompressedBytesMax)
        (start, end, aborted) = (chunk.from.value, chunk.before?.value ?? .max, AbortedBatches(chunk.aborted))
    }

    package var isAtEnd: Bool { batchAt >= chunk.bytes.count }

    /// A call after an error throws it again.
    /// - Parameter body: returns false to leave its record for the next call.
    @_optimize(speed)
    package func read(atMost count: Int, _ body: (FetchedChunk.Record, RawSpan) throws(RecordError) -> Bool)
        throws(RecordError)
    {
        var wanted = count
        while true {
            if recordsLeft <= 0, try !advance(opensBatch: wanted > 0) { return }
            let bytes = payload
            let span = bytes.span.bytes.extracting(payloadRange)
            while recordsLeft > 0 {
                if wanted == 0 { return }
                var at = recordAt
                let view = try readRecord(span, &at)
                let offset = base.offset &+ Int64(view.offsetDelta)
                if offset >= end { break }
                if offset >= start {
                    let delta = if case .createTime = base.type { view.timestampDelta } else { Int64(0) }
                    let record = FetchedChunk.Record(
                        offset: Offset(offset), timestamp: Timestamp(milliseconds: base.timestamp &+ delta),
                        timestampType: base.type, leaderEpoch: base.epoch, view: view)
                    guard try body(record, span) else { return }
                    (position, wanted) = (
                        ReadPosition(offset: offset + 1, leaderEpoch: base.epoch), wanted - 1
                    )
                }
                (recordAt, recordsLeft) = (at, recordsLeft - 1)
            }
            closeBatch()
        }
    }

    /// - Returns: whether a batch is open.
    @inline(never)
    private func advance(opensBatch: Bool) throws(RecordError) -> Bool {
        guard let header = try findBatch(), opensBatch else { return false }
        try open(header)
        return true
    }

    @inline(never)
    private func closeBatch() {
        (recordsLeft, payload) = (0, [])
        if let header = header.take() { pass(header) }
    }

    private func findBatch() throws(RecordError) -> BatchHeader? {
        let bytes = chunk.bytes
        let span = bytes.span.bytes
        while header == nil, !isAtEnd {
            let found = try BatchHeader(span, at: batchAt)
            guard batchAt + found.sizeInBytes <= span.byteCount else { throw .truncated(at: span.byteCount) }
            let isHidden = aborted.contains(span.extracting(batchAt..<batchAt + found.sizeInBytes), found)
            if isHidden || found.isControl || found.nextOffset <= chunk.from.value {
                pass(found)
            } else {
                header = found
            }
        }
        return header
    }

    private func pass(_ header: BatchHeader) {
        batchAt = header.nextOffset >= end ? chunk.bytes.count : batchAt + header.sizeInBytes
        guard header.nextOffset > chunk.from.value else { return }
        position = ReadPosition(offset: min(header.nextOffset, end), leaderEpoch: header.partitionLeaderEpoch)
    }

    private func open(_ header: BatchHeader) throws(RecordError) {
        let bytes = chunk.bytes
        let batch = bytes.span.bytes.extracting(batchAt..<batchAt + header.sizeInBytes)
        guard batchChecksumHolds(batch, header: header) else {
            throw .badChecksum(
                stored: header.crc, computed: crc32c(batch.extracting(21..<header.sizeInBytes)))
        }
        payload =
            header.codec == .none
            ? bytes : try decompressedPayload(of: batch, header: header, limit: decompressedBytesMax)
        let range =
            header.codec == .none
            ? batchAt + BatchHeader.byteCount..<batchAt + header.sizeInBytes : payload.indices
        (payloadRange, recordAt, recordsLeft) = (range, 0, Int32(clamping: header.recordCount))
        let timestamp = header.timestampType == .createTime ? header.baseTimestamp : header.maxTimestamp
        base = (header.baseOffset, timestamp, header.timestampType, header.partitionLeaderEpoch)
    }
}
