import Metadata

/// A properties file in Java's notation: `name=value`, `name: value` or `name value`, `#` and `!` comments, a
/// backslash at the end of a line continues it, `\n`, `\t`, `\uXXXX` escapes.
///
/// Each property remembers its line, so that every complaint can say where.
package struct Properties: Sendable {
    package struct Property: Equatable, Sendable {
        package let name: String
        package let value: String
        /// Where it stands: `broker.properties:12`, or `--override`.
        package let place: String
    }

    package private(set) var properties: [Property] = []
    package private(set) var problems: [SettingsProblem] = []

    package init() {}

    /// - Parameter source: the file's name, for messages.
    package init(parsing text: String, source: String) {
        if text.utf8.prefix(4).contains(0) || text.hasPrefix("\u{FFFD}\u{FFFD}") {
            problems.append(SettingsProblem(place: source, message: "the file is not UTF-8; save it as UTF-8"))
            return
        }
        if let number = Self.lineWithMixedEnds(text) {
            problems.append(
                SettingsProblem(place: "\(source):\(number)", message: "the file mixes CR and LF line ends; convert them to LF"))
            return
        }
        for (line, number) in Self.logicalLines(text) {
            let place = "\(source):\(number)"
            switch Self.split(line) {
            case .success(let pair): add(pair.name, pair.value, place)
            case .failure(let problem):
                problems.append(SettingsProblem(place: place, message: problem.message))
            }
        }
    }

    /// Later ones win over the file's.
    package mutating func override(_ assignment: String) {
        let place = "--override \(Self.withoutValue(assignment))"
        guard let equals = assignment.firstIndex(of: "="), equals > assignment.startIndex else {
            problems.append(SettingsProblem(place: place, message: "expected NAME=VALUE"))
            return
        }
        let name = Self.trimmed(assignment[..<equals])
        properties.removeAll { $0.name == name }
        properties.append(
            Property(
                name: name, value: Self.trimmed(assignment[assignment.index(after: equals)...]), place: place)
        )
    }

    /// The name that `text` starts with. The rest may be a secret, even after a misspelled name or a wrong separator.
    static func withoutValue(_ text: String) -> String {
        String(trimmed(text[...]).prefix { !$0.isWhitespace && !"=:\u{FF1D}\u{FF1A}".contains($0) })
    }

    package mutating func setDefault(_ name: String, _ value: String) {
        if self[name] == nil { properties.append(Property(name: name, value: value, place: "default")) }
    }

    /// - Parameter change: returns a property's new value, or nil to drop it.
    func rewritten(_ change: (Property, inout [SettingsProblem]) -> String?) -> Properties {
        var result = Properties()
        result.problems = problems
        for property in properties {
            guard let value = change(property, &result.problems) else { continue }
            result.properties.append(Property(name: property.name, value: value, place: property.place))
        }
        return result
    }

    static func lastValue(of name: String, in text: String) -> String? {
        logicalLines(text).compactMap { try? split($0.0).get() }.last { $0.name == name }?.value
    }

    package subscript(name: String) -> String? { property(name)?.value }
    package func property(_ name: String) -> Property? { properties.first { $0.name == name } }

    private mutating func add(_ name: String, _ value: String, _ place: String) {
        if let before = property(name) {
            if before.value.utf8.elementsEqual(value.utf8) { return }
            problems.append(
                SettingsProblem(place: place, message: "'\(name)' is set twice; first at \(before.place)"))
            return
        }
        properties.append(Property(name: name, value: value, place: place))
    }

    // MARK: - The notation

    /// The first LF-terminated line in which a CR is followed by a property, which would be lost.
    private static func lineWithMixedEnds(_ text: String) -> Int? {
        guard text.unicodeScalars.dropLast().contains("\n") else { return nil }
        return text.unicodeScalars.split(separator: "\n", omittingEmptySubsequences: false).firstIndex { line in
            line.split(separator: "\r").dropFirst().contains { rest in
                let name = withoutValue(String(rest))
                if name.hasPrefix("#") || name.hasPrefix("!") { return false }
                return rest.contains("=") || ConfigCatalogue.broker[name] != nil
            }
        }.map { $0 + 1 }
    }

    /// Lines joined where a backslash continues them, without comments and empty ones.
    private static func logicalLines(_ text: String) -> [(Substring.UnicodeScalarView, Int)] {
        var lines: [(Substring.UnicodeScalarView, Int)] = []
        var joined: String.UnicodeScalarView?
        var start = 0
        var number = 0
        // "\r\n" is one Character, so lines are split on scalars.
        let scalars = String(text.unicodeScalars.filter { $0 != "\u{FEFF}" }.map(Character.init))
            .unicodeScalars
        // In a file with LF line ends, a stray CR must not turn the rest of a comment into a property.
        let endsLinesWithCR = !scalars.dropLast().contains("\n")
        let pieces = scalars.split(omittingEmptySubsequences: false) { $0 == "\n" || (endsLinesWithCR && $0 == "\r") }
        for piece in pieces {
            number += 1
            var line = piece
            if line.last == "\r" { line.removeLast() }
            line = line.drop { isBlank($0) }
            if joined == nil {
                if line.isEmpty || line.first == "#" || line.first == "!" { continue }
                start = number
            }
            let continues = line.reversed().prefix { $0 == "\\" }.count % 2 == 1
            if continues { line.removeLast() }
            var whole = joined ?? String.UnicodeScalarView()
            whole.append(contentsOf: line)
            joined = whole
            if !continues {
                lines.append((whole[...], start))
                joined = nil
            }
        }
        if let joined { lines.append((joined[...], start)) }
        return lines
    }

    private struct BadLine: Error { let message: String }

    private static func split(_ line: Substring.UnicodeScalarView) -> Result<
        (name: String, value: String), BadLine
    > {
        var index = line.startIndex
        var name = ""
        while index < line.endIndex, line[index] != "=", line[index] != ":", !isBlank(line[index]) {
            guard append(line, &index, to: &name) else {
                return .failure(BadLine(message: "a Unicode escape needs four hex digits"))
            }
        }
        while index < line.endIndex, isBlank(line[index]) { index = line.index(after: index) }
        if index < line.endIndex, line[index] == "=" || line[index] == ":" {
            index = line.index(after: index)
        }
        while index < line.endIndex, isBlank(line[index]) { index = line.index(after: index) }
        var value = ""
        while index < line.endIndex {
            guard append(line, &index, to: &value) else {
                return .failure(BadLine(message: "a Unicode escape needs four hex digits"))
            }
        }
        if name.isEmpty { return .failure(BadLine(message: "a property needs a name before '='")) }
        return .success((name, trimmed(value[...])))
    }

    /// Appends one character, an escape resolved.
    private static func append(
        _ line: Substring.UnicodeScalarView, _ index: inout Substring.UnicodeScalarView.Index,
        to text: inout String
    ) -> Bool {
        let scalar = line[index]
        index = line.index(after: index)
        guard scalar == "\\", index < line.endIndex else {
            text.unicodeScalars.append(scalar)
            return true
        }
        let escaped = line[index]
        index = line.index(after: index)
        switch escaped {
        case "n": text += "\n"
        case "t": text += "\t"
        case "r": text += "\r"
        case "f": text += "\u{0C}"
        case "u":
            guard var code = codeUnit(line, &index) else { return false }
            // Java writes a character above U+FFFF as a surrogate pair.
            if (0xD800...0xDBFF).contains(code), line[index...].starts(with: "\\u".unicodeScalars) {
                index = line.index(index, offsetBy: 2)
                guard let low = codeUnit(line, &index), (0xDC00...0xDFFF).contains(low) else { return false }
                code = (code - 0xD800) << 10
                code += 0x10000 + (low - 0xDC00)
            }
            guard let unit = Unicode.Scalar(code) else { return false }
            text.unicodeScalars.append(unit)
        default: text.unicodeScalars.append(escaped)
        }
        return true
    }

    /// Consumes four hex digits.
    private static func codeUnit(_ line: Substring.UnicodeScalarView, _ index: inout String.Index) -> UInt32? {
        let digits = line[index...].prefix(4)
        index = digits.endIndex
        return digits.count == 4 ? UInt32(String(digits), radix: 16) : nil
    }

    private static func isBlank(_ scalar: Unicode.Scalar) -> Bool {
        scalar == " " || scalar == "\t" || scalar == "\u{0C}"
    }

    private static func trimmed(_ text: Substring) -> String {
        var text = text
        while text.first == " " || text.first == "\t" { text.removeFirst() }
        while text.last == " " || text.last == "\t" { text.removeLast() }
        return String(text)
    }
}

/// One thing wrong with the configuration, and where.
package struct SettingsProblem: Error, Equatable, Sendable, CustomStringConvertible {
    package let place: String
    package let message: String

    package init(place: String, message: String) {
        self.place = place
        self.message = message
    }

    package var description: String { "\(place): \(message)" }
}
