import Vocabulary

extension BatchHeader {
    /// Earlier releases wrote such batches during compaction. librdkafka aborts or stalls on them.
    package var isEmptyWithCodec: Bool { recordCount == 0 && codec != .none }
}

/// A batch with the offsets, leader epoch and timestamps of `header`, and neither records nor a codec.
///
/// - Parameter keepsProducer: false detaches the batch from its producer and its transaction.
package func emptyBatch(like header: BatchHeader, keepsProducer: Bool = true) -> [UInt8] {
    let timestampType: Int16 = 0x08
    let transactional: Int16 = 0x10
    var empty = header
    empty.recordCount = 0
    empty.attributes &= keepsProducer ? timestampType | transactional : timestampType
    empty.baseTimestamp = header.maxTimestamp
    if !keepsProducer { (empty.producerID, empty.producerEpoch, empty.baseSequence) = (-1, -1, -1) }
    var bytes = [UInt8](repeating: 0, count: BatchHeader.byteCount)
    bytes.withUnsafeMutableBytes { empty.seal($0) }
    return bytes
}

/// A copy of `batches` in which no empty batch has a codec. Nil if there is nothing to change.
///
/// Corrupt and incomplete batches are passed through, for the caller to find.
package func repairingEmptyBatches(in batches: UnsafeRawBufferPointer) -> [UInt8]? {
    var repaired: [UInt8] = []
    var copied = 0
    var at = 0
    while at < batches.count, let header = try? BatchHeader(batches.bytes, at: at),
        header.sizeInBytes <= batches.count - at
    {
        let end = at + header.sizeInBytes
        if header.isEmptyWithCodec,
            batchChecksumHolds(UnsafeRawBufferPointer(rebasing: batches[at..<end]), header: header)
        {
            repaired += batches[copied..<at]
            repaired += emptyBatch(like: header)
            copied = end
        }
        at = end
    }
    return copied == 0 ? nil : repaired + batches[copied...]
}

/// A batch that covers these offsets, with a commit marker of no producer at the first. It is never stored.
package func placeholderBatch(_ offsets: Range<Int64>) -> [UInt8] {
    let marker = TransactionMarker(isCommit: true, coordinatorEpoch: 0)
    var bytes = marker.batch(producerID: -1, producerEpoch: -1, now: 0)
    guard var header = try? BatchHeader(bytes.span.bytes) else { invariantFailed("a new batch has a header") }
    (header.baseOffset, header.partitionLeaderEpoch) = (offsets.lowerBound, -1)
    header.lastOffsetDelta = Int32(min(1 << 30, offsets.count - 1))
    bytes.withUnsafeMutableBytes { header.seal($0) }
    return bytes
}

/// Batches without records that cover these offsets.
package func gapBatches(_ offsets: Range<Int64>, leaderEpoch: Int32) -> [UInt8] {
    stride(from: offsets.lowerBound, to: offsets.upperBound, by: 1 << 30).flatMap { base in
        emptyBatch(
            like: BatchHeader(
                attributes: 0, recordCount: Int32(min(1 << 30, offsets.upperBound - base)), baseOffset: base,
                leaderEpoch: leaderEpoch,
                baseTimestamp: -1, maxTimestamp: -1, producerID: -1, producerEpoch: -1, baseSequence: -1))
    }
}

extension BatchHeader {
    /// Whether the batch spans `offset`, and compaction has removed some of its records.
    package func mayLackRecords(from offset: Int64) -> Bool {
        baseOffset < offset && recordCount <= lastOffsetDelta
    }

    /// Whether the batch has no record from `offset` on. False if it is corrupt, or too large to check.
    package func lacksRecords(from offset: Int64, in batch: RawSpan) -> Bool {
        if recordCount == 0 { return true }
        guard mayLackRecords(from: offset), batchChecksumHolds(batch, header: self) else { return false }
        var last = Int64.min
        do throws(RecordError) {
            try withPayload(of: batch, header: self, limit: 16 << 20, scratch: nil) {
                payload throws(RecordError) in
                try forEachRecord(in: payload, count: recordCount) { record throws(RecordError) in
                    last = max(last, self.offset(of: record))
                }
            }
        } catch {
            return false
        }
        return last < offset
    }
}
