package import Vocabulary

/// One login module of a JAAS configuration: `<class> <flag> name=value ...;`.
package struct JAASEntry: Sendable {
    package struct Option: Sendable {
        package let name: String
        package var value: String
    }

    package let loginModule: String
    /// In the order of the text. Unlike `options`, this keeps names apart that differ only in their bytes.
    package var optionList: [Option]

    /// Parses the value of `sasl.jaas.config`, which holds exactly one entry.
    package init(parsing text: String) throws(SecurityConfigurationError) {
        var scanner = JAASScanner(text)
        self = try scanner.entry()
        guard try scanner.peek() == nil else { throw scanner.error("only one login module is allowed") }
    }

    fileprivate init(loginModule: String, optionList: [Option]) {
        self.loginModule = loginModule
        self.optionList = optionList
    }

    /// Parses a JAAS file, `<section> { <entry>... };` any number of times.
    package static func sections(parsing text: String) throws(SecurityConfigurationError) -> [String:
        [JAASEntry]]
    {
        var scanner = JAASScanner(text)
        var sections: [String: [JAASEntry]] = [:]
        while try scanner.peek() != nil {
            let name = try scanner.text("a section name")
            guard sections[name] == nil else { throw scanner.error("this section appears twice") }
            try scanner.expect("{")
            var entries: [JAASEntry] = []
            while try scanner.peek() != UInt8(ascii: "}") { entries.append(try scanner.entry()) }
            try scanner.expect("}")
            try scanner.expect(";")
            sections[name] = entries
        }
        return sections
    }

    package var options: [String: String] { Dictionary(optionList.map { ($0.name, $0.value) }) { $1 } }

    /// The options whose names start with `prefix`, by the rest of the name. For example, `user_` gives passwords.
    package func options(prefixed prefix: String) -> [ExactText: String] {
        var found: [ExactText: String] = [:]
        for option in optionList {
            if let name = option.name.removing(prefix: prefix) { found[name] = option.value }
        }
        return found
    }
}

/// Reads the syntax of Java's login configuration. Errors give a position and never quote the text, because
/// after a misplaced quotation mark any word may be part of a password.
private struct JAASScanner {
    private static let flags: Set<String> = ["required", "requisite", "sufficient", "optional"]
    private static let escapes: [UInt8: UInt8] = Dictionary(
        uniqueKeysWithValues: zip("abfnrtv".utf8, [7, 8, 12, 10, 13, 9, 11]))
    private static let newline: UInt8 = UInt8(ascii: "\n")

    private let bytes: [UInt8]
    private var position: Int = 0

    init(_ text: String) { bytes = Array(text.utf8) }

    private var current: UInt8? { position < bytes.count ? bytes[position] : nil }

    func error(_ problem: String) -> SecurityConfigurationError {
        let lines = bytes[..<position].split(separator: Self.newline, omittingEmptySubsequences: false)
        let column = (lines.last?.count ?? 0) + 1
        return SecurityConfigurationError(
            "Invalid JAAS configuration at line \(lines.count), column \(column): \(problem).")
    }

    mutating func entry() throws(SecurityConfigurationError) -> JAASEntry {
        let module = try text("the class name of a login module")
        guard Self.flags.contains(try text("a control flag such as required").lowercased()) else {
            throw error("the control flag must be required, requisite, sufficient or optional")
        }
        var options: [JAASEntry.Option] = []
        while try peek() != UInt8(ascii: ";") {
            let name = try text("an option or the final ';'")
            try expect("=")
            options.append(JAASEntry.Option(name: name, value: try text("a value in double quotes")))
        }
        try expect(";")
        return JAASEntry(loginModule: module, optionList: options)
    }

    /// Skips white space and comments, and returns the next byte without consuming it.
    mutating func peek() throws(SecurityConfigurationError) -> UInt8? {
        while let byte = current {
            if byte <= 0x20 {
                position += 1
            } else if continues(with: "//") {
                while let byte = current, !"\r\n".utf8.contains(byte) { position += 1 }
            } else if continues(with: "/*") {
                position += 2
                while current != nil && !continues(with: "*/") { position += 1 }
                guard current != nil else { throw error("a comment is not closed") }
                position += 2
            } else {
                break
            }
        }
        return current
    }

    mutating func expect(_ symbol: Unicode.Scalar) throws(SecurityConfigurationError) {
        guard try peek() == UInt8(ascii: symbol) else { throw error("expected '\(symbol)'") }
        position += 1
    }

    /// A word or a quoted string.
    mutating func text(_ expected: String) throws(SecurityConfigurationError) -> String {
        if let quote = try peek(), "\"'".utf8.contains(quote) { return try quoted(by: quote) }
        let start = position
        while let byte = current,
            byte.isASCIILetter || byte.isASCIIDigit || byte >= 0x80 || "._-$*".utf8.contains(byte)
        {
            position += 1
        }
        guard position > start else { throw error("expected \(expected)") }
        return String(decoding: bytes[start..<position], as: UTF8.self)
    }

    private func continues(with text: String) -> Bool { bytes[position...].starts(with: text.utf8) }

    private mutating func quoted(by quote: UInt8) throws(SecurityConfigurationError) -> String {
        var value: [UInt8] = []
        position += 1
        while let byte = current, byte != Self.newline {
            position += 1
            if byte == quote { return String(decoding: value, as: UTF8.self) }
            value += byte == UInt8(ascii: "\\") ? escaped() : [byte]
        }
        throw error("a quoted value is not closed")
    }

    private mutating func escaped() -> [UInt8] {
        guard let first = current else { return [] }
        let maximumDigits = first <= UInt8(ascii: "3") ? 3 : 2
        let octal = bytes[position...].prefix(maximumDigits).prefix {
            $0.isASCIIDigit && $0 < UInt8(ascii: "8")
        }
        position += max(octal.count, 1)
        guard let code = UInt8(String(decoding: octal, as: UTF8.self), radix: 8) else {
            return [Self.escapes[first] ?? first]
        }
        return Array(String(Unicode.Scalar(code)).utf8)
    }
}
