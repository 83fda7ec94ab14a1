import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import SchemaClient

struct SchemaDelete: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "delete",
        abstract: "Delete a subject or one of its versions.",
        discussion: """
            By default the deletion is soft: the ids stay readable, so consumers can still decode their records.

            Examples:
              needletail schema delete orders-value latest
              needletail schema delete orders-value --permanent --yes
            """)

    /// Of a subject and of a version.
    private static let softDeletedCodes: [Int] = [40404, 40406]

    @Argument(help: "The subject.", transform: subjectArgument) var subject: String
    @Argument(help: "A version number, or latest. (default: all)") var version: VersionArgument?
    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Also delete the ids that no other subject uses. Their records become unreadable.")
    var permanent: Bool = false
    @Flag(help: "Do not ask for confirmation of --permanent.") var yes: Bool = false
    @Flag(help: "Print one line of JSON.") var json: Bool = false

    func run() throws {
        try withRegistry(connection) { registry in
            do { try delete(in: registry) } catch let failure as RegistryFailure where failure.status == 404 {
                complain("warning: \(failure)")
            }
        }
    }

    private func delete(in registry: RegistryClient) throws {
        var registry = registry
        registry.acceptsStale = false
        // By number, so that the prompt and both requests mean the same version.
        let number = try version.map {
            try registry.schema(of: subject, version: $0.number, deleted: $0.number != nil).version
        }
        let path = ["subjects", subject] + (number.map { ["versions", "\($0)"] } ?? [])
        let target = number.map { "version \($0) of \(subject)" } ?? "subject \(subject)"
        if permanent, !yes {
            guard Confirmation.hasTerminal else {
                throw Failure.failed("nothing was changed; pass --yes to delete \(target) permanently")
            }
            try connection.target().confirm("This permanently deletes \(target)")
        }
        var response = JSON.null
        do { response = try registry.send("DELETE", path) } catch let failure as RegistryFailure
            where Self.softDeletedCodes.contains(failure.code)
        {
            if !permanent {
                return complain("warning: \(target) is already soft-deleted; pass --permanent to remove it")
            }
        }
        if permanent {
            do { response = try registry.send("DELETE", path, ["permanent": "true"]) } catch {
                complain("\(target) is soft-deleted, but its permanent deletion was not confirmed")
                throw error
            }
        }
        guard json else { return print("\(permanent ? "permanently deleted" : "soft-deleted") \(target)") }
        print(
            [
                "subject": .string(subject), "versions": .array(response.array ?? [response]),
                "permanent": .bool(permanent),
            ] as JSON)
    }
}
