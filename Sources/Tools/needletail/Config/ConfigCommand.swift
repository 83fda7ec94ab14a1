import ArgumentParser
import ClientRuntime
import CommandSupport
import Configuration
import JSONValues
import Messages
import Metadata

struct ConfigCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "config",
        abstract: "Check a configuration file, or show and change the configuration of a running cluster.",
        discussion: """
            Examples:
              needletail config check server.properties
              needletail config describe --broker 1
              needletail config set --cluster min.insync.replicas=2
              needletail config set --loggers 1 root=debug
              needletail config unset --group billing consumer.session.timeout.ms
            """,
        subcommands: [ConfigCheck.self, ConfigDescribe.self, ConfigSet.self, ConfigUnset.self])
}

struct ConfigDescribe: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "describe", abstract: "Show the values in force, and where each comes from.",
        discussion: """
            Without names or --all, shows the values that are not built-in defaults. Secrets are hidden.

            Examples:
              needletail config describe --broker 1
              needletail config describe --cluster
              needletail config describe --topic orders retention.ms cleanup.policy
              needletail config describe --group billing --all --json
            """)

    @OptionGroup(title: "Resource") var resource: ConfigTargetOptions
    @Argument(help: "Show only these.") var names: [String] = []
    @Flag(help: "Include the built-in defaults.") var all: Bool = false
    @Flag(help: "Print the configuration as JSON.") var json: Bool = false
    @OptionGroup var connection: QuorumConnectionOptions

    func run() throws {
        let target = resource.target
        let described = try ConfigSession(connection).describe(target)
        for name in names
        where !described.contains(where: { $0.name == name }) && target.catalogue?[name] == nil {
            throw Failure.failed("\(target.label) has no config '\(name)'; --all lists the names")
        }
        let configs = described.filter {
            names.isEmpty ? all || $0.configSource != ConfigSource.default.rawValue : names.contains($0.name)
        }
        if json {
            return print(JSON.object(target.jsonFields + [("configs", .array(configs.map(Self.json)))]))
        }
        if configs.isEmpty {
            return print(
                "\(target.label): no values are set\(target.resource == .brokerDefault ? "" : "; --all shows the defaults")"
            )
        }
        printTextTable(
            [["NAME", "SOURCE", "VALUE"]]
                + configs.map { [$0.name, Self.source($0.configSource), Self.text(of: $0)] })
    }

    private static func text(of config: ConfigSession.Config) -> String {
        config.isSensitive && config.configSource != ConfigSource.default.rawValue
            ? "[hidden]" : config.value ?? "-"
    }

    private static func json(_ config: ConfigSession.Config) -> JSON {
        let synonyms = config.synonyms.map { synonym -> JSON in
            .object([
                ("name", .string(synonym.name)), ("value", synonym.value.map(JSON.string) ?? .null),
                ("source", .string(source(synonym.source))),
            ])
        }
        return .object([
            ("name", .string(config.name)), ("value", config.value.map(JSON.string) ?? .null),
            ("source", .string(source(config.configSource))),
            ("sensitive", .bool(config.isSensitive)), ("readOnly", .bool(config.readOnly)),
            ("synonyms", .array(synonyms)),
        ])
    }

    /// Kafka's code for a log level, which is not stored.
    private static let loggerSource: Int8 = 6

    private static func source(_ code: Int8) -> String {
        switch ConfigSource(rawValue: code) {
        case .topic: "topic"
        case .group: "group"
        case .dynamicBroker: "broker"
        case .dynamicDefaultBroker: "cluster"
        case .staticBroker: "static"
        case .default: "default"
        case .clientMetrics, nil: code == loggerSource ? "logger" : "unknown"
        }
    }
}
