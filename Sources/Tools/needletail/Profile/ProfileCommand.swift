import ArgumentParser
import ClientRuntime
import CommandSupport
import Server

/// `needletail profile`: named connection settings.
struct ProfileCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "profile", abstract: "Manage named connection settings.",
        discussion: """
            A command connects with the first of these: its options, the environment ($NEEDLETAIL_PROFILE, or \
            $NEEDLETAIL_BOOTSTRAP and $NEEDLETAIL_COMMAND_CONFIG), the current profile, 127.0.0.1.

            Examples:
              needletail profile create prod --bootstrap broker1:9093 --ca-file ca.pem --user alice
              needletail topic list --profile prod
              needletail profile use prod
            """,
        subcommands: [
            ProfileCreate.self, ProfileList.self, ProfileShow.self, ProfileUse.self, ProfileDelete.self,
        ])
}

struct ProfileList: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "list", abstract: "List the profiles.",
        discussion: """
            Example:
              needletail profile list
            """)

    @Flag(help: "Print one line of JSON per profile.") var json: Bool = false

    func run() throws {
        let store = ProfileStore()
        let (names, current) = (try store.names(), try store.current())
        var profiles: [ProfileSummary] = []
        for name in names {
            let path = try store.path(of: name)
            do { profiles.append(try ProfileSummary(name: name, path: path)) } catch {
                complain("error: \(error)")
            }
        }
        if json {
            for profile in profiles { print(profile.json(isCurrent: profile.name == current)) }
        } else if names.isEmpty {
            complain("no profiles found; run 'needletail profile create' to add one")
        } else {
            let rows = profiles.map {
                [
                    $0.name, $0.name == current ? "*" : "", $0.bootstrap ?? "-", $0.securityProtocol,
                    $0.user ?? "-",
                ]
            }
            printTextTable([["profile", "current", "bootstrap", "security", "user"]] + rows)
        }
        if let current { ProfileUse.warnIfOverridden(current) }
        if profiles.count < names.count { throw ExitCode.failure }
    }
}

struct ProfileShow: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "show", abstract: "Show a profile's settings, without its secrets.",
        discussion: """
            Examples:
              needletail profile show
              needletail profile show prod --json
            """)

    @Argument(help: "The profile's name. (default: the one that commands use)") var name: String?
    @Flag(help: "Print one line of JSON. Hidden values are null.") var json: Bool = false

    func run() throws {
        let named = name.map { ProfileSelection(name: $0, origin: .option) }
        guard let selected = try named ?? ProfileSelection.fromEnvironment() else {
            let cause = ProfileSelection.competingVariable.map { ", because \($0) is set" } ?? ""
            throw Failure.failed("no profile is in use\(cause); name one, or run 'needletail profile list'")
        }
        let path = try selected.path()
        ProfileStore.warnUnlessPrivate(path)
        let profile = try Failure.reporting { try ProfileSummary(name: selected.name, path: path) }
        if json { return print(profile.json(isCurrent: try ProfileStore().current() == profile.name)) }
        print("\(selected): \(path)")
        for (name, value) in profile.properties {
            let user = name == ClientCredentials.jaas ? profile.user.map { "; user \($0)" } : nil
            print("  \(name)=\(value ?? "(hidden\(user ?? ""))")")
        }
    }
}

struct ProfileUse: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "use", abstract: "Set the current profile, for all terminals.",
        discussion: """
            To select a profile in one terminal or script only, set $NEEDLETAIL_PROFILE.

            Examples:
              needletail profile use prod
              needletail profile use --none
            """)

    @Argument(help: "The profile's name.") var name: String?
    @Flag(name: .customLong("none"), help: "Use no profile by default.") var clears: Bool = false

    func validate() throws {
        guard (name == nil) == clears else { throw ValidationError("Specify either a profile or --none.") }
    }

    func run() throws { try Self.select(name, in: ProfileStore()) }

    static func select(_ name: String?, in store: ProfileStore) throws {
        if let name { _ = try ProfileSelection(name: name, origin: .option).path() }
        try store.setCurrent(name)
        print(name.map { "the current profile is \($0)" } ?? "there is no current profile")
        if let name { warnIfOverridden(name) }
    }

    static func warnIfOverridden(_ current: String) {
        let namesAnother = environmentValue(ProfileSelection.variable).map { $0 != current } ?? false
        guard let variable = namesAnother ? ProfileSelection.variable : ProfileSelection.competingVariable
        else { return }
        complain("warning: \(variable) overrides the current profile; unset it to use \(current)")
    }
}

struct ProfileDelete: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "delete", abstract: "Delete profiles and their stored credentials.",
        discussion: """
            Example:
              needletail profile delete staging
            """)

    @Argument(help: "Names of the profiles.") var names: [String]

    func run() throws {
        let store = ProfileStore()
        for name in names { _ = try ProfileSelection(name: name, origin: .option).path() }
        let current = try store.current()
        for name in Set(names).sorted() {
            try store.delete(name)
            print("deleted profile \(name)")
            if name == current { try ProfileUse.select(nil, in: store) }
        }
    }
}
