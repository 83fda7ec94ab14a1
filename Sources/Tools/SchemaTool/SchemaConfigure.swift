import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import SchemaClient

struct SchemaConfigure: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "config",
        abstract: "Show or set the compatibility level and the mode.",
        discussion: """
            Without a subject, shows or sets the defaults. The value 'default' removes the subject's own \
            mode or level.

            Examples:
              needletail schema config orders-value
              needletail schema config orders-value --compatibility full-transitive
              needletail schema config --mode readonly
            """)

    private static let levels: [String] =
        ["none"] + ["backward", "forward", "full"].flatMap { [$0, $0 + "-transitive"] } + ["default"]
    private static let modes: [String] = ["readwrite", "readonly", "readonly-override", "import", "default"]

    @Argument(help: "A subject, or a context as :.NAME:", transform: subjectArgument) var subject: String?
    @OptionGroup var connection: ConnectionOptions
    @Option(
        help: ArgumentHelp("One of \(levels.joined(separator: ", ")).", valueName: "level"),
        transform: { try choice($0, of: levels) })
    var compatibility: String?
    @Option(help: "One of \(modes.joined(separator: ", ")).", transform: { try choice($0, of: modes) })
    var mode: String?
    @Flag(help: "Allow --mode import although there are schemas.") var force: Bool = false
    @Flag(help: "Print one line of JSON.") var json: Bool = false

    func validate() throws {
        if force, mode != "IMPORT" { throw ValidationError("--force requires --mode import.") }
    }

    func run() throws {
        var changes = [("mode", "mode", mode), ("config", "compatibility", compatibility)]
        // A read-only subject refuses a new level.
        if mode?.hasPrefix("READONLY") == true { changes.reverse() }
        let settings = try withRegistry(connection) { registry in
            for case (let resource, let member, let value?) in changes {
                try set(member, to: value, at: [resource, subject].compactMap { $0 }, registry)
            }
            if let subject, !subject.hasSuffix(":") {
                do { _ = try registry.versions(of: subject) } catch let failure as RegistryFailure
                    where failure.status == 404
                { complain("warning: \(subject) has no schemas yet") }
            }
            return try registry.settings(of: subject)
        }
        guard json else {
            return printTextTable([["compatibility", settings.compatibility], ["mode", settings.mode]])
        }
        print(
            [
                "subject": .of(subject), "compatibility": .string(settings.compatibility),
                "mode": .string(settings.mode),
            ] as JSON)
    }

    private func set(_ member: String, to value: String, at path: [String], _ registry: RegistryClient) throws
    {
        guard value == "DEFAULT" else {
            try registry.send("PUT", path, ["force": "\(force)"], body: [member: .string(value)])
            return
        }
        do {
            // DELETE would also remove the other settings, such as an alias or default rules.
            if member == "compatibility", try registry.send("GET", path).members.count > 1 {
                try registry.send("PUT", path, body: [member: .null])
            } else {
                try registry.send("DELETE", path)
            }
        } catch let failure as RegistryFailure where failure.status == 404 {
            complain("the \(member) was already the default")
        }
    }

    /// Accepts the registry's spelling too, and returns that.
    private static func choice(_ text: String, of valid: [String]) throws -> String {
        let spell = { (word: String) in String(word.uppercased().map { $0 == "-" ? "_" : $0 }) }
        guard valid.map(spell).contains(spell(text)) else {
            throw ValidationError("expected one of \(valid.joined(separator: ", "))")
        }
        return spell(text)
    }
}
