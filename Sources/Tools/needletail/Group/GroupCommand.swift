import Admin
import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import Vocabulary

/// `needletail group`: who reads what together, how far, and how far behind.
struct GroupCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "group",
        abstract: "Manage consumer groups and show their lag.",
        discussion: """
            Examples:
              needletail group list
              needletail group describe workers --history
              needletail group lag --watch
              needletail group reset workers --topic orders --to earliest --dry-run
              needletail group delete workers
            """,
        subcommands: [GroupList.self, GroupDescribe.self, GroupLag.self, GroupReset.self, GroupDeleteOffsets.self, GroupDelete.self])
}

struct GroupList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List groups with their type and state.",
        discussion: """
            Examples:
              needletail group list
              needletail group list --json
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Print one line of JSON per group.") var json = false

    func run() throws {
        let groups = try GroupSession(connection).list()
        if json {
            for group in groups {
                print(
                    JSON.object([
                        ("group", .string(group.id)), ("type", .string(group.type)), ("state", .string(group.state)),
                        ("protocolType", .string(group.protocolType)), ("coordinator", .int(Int64(group.coordinator.value))),
                    ]))
            }
        } else if groups.isEmpty {
            complain("no groups found")
        } else {
            printTable([["group", "type", "state", "coordinator"]] + groups.map { [$0.id, $0.type, $0.state, "\($0.coordinator)"] })
        }
    }
}

struct GroupDelete: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "delete", abstract: "Delete inactive groups and their committed offsets.",
        discussion: """
            Example:
              needletail group delete workers
            """)

    @Argument(help: "Names of the groups.") var names: [String]
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let session = try GroupSession(connection)
        var failed = false
        for name in names {
            let unfinished = try QueueSession.unfinishedTasks(of: name, session)
            let error = try session.operations.delete(name)
            if error == .none {
                print("deleted \(name)")
                if let unfinished {
                    complain(
                        "warning: \(name) had \(count(Int(unfinished), "unfinished task")); their records stay in the topic, "
                            + "and 'needletail queue reset' with --topic creates the group again")
                }
            } else if error == .groupIdNotFound {
                complain("warning: \(groupProblem(name, error, nil))")
            } else {
                failed = true
                complain("error: \(groupProblem(name, error, nil))")
            }
        }
        if failed { throw ExitCode.failure }
    }
}
