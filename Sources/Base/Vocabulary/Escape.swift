/// One escaping function per output format, for text that a client, a server or a file supplied.
///
/// All of them work on UTF-8 or on scalars. A `Character` can hide a delimiter: CR LF is one grapheme, and
/// so is a quote followed by a combining mark. Except for `terminalPayload`, distinct inputs give distinct
/// outputs.
package enum Escape {
    /// One line of plain text, for terminals, log messages and responses to four-letter words.
    /// Uses `\\`, `\n`, `\r`, `\t`, `\xHH` and `\uHHHH`, which Bash reads back inside `$'...'`.
    package static func terminal(_ text: String) -> String {
        var output = ""
        append(text, to: &output) { $0 == "\\" || isControl($0) ? backslashed($0) : nil }
        return output
    }

    /// Record or znode data on a terminal. Newlines, tabs and backslashes are kept so that documents stay
    /// readable. Bytes that are not UTF-8 become `\xHH`.
    package static func terminalPayload(_ bytes: some Collection<UInt8>) -> String {
        var output = ""
        var rest = bytes[...]
        while let first = rest.first {
            var (decoder, iterator) = (UTF8(), rest.makeIterator())
            guard case .scalarValue(let scalar) = decoder.decode(&iterator) else {
                output += "\\x" + digits(UInt32(first), count: 2)
                rest = rest.dropFirst()
                continue
            }
            if isControl(scalar), scalar != "\n", scalar != "\t" {
                output += backslashed(scalar)
            } else {
                output.unicodeScalars.append(scalar)
            }
            rest = rest.dropFirst(UTF8.width(scalar))
        }
        return output
    }

    /// The value of a `key=value` pair in a log line (logfmt): a bare word, or else a JSON string.
    package static func logValue(_ text: String) -> String {
        let needsQuotes = text.unicodeScalars.contains {
            $0 == "\"" || $0 == "=" || $0 == "\\" || isControl($0) || $0.properties.isWhitespace
        }
        return needsQuotes || text.isEmpty ? json(text) : text
    }

    /// A label value of the Prometheus text format, with its quotes. The format has only these three
    /// escapes, and parsers reject any other, so the remaining control characters are written as they are.
    package static func prometheusLabel(_ text: String) -> String {
        var output = "\""
        append(text, to: &output) { $0 == "\"" || $0 == "\\" || $0 == "\n" ? backslashed($0) : nil }
        return output + "\""
    }

    /// A JSON string, with its quotes. It escapes more than RFC 8259 requires, to be safe on a terminal.
    package static func json(_ text: String) -> String {
        var output: [UInt8] = []
        appendJSON(text, to: &output)
        return String(decoding: output, as: UTF8.self)
    }

    /// `json` without the intermediate string.
    package static func appendJSON(_ text: String, to output: inout [UInt8]) {
        var copy: String = text
        output.append(UInt8(ascii: "\""))
        defer { output.append(UInt8(ascii: "\"")) }
        // Printable ASCII, which is most text, needs no decoding.
        let doneCount: Int = copy.withUTF8 { bytes in
            var (start, end): (Int, Int) = (0, 0)
            while end < bytes.count, bytes[end] &- 0x20 < 0x7F - 0x20 || bytes[end] == 0x0A {
                let byte: UInt8 = bytes[end]
                end += 1
                guard byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\") || byte == 0x0A else {
                    continue
                }
                output.append(contentsOf: UnsafeBufferPointer(rebasing: bytes[start..<end - 1]))
                output.append(UInt8(ascii: "\\"))
                output.append(byte == 0x0A ? UInt8(ascii: "n") : byte)
                start = end
            }
            output.append(contentsOf: UnsafeBufferPointer(rebasing: bytes[start..<end]))
            return end
        }
        if doneCount == text.utf8.count { return }
        var rest: String = ""
        append(String(decoding: text.utf8.dropFirst(doneCount), as: UTF8.self), to: &rest) { scalar in
            switch scalar {
            case "\"", "\\", "\n", "\r", "\t": backslashed(scalar)
            default: isControl(scalar) ? "\\u" + digits(scalar.value, count: 4) : nil
            }
        }
        output.append(text: rest)
    }

    /// One argument of a suggested command. Control characters need `$'...'` (POSIX.1-2024, Bash, Zsh).
    package static func shellWord(_ text: String) -> String {
        if !text.isEmpty, text.utf8.first != UInt8(ascii: "="), text.unicodeScalars.allSatisfy(isShellSafe) {
            return text
        }
        guard text.unicodeScalars.contains(where: isControl) else {
            var output = "'"
            append(text, to: &output) { $0 == "'" ? #"'"'"'"# : nil }
            return output + "'"
        }
        var output = "$'"
        append(text, to: &output) { scalar in
            // Octal bytes: `\u` depends on the locale, and `\x` may consume a third digit.
            guard scalar == "'" || scalar == "\\" || isControl(scalar) else { return nil }
            return scalar.utf8.map { "\\" + digits(UInt32($0), count: 3, radix: 8) }.joined()
        }
        return output + "'"
    }

    /// Whether a scalar can end a line, command a terminal, reorder text or hide in it. The joiners U+200C
    /// and U+200D are not included: Persian text and emoji need them.
    @inline(__always)
    private static func isControl(_ scalar: Unicode.Scalar) -> Bool {
        if scalar.value < 0x7F { return scalar.value < 0x20 }
        return switch scalar.value {
        case 0x7F...0x9F: true  // DEL, C1
        case 0x2028, 0x2029: true  // line and paragraph separators
        case 0x061C, 0x200E, 0x200F, 0x202A...0x202E, 0x2066...0x206F: true  // bidirectional controls
        case 0x200B, 0x2060...0x2064, 0xFEFF, 0xFFF9...0xFFFB: true  // invisible
        default: false
        }
    }

    private static func isShellSafe(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar {
        case "a"..."z", "A"..."Z", "0"..."9", "_", "-", ".", "/", ":", ",", "=", "+", "@", "%": true
        default: false
        }
    }

    private static func backslashed(_ scalar: Unicode.Scalar) -> String {
        switch scalar {
        case "\\": "\\\\"
        case "\"": "\\\""
        case "\n": "\\n"
        case "\r": "\\r"
        case "\t": "\\t"
        case _ where scalar.isASCII: "\\x" + digits(scalar.value, count: 2)
        default: "\\u" + digits(scalar.value, count: 4)
        }
    }

    private static func digits(_ value: UInt32, count: Int, radix: Int = 16) -> String {
        let digits = String(value, radix: radix)
        return String(repeating: "0", count: count - digits.utf8.count) + digits
    }

    /// Copies the scalars that have no replacement in runs: `consume` prints millions of records as JSON.
    @inline(__always)
    private static func append(
        _ text: String, to output: inout String, replacement: (Unicode.Scalar) -> String?
    ) {
        var copy = text
        copy.withUTF8 { bytes in
            var (runStart, end) = (0, 0)
            while end < bytes.count {
                // No format replaces these, and most text consists of them.
                while end < bytes.count - 1, bytes[end] &- 0x28 < 0x7F - 0x28, bytes[end] != 0x5C { end += 1 }
                let start = end
                guard let escaped = replacement(decodeScalar(bytes, &end)) else { continue }
                output += String(decoding: bytes[runStart..<start], as: UTF8.self)
                output += escaped
                runStart = end
            }
            output += runStart == 0 ? text : String(decoding: bytes[runStart...], as: UTF8.self)
        }
    }

    /// The bytes come from a `String`, so they are valid UTF-8.
    @inline(__always)
    private static func decodeScalar(_ bytes: UnsafeBufferPointer<UInt8>, _ at: inout Int) -> Unicode.Scalar {
        let first = bytes[at]
        at += 1
        if first < 0x80 { return Unicode.Scalar(first) }
        let length = (~first).leadingZeroBitCount
        var value = UInt32(first & (0x7F >> length))
        for _ in 1..<length {
            value = value << 6 | UInt32(bytes[at] & 0x3F)
            at += 1
        }
        return Unicode.Scalar(value) ?? "\u{FFFD}"
    }
}

extension [UInt8] {
    /// Several times faster than appending the `utf8` view.
    package mutating func append(text: String) {
        var copy: String = text
        copy.withUTF8 { append(contentsOf: $0) }
    }
}
