/// Encodes the same records with minimal varints, no attributes and the offset deltas 0, 1, 2 and so on.
func canonicalRecords(_ payload: UnsafeRawBufferPointer, count: Int32) throws(RecordError) -> [UInt8] {
    var records: [UInt8] = []
    records.reserveCapacity(payload.count)
    var body: [UInt8] = []
    var at = 0
    for index in 0..<count {
        let record = try readRecord(payload.bytes, &at)
        body.removeAll(keepingCapacity: true)
        body.append(0)
        body.appendVarint(record.timestampDelta)
        body.appendVarint(Int64(index))
        body.appendField(record.key, of: payload)
        body.appendField(record.value, of: payload)
        body.appendVarint(Int64(record.headerCount))
        try forEachHeader(of: record, in: payload.bytes) { key, value in
            body.appendField(key, of: payload)
            body.appendField(value, of: payload)
        }
        records.appendVarint(Int64(body.count))
        records += body
    }
    return records
}

extension [UInt8] {
    fileprivate mutating func appendField(_ range: Range<Int>?, of payload: UnsafeRawBufferPointer) {
        appendVarint(Int64(range?.count ?? -1))
        if let range { append(contentsOf: UnsafeRawBufferPointer(rebasing: payload[range])) }
    }

    mutating func appendVarint(_ value: Int64) {
        var raw = UInt64(bitPattern: value << 1 ^ value >> 63)
        while raw >= 0x80 {
            append(UInt8(truncatingIfNeeded: raw) | 0x80)
            raw >>= 7
        }
        append(UInt8(raw))
    }
}
