import Records

/// A fetched batch, decoded as strictly as librdkafka and the Java consumer together.
struct StrictBatch {
    let header: BatchHeader
    let marker: TransactionMarker?
    private(set) var records: [(offset: Int64, record: KeyedRecord)] = []

    /// The headers that a broker has added to a dead letter, by offset.
    private(set) var letterHeaders: [Int64: [String: String]] = [:]

    private static let letterPrefix: [UInt8] = Array("__dlq.errors.".utf8)
    private static let rule = "every client can decode every batch"

    /// Decodes the records field of a fetch response. Like clients, it ignores a partial batch at the end.
    static func decodeAll(_ bytes: [UInt8], scratch: CodecScratch) throws(Violation) -> [StrictBatch] {
        var batches: [StrictBatch] = []
        var position = 0
        do throws(RecordError) {
            while bytes.count - position >= BatchHeader.byteCount {
                let header = try BatchHeader(bytes.span.bytes, at: position)
                let end = position + header.sizeInBytes
                if end > bytes.count { break }
                batches.append(try StrictBatch(bytes.span.bytes.extracting(position..<end), header, scratch))
                position = end
            }
        } catch {
            throw Violation(rule, "\(error) at byte \(position) of a fetch")
        }
        for batch in batches {
            if let defect = batch.defect {
                throw Violation(rule, "the batch at \(batch.header.baseOffset) \(defect)")
            }
        }
        return batches
    }

    private init(_ bytes: RawSpan, _ header: BatchHeader, _ scratch: CodecScratch) throws(RecordError) {
        self.header = header
        marker = TransactionMarker(bytes, header)
        let checksum = crc32c(bytes.extracting(BatchHeader.checksummedFrom..<bytes.byteCount))
        guard checksum == header.crc else { throw .badChecksum(stored: header.crc, computed: checksum) }
        if header.isControl || header.recordCount == 0 { return }
        let payload = try decompressedPayload(of: bytes, header: header, limit: 1 << 20, scratch: scratch)
        try forEachRecord(in: payload.span.bytes, count: header.recordCount) { view throws(RecordError) in
            try add(view, payload)
        }
    }

    private mutating func add(_ view: RecordView, _ payload: [UInt8]) throws(RecordError) {
        func number(_ range: Range<Int>?) -> Int {
            range.flatMap { $0.count == 8 ? payload[$0].reduce(0) { $0 << 8 | Int($1) } : nil } ?? -1
        }
        func text(_ bytes: ArraySlice<UInt8>) -> String { String(decoding: bytes, as: UTF8.self) }
        let offset = header.offset(of: view)
        var record = KeyedRecord(
            id: view.key == nil ? number(view.value?.prefix(8)) : -1, key: number(view.key),
            valueChecksum: view.value.map { payload[$0].withUnsafeBytes { crc32c($0) } },
            timestamp: header.timestamp(of: view))
        try forEachHeader(of: view, in: payload.span.bytes) { range, value in
            let name = payload[range]
            if name.elementsEqual(KeyedRecord.idHeader) {
                record.id = number(value)
            } else if name.elementsEqual(KeyedRecord.scheduleHeader) {
                record.schedule = value.map { text(payload[$0]) }
            } else if name.starts(with: Self.letterPrefix) {
                let key = text(name.dropFirst(Self.letterPrefix.count))
                letterHeaders[offset, default: [:]][key] = value.map { text(payload[$0]) }
            }
        }
        records.append((offset, record))
    }

    private var defect: String? {
        if header.recordCount == 0 {
            if header.codec != .none { return "is empty and has the codec \(header.codec.name)" }
            return header.sizeInBytes == BatchHeader.byteCount ? nil : "is empty and has a payload"
        }
        if header.isControl, marker == nil { return "has an invalid control record" }
        var next = header.baseOffset
        for (offset, record) in records {
            if offset < next || offset > header.lastOffset { return "has offset \(offset) out of order" }
            if record.timestamp > header.maxTimestamp { return "has a record after its maximum timestamp" }
            next = offset + 1
        }
        return nil
    }
}
