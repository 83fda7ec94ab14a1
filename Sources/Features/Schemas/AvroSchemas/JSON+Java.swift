import JSONValues
import SchemaModel

// JSON as Java Avro reads and writes it. A schema's GUID is a hash of its text, so every byte matters.

extension JSON {
    init(schemaText: String) throws(InvalidSchema) {
        do {
            self = try JSON.parseLeniently(
                Array(schemaText.utf8), depthMax: SchemaLimits.depth, allowsComments: true)
        } catch {
            throw InvalidSchema(
                "Invalid JSON at line \(error.line), column \(error.column): \(error.reason).")
        }
    }

    var javaText: String {
        var text: [UInt8] = []
        appendJavaText(to: &text)
        return String(decoding: text, as: UTF8.self)
    }

    /// A number, or one of the strings that stand for the values that JSON lacks.
    var floatingPoint: Double? {
        switch self {
        case .string("NaN"): .nan
        case .string("Infinity"): .infinity
        case .string("-Infinity"): -.infinity
        default: number
        }
    }

    /// With the fewest digits that identify the value: 0.1 rather than 0.10000000149011612.
    static func float(_ value: Float) -> JSON {
        // Rounding twice, through a double, can give a neighboring float.
        guard let short = Double(value.description), Float(short) == value else {
            return .number(Double(value))
        }
        return .number(short)
    }

    private func appendJavaText(to text: inout [UInt8]) {
        switch self {
        case .null, .bool, .int, .bigInteger: text += description.utf8
        case .number(let value): text += Self.javaText(of: value).utf8
        case .string(let value): Self.append(value, to: &text)
        case .array(let items):
            text += "[".utf8
            for (index, item) in items.enumerated() {
                if index > 0 { text += ",".utf8 }
                item.appendJavaText(to: &text)
            }
            text += "]".utf8
        case .object(let members):
            text += "{".utf8
            for (index, (name, value)) in members.enumerated() {
                if index > 0 { text += ",".utf8 }
                Self.append(name, to: &text)
                text += ":".utf8
                value.appendJavaText(to: &text)
            }
            text += "}".utf8
        }
    }

    /// `Escape.json` escapes more characters, and spells some differently.
    private static func append(_ string: String, to text: inout [UInt8]) {
        text.append(UInt8(ascii: "\""))
        for byte in string.utf8 {
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "\\"): text += [UInt8(ascii: "\\"), byte]
            case 0x20...: text.append(byte)
            case 0x08: text += "\\b".utf8
            case 0x09: text += "\\t".utf8
            case 0x0A: text += "\\n".utf8
            case 0x0C: text += "\\f".utf8
            case 0x0D: text += "\\r".utf8
            default: text += "\\u00\(byte >> 4)\(String(byte & 15, radix: 16, uppercase: true))".utf8
            }
        }
        text.append(UInt8(ascii: "\""))
    }

    /// The format of Java's `Double.toString`.
    private static func javaText(of value: Double) -> String {
        if value.isNaN { return "\"NaN\"" }
        let sign = value < 0 ? "-" : ""
        if value.isInfinite { return "\"\(sign)Infinity\"" }
        if value == 0 || (1e-3..<1e7).contains(value.magnitude) { return value.description }

        let (zero, point) = (UInt8(ascii: "0"), UInt8(ascii: "."))
        let parts = Array(value.magnitude.description.utf8).split(separator: UInt8(ascii: "e"))
        var digits = parts[0].filter { $0 != point }.drop { $0 == zero }
        var exponent = (parts[0].firstIndex(of: point) ?? parts[0].count) - digits.startIndex - 1
        if parts.count == 2 { exponent += Int(String(decoding: parts[1], as: UTF8.self)) ?? 0 }
        let first = digits.removeFirst() - zero
        while digits.last == zero { digits.removeLast() }
        return "\(sign)\(first).\(digits.isEmpty ? "0" : String(decoding: digits, as: UTF8.self))E\(exponent)"
    }
}
