import Vocabulary

/// Just enough JSON to write: the programs that read us parse it.
package indirect enum JSON: CustomStringConvertible, Sendable {
    case null
    case bool(Bool)
    case int(Int64)
    case number(Double)
    case string(String)
    case array([JSON])
    case object([(String, JSON)])

    /// On one line.
    package var description: String {
        var text = ""
        write(&text)
        return text
    }

    func write(_ text: inout String) {
        switch self {
        case .null: text += "null"
        case .bool(let value): text += value ? "true" : "false"
        case .int(let value): text += String(value)
        case .number(let value): text += value.isFinite ? String(value) : "null"
        case .string(let value): Escape.appendJSON(value, to: &text)
        case .array(let values):
            text += "["
            for (index, value) in values.enumerated() {
                if index > 0 { text += "," }
                value.write(&text)
            }
            text += "]"
        case .object(let pairs):
            text += "{"
            for (index, (name, value)) in pairs.enumerated() {
                if index > 0 { text += "," }
                Escape.appendJSON(name, to: &text)
                text += ":"
                value.write(&text)
            }
            text += "}"
        }
    }

    /// Text as it is when the bytes are UTF-8; else nil.
    package static func text(_ bytes: ArraySlice<UInt8>) -> String? { String(validating: bytes, as: UTF8.self) }
}

/// Standard base64, for bytes that are no text.
package func base64(_ bytes: ArraySlice<UInt8>) -> String {
    let digits = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".unicodeScalars)
    var text = String.UnicodeScalarView()
    var bits: UInt32 = 0
    var count = 0
    for byte in bytes {
        bits = bits << 8 | UInt32(byte)
        count += 1
        if count == 3 {
            for shift in [18, 12, 6, 0] { text.append(digits[Int(bits >> UInt32(shift) & 63)]) }
            (bits, count) = (0, 0)
        }
    }
    if count > 0 {
        bits <<= UInt32(8 * (3 - count))
        for shift in [18, 12, 6, 0].prefix(count + 1) { text.append(digits[Int(bits >> UInt32(shift) & 63)]) }
        for _ in count..<3 { text.append("=") }
    }
    return String(text)
}
