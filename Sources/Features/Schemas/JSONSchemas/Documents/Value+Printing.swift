import Vocabulary

extension Value {
    enum Style {
        /// As Jackson writes it, and so as Confluent stores it.
        case stored
        /// Also sorts names, by UTF-16 as Java does.
        case normalized
        /// Escapes what is unsafe on a terminal.
        case display
        /// Not JSON, but the same text for exactly those values that JSON Schema considers equal.
        case identity
    }

    var identity: ExactText { text(.identity).exact }

    func text(_ style: Style) -> String {
        var output = ""
        write(to: &output, style)
        return output
    }

    private func write(to output: inout String, _ style: Style) {
        switch self {
        case .null: output += "null"
        case .bool(let value): output += value ? "true" : "false"
        case .number(let value): output += style == .identity ? value.reducedText : value.text
        case .nonFinite(let text): output += text
        case .string(let value): Self.write(value, to: &output, style)
        case .array(let items):
            output += "["
            for (index, item) in items.enumerated() {
                if index > 0 { output += "," }
                item.write(to: &output, style)
            }
            output += "]"
        case .object(let object):
            var members = object.members
            if style == .normalized {
                members.sort { $0.name.utf16.lexicographicallyPrecedes($1.name.utf16) }
            }
            if style == .identity { members.sort { $0.name.exact < $1.name.exact } }
            output += "{"
            for (index, member) in members.enumerated() {
                if index > 0 { output += "," }
                Self.write(member.name, to: &output, style)
                output += ":"
                member.value.write(to: &output, style)
            }
            output += "}"
        }
    }

    private static func write(_ text: String, to output: inout String, _ style: Style) {
        guard style == .stored || style == .normalized else { return output += Escape.json(text) }
        output += "\""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "\"", "\\": output += "\\\(scalar)"
            case " "...: output.unicodeScalars.append(scalar)
            case "\u{8}": output += "\\b"
            case "\t": output += "\\t"
            case "\n": output += "\\n"
            case "\u{C}": output += "\\f"
            case "\r": output += "\\r"
            default:
                output += "\\u00\(scalar.value >> 4)\(String(scalar.value & 15, radix: 16, uppercase: true))"
            }
        }
        output += "\""
    }
}
