import ArgumentParser
import ClientRuntime
import Glibc
import Logging
import Server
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

func readSettings(_ properties: Properties, _ logger: Logger) throws(SettingsProblems) -> BrokerSettings {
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
