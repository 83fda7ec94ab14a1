/// Writes the primitives of Avro's binary encoding.
extension [UInt8] {
    mutating func append(avroLong value: Int) {
        var rest: UInt = UInt(bitPattern: (value << 1) ^ (value >> 63))
        while rest >= 0x80 {
            append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        append(UInt8(rest))
    }

    mutating func append(avroBytes bytes: [UInt8]) {
        append(avroLong: bytes.count)
        self += bytes
    }
}
