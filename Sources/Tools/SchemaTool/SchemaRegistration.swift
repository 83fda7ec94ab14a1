import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import SchemaClient

/// What `register` and `check` send.
struct CandidateOptions: ParsableArguments {
    @Argument(help: "The subject.", transform: subjectArgument) var subject: String
    @Argument(help: "The schema file, or - for standard input.", completion: .file()) var file: String
    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var input: SchemaFileOptions
    @Flag(help: "Print one line of JSON.") var json: Bool = false
}

struct SchemaRegister: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "register",
        abstract: "Register a schema as a subject's next version.",
        discussion: """
            A schema that the subject already has keeps its version and id. Exits with 2 if the schema is incompatible.

            Examples:
              needletail schema register orders-value order.avsc
              needletail schema register payments-value payment.proto --reference money.proto=money:1
            """)

    @OptionGroup var options: CandidateOptions
    @Flag(help: "Normalize the schema first.") var normalize: Bool = false

    func run() throws {
        let (subject, source) = (options.subject, try options.input.read(options.file))
        let response = try withRegistry(options.connection) { registry in
            do {
                return try registry.send(
                    "POST", ["subjects", subject, "versions"], normalize ? ["normalize": "true"] : [:],
                    body: source.json)
            } catch let failure as RegistryFailure where failure.status == 409 {
                complain("error: \(failure)")
                throw ExitCode(2)
            }
        }
        let (version, id) = (response["version"] ?? .null, response["id"] ?? .null)
        guard options.json else {
            return print("\(options.file) is version \(version) of \(subject), with id \(id)")
        }
        print(
            ["subject": .string(subject), "version": version, "id": id, "guid": response["guid"] ?? .null]
                as JSON)
    }
}

struct SchemaCheck: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "check",
        abstract: "Check that a schema is compatible with a subject, without registering it.",
        discussion: """
            Exits with 0 if the schema is compatible, 2 if it is not, 69 if the registry cannot be reached, \
            and 1 after another error, such as an invalid schema.

            Examples:
              needletail schema check orders-value order.avsc
              needletail schema check orders-value order.avsc --against 1 --json
            """)

    @OptionGroup var options: CandidateOptions
    @Option(
        help: ArgumentHelp(
            "Check only this version. (default: those that the compatibility level covers)",
            valueName: "version"))
    var against: VersionArgument?

    func run() throws {
        let (subject, body) = (options.subject, try options.input.read(options.file).json)
        var path = ["compatibility", "subjects", subject, "versions"]
        if let against { path.append(against.number.map(String.init) ?? "latest") }
        let (verdict, level) = try withRegistry(options.connection) { registry in
            // A verbose check would report an invalid schema as incompatible.
            var verdict = try registry.send("POST", path, body: body)
            if verdict["is_compatible"]?.isTrue != true {
                verdict = try registry.send("POST", path, ["verbose": "true"], body: body)
            }
            do { _ = try registry.versions(of: subject) } catch let failure as RegistryFailure
                where failure.status == 404
            {
                complain("warning: subject \(subject) does not exist, so any valid schema is compatible")
            }
            return (verdict, try registry.compatibility(of: subject))
        }
        let (isCompatible, reasons) = (
            verdict["is_compatible"]?.isTrue == true, verdict["messages"]?.items ?? []
        )
        if options.json {
            print(
                [
                    "subject": .string(subject), "compatible": .bool(isCompatible),
                    "compatibility": .string(level), "reasons": .array(reasons),
                ] as JSON)
        } else {
            print(
                "\(options.file) is \(isCompatible ? "compatible" : "incompatible") with \(subject) (\(level))"
            )
            for reason in reasons.compactMap(\.string) { print("  \(reason)") }
        }
        if !isCompatible { throw ExitCode(2) }
    }
}
