import ArgumentParser
import ClientRuntime
import Vocabulary

/// A time on the command line: ISO 8601 with an optional `time:`, `time:1767225600000` (Unix time in ms) or `ago:90m`.
package struct PastTime {
    package let milliseconds: Int64

    /// - Returns: nil if the argument is not meant as a time. A bare number is not, because it may be an offset.
    /// - Throws: `ValidationError` if it is, but is invalid.
    package init?(argument: String) throws {
        if argument.hasPrefix("ago:") {
            guard let span = TimeSpan(argument: String(argument.dropFirst(4))) else {
                throw ValidationError("expected a duration after 'ago:', such as 90m, 2h or 7d")
            }
            milliseconds = max(0, wallClock().milliseconds - span.milliseconds)
        } else if argument.hasPrefix("time:") {
            milliseconds = try Self.milliseconds(of: String(argument.dropFirst(5)))
        } else if argument.first?.isNumber == true, !argument.allSatisfy(\.isNumber) {
            milliseconds = try Self.milliseconds(of: argument)
        } else {
            return nil
        }
    }

    /// For an option that takes only times, where a bare number is Unix time in milliseconds.
    package static func parse(_ argument: String) throws -> Int64 {
        try PastTime(argument: argument)?.milliseconds ?? milliseconds(of: argument)
    }

    private static func milliseconds(of text: String) throws -> Int64 {
        if let time = Int64(text) {
            guard time >= 0 else { throw ValidationError("a Unix time must not be negative") }
            return time
        }
        do { return try ISOTime.milliseconds(text) } catch { throw ValidationError(error.description) }
    }
}
