import BrokerRuntime
import Messages
import Metadata
import Vocabulary

/// The validated operations on one BROKER_LOGGER resource. Source: KIP-412.
struct LogLevelChange {
    /// Nil if there are no operations.
    private(set) var level: RootLogger.Level?

    init(_ configs: [IncrementalAlterConfigsRequest.AlterableConfig]) throws(MetadataError) {
        guard Set(configs.map(\.name.exact)).count == configs.count else {
            throw MetadataError(.invalidRequest, "Each logger may appear only once in a resource.")
        }
        let operations = configs.map { ConfigAlteration.Operation(rawValue: $0.configOperation) }
        guard operations.allSatisfy({ $0 == .set || $0 == .delete }) else {
            throw MetadataError(.invalidRequest, "A log level is not a list. Use the SET operation.")
        }
        for (config, operation) in zip(configs, operations) {
            if operation == .set, config.value == nil {
                throw MetadataError(.invalidRequest, "A log level cannot be null. \(Self.validLevels)")
            }
            guard config.name.exact == RootLogger.name.exact else {
                throw MetadataError(
                    .invalidConfig,
                    "Logger \(Self.quoted(config.name)) does not exist! The only logger is root.")
            }
            guard operation == .set, let value = config.value else {
                throw MetadataError(
                    .invalidRequest, "The root logger's level cannot be deleted. Set another level.")
            }
            guard let named = RootLogger.Level(rawValue: value) else {
                throw MetadataError(
                    .invalidConfig,
                    "Cannot set the log level of root to \(Self.quoted(value)) as it is not a supported log level. "
                        + Self.validLevels)
            }
            level = named
        }
    }

    /// The message must fit into a string of the protocol, as the value did.
    private static func quoted(_ text: String) -> String { String(text.unicodeScalars.prefix(200)) }

    private static var validLevels: String {
        "Valid log levels are " + RootLogger.Level.allCases.map(\.rawValue).sorted().joined(separator: ", ")
    }
}
