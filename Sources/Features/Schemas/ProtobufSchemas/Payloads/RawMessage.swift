/// The top-level fields of an encoded message, read without a schema.
struct RawMessage {
    struct Entry {
        let number: Int
        let type: WireType
        let bytes: ArraySlice<UInt8>

        var text: String { String(decoding: bytes, as: UTF8.self) }
        var int32: Int { Int(Int32(truncatingIfNeeded: bits)) }

        /// The value of a varint or fixed-width field.
        var bits: UInt64 {
            bytes.reversed().reduce(0) {
                type == .varint ? $0 << 7 | UInt64($1 & 0x7F) : $0 << 8 | UInt64($1)
            }
        }

        /// The elements of a packed field, or else the entry itself.
        func unpacked(as element: WireType) -> [Entry] {
            guard type == .delimited, element != .delimited else { return [self] }
            return bytes.withUnsafeBytes { buffer in
                var cursor = WireCursor(buffer)
                var elements: [Entry] = []
                while let range = cursor.value(number: number, type: element) {
                    elements.append(Entry(number: number, type: element, bytes: bytes[offsets: range]))
                }
                return elements
            }
        }
    }

    let entries: [Entry]

    /// Stops at the first malformed field. `PayloadValidator` checks untrusted bytes beforehand.
    init(_ bytes: ArraySlice<UInt8>) {
        entries = bytes.withUnsafeBytes { buffer in
            var cursor = WireCursor(buffer)
            var entries: [Entry] = []
            entries.reserveCapacity(min(bytes.count, 6))
            while let (number, type) = cursor.tag(), let range = cursor.value(number: number, type: type) {
                entries.append(Entry(number: number, type: type, bytes: bytes[offsets: range]))
            }
            return entries
        }
    }

    /// The occurrences of a singular message field add up to one message.
    init(merging parts: [Entry]) {
        self.init(parts.count == 1 ? parts[0].bytes : parts.flatMap(\.bytes)[...])
    }

    /// The entries of each field, by ascending number.
    var fields: [[Entry]] {
        let byNumber = Dictionary(grouping: entries, by: \.number)
        return byNumber.keys.sorted().compactMap { byNumber[$0] }
    }

    subscript(number: Int) -> Entry? { entries.last { $0.number == number } }

    func all(_ number: Int) -> [Entry] { entries.filter { $0.number == number } }
    func text(_ number: Int) -> String { self[number]?.text ?? "" }
    func integer(_ number: Int) -> Int { self[number]?.int32 ?? 0 }
    func integers(_ number: Int) -> [Int] { all(number).flatMap { $0.unpacked(as: .varint) }.map(\.int32) }
    func message(_ number: Int) -> RawMessage { RawMessage(merging: all(number)) }
    func messages(_ number: Int) -> [RawMessage] { all(number).map { RawMessage($0.bytes) } }
}

extension ArraySlice<UInt8> {
    fileprivate subscript(offsets range: Range<Int>) -> Self {
        self[startIndex + range.lowerBound..<startIndex + range.upperBound]
    }
}
