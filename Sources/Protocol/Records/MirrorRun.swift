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
    /// The keys that still need a tombstone. They take the first offsets that have no record.
    package private(set) var deletions: Deletions
    private var last: (at: Int, header: BatchHeader)?

    package struct Deletions: Equatable, Sendable {
        package var keys: [[UInt8]] = []
        package var timestamp: Int64 = -1
        /// From this offset on, a key may have a value again.
        package var end: Int64 = 0
        /// The source may have lost some of them instead.
        package var mayBeLost: Bool = false

        package init() {}

        /// A record without a value.
        fileprivate mutating func take(at offset: Int64, base: Int64, timestampDelta: Int64) -> [UInt8]? {
            guard offset < end, let key = keys.popLast() else { return nil }
            var (body, record): ([UInt8], [UInt8]) = ([0], [])
            for number in [timestampDelta, offset - base, Int64(key.count)] { body.appendVarint(number) }
            body += key
            for number: Int64 in [-1, 0] { body.appendVarint(number) }
            record.appendVarint(Int64(body.count))
            return record + body
        }
    }

    package init(at start: Int64, deleting deletions: Deletions = Deletions()) {
        (self.start, end, self.deletions) = (start, start, deletions)
    }

    package var isEmpty: Bool { end == start }

    /// Covers the offsets before `offset` without records.
    /// - Returns: false if the run reached `spanMax` first.
    @discardableResult
    package mutating func skip(to offset: Int64) -> Bool {
        let limit = offset - start > Self.spanMax ? start + Self.spanMax : offset
        while end < limit, let record = deletions.take(at: end, base: end, timestampDelta: 0) {
            let (at, time): (Int, Int64) = (bytes.count, deletions.timestamp)
            bytes += repeatElement(0, count: BatchHeader.byteCount) + record
            recordCount += 1
            seal(
                BatchHeader(
                    attributes: 0, recordCount: 1, baseOffset: end, leaderEpoch: BatchHeader.mirroredEpoch,
                    baseTimestamp: time, maxTimestamp: time, producerID: -1, producerEpoch: -1,
                    baseSequence: -1), at: at)
        }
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
        if source.baseOffset == end, deletions.keys.isEmpty || source.recordCount > source.lastOffsetDelta {
            batch.withUnsafeBytes { bytes.append(contentsOf: $0) }
        } else {
            let rest = try Self.records(of: batch, &header, from: end, &deletions)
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
    /// Tombstones fill its free offsets.
    private static func records(
        of batch: RawSpan, _ header: inout BatchHeader, from offset: Int64, _ deletions: inout Deletions
    )
        throws(RecordError) -> [UInt8]
    {
        let (source, shift) = (header, offset - header.baseOffset)
        var kept: [UInt8] = []
        var (count, free, timestampDelta): (Int32, Int64, Int64) = (0, offset, 0)
        func fill(before end: Int64) {
            while free < end,
                let record = deletions.take(at: free, base: offset, timestampDelta: timestampDelta)
            {
                kept += record
                (count, free) = (count + 1, free + 1)
            }
            free = end + 1
        }
        try withPayload(of: batch, header: source, limit: payloadBytesMax) { payload throws(RecordError) in
            var at = 0
            for _ in 0..<source.recordCount {
                var field = at
                let record = try readRecord(payload, &at)
                timestampDelta = record.timestampDelta
                if record.offsetDelta < shift { continue }
                fill(before: source.baseOffset + Int64(record.offsetDelta))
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
        fill(before: source.nextOffset)
        (header.baseOffset, header.recordCount) = (offset, count)
        header.lastOffsetDelta -= Int32(shift)
        return kept.withUnsafeBytes {
            makeBatch(&header, payload: $0, level: source.codec.defaultLevel, scratch: CodecScratch())
        }
    }
}
