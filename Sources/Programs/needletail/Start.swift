import ArgumentParser
import ClientRuntime
import Glibc
import Host
import Logging
import Platform
import Server
import Synchronization
import Vocabulary

/// `needletail start`: one broker, as its configuration file says.
struct Start: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Start a broker from a configuration file.",
        discussion: """
            The file uses Kafka's property names; see docs/configuration.md. The broker prints one line to \
            standard output when it is ready. Logs go to standard error. SIGTERM or SIGINT starts a controlled \
            shutdown, and a second signal exits immediately.

            Examples:
              needletail start config/broker.properties
              needletail start broker.properties --override node.id=2 --override listeners=PLAINTEXT://127.0.0.1:9093
            """)

    @Argument(help: "The configuration file.", completion: .file(extensions: ["properties"]))
    var file: String

    @Option(
        name: .long,
        help: ArgumentHelp(
            "Override a property of the file. May be repeated.", valueName: "name=value"))
    var override: [String] = []

    @OptionGroup var logging: LoggingOptions

    func run() throws {
        runBroker(try readProperties(file, override), logging)
    }
}

/// A configuration file, with what the command line sets over it.
func readProperties(_ file: String, _ overrides: [String]) throws -> Properties {
    guard let text = readText(file) else {
        throw failure("\(file): \(String(cString: strerror(errno))); specify the path of a configuration file")
    }
    var properties = Properties(parsing: text, source: file)
    for assignment in overrides { properties.override(assignment) }
    return properties
}

struct LoggingOptions: ParsableArguments {
    @Option(name: .long, help: "Minimum level of log messages.")
    var logLevel: LogLevel = .info
}

enum LogLevel: String, ExpressibleByArgument, CaseIterable {
    case trace, debug, info, notice, warning, error, critical

    /// Also accepts the names that log lines show.
    init?(argument: String) {
        let name = argument.lowercased()
        self.init(rawValue: ["note": "notice", "warn": "warning", "crit": "critical"][name] ?? name)
    }

    var level: Logger.Level { Logger.Level(rawValue: rawValue)! }
}

/// Runs a broker until it is told to stop.
func runBroker(_ properties: Properties, _ options: LoggingOptions, mayMove: Bool = false) -> Never {
    let signals = StopSignals()  // Before any other thread starts.
    let sink = LogSink()
    let level = options.logLevel.level
    let audit = openAuditLog(properties)
    let logger = Logger(label: "needletail") { _ in AuditLogHandler(sink, level: level, audit: audit) }
    let running = Mutex<Node?>(nil)
    let code = Atomic(EXIT_SUCCESS)
    // A start may take long, since it reads logs and waits for the others of its quorum. It must be stoppable meanwhile.
    let starter = HostThread("starter") {
        do throws(SettingsProblems) {
            let node = try Node(try readSettings(properties, logger), logger: logger, mayMove: mayMove)
            running.withLock { $0 = node }
            guard try node.waitUntilReady() else { return }
            writeLine(node.readyLine, to: STDOUT_FILENO)
            guard let why = node.waitForFailure() else { return }
            writeLine("needletail: \(why)", to: STDERR_FILENO)
            code.store(EXIT_FAILURE, ordering: .relaxed)
            kill(getpid(), SIGTERM)
        } catch {
            sink.flush()
            for problem in error.problems { writeLine("needletail: \(problem)", to: STDERR_FILENO) }
            exit(EXIT_FAILURE)
        }
    }
    signals.waitAndStop {
        // One that is still in the making has answered nobody: it needs no end.
        guard let node = running.withLock({ $0 }) else { return }
        if !node.stop() { code.store(EXIT_FAILURE, ordering: .relaxed) }
        _ = starter.join(by: SystemClock.instant().adding(milliseconds: 1000))
    }
    sink.flush()
    audit?.flush()
    _exit(code.load(ordering: .relaxed))  // Whatever other threads are at.
}

private func openAuditLog(_ properties: Properties) -> LogSink? {
    guard let path = properties["audit.log.file"], !path.isEmpty else { return nil }
    if let sink = LogSink.appending(to: path) { return sink }
    _ = failure("audit.log.file: cannot open \(path): \(String(cString: strerror(errno))); create its directory or choose another file")
    exit(EXIT_FAILURE)
}

private func readSettings(_ properties: Properties, _ logger: Logger) throws(SettingsProblems) -> BrokerSettings {
    let settings = try BrokerSettings(properties)
    if !settings.withoutEffect.isEmpty {
        logger.notice(
            "Some properties are accepted but have no effect.",
            metadata: ["properties": "\(settings.withoutEffect.joined(separator: ","))"])
    }
    return settings
}

/// One line on standard error, and the exit code for it.
func failure(_ message: String) -> ExitCode {
    writeLine("needletail: \(message)", to: STDERR_FILENO)
    return .failure
}
