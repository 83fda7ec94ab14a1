import Vocabulary

/// What compaction leaves of a batch.
package enum FilteredBatch {
    /// All of it, as it is.
    case unchanged
    case changed([UInt8])
    /// None of its records.
    case empty
}

/// Takes records out of a batch. What stays has its offsets, and the batch its range of them: replicas and consumers count on both.
///
/// - Parameter deleteHorizon: from that time on the tombstones among the rest may go (KIP-534); nil: it is not to be set.
/// - Parameter keepsEmpty: a batch without records stays where there would be nothing: a producer's last sequence numbers stand in its header.
package func filter(
    _ batch: RawSpan, _ header: BatchHeader, deleteHorizon: Int64?, keepsEmpty: Bool, limit: Int, scratch: CodecScratch,
    keeps: (_ record: RecordView, _ payload: RawSpan) -> Bool
) throws(RecordError) -> FilteredBatch {
    if header.recordCount == 0 {
        guard keepsEmpty else { return .empty }
        return header.isEmptyWithCodec ? .changed(emptyBatch(like: header)) : .unchanged
    }
    var kept: [UInt8] = []
    var count: Int32 = 0
    var maxTimestamp: Int64 = -1
    try withPayload(of: batch, header: header, limit: limit, scratch: scratch) { payload throws(RecordError) in
        var at = 0
        for _ in 0..<header.recordCount {
            let start = at
            let record = try readRecord(payload, &at)
            guard keeps(record, payload) else { continue }
            count += 1
            maxTimestamp = max(maxTimestamp, header.timestamp(of: record))
            guard let deleteHorizon, header.timestampType == .createTime else {
                payload.extracting(start..<at).withUnsafeBytes { kept.append(contentsOf: $0) }
                continue
            }
            // The deltas count from the horizon from now on.
            try append(payload, start..<at, delta: header.timestamp(of: record) &- deleteHorizon, to: &kept)
        }
    }
    if count == header.recordCount, deleteHorizon == nil { return .unchanged }
    if count == 0, !keepsEmpty { return .empty }
    if count == 0, !Canary.emptyBatchKeepsCodec.isChosen { return .changed(emptyBatch(like: header)) }
    var next = header
    next.recordCount = count
    if let deleteHorizon {
        next.attributes |= 0x40
        next.baseTimestamp = deleteHorizon
    }
    if count > 0, header.timestampType == .createTime { next.maxTimestamp = maxTimestamp }
    return .changed(kept.withUnsafeBytes { makeBatch(&next, payload: $0, level: header.codec.defaultLevel, scratch: scratch) })
}

/// The record in `range`, with another timestamp delta.
private func append(_ payload: RawSpan, _ range: Range<Int>, delta: Int64, to out: inout [UInt8]) throws(RecordError) {
    var at = range.lowerBound
    _ = try scanVarint(payload, &at)
    let attributes = payload.unsafeLoad(fromByteOffset: at, as: UInt8.self)
    at += 1
    _ = try scanVarlong(payload, &at)
    var body = [attributes]
    body.appendVarint(delta)
    payload.extracting(at..<range.upperBound).withUnsafeBytes { body.append(contentsOf: $0) }
    out.appendVarint(Int64(body.count))
    out += body
}
