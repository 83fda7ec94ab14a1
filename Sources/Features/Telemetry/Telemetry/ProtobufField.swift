import ProtobufSchemas

/// One field of an encoded message. It points into the message's buffer.
struct ProtobufField {
    let number: Int
    let type: WireType
    let bytes: UnsafeRawBufferPointer

    var text: String { String(decoding: bytes, as: UTF8.self) }

    /// The value of a varint or fixed64 field.
    var bits: UInt64 {
        if type == .fixed64 { return UInt64(littleEndian: bytes.loadUnaligned(as: UInt64.self)) }
        var cursor = WireCursor(bytes)
        return cursor.varint() ?? 0
    }

    /// Visits the fields of the message that this field holds.
    func forEachField(_ visit: (ProtobufField) throws -> Void) throws {
        guard type == .delimited else { throw PushError.malformed }
        var cursor = WireCursor(bytes)
        while cursor.remaining > 0 {
            guard let (number, type) = cursor.tag(), let range = cursor.value(number: number, type: type)
            else { throw PushError.malformed }
            try visit(ProtobufField(number: number, type: type, bytes: .init(rebasing: bytes[range])))
        }
    }

    func forEachField(_ number: Int, _ visit: (ProtobufField) throws -> Void) throws {
        try forEachField { if $0.number == number { try visit($0) } }
    }
}
