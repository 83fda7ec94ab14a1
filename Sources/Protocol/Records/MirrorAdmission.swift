import Vocabulary

/// Whether a partition's records in a Produce request are a `MirrorRun`.
package func isMirrorRun(_ records: RawSpan) -> Bool {
    records.byteCount >= BatchHeader.byteCount && load(records, 12) as Int32 == BatchHeader.mirroredEpoch
}

/// Validates a `MirrorRun`, and corrects each batch's maximum timestamp in place.
///
/// The topic's rules for size, timestamps, keys and compression do not apply. The source accepted these records,
/// possibly under earlier settings.
/// - Returns: `asIs` with the first batch's header, or `postponed`.
func admitMirrorRun(_ run: UnsafeMutableRawBufferPointer, scratch: CodecScratch, effort: AdmissionEffort)
    throws(Refusal) -> ProduceVerdict
{
    var first: BatchHeader?
    var (at, next): (Int, Int64) = (0, 0)
    while at < run.count {
        do throws(RecordError) {
            var header = try BatchHeader(run.bytes, at: at)
            guard header.sizeInBytes <= run.count - at else { throw .truncated(at: run.count) }
            if let problem = problem(of: header, start: first?.baseOffset, next: next) {
                return .refused(.invalidRecord, message: "A mirrored batch \(problem)", badRecords: [])
            }
            let batch = UnsafeMutableRawBufferPointer(rebasing: run[at..<at + header.sizeInBytes])
            guard batchChecksumHolds(batch.bytes, header: header) else {
                return .refused(
                    .corruptMessage, message: "A mirrored batch has a wrong checksum", badRecords: [])
            }
            if header.codec != .none, effort != .any { return .postponed }
            let maxTimestamp = try checkRecords(of: batch.bytes, header, scratch)
            if maxTimestamp != header.maxTimestamp {
                header.maxTimestamp = maxTimestamp
                header.seal(batch)
            }
            first = first ?? header
            (at, next) = (at + header.sizeInBytes, header.nextOffset)
        } catch {
            throw Refusal(error)
        }
    }
    guard let first else { invariantFailed("an empty mirror run") }
    return .asIs(first)
}

/// - Parameter start: the base offset of the run; nil for its first batch.
private func problem(of header: BatchHeader, start: Int64?, next: Int64) -> String? {
    guard header.isMirrored else { return "cannot be followed by an ordinary batch" }
    guard (0..<1 << 62).contains(header.baseOffset), (0..<Int32.max).contains(header.lastOffsetDelta) else {
        return "has an invalid offset range"
    }
    if let start {
        guard header.baseOffset == next else {
            return "starts at offset \(header.baseOffset) instead of \(next)"
        }
        guard header.nextOffset - start <= MirrorRun.spanMax else {
            return "ends more than \(MirrorRun.spanMax) offsets after the first one"
        }
    }
    guard header.attributes & ~0x0F == 0, header.producerID == -1 else {
        return "cannot have a producer id, a transaction or a delete horizon"
    }
    return header.isEmptyWithCodec ? "without records cannot be compressed" : nil
}

/// - Returns: the maximum timestamp that the header must have.
private func checkRecords(of batch: RawSpan, _ header: BatchHeader, _ scratch: CodecScratch)
    throws(RecordError)
    -> Int64
{
    try withPayload(of: batch, header: header, limit: MirrorRun.payloadBytesMax, scratch: scratch) {
        payload throws(RecordError) in
        var (previous, latest): (Int32, Int64) = (-1, Timestamp.none.milliseconds)
        try forEachRecord(in: payload, count: header.recordCount) { record throws(RecordError) in
            guard record.offsetDelta > previous, record.offsetDelta <= header.lastOffsetDelta else {
                throw .badRecord(at: record.headers.upperBound)
            }
            (previous, latest) = (record.offsetDelta, max(latest, header.timestamp(of: record)))
        }
        return latest
    }
}
