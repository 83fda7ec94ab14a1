import ArgumentParser
import ClientRuntime
import CommandSupport
import Host
import Logging
import Vocabulary

struct LoggingOptions: ParsableArguments {
    private static let formatVariable = "NEEDLETAIL_LOG_FORMAT"

    @Option(name: .long, help: "Minimum level of log messages.")
    var logLevel: LogLevel = .info

    @Option(
        name: .long,
        help: ArgumentHelp(
            "Format of log messages: text or json. (default: $\(formatVariable), or text)",
            valueName: "format"),
        completion: .list(LogFormat.allCases.map(\.rawValue)))
    private var logFormat: String?

    private var formatName: String {
        logFormat ?? environmentValue(Self.formatVariable) ?? LogFormat.text.rawValue
    }

    var format: LogFormat { LogFormat(rawValue: formatName.lowercased()) ?? .text }

    /// Runs before the command does, so that every error that the command prints has the chosen format.
    func validate() throws {
        guard LogFormat(rawValue: formatName.lowercased()) != nil else {
            let source = logFormat == nil ? Self.formatVariable : "--log-format"
            throw ValidationError("\(source) must be text or json, not '\(formatName)'.")
        }
        guard format == .json else { return }
        formatStandardError { line in
            let prefix = "needletail: "
            let skipped = line.exact.hasPrefix(prefix) ? prefix.count : 0
            return LogFormat.json.line(.error, String(line.unicodeScalars.dropFirst(skipped)))
        }
    }
}

enum LogLevel: String, ExpressibleByArgument, CaseIterable {
    case trace, debug, info, notice, warning, error, critical

    /// Also accepts the names that log lines show, and Kafka's.
    init?(argument: String) {
        let name = argument.lowercased()
        let aliases = ["note": "notice", "warn": "warning", "crit": "critical", "fatal": "critical"]
        self.init(rawValue: aliases[name] ?? name)
    }

    var level: Logger.Level { Logger.Level(rawValue: rawValue)! }
}
