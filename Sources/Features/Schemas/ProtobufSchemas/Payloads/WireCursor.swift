import SchemaModel

/// Reads the wire format in place. A read returns nil or false if the data is truncated or malformed.
package struct WireCursor {
    private let bytes: UnsafeRawBufferPointer
    private(set) var offset: Int = 0

    package init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    package var remaining: Int { bytes.count &- offset }

    @inline(__always) package mutating func varint() -> UInt64? {
        var value: UInt64 = 0
        var shift: UInt64 = 0
        while remaining > 0 && shift < 70 {
            let byte = bytes[offset]
            offset &+= 1
            value |= UInt64(byte & 0x7F) &<< shift
            if byte < 0x80 { return value }
            shift &+= 7
        }
        return nil
    }

    mutating func zigzag() -> Int? { varint().map(Int.init(zigzag:)) }

    @inline(__always) package mutating func tag() -> (number: Int, type: WireType)? {
        guard let tag = shortVarint(), tag >= 8, let type = WireType(rawValue: UInt8(tag & 7)) else {
            return nil
        }
        return (tag >> 3, type)
    }

    @inline(__always) mutating func delimited() -> UnsafeRawBufferPointer? {
        guard let count = shortVarint(), skip(count) else { return nil }
        return UnsafeRawBufferPointer(
            start: bytes.baseAddress.unsafelyUnwrapped + (offset &- count), count: count)
    }

    @inline(__always) mutating func skip(_ count: Int) -> Bool {
        guard count <= remaining else { return false }
        offset &+= count
        return true
    }

    /// Moves past the value after a tag, and returns its offsets without a length or end tag.
    package mutating func value(number: Int, type: WireType, depth: Int = 0) -> Range<Int>? {
        let start = offset
        switch type {
        case .varint: return varint() == nil ? nil : start..<offset
        case .fixed32: return skip(4) ? start..<offset : nil
        case .fixed64: return skip(8) ? start..<offset : nil
        case .delimited: return delimited().map { offset - $0.count..<offset }
        case .endGroup: return nil
        case .startGroup:
            var end = offset
            while depth < SchemaLimits.depth, let inner = tag() {
                if inner == (number, .endGroup) { return start..<end }
                guard value(number: inner.number, type: inner.type, depth: depth + 1) != nil else { break }
                end = offset
            }
            return nil
        }
    }

    /// Parsers limit tags and lengths to 32 bits in five bytes.
    @inline(__always) private mutating func shortVarint() -> Int? {
        let start = offset
        if remaining > 0 && bytes[start] < 0x80 {
            offset &+= 1
            return Int(bytes[start])
        }
        guard let value = varint(), offset &- start <= 5, value <= UInt32.max else { return nil }
        return Int(value)
    }
}

extension Int {
    init(zigzag: UInt64) { self = Int(zigzag >> 1) ^ -Int(zigzag & 1) }
}

extension [UInt8] {
    mutating func appendVarint(_ value: Int) {
        var rest = UInt(bitPattern: value)
        while rest >= 0x80 {
            append(UInt8(rest & 0x7F) | 0x80)
            rest >>= 7
        }
        append(UInt8(rest))
    }

    mutating func appendTag(_ number: Int, _ type: WireType) {
        appendVarint(number << 3 | Int(type.rawValue))
    }

    mutating func append(_ number: Int, integer: Int) {
        appendTag(number, .varint)
        appendVarint(integer)
    }

    mutating func append(_ number: Int, bytes: [UInt8]) { appendField(number, .delimited, bytes[...]) }
    mutating func append(_ number: Int, text: String) { append(number, bytes: Array(text.utf8)) }

    mutating func appendField(_ number: Int, _ type: WireType, _ value: ArraySlice<UInt8>) {
        appendTag(number, type)
        if type == .delimited { appendVarint(value.count) }
        self += value
        if type == .startGroup { appendTag(number, .endGroup) }
    }
}
