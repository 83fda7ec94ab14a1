import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import SchemaClient
import SchemaModel
import Schemas
import Vocabulary

struct SchemaList: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "list",
        abstract: "List the subjects with their latest versions, or the versions of one.",
        discussion: """
            Examples:
              needletail schema list
              needletail schema list orders-value --deleted
            """)

    @Argument(help: "The subject.", transform: subjectArgument) var subject: String?
    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Include soft-deleted subjects or versions.") var deleted: Bool = false
    @Flag(help: "Print one line of JSON per row.") var json: Bool = false

    func run() throws {
        let rows = try withRegistry(connection) { registry in
            guard let subject else {
                return try registry.subjects(deleted: deleted).compactMap { try row($0, nil, registry) }
            }
            return try registry.versions(of: subject, deleted: deleted).compactMap {
                try row(subject, $0, registry)
            }
        }
        if json {
            for row in rows { print(row) }
        } else if rows.isEmpty {
            complain("no subjects; add one with 'needletail schema register'")
        } else {
            let cells = rows.map { $0.members.map { $1.string ?? $1.description } }
            printTextTable(
                ([["SUBJECT", "VERSION", "ID", "FORMAT", "DELETED"]] + cells).map {
                    $0.dropLast(deleted ? 0 : 1)
                })
        }
    }

    /// Nil if it was deleted meanwhile.
    private func row(_ subject: String, _ version: Int32?, _ registry: RegistryClient) throws -> JSON? {
        do {
            let version = try version ?? (deleted ? registry.versions(of: subject, deleted: true).last : nil)
            let schema = try registry.schema(of: subject, version: version, deleted: deleted)
            return schema.summary.adding(["deleted": schema.json["deleted"] ?? .bool(false)])
        } catch let failure as RegistryFailure where failure.status == 404 {
            return nil
        }
    }
}

struct SchemaGet: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "get",
        abstract: "Print a schema.",
        discussion: """
            Examples:
              needletail schema get orders-value > order.avsc
              needletail schema get orders-value 2 --json
              needletail schema get --id 7
            """)

    @Argument(help: "The subject. With --id, it only selects the context.", transform: subjectArgument)
    var subject: String?
    @Argument(help: "The version. (default: latest)") var version: VersionArgument?
    @OptionGroup var connection: ConnectionOptions
    @Option(help: "A schema id or GUID.") var id: String?
    @Flag(help: "Also find a soft-deleted version.") var deleted: Bool = false
    @Flag(help: "Print one line of JSON, with the version, id and references.") var json: Bool = false

    private var tag: SchemaTag? {
        id.flatMap { SchemaGUID($0).map(SchemaTag.guid) ?? Int32($0).map(SchemaTag.id) }
    }

    func validate() throws {
        if subject == nil, id == nil { throw ValidationError("Specify a subject or --id.") }
        if id != nil, tag == nil { throw ValidationError("--id must be a number or a GUID.") }
        if id != nil, version != nil { throw ValidationError("A version and --id cannot be used together.") }
    }

    func run() throws {
        let schema = try withRegistry(connection) { registry in
            if let tag { return try registry.schema(tag, near: subject ?? "") }
            return try registry.schema(of: subject ?? "", version: version?.number, deleted: deleted)
        }
        if json { print(schema.json) } else { try printDocument(schema.source.prettyText) }
    }
}

struct SchemaCompare: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "diff",
        abstract: "Show the differences between two versions, or a version and a file.",
        discussion: """
            Compares the schemas as the registry stores them, so a file's layout makes no difference.

            Examples:
              needletail schema diff orders-value
              needletail schema diff orders-value --from 1 --to 3
              needletail schema diff orders-value order.avsc --exit-code
            """)

    @Argument(help: "The subject.", transform: subjectArgument) var subject: String
    @Argument(help: "A file with the new schema, or - for standard input.", completion: .file()) var file:
        String?
    @OptionGroup var connection: ConnectionOptions
    @Option(
        help: ArgumentHelp(
            "The old version. (default: the one before --to; with a file, latest)", valueName: "version"))
    var from: VersionArgument?
    @Option(help: ArgumentHelp("The new version. (default: latest)", valueName: "version")) var to:
        VersionArgument?
    @OptionGroup var input: SchemaFileOptions
    @Flag(help: "Exit with 2 if there are differences.") var exitCode: Bool = false
    @Flag(help: "Normalize the file and the version first.") var normalize: Bool = false
    @Flag(help: "Print one line of JSON.") var json: Bool = false

    func validate() throws {
        if file != nil, to != nil { throw ValidationError("A file and --to cannot be used together.") }
        if file == nil, input.format != nil || !input.reference.isEmpty {
            throw ValidationError("--format and --reference require a file.")
        }
    }

    func run() throws {
        let local = try file.map(input.read)
        try withRegistry(connection) { registry in
            if let local {
                let old = try registry.schema(of: subject, version: from?.number)
                let diff = SchemaDiff(from: try stored(old.source, registry), to: try stored(local, registry))
                return try show(diff, from: old.version, to: nil)
            }
            let new = try registry.schema(of: subject, version: to?.number)
            let version =
                try from == nil ? registry.versions(of: subject).last { $0 < new.version } : from?.number
            if from == nil, version == nil {
                throw Failure.failed("\(subject) has no version before \(new.version); pass --from or a file")
            }
            let old = try registry.schema(of: subject, version: version)
            try show(SchemaDiff(from: old.source, to: new.source), from: old.version, to: new.version)
        }
    }

    /// An imported version needs this too, since it keeps its layout.
    private func stored(_ source: SchemaSource, _ registry: RegistryClient) throws -> SchemaSource {
        let normalizes =
            try registry.send("GET", ["config", subject], ["defaultToGlobal": "true"])["normalize"]?.isTrue
            == true
        let text = try registry.parse(source, of: subject).schema.storedText(
            normalized: normalize || normalizes)
        return SchemaSource(source.format, text, references: source.references)
    }

    private func show(_ diff: SchemaDiff, from old: Int32, to new: Int32?) throws {
        if json {
            print(
                ["subject": .string(subject), "from": .of(old), "to": .of(new), "hunks": diff.json] as JSON)
        } else if diff.hunks.isEmpty {
            complain("no differences")
        } else {
            let names = [
                "--- \(subject) version \(old)",
                "+++ \(new.map { "\(subject) version \($0)" } ?? file ?? "")",
            ]
            let lines = names.map(Escape.terminal) + diff.hunks.flatMap { [$0.header] + $0.lines }
            try printDocument(lines.joined(separator: "\n") + "\n")
        }
        if exitCode, !diff.hunks.isEmpty { throw ExitCode(2) }
    }
}
