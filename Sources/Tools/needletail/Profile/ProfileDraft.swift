import ClientRuntime
import CommandSupport
import ConfigSources
import Glibc
import Vocabulary

/// The properties of a new profile, and their text as a client properties file.
struct ProfileDraft {
    private var entries: [(name: String, value: String)] = []

    subscript(name: String) -> String? { entries.first { $0.name == name }?.value }

    /// Does nothing for nil. Paths become absolute, because a profile is used from any directory.
    mutating func set(_ name: String, _ value: String?) throws {
        guard let value else { return }
        remove([name])
        entries.append((name, try Self.withAbsolutePath(value, of: name)))
    }

    mutating func remove(_ names: [String]) { entries.removeAll { names.contains($0.name) } }

    /// - Throws: `ExitCode` if a command could not connect with these properties.
    func text() throws -> String {
        let dialect = ClientProperties.dialects(of: entries.map { "\($0.name)=\n" }.joined())[0]
        let text = try entries.map { try Self.line($0.name, $0.value, dialect) }.joined()
        do throws(SettingsProblem) {
            _ = try ClientConfig(ClientProperties(parsing: text, path: "", dialect: dialect))
        } catch {
            throw Failure.failed(error.message)
        }
        return text
    }

    /// Java's properties have escapes and librdkafka's have none, so this uses the form that reads back the same.
    private static func line(_ name: String, _ value: String, _ dialect: ClientProperties.Dialect) throws
        -> String
    {
        let escapes: [Unicode.Scalar: String] = ["\\": "\\\\", "\n": "\\n", "\r": "\\r", "\t": "\\t"]
        let escaped = value.unicodeScalars.map { escapes[$0] ?? String($0) }.joined()
        for line in ["\(name)=\(value)\n", "\(name)=\(escaped)\n"] {
            // The second line shows whether the first one would continue into the next.
            let parsed = try? ClientProperties(
                parsing: line + "next=\n", path: "", dialect: dialect, resolvesProviders: false)
            if parsed?.entry(name)?.value.exact == value.exact { return line }
        }
        throw Failure.failed("\(name): cannot store a value with a line break, or with a space at either end")
    }

    private static func withAbsolutePath(_ value: String, of name: String) throws -> String {
        let scheme = name.hasSuffix(".url") && value.hasPrefix("file:") ? "file:" : ""
        let path = value.dropFirst(scheme.count)
        guard name.hasSuffix(".location") || !scheme.isEmpty, !["", "probe"].contains(path),
            !path.hasPrefix("/"),
            !path.hasPrefix("${")
        else { return value }
        return "\(scheme)\(try absolutePath(String(path)))"
    }
}
