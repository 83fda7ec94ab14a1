import JSONValues
import SchemaModel

/// Reads the primitives of Avro's binary encoding. Every read is checked against the end of the payload.
struct BinaryReader {
    private let payload: UnsafeRawBufferPointer
    private(set) var position: Int = 0

    init(_ payload: UnsafeRawBufferPointer) { self.payload = payload }

    var remaining: Int { payload.count &- position }

    @inline(__always)
    mutating func take(_ count: Int) throws(Violation) -> UnsafeRawBufferPointer {
        guard count >= 0 else { throw Violation("negative length") }
        guard count <= remaining else { throw .truncated }
        defer { position &+= count }
        return UnsafeRawBufferPointer(start: payload.baseAddress?.advanced(by: position), count: count)
    }

    @inline(__always)
    mutating func boolean() throws(Violation) -> Bool {
        let value = try byte()
        guard value <= 1 else { throw Violation("a boolean must be 0 or 1") }
        return value == 1
    }

    @inline(__always)
    mutating func int() throws(Violation) -> Int { try varint(bits: 32) }

    @inline(__always)
    mutating func long() throws(Violation) -> Int { try varint(bits: 64) }

    @inline(__always)
    mutating func bytes() throws(Violation) -> UnsafeRawBufferPointer { try take(long()) }

    @inline(__always)
    mutating func string() throws(Violation) -> UnsafeRawBufferPointer {
        let text = try bytes()
        guard UTF8Check.isValid(text) else { throw Violation("invalid UTF-8") }
        return text
    }

    @inline(__always)
    mutating func branch(of count: Int) throws(Violation) -> Int {
        let index = try int()
        guard index >= 0, index < count else { throw Violation("union index out of range") }
        return index
    }

    @inline(__always)
    mutating func symbol(of count: Int) throws(Violation) -> Int {
        let index = try int()
        guard index >= 0, index < count else { throw Violation("enum index out of range") }
        return index
    }

    /// The header of the next block of an array or map, or nil after the last. The size in bytes is optional.
    @inline(__always)
    mutating func block() throws(Violation) -> (count: Int, size: Int?)? {
        let count = try long()
        guard count.magnitude <= Int32.max else { throw Violation("block count out of range") }
        if count < 0 { return (-count, try long()) }
        return count == 0 ? nil : (count, nil)
    }

    @inline(__always)
    private mutating func byte() throws(Violation) -> UInt64 {
        guard remaining > 0 else { throw .truncated }
        defer { position &+= 1 }
        return UInt64(payload[position])
    }

    @inline(__always)
    private mutating func varint(bits: UInt64) throws(Violation) -> Int {
        var last = try byte()
        var (value, shift) = (last & 0x7F, UInt64(7))
        while last >= 0x80 {
            last = try byte()
            if shift &+ 7 > bits, last &>> (bits &- shift) != 0 { throw .integerRange }
            value |= (last & 0x7F) &<< shift
            shift &+= 7
        }
        return Int(truncatingIfNeeded: (value >> 1) ^ (0 &- (value & 1)))
    }
}

extension Violation {
    static let truncated: Violation = Violation("unexpected end of the payload")
    static let integerRange: Violation = Violation("integer out of range")
    static let tooDeep: Violation = Violation(overLimit: "nested more than \(SchemaLimits.depth) levels deep")
    static let tooComplex: Violation = Violation(overLimit: "the record exceeded its work limit")
    static let tooLarge: Violation = Violation(
        overLimit: "the result is larger than \(SchemaLimits.decodedBytes) bytes")
}
