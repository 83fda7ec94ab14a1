import Vocabulary

extension BatchHeader {
    /// In the leader epoch field of a produced batch, this asks the broker to keep the batch's offsets. Producers
    /// send -1 or 0 there. The field is outside the checksum, and the broker overwrites it.
    package static let mirroredEpoch: Int32 = Int32(bitPattern: 0x8D49_5252)

    package var isMirrored: Bool { partitionLeaderEpoch == Self.mirroredEpoch }
}

/// Consecutive batches for a mirror topic, which cover every offset from `start` to `end`.
///
/// Offsets without a record extend the preceding batch, as after compaction, or get an empty batch. The batches have
/// no producer id: the ids of another cluster would collide with those that this one assigns.
package struct MirrorRun: Sendable {
    /// A segment covers at most 2^31 offsets, so this limits the segments that one request creates.
    package static let spanMax: Int64 = 1 << 35
    private static let batchSpanMax: Int64 = Int64(Int32.max)
    static let payloadBytesMax: Int = 128 << 20

    package let start: Int64
    package private(set) var end: Int64
    package private(set) var bytes: [UInt8] = []
    package private(set) var recordCount: Int64 = 0
    private var last: (at: Int, header: BatchHeader)?

    package init(at start: Int64) { (self.start, end) = (start, start) }

    package var isEmpty: Bool { end == start }

    /// Covers the offsets before `offset` without records.
    /// - Returns: false if the run reached `spanMax` first.
    @discardableResult
    package mutating func skip(to offset: Int64) -> Bool {
        let limit = offset - start > Self.spanMax ? start + Self.spanMax : offset
        if end < limit, var last, limit - last.header.baseOffset <= Self.batchSpanMax {
            last.header.lastOffsetDelta = Int32(limit - 1 - last.header.baseOffset)
            seal(last.header, at: last.at)
        }
        while end < limit {
            var header = BatchHeader(
                attributes: 0, recordCount: 0, baseOffset: end, leaderEpoch: BatchHeader.mirroredEpoch,
                baseTimestamp: -1, maxTimestamp: -1, producerID: -1, producerEpoch: -1, baseSequence: -1)
            header.lastOffsetDelta = Int32(min(limit - end, Self.batchSpanMax) - 1)
            bytes += repeatElement(0, count: BatchHeader.byteCount)
            seal(header, at: bytes.count - BatchHeader.byteCount)
        }
        return end >= offset
    }

    /// Adds the records of a committed data batch from `end` on. The caller has verified its checksum.
    /// - Returns: false if the run reached `spanMax` first.
    package mutating func append(_ batch: RawSpan, _ source: BatchHeader) throws(RecordError) -> Bool {
        if source.nextOffset <= end { return true }
        if source.recordCount == 0 { return skip(to: source.nextOffset) }
        guard skip(to: source.baseOffset), source.nextOffset - start <= Self.spanMax else { return false }
        var header = source
        // The codec and the timestamp type stay. The target's cleaner sets its own delete horizon.
        header.attributes &= 0x0F
        header.partitionLeaderEpoch = BatchHeader.mirroredEpoch
        (header.producerID, header.producerEpoch, header.baseSequence) = (-1, -1, -1)
        let at = bytes.count
        if source.baseOffset == end {
            batch.withUnsafeBytes { bytes.append(contentsOf: $0) }
        } else {
            let rest = try Self.records(of: batch, &header, from: end)
            if header.recordCount == 0 { return skip(to: source.nextOffset) }
            bytes += rest
        }
        recordCount += Int64(header.recordCount)
        seal(header, at: at)
        return true
    }

    /// Writes the header of the last batch.
    private mutating func seal(_ header: BatchHeader, at: Int) {
        var header = header
        bytes.withUnsafeMutableBytes { header.seal(UnsafeMutableRawBufferPointer(rebasing: $0[at...])) }
        (last, end) = ((at, header), header.nextOffset)
    }

    /// Rebuilds a batch so that it starts at `offset`, as when DeleteRecords has removed its first records.
    private static func records(of batch: RawSpan, _ header: inout BatchHeader, from offset: Int64)
        throws(RecordError) -> [UInt8]
    {
        let (source, shift) = (header, offset - header.baseOffset)
        var kept: [UInt8] = []
        var count: Int32 = 0
        try withPayload(of: batch, header: source, limit: payloadBytesMax) { payload throws(RecordError) in
            var at = 0
            for _ in 0..<source.recordCount {
                var field = at
                let record = try readRecord(payload, &at)
                if record.offsetDelta < shift { continue }
                _ = try scanVarint(payload, &field)
                field += 1
                _ = try scanVarlong(payload, &field)
                _ = try scanVarint(payload, &field)
                var body: [UInt8] = [0]
                body.appendVarint(record.timestampDelta)
                body.appendVarint(Int64(record.offsetDelta) - shift)
                payload.extracting(field..<at).withUnsafeBytes { body.append(contentsOf: $0) }
                kept.appendVarint(Int64(body.count))
                kept += body
                count += 1
            }
        }
        (header.baseOffset, header.recordCount) = (offset, count)
        header.lastOffsetDelta -= Int32(shift)
        return kept.withUnsafeBytes {
            makeBatch(&header, payload: $0, level: source.codec.defaultLevel, scratch: CodecScratch())
        }
    }
}
