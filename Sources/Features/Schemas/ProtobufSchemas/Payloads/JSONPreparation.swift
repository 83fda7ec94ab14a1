import SchemaModel
import Vocabulary

/// Closes two gaps in libprotobuf's JSON parser. It limits the nesting of objects, but not of arrays. And it reads a
/// number with a point or an exponent as a double, from which an integer field can get another value.
enum JSONPreparation {
    private static let integers: ClosedRange<Int128> = Int128(Int64.min)...Int128(UInt64.max)

    /// - Parameter names: gets those of all members, or becomes nil if one has an escape or no quotes.
    static func prepare(_ json: [UInt8], names: inout Set<ExactText>?) throws(Violation) -> [UInt8] {
        var previous: ArraySlice<UInt8> = []
        var output: [UInt8] = []
        var rest: ArraySlice<UInt8> = json[...]
        var depth: Int = 0
        while let byte = rest.first {
            var token: ArraySlice<UInt8> = rest.prefix(1)
            switch Unicode.Scalar(byte) {
            case "{", "[": depth += 1
            case "}", "]": depth -= 1
            case ":" where previous.first == UInt8(ascii: "\"") && !previous.contains(UInt8(ascii: "\\")):
                names?.insert(String(decoding: previous.dropFirst().dropLast(), as: UTF8.self).exact)
            case ":": names = nil
            case "\"", "'": token = string(in: rest)
            case "-", "0"..."9": token = rest.prefix { $0 &- 0x30 < 10 || "+-.eE".utf8.contains($0) }
            default: break
            }
            guard depth <= SchemaLimits.depth else { throw .tooDeep }
            rest.removeFirst(token.count)
            if byte > 0x20 { previous = token }
            let isNumber: Bool = byte &- 0x30 < 10 || byte == UInt8(ascii: "-")
            output += try isNumber ? exact(token) : token
        }
        return output
    }

    /// libprotobuf also accepts single quotes.
    private static func string(in text: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        var end: Int = text.startIndex + 1
        while end < text.endIndex, text[end] != text.first { end += text[end] == UInt8(ascii: "\\") ? 2 : 1 }
        return text[..<min(end + 1, text.endIndex)]
    }

    /// Writes a large integer in plain digits, and refuses a number that only rounding makes a 64-bit integer.
    private static func exact(_ number: ArraySlice<UInt8>) throws(Violation) -> ArraySlice<UInt8> {
        let text: String = String(decoding: number, as: UTF8.self)
        guard Int64(text) == nil, UInt64(text) == nil,
            let rounded = Double(text).flatMap({ Int128(exactly: $0) }), rounded.magnitude <= 1 << 64
        else { return number }
        if let integer = integer(in: number), integers.contains(integer) {
            return integer == rounded ? number : ArraySlice(String(integer).utf8)
        }
        guard integers.contains(rounded) else { return number }
        throw Violation("a number has more digits than its field can hold; round it first")
    }

    /// Nil for a fraction.
    private static func integer(in number: ArraySlice<UInt8>) -> Int128? {
        let mantissa: ArraySlice<UInt8> = number.prefix { $0 | 0x20 != UInt8(ascii: "e") }
        let written: String = String(decoding: number[mantissa.endIndex...].dropFirst(), as: UTF8.self)
        guard var exponent = written.isEmpty ? 0 : Int32(written).map({ Int($0) }) else { return nil }
        exponent -= mantissa.drop { $0 != UInt8(ascii: ".") }.dropFirst().count
        var digits: [UInt8] = mantissa.filter { $0 &- 0x30 < 10 }
        while digits.last == 0x30 {
            digits.removeLast()
            exponent += 1
        }
        if digits.isEmpty { return 0 }
        guard (0...20).contains(exponent) else { return nil }
        digits += [UInt8](repeating: 0x30, count: exponent)
        return Int128(String(decoding: digits, as: UTF8.self)).map {
            number.first == UInt8(ascii: "-") ? -$0 : $0
        }
    }
}
