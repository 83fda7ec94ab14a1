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
