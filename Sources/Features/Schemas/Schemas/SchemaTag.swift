/// Names the schema of a key or value, as a prefix of it or in a header.
package enum SchemaTag: Hashable, Sendable, CustomStringConvertible {
    case id(Int32)
    case guid(SchemaGUID)

    package static func headerName(isKey: Bool) -> String { isKey ? "__key_schema_id" : "__value_schema_id" }

    /// Reads the start of `bytes`. Protobuf's message indexes follow the tag, also in a header.
    package init?(_ bytes: UnsafeRawBufferPointer) {
        if bytes.count >= 5, bytes[0] == 0 {
            self = .id(Int32(bigEndian: bytes.loadUnaligned(fromByteOffset: 1, as: Int32.self)))
        } else if bytes.count >= 17, bytes[0] == 1 {
            self = .guid(
                SchemaGUID(
                    value: UInt128(bigEndian: bytes.loadUnaligned(fromByteOffset: 1, as: UInt128.self))))
        } else {
            return nil
        }
    }

    /// The message indexes after the tag in a header. Deserializers ignore what follows them.
    package func messageIndexes(in header: UnsafeRawBufferPointer) -> [UInt8]? {
        let rest = header.dropFirst(byteCount)
        guard let first = rest.first else { return [0] }
        guard first < 0x80,
            let last = rest.indices.lazy.filter({ rest[$0] < 0x80 }).dropFirst(Int(first / 2)).first
        else { return nil }
        return Array(rest[...last])
    }

    package var byteCount: Int { if case .id = self { 5 } else { 17 } }

    package var description: String {
        switch self {
        case .id(let id): "\(id)"
        case .guid(let guid): guid.description
        }
    }
}

/// The hash of a schema, which is the same in every registry.
package struct SchemaGUID: Hashable, Sendable, CustomStringConvertible {
    private let value: UInt128

    package init(bytes: [UInt8]) { value = bytes.reduce(0) { $0 << 8 | UInt128($1) } }

    fileprivate init(value: UInt128) { self.value = value }

    package init?(_ text: String) {
        let digits = text.filter { $0 != "-" }
        guard digits.utf8.count == 32, let value = UInt128(digits, radix: 16) else { return nil }
        self.value = value
    }

    package var bytes: [UInt8] { withUnsafeBytes(of: value.bigEndian, Array.init) }

    /// As a UUID.
    package var description: String {
        var text: [UInt8] = []
        text.reserveCapacity(36)
        for index in 0..<32 {
            if index % 4 == 0, (8...20).contains(index) { text.append(UInt8(ascii: "-")) }
            let digit = UInt8(truncatingIfNeeded: value >> (124 - 4 * index)) & 15
            text.append(digit + (digit < 10 ? 48 : 87))
        }
        return String(decoding: text, as: UTF8.self)
    }
}
