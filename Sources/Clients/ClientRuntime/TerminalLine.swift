import Glibc
package import JSONValues
import Synchronization
import Vocabulary

/// A line that is safe to print. Every initializer escapes, and the functions that print take nothing else
/// unescaped, so commands interpolate names and error messages as they are.
package struct TerminalLine {
    package private(set) var text: String

    package init(_ text: String) { self.text = Escape.terminal(text) }
    package init(_ json: JSON) { text = json.description }

    /// A command for the user to paste into a shell.
    package init(command words: [String]) { text = words.map(Escape.shellWord).joined(separator: " ") }

    /// A line from a child broker or from the help text: its backslashes are kept.
    package init(relaying line: String) { text = Escape.terminalPayload(line.utf8) }

    /// A znode name or path alone on a line. Scripts pass these back, so a backslash alone is not escaped.
    package init(znode path: String) {
        let isPrintable = path.exact.split(separator: "\\").allSatisfy {
            Escape.terminal($0).exact == $0.exact
        }
        text = isPrintable ? path : Escape.terminal(path)
    }

    package static func += (line: inout TerminalLine, suffix: TerminalLine) { line.text += suffix.text }

    package static func + (line: TerminalLine, suffix: TerminalLine) -> TerminalLine {
        var line = line
        line += suffix
        return line
    }
}

/// Shadows `Swift.print`, so that nothing in this module prints unescaped. `needletail` declares its own, which
/// also covers files that do not import this module.
func print(_ items: Any..., separator: String = " ", terminator: String = "\n") {
    printEscaped(items, separator: separator, terminator: terminator)
}

package func printEscaped(_ items: [Any], separator: String, terminator: String) {
    Swift.print(items.map { TerminalLine("\($0)").text }.joined(separator: separator), terminator: terminator)
}

/// A line on standard error.
package func complain(_ line: String) { writeLine(line, to: STDERR_FILENO) }

private let errorFormatter = Mutex<(@Sendable (String) -> String)?>(nil)

/// Makes `writeLine` format what goes to standard error, for commands whose standard error is a structured log.
/// - Parameter formatter: receives a line, and must return it escaped.
package func formatStandardError(with formatter: @escaping @Sendable (String) -> String) {
    errorFormatter.withLock { $0 = formatter }
}

/// Unbuffered, unlike `print`.
package func writeLine(_ line: String, to descriptor: Int32) {
    let bytes = Array(((formatted(line, for: descriptor) ?? TerminalLine(line).text) + "\n").utf8)
    if descriptor != STDERR_FILENO || !PendingWarnings.add(bytes) && StalledOutput.hasRoomForMessage {
        writeAll(descriptor, bytes)
    }
}

package func writeLine(_ line: TerminalLine, to descriptor: Int32) {
    writeAll(descriptor, Array(((formatted(line.text, for: descriptor) ?? line.text) + "\n").utf8))
}

/// For a line that already has the format of the log.
package func writeLogLine(_ line: TerminalLine) { writeAll(STDERR_FILENO, Array((line.text + "\n").utf8)) }

private func formatted(_ line: String, for descriptor: Int32) -> String? {
    descriptor == STDERR_FILENO ? errorFormatter.withLock { $0 }?(line) : nil
}
