package import Records

/// Turns keys and values into text for `consume`.
package protocol RecordDecoder {
    /// - Throws: to stop before this record.
    func decode(_ record: RecordView, of topic: String, in records: UnsafeRawBufferPointer) throws
        -> DecodedRecord

    /// Nil unless it is decoded.
    func key(of record: RecordView, of topic: String, in records: UnsafeRawBufferPointer) throws -> String?
}

package struct DecodedRecord {
    package enum Field {
        case unchanged
        case text(String)
        case failed(reason: String)
    }

    let key: Field
    let value: Field

    package init(key: Field = .unchanged, value: Field = .unchanged) { (self.key, self.value) = (key, value) }

    var failures: [(field: String, reason: String)] {
        var found: [(field: String, reason: String)] = []
        if case .failed(let reason) = key { found.append(("key", reason)) }
        if case .failed(let reason) = value { found.append(("value", reason)) }
        return found
    }
}
