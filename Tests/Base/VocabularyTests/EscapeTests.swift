import Foundation
import Testing
import Vocabulary

/// Each format is read back by a parser that shares no code with `Escape`. Results are compared as bytes, so
/// a round trip also proves that distinct names stay distinct.
@Suite struct EscapeTests {
    private static let samples: [String] = {
        let pieces =
            "\\\"'\n\r\t =,{}$`!*~#;nxu07a\0\u{1B}\u{7F}\u{85}\u{9B}\u{A0}".unicodeScalars.map(String.init)
            + [
                "\r\n", "\u{301}", "\u{E9}", "e\u{301}", "\u{600}", "\u{200D}", "\u{202E}", "\u{2028}",
                "\u{FEFF}", "😀",
            ]
        var generator = SeededGenerator(seed: 1)
        func piece() -> String {
            if Int.random(in: 0..<5, using: &generator) > 0 {
                return pieces.randomElement(using: &generator)!
            }
            return Unicode.Scalar(UInt32.random(in: 0...0x10FFFF, using: &generator)).map(String.init) ?? ""
        }
        let singles = [0...0xFF, 0x600...0x620, 0x2000...0x2070].joined().map { String(Unicode.Scalar($0)!) }
        return singles + (0..<1000).map { (0..<$0 % 12).map { _ in piece() }.joined() }
    }()

    /// A shell word cannot contain NUL.
    private static let arguments = samples.filter { !$0.utf8.contains(0) }

    @Test func bashReadsTerminalTextBack() throws {
        let words = Self.arguments.map { text in
            let scalars = Escape.terminal(text).unicodeScalars
            return "$'" + scalars.map { $0 == "'" ? "\\'" : String($0) }.joined() + "'"
        }
        #expect(try expand(words, shell: "bash", locale: "C.UTF-8") == Self.arguments.map(\.exact))
    }

    @Test(arguments: ["C", "C.UTF-8"]) func bashReadsEachShellWordAsOneArgument(locale: String) throws {
        let words = Self.arguments.map(Escape.shellWord)
        #expect(try expand(words, shell: "bash", locale: locale) == Self.arguments.map(\.exact))
    }

    @Test func printableShellWordsWorkInAnyShell() throws {
        let printable = Self.arguments.filter { $0.utf8.allSatisfy { $0 >= 0x20 && $0 < 0x7F } }
        #expect(
            try expand(printable.map(Escape.shellWord), shell: "sh", locale: "C") == printable.map(\.exact))
    }

    @Test func foundationReadsJSONBack() throws {
        for text in Self.samples { #expect(try decodeJSON(Escape.json(text)) == text.exact) }
    }

    @Test func aLogValueIsOneBareWordOrOneJSONString() throws {
        let bare = /[^\s="]+/.matchingSemantics(.unicodeScalar)
        for text in Self.samples {
            let value = Escape.logValue(text)
            #expect(try (value.wholeMatch(of: bare) == nil ? decodeJSON(value) : value.exact) == text.exact)
        }
    }

    /// The grammar of the text format. The interop tests use prometheus_client's parser.
    @Test func aPrometheusLabelUsesOnlyTheThreeDefinedEscapes() throws {
        let grammar = /"(?:[^"\\\n]|\\["\\n])*"/.matchingSemantics(.unicodeScalar)
        for text in Self.samples {
            let label = Escape.prometheusLabel(text)
            #expect(label.wholeMatch(of: grammar) != nil)
            // It differs from a JSON string only in allowing raw C0 characters.
            let json = label.unicodeScalars.map {
                $0 < " " ? String(format: "\\u%04x", $0.value) : String($0)
            }
            #expect(try decodeJSON(json.joined()) == text.exact)
        }
    }

    @Test func noControlCharacterReachesATerminal() {
        for escape in [Escape.terminal, Escape.json, Escape.logValue, Escape.shellWord] {
            #expect(Self.samples.flatMap { controls(in: escape($0)) } == [])
        }
        let kept = Self.samples.flatMap { controls(in: Escape.terminalPayload($0.utf8)) }
        #expect(Set(kept) == ["\n", "\t"])
    }

    @Test func bashReadsDamagedPayloadsBack() throws {
        var generator = SeededGenerator(seed: 2)
        let bytes = Self.arguments.joined().utf8.filter {
            !"\\'".utf8.contains($0) && Int.random(in: 0..<8, using: &generator) > 0
        }
        let script = "printf %s $'\(Escape.terminalPayload(bytes))'"
        #expect(try run(script, shell: "bash", locale: "C.UTF-8") == bytes)
    }

    @Test func ordinaryNamesAreUnchanged() {
        for text in ["orders-0", "/app/a.b", "Zürich", "注文", "👩‍💻"] {
            #expect(Escape.terminal(text) == text)
            #expect(Escape.logValue(text) == text)
        }
        #expect(Escape.shellWord("--override=log.dirs=/a,/b") == "--override=log.dirs=/a,/b")
        #expect(Escape.terminalPayload(#"{"a":"b\n"}"#.utf8) == #"{"a":"b\n"}"#)
    }

    private func controls(in text: String) -> [Unicode.Scalar] {
        text.unicodeScalars.filter {
            $0.properties.isBidiControl
                || [.control, .lineSeparator, .paragraphSeparator].contains($0.properties.generalCategory)
        }
    }

    private func decodeJSON(_ text: String) throws -> ExactText {
        // Foundation drops a byte order mark at the start of a string.
        let padded = Data(text.utf8.prefix(1)) + "x".utf8 + text.utf8.dropFirst()
        let decoded = try JSONDecoder().decode(String.self, from: padded)
        return String(decoding: decoded.utf8.dropFirst(), as: UTF8.self).exact
    }

    private func expand(_ words: [String], shell: String, locale: String) throws -> [ExactText] {
        try run("printf '%s\\0' " + words.joined(separator: " "), shell: shell, locale: locale)
            .split(separator: 0, omittingEmptySubsequences: false).dropLast()
            .map { String(decoding: $0, as: UTF8.self).exact }
    }

    private func run(_ script: String, shell: String, locale: String) throws -> [UInt8] {
        let (process, output) = (Process(), Pipe())
        process.executableURL = URL(filePath: "/bin/" + shell)
        process.arguments = ["-c", script]
        // If quoting ever breaks, the random text finds no program to run.
        process.environment = ["LC_ALL": locale, "PATH": "/nonexistent"]
        process.standardOutput = output
        try process.run()
        defer { process.waitUntilExit() }
        return Array(output.fileHandleForReading.readDataToEndOfFile())
    }
}
