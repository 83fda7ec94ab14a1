import ArgumentParser
package import ClientRuntime
package import CommandSupport
import SchemaClient
import Schemas

/// The schema options of `produce`.
package struct EncodingOptions: ParsableArguments {
    private typealias Choice = (subject: String?, version: VersionArgument?, id: Int32?, message: String?)

    @Option(help: ArgumentHelp("Encode JSON values with this subject's schema.", valueName: "subject"))
    var valueSubject: String?
    @Option(help: ArgumentHelp("The version of --value-subject. (default: latest)", valueName: "version"))
    var valueVersion: VersionArgument?
    @Option(help: ArgumentHelp("Encode JSON values with this schema.", valueName: "id")) var valueSchemaID:
        Int32?
    @Option(help: ArgumentHelp("The values' Protobuf message type. (default: the first)", valueName: "name"))
    var valueMessage: String?
    @Option(help: ArgumentHelp("Encode JSON keys with this subject's schema.", valueName: "subject"))
    var keySubject: String?
    @Option(help: ArgumentHelp("The version of --key-subject. (default: latest)", valueName: "version"))
    var keyVersion: VersionArgument?
    @Option(help: ArgumentHelp("Encode JSON keys with this schema.", valueName: "id")) var keySchemaID: Int32?
    @Option(help: ArgumentHelp("The keys' Protobuf message type. (default: the first)", valueName: "name"))
    var keyMessage: String?

    package init() {}

    package var encodesKeys: Bool { keySubject != nil || keySchemaID != nil }
    package var encodesValues: Bool { valueSubject != nil || valueSchemaID != nil }
    private var key: Choice { (keySubject, keyVersion, keySchemaID, keyMessage) }
    private var value: Choice { (valueSubject, valueVersion, valueSchemaID, valueMessage) }

    package func validate() throws {
        for (option, choice) in [("--key", key), ("--value", value)] {
            switch choice {
            case (_?, _, _?, _):
                throw ValidationError("\(option)-subject and \(option)-schema-id cannot be used together.")
            case (nil, _?, _, _): throw ValidationError("\(option)-version requires \(option)-subject.")
            case (nil, _, nil, _?):
                throw ValidationError("\(option)-message requires \(option)-subject or \(option)-schema-id.")
            default: break
            }
        }
    }

    package func wrap(_ parser: any RecordParser, topic: String, _ connection: ConnectionOptions) throws
        -> any RecordParser
    {
        guard encodesKeys || encodesValues else { return parser }
        return try withRegistry(connection) { registry in
            func encoder(_ choice: Choice, isKey: Bool) throws -> FieldEncoder? {
                let usual = FieldDecoder.subject(of: topic, isKey: isKey, context: nil)
                let schema =
                    try choice.subject.map { try registry.schema(of: $0, version: choice.version?.number) }
                    ?? choice.id.map { try registry.schema(.id($0), near: usual) }
                return try schema.map { try FieldEncoder($0, message: choice.message, registry) }
            }
            return EncodingParser(
                parser, key: try encoder(key, isKey: true), value: try encoder(value, isKey: false))
        }
    }
}
