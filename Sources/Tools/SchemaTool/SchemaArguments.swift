import ArgumentParser
import CommandSupport
import SchemaClient
import SchemaModel
import Schemas
import Vocabulary

struct VersionArgument: ExpressibleByArgument {
    /// Nil for the latest.
    let number: Int32?

    init?(argument: String) {
        number = Int32(argument)
        guard argument == "latest" || number ?? 0 > 0 else { return nil }
    }
}

/// To the registry, the empty subject of an unset shell variable would mean the whole context.
@Sendable func subjectArgument(_ text: String) throws -> String {
    if text.isEmpty { throw ValidationError("a subject must not be empty") }
    return text
}

/// How to read a schema file.
struct SchemaFileOptions: ParsableArguments {
    enum Format: String, ExpressibleByArgument, CaseIterable { case avro, protobuf, json }

    private static let extensions: [String: Format] = [
        "avsc": .avro, "avro": .avro, "proto": .protobuf, "json": .json,
    ]

    @Option(
        name: .shortAndLong, help: "The schema's format. (default: by the extension .avsc, .proto or .json)")
    var format: Format?
    @Option(
        help: ArgumentHelp(
            "The schema that an Avro type name, a Protobuf import or a $ref stands for. May be repeated.",
            valueName: "name=subject:version"),
        transform: Self.parse(reference:))
    var reference: [SchemaReference] = []

    var chosenFormat: SchemaFormat? { format.flatMap { SchemaFormat(rawValue: $0.rawValue.uppercased()) } }

    func read(_ path: String) throws -> SchemaSource {
        let chosen =
            format ?? path.exact.split(separator: ".").last.flatMap { Self.extensions[$0.lowercased()] }
        guard let format = chosen.flatMap({ SchemaFormat(rawValue: $0.rawValue.uppercased()) }) else {
            throw ValidationError(
                "The name '\(path)' does not tell the format. Pass --format avro, protobuf or json.")
        }
        var text: String = try readInput(path, bytesMax: SchemaLimits.textBytes)
        if text.isEmpty { throw Failure.failed("\(path) is empty") }
        // With only carriage returns, a Protobuf comment would hide the rest of the file.
        if !text.utf8.contains(UInt8(ascii: "\n")) { text = text.lines.joined(separator: "\n") }
        return SchemaSource(format, text, references: reference)
    }

    @Sendable private static func parse(reference text: String) throws -> SchemaReference {
        let sides = text.exact.split(separator: "=", maxSplits: 1)
        let target = (sides.last ?? "").exact.split(separator: ":", omittingEmptySubsequences: false)
        guard sides.count == 2, target.count > 1, let version = target.last.flatMap({ Int32($0) }),
            version > 0
        else {
            throw ValidationError("expected NAME=SUBJECT:VERSION, such as money.proto=money:1")
        }
        return SchemaReference(
            name: sides[0], subject: target.dropLast().joined(separator: ":"), version: version)
    }
}
