import CJansson
import SchemaModel

/// Parses JSON with Jansson, after masking what Jansson would round or refuse.
///
/// A number other than a short integer becomes `N.0`, where N indexes `numbers`. Jansson refuses NUL in a
/// name, so U+0000 and U+0001 become U+0001 followed by their last digit.
struct DocumentReader {
    /// Jansson allocates over 200 bytes for `{}`. No document of 1 MiB reaches this limit.
    static let valuesMax: Int = 1 << 20

    private var masked: [UInt8] = []
    private var numbers: [Decimal] = []
    private var hasMaskedStrings: Bool = false

    /// Duplicate names are refused, because a consumer might read the value that was not validated.
    static func read(payload: UnsafeRawBufferPointer) throws(Violation) -> Value {
        try read(payload, flags: JSON_REJECT_DUPLICATES)
    }

    /// The last of duplicate names wins, as in Confluent.
    static func read(schema: String, called name: String) throws(InvalidSchema) -> Value {
        do {
            return try schema.utf8Span.span.withUnsafeBytes { bytes throws(Violation) in
                try read(bytes, flags: 0)
            }
        } catch {
            throw InvalidSchema("Cannot parse \(name): \(error.reason).")
        }
    }

    private static func read(_ text: UnsafeRawBufferPointer, flags: Int32) throws(Violation) -> Value {
        var (reader, error) = (DocumentReader(), json_error_t())
        try reader.mask(text)
        guard let root = json_loadb(reader.masked, reader.masked.count, Int(flags | JSON_DECODE_ANY), &error)
        else {
            // Jansson's own message quotes the input.
            let cause =
                switch json_error_code(&error) {
                case json_error_duplicate_key: "a duplicate property name"
                case json_error_invalid_utf8: "invalid UTF-8"
                case json_error_premature_end_of_input: "an unexpected end"
                case json_error_end_of_input_expected: "text after the value"
                default: "a syntax error"
                }
            throw Violation("the JSON has \(cause) on line \(error.line)")
        }
        defer { json_decref(root) }
        return reader.value(of: root)
    }

    private mutating func mask(_ text: UnsafeRawBufferPointer) throws(Violation) {
        var (at, copied, depth, values) = (0, 0, 0, 0)
        masked.reserveCapacity(text.count + 16)
        func replace(_ range: Range<Int>, with replacement: String) {
            masked += UnsafeRawBufferPointer(rebasing: text[copied..<range.lowerBound])
            masked += replacement.utf8
            copied = range.upperBound
        }
        while at < text.count {
            let start = at
            at += 1
            switch Unicode.Scalar(text[start]) {
            case "\"":
                while at < text.count, text[at] != UInt8(ascii: "\"") {
                    at += 1
                    guard text[at - 1] == UInt8(ascii: "\\") else { continue }
                    if text[at...].starts(with: "u0000".utf8) || text[at...].starts(with: "u0001".utf8) {
                        replace(at..<at + 4, with: "u0001")
                        hasMaskedStrings = true
                    }
                    at += 1
                }
                at += 1
            case "-", "0"..."9":
                while at < text.count, text[at] &- 0x30 < 10 { at += 1 }
                let integerEnd = at
                while at < text.count, Self.continuesNumber(text[at]) { at += 1 }
                if at == integerEnd, at - start <= 18 { continue }
                guard let number = Decimal(literal: text[start..<at]), numbers.count <= values else {
                    throw Violation("the JSON has a malformed or oversized number at byte \(start)")
                }
                replace(start..<at, with: "\(numbers.count).0")
                numbers.append(number)
            case "[", "{": (depth, values) = (depth + 1, values + 1)
            case "]", "}": depth -= 1
            case ",": values += 1
            case "\0": throw Violation("the JSON has a NUL at byte \(start)")
            default: continue
            }
            if depth > SchemaLimits.depth {
                throw Violation("the JSON is nested more than \(SchemaLimits.depth) levels deep")
            }
            if values > Self.valuesMax { throw Violation("the JSON has more than \(Self.valuesMax) values") }
        }
        replace(text.count..<text.count, with: "")
    }

    private static func continuesNumber(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "0"..."9", ".", "e", "E", "+", "-": true
        default: false
        }
    }

    private func value(of node: UnsafeMutablePointer<json_t>) -> Value {
        switch node.pointee.type {
        case JSON_OBJECT:
            var (members, iterator) = ([Value.Member](), json_object_iter(node))
            members.reserveCapacity(json_object_size(node))
            while iterator != nil {
                members.append(
                    (string(json_object_iter_key(iterator)), value(of: json_object_iter_value(iterator))))
                iterator = json_object_iter_next(node, iterator)
            }
            return .object(Value.Object(members))
        case JSON_ARRAY:
            return .array((0..<json_array_size(node)).map { value(of: json_array_get(node, $0)) })
        case JSON_STRING: return .string(string(json_string_value(node)))
        case JSON_INTEGER: return .number(Decimal(Int64(json_integer_value(node))))
        case JSON_REAL: return .number(numbers[Int(json_real_value(node))])
        case JSON_NULL: return .null
        default: return .bool(node.pointee.type == JSON_TRUE)
        }
    }

    private func string(_ start: UnsafePointer<CChar>) -> String {
        let text = String(cString: start)
        guard hasMaskedStrings else { return text }
        var (bytes, followsMark) = ([UInt8](), false)
        for byte in text.utf8 {
            if byte != 1 { bytes.append(followsMark ? byte & 1 : byte) }
            followsMark = byte == 1
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
