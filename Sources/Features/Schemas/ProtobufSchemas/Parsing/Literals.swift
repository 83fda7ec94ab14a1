/// The values of integer and string literals.
enum Literals {
    /// The escapes for the bytes 7 to 13.
    static let controlLetters: [UInt8] = Array("abtnvfr".utf8)

    static func integer(_ word: String) -> Int128? {
        let isNegative = word.hasPrefix("-")
        let digits = word.dropFirst(isNegative ? 1 : 0)
        let magnitude =
            digits.hasPrefix("0x") || digits.hasPrefix("0X")
            ? UInt64(digits.dropFirst(2), radix: 16)
            : UInt64(digits, radix: digits.hasPrefix("0") ? 8 : 10) ?? UInt64(digits)
        return magnitude.map { isNegative ? -Int128($0) : Int128($0) }
    }

    /// Takes the text between the quotes. As in Confluent, an unknown escape stands for its character.
    static func unescape(_ text: ArraySlice<UInt8>) -> [UInt8] {
        var rest = text
        var bytes: [UInt8] = []
        while let byte = rest.popFirst() {
            if byte != UInt8(ascii: "\\") {
                bytes.append(byte)
            } else if let value = number(&rest, after: "", radix: 8, digits: 1...3)
                ?? number(&rest, after: "x", digits: 1...2) ?? number(&rest, after: "X", digits: 1...2)
            {
                bytes.append(UInt8(truncatingIfNeeded: value))
            } else if let value = number(&rest, after: "u", digits: 4...4)
                ?? number(&rest, after: "U", digits: 8...8)
            {
                bytes += utf8(of: value, rest: &rest)
            } else if let letter = rest.popFirst() {
                bytes.append(controlLetters.firstIndex(of: letter).map { UInt8(7 + $0) } ?? letter)
            }
        }
        return bytes
    }

    /// A bytes field's default, as a descriptor has it.
    static func escape(_ bytes: [UInt8]) -> String {
        bytes.map { byte in
            byte < 7 || (14..<32).contains(byte) || byte == 127
                ? "\\" + String(Int(byte) + 0o1000, radix: 8).dropFirst()
                : String(TextWriter.quoted([byte]).dropFirst().dropLast())
        }.joined()
    }

    /// Like protoc, this joins a surrogate pair, encodes a lone surrogate, and keeps an escape beyond Unicode.
    private static func utf8(of first: UInt32, rest: inout ArraySlice<UInt8>) -> [UInt8] {
        var (value, ahead) = (first, rest)
        if first >> 10 == 0x36, let low = number(&ahead, after: "\\u", digits: 4...4), low >> 10 == 0x37 {
            value = 0x10000 + ((first & 0x3FF) << 10) + (low & 0x3FF)
            rest = ahead
        }
        if let scalar = Unicode.Scalar(value) { return Array(scalar.utf8) }
        if value <= 0xFFFF { return [0xED, 0x80 | UInt8(value >> 6 & 0x3F), 0x80 | UInt8(value & 0x3F)] }
        return Array("\\U\(String(Int(value) + 0x1_0000_0000, radix: 16).dropFirst())".utf8)
    }

    private static func number(
        _ rest: inout ArraySlice<UInt8>, after prefix: String, radix: Int = 16, digits: ClosedRange<Int>
    ) -> UInt32? {
        guard rest.starts(with: prefix.utf8) else { return nil }
        let found = rest.dropFirst(prefix.utf8.count).prefix(digits.upperBound).prefix {
            Character(Unicode.Scalar($0)).hexDigitValue ?? radix < radix
        }
        guard digits.contains(found.count) else { return nil }
        rest = rest[found.endIndex...]
        return UInt32(String(decoding: found, as: UTF8.self), radix: radix)
    }
}
