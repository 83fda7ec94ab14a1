package import Vocabulary

/// What Kafka's broker does to a batch of a produce request before it is appended: everything that can be said of it
/// before its offsets are known. Pure, but that the batch may be patched in place.
///
/// Every record is validated. A batch that is valid, but encoded in a way that some client cannot read, is rebuilt.
/// - Parameters:
///   - batch: the partition's records of the request, in place.
///   - produceVersion: the request's; 3 or later.
///   - scratch: the codecs' working memory, to be kept from call to call.
package func admit(
    _ batch: UnsafeMutableRawBufferPointer, rules: ProduceRules, produceVersion: Int16, now: Timestamp,
    scratch: CodecScratch? = nil, effort: AdmissionEffort = .any, inspector: (any RecordInspector)? = nil
) -> ProduceVerdict {
    do throws(Refusal) {
        if isMirrorRun(batch.bytes) { return try admitMirrorRun(batch, scratch: scratch ?? CodecScratch(), effort: effort) }
        let header = try onlyBatch(batch.bytes, produceVersion: produceVersion)
        try checkBaseOffset(header)
        try checkSize(header.sizeInBytes, rules)
        try checkChecksum(batch.bytes, header)
        try checkHeader(header)
        return try admitRecords(batch, header, rules, now, scratch ?? CodecScratch(), effort, inspector)
    } catch {
        return .refused(error.code, message: error.message, badRecords: error.badRecords)
    }
}

/// Validates the records, then corrects the header in place or rebuilds the batch.
private func admitRecords(
    _ batch: UnsafeMutableRawBufferPointer, _ source: BatchHeader, _ rules: ProduceRules, _ now: Timestamp,
    _ scratch: CodecScratch, _ effort: AdmissionEffort, _ inspector: (any RecordInspector)?
) throws(Refusal) -> ProduceVerdict {
    let target = rules.targetCodec(for: source)
    if target.codec != source.codec, effort != .any { return .postponed }
    let limit = rules.payloadBytesMax(storedAs: target.codec)
    let received = UnsafeRawBufferPointer(rebasing: batch[BatchHeader.byteCount...])
    var payload = received
    var judge = RecordJudge(header: source, rules: rules, now: now)
    defer { if source.codec != .none { scratch.trim() } }
    do throws(RecordError) {
        if source.codec != .none {
            payload = try scratch.decompress(
                received, source.codec, limit: min(limit, effort.unpackedBytesMax), isStrict: true)
            scratch.unpackedBytes += payload.count
        }
        try judge.judge(payload)
    } catch {
        if case .tooLarge = error, effort.unpackedBytesMax < limit { return .postponed }
        throw Refusal(error)
    }
    try judge.verdict()
    if let schemas = rules.schemas, let verdict = inspector?.inspect(payload, count: source.recordCount, schemas) { return verdict }

    var header = source
    header.setBrokerFields(codec: target.codec, rules.timestampType, maxCreateTime: judge.maxTimestamp, now: now.milliseconds)
    if target.codec == source.codec, judge.isCanonical,
        PortableFraming.contains(received, source.codec, frameCount: scratch.frameCount)
    {
        if header != source { header.seal(batch) }
        return .asIs(header)
    }
    guard effort == .any else { return .postponed }
    let rebuilt = try rebuild(&header, payload, isCanonical: judge.isCanonical, level: target.level, limit: limit, scratch)
    try checkSize(rebuilt.count, rules)
    return .rebuilt(rebuilt, header)
}

/// How much work `admit` may do before it says `.postponed`.
package enum AdmissionEffort: Equatable, Sendable {
    case any
    /// On a loop, where others wait: records may unpack to that many bytes, and nothing is packed anew.
    case unpacking(bytesMax: Int)

    fileprivate var unpackedBytesMax: Int {
        switch self {
        case .any: .max
        case .unpacking(let bytesMax): bytesMax
        }
    }
}

/// Builds a batch in the header's codec from validated records.
private func rebuild(
    _ header: inout BatchHeader, _ payload: UnsafeRawBufferPointer, isCanonical: Bool, level: Int32, limit: Int,
    _ scratch: CodecScratch
) throws(Refusal) -> [UInt8] {
    if isCanonical { return makeBatch(&header, payload: payload, level: level, scratch: scratch) }
    do throws(RecordError) {
        let records = try canonicalRecords(payload, count: header.recordCount)
        // Corrected offset deltas can be longer.
        guard records.count <= limit else { throw .tooLarge(limit: limit) }
        return records.withUnsafeBytes { makeBatch(&header, payload: $0, level: level, scratch: scratch) }
    } catch {
        throw Refusal(error)
    }
}
