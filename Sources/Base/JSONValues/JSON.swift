import Vocabulary

/// A JSON value. Objects keep the order of their members.
package enum JSON: CustomStringConvertible, Sendable {
    case null
    case bool(Bool)
    case int(Int64)
    /// The digits of an integer beyond `Int64`, from `parseLeniently`.
    case bigInteger(String)
    case number(Double)
    case string(String)
    case array([JSON])
    case object([(String, JSON)])

    /// On one line. Jansson cannot write big integers, and leaves characters unescaped that terminals act on.
    package var description: String {
        var text: [UInt8] = []
        write(&text)
        return String(decoding: text, as: UTF8.self)
    }

    package func write(_ text: inout [UInt8]) {
        switch self {
        case .null: text.append(text: "null")
        case .bool(let value): text.append(text: value ? "true" : "false")
        case .int(let value): text.append(text: String(value))
        case .bigInteger(let digits): text.append(text: digits)
        case .number(let value): text.append(text: value.isFinite ? String(value) : "null")
        case .string(let value): Escape.appendJSON(value, to: &text)
        case .array(let values):
            text.append(UInt8(ascii: "["))
            for (index, value) in values.enumerated() {
                if index > 0 { text.append(UInt8(ascii: ",")) }
                value.write(&text)
            }
            text.append(UInt8(ascii: "]"))
        case .object(let pairs):
            text.append(UInt8(ascii: "{"))
            for (index, (name, value)) in pairs.enumerated() {
                if index > 0 { text.append(UInt8(ascii: ",")) }
                Escape.appendJSON(name, to: &text)
                text.append(UInt8(ascii: ":"))
                value.write(&text)
            }
            text.append(UInt8(ascii: "}"))
        }
    }

    /// Text as it is when the bytes are UTF-8; else nil.
    package static func text(_ bytes: ArraySlice<UInt8>) -> String? { String(validating: bytes, as: UTF8.self) }
}
