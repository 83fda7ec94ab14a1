import SchemaModel

/// Builds indented text of limited size, and lays out options. Blank lines are indented too, as in Confluent's text.
final class TextWriter {
    private var bytes: [UInt8] = []
    private var depth: Int = 0

    var isFull: Bool { bytes.count > SchemaLimits.resolvedBytes }
    var text: String { String(decoding: bytes, as: UTF8.self) }

    /// Only the last character may be a newline.
    @inline(never) func write(_ text: String) {
        guard !isFull else { return }
        if bytes.last == UInt8(ascii: "\n") { bytes += repeatElement(UInt8(ascii: " "), count: 2 * depth) }
        bytes += text.utf8
    }

    func indented(_ body: () -> Void) {
        guard !isFull else { return }
        depth += 1
        body()
        depth -= 1
    }

    func statement(_ option: Option) {
        write("option ")
        write(option)
        write(";\n")
    }

    /// The options of a field, enum value or range statement.
    func write(bracketed options: [Option]) {
        if options.count == 1 {
            write(" [")
            write(options[0])
            write("]")
        } else if !options.isEmpty {
            list(" [", count: options.count, "]") { write(options[$0]) }
        }
    }

    /// A string literal. Bytes that the parser would not accept as they are become octal escapes.
    static func quoted(_ bytes: [UInt8]) -> String {
        let isText = String(validating: bytes, as: UTF8.self) != nil
        let backslash = UInt8(ascii: "\\")
        var output: [UInt8] = []
        for byte in bytes {
            switch byte {
            case 7...13: output += [backslash, Literals.controlLetters[Int(byte) - 7]]
            case backslash, UInt8(ascii: "'"), UInt8(ascii: "\""): output += [backslash, byte]
            case _ where byte == 0 || (byte >= 0x80 && !isText):
                output.append(backslash)
                for shift in [6, 3, 0] { output.append(UInt8(ascii: "0") + (byte >> shift) & 7) }
            default: output.append(byte)
            }
        }
        return "\"" + String(decoding: output, as: UTF8.self) + "\""
    }

    /// The start of a text, for an error message.
    static func excerpt(_ text: String) -> String { quoted(Array(text.utf8.prefix(200))) }

    private func write(_ option: Option) {
        write(option.path.map { $0.isExtension ? "(\($0.name))" : $0.name }.joined(separator: ".") + " = ")
        guard case .list(let items) = option.value, items.count == 1 else { return write(option.value) }
        write("[")
        write(items[0])
        write("]")
    }

    private func write(_ value: Option.Value) {
        switch value {
        case .string(let bytes): write(Self.quoted(bytes))
        case .word(let word): write(word)
        case .list(let items): list("[", count: items.count, "]") { write(items[$0]) }
        case .message(let entries):
            list("{", count: entries.count, "}") {
                write(entries[$0].key + ": ")
                write(entries[$0].value)
            }
        }
    }

    private func list(_ opener: String, count: Int, _ closer: String, item: (Int) -> Void) {
        write(opener + "\n")
        indented {
            for index in 0..<count {
                item(index)
                write(index == count - 1 ? "\n" : ",\n")
            }
        }
        write(closer)
    }
}
