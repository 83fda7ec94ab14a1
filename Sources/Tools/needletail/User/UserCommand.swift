import ArgumentParser
import Authentication
import Client
import ClientRuntime
import CommandSupport
import JSONValues
import Messages
import Metadata
import SecurityAdmin
import Vocabulary

struct UserCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "user",
        abstract: "Manage SCRAM users and delegation tokens.",
        discussion: """
            The cluster stores salted hashes, and never receives a password. A new user has no permissions \
            until 'needletail acl add' grants them.

            Examples:
              needletail user create alice
              needletail user update alice --generate
              needletail user list
              needletail user delete alice
              needletail user token create
            """,
        subcommands: [
            UserSetup.self, UserCreate.self, UserUpdate.self, UserList.self, UserDelete.self,
            TokenCommand.self,
        ])
}

struct CredentialOptions: ParsableArguments {
    @Argument(help: "The user's name, without 'User:'.") var name: String
    @OptionGroup var password: PasswordOptions
    @Option(help: ArgumentHelp("Set the password for only this mechanism.", valueName: "name"))
    var mechanism: ScramMechanismArgument?
    @Option(help: "Hash iterations, from 4096 to 16384. (default: 4096, or the user's current number)")
    var iterations: Int32?
    @Flag(help: "Print the result as JSON.") var json: Bool = false

    func validate() throws {
        if name.isEmpty { throw ValidationError("The user's name must not be empty.") }
        if name.exact.hasPrefix("User:") { throw ValidationError("Specify the user's name without 'User:'.") }
        if let iterations, !ScramMechanism.iterationRange.contains(iterations) {
            throw ValidationError("--iterations must be between 4096 and 16384.")
        }
    }

    /// Reads the password and stores it for each mechanism.
    /// - Parameter current: the user's iterations by mechanism; empty for a new user.
    func store(in session: UserOperations, replacing current: [ScramMechanism: Int32]) throws {
        let existing = ScramMechanism.allCases.filter { current[$0] != nil }
        let mechanisms =
            mechanism.map { [$0.mechanism] } ?? (current.isEmpty ? ScramMechanism.allCases : existing)
        let secret = try password.read(for: name)
        var stored: [ScramMechanism] = []
        // If only the first mechanism is stored, a generated password is in effect and must still be shown.
        defer { if !stored.isEmpty { report(current.isEmpty ? "created" : "updated", stored, secret) } }
        for mechanism in mechanisms {
            let iterations = iterations ?? current[mechanism] ?? ScramMechanism.defaultIterations
            try needing(.alter) { try session.upsert(name, mechanism, secret, iterations: iterations) }
            stored.append(mechanism)
        }
        for other in existing where !mechanisms.contains(other) {
            complain("warning: \(name) keeps the previous password for \(other.name)")
        }
    }

    private func report(_ verb: String, _ mechanisms: [ScramMechanism], _ secret: String) {
        let names = mechanisms.map(\.name)
        if json {
            let fields: [(String, JSON)] = [("user", .string(name)), ("mechanisms", .strings(names))]
            return print(JSON.object(fields + (password.generate ? [("password", .string(secret))] : [])))
        }
        let summary = "\(verb) \(name) (\(names.joined(separator: ", ")))"
        guard password.generate else { return print(summary) }
        complain("\(summary); the password is shown only once")
        print(secret)
    }
}

struct UserCreate: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Create a user.",
        discussion: """
            Prompts for the password unless an option supplies it, and stores it for SCRAM-SHA-256 and \
            SCRAM-SHA-512. With --generate, standard output holds only the password.

            Examples:
              needletail user create alice
              needletail user create importer --generate > importer.password
              needletail user create bob --password-file bob.password --if-not-exists
            """)

    @OptionGroup var credential: CredentialOptions
    @Flag(help: "Succeed, and keep the password, if the user already exists.") var ifNotExists: Bool = false
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let session = try UserOperations(AdminSession(connection))
        guard try needing(.describe, { try session.describe(credential.name) }).isEmpty else {
            if ifNotExists { return complain("\(credential.name) already exists") }
            throw Failure.failed(
                "user \(credential.name) already exists; use 'needletail user update' to change the password")
        }
        try connection.target().allowAdditions()
        try credential.store(in: session, replacing: [:])
    }
}

struct UserUpdate: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "update", abstract: "Change a user's password.",
        discussion: """
            Changes it for every mechanism that the user has. Open connections stay authenticated until they \
            close or re-authenticate.

            Examples:
              needletail user update alice
              needletail user update alice --password-stdin < new.password
            """)

    @OptionGroup var credential: CredentialOptions
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let session = try UserOperations(AdminSession(connection))
        let current = try needing(.describe) { try session.describe(credential.name) }
        if current.isEmpty {
            throw Failure.failed("user \(credential.name) does not exist; use 'needletail user create'")
        }
        try credential.store(in: session, replacing: current)
    }
}

struct UserList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List SCRAM users and their mechanisms.",
        discussion: """
            Users of PLAIN, OAUTHBEARER and client certificates are not stored in the cluster, so they are \
            not listed.

            Examples:
              needletail user list
              needletail user list --json
            """)

    @Flag(help: "Print one line of JSON per user.") var json: Bool = false
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let users = try needing(.describe, UserOperations(AdminSession(connection)).list)
        var rows = [["user", "mechanism", "iterations"]]
        for (name, credentials) in users {
            let pairs = ScramMechanism.allCases.compactMap { mechanism in
                credentials[mechanism].map { (name: mechanism.name, iterations: $0) }
            }
            rows += pairs.map { [name, $0.name, "\($0.iterations)"] }
            guard json else { continue }
            let objects = pairs.map {
                JSON.object([("mechanism", .string($0.name)), ("iterations", .int(Int64($0.iterations)))])
            }
            print(JSON.object([("user", .string(name)), ("credentials", .array(objects))]))
        }
        if json { return }
        if users.isEmpty { return complain("no users found") }
        printTextTable(rows)
    }
}

struct UserDelete: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "delete", abstract: "Delete users.",
        discussion: """
            Also deletes their ALLOW ACLs and delegation tokens, and closes their connections. Quotas and DENY ACLs remain. \
            With --mechanism, it deletes only that password.

            Examples:
              needletail user delete alice bob
              needletail user delete alice --mechanism SCRAM-SHA-256
            """)

    @Argument(help: "Names of the users.") var names: [String]
    @Option(help: ArgumentHelp("Delete the password for only this mechanism.", valueName: "name"))
    var mechanism: ScramMechanismArgument?
    @Flag(help: "Do not warn if a user does not exist.") var ifExists: Bool = false
    @Flag(help: "Allow deleting the user that this command authenticates as.") var force: Bool = false
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let session = try UserOperations(AdminSession(connection))
        if !force, let own = try connection.config.load().scramUser,
            names.contains(where: { $0.exact == own.exact })
        {
            throw Failure.failed(
                "this command authenticates as \(own); pass --force to delete that user anyway")
        }
        for name in names {
            let current = try needing(.describe) { try session.describe(name) }
            let candidates = mechanism.map { [$0.mechanism] } ?? ScramMechanism.allCases
            let mechanisms = candidates.filter { current[$0] != nil }
            if try !needing(.alter, { try delete(name, mechanisms.map(\.name), session) }), !ifExists {
                let problem = current.isEmpty ? "does not exist" : "has no password for that mechanism"
                complain("warning: user \(name) \(problem); run 'needletail user list' to list the users")
            }
        }
    }

    /// - Returns: false if there was nothing to delete.
    private func delete(_ name: String, _ mechanisms: [String], _ session: UserOperations) throws -> Bool {
        let summary: String =
            "deleted \(name) (\(mechanisms.isEmpty ? "no password" : mechanisms.joined(separator: ", ")))"
        if let mechanism {
            if mechanisms.isEmpty { return false }
            try session.delete(name, mechanism.mechanism)
            print(summary)
            return true
        }
        let deleted: DeleteUserResponse
        do { deleted = try session.delete(name) } catch ClientError.broker(.resourceNotFound, _) {
            return false
        }
        let others: [String] = [(deleted.aclCount, "ACL"), (deleted.tokenCount, "delegation token")]
            .filter { $0.0 > 0 }.map { count(Int($0.0), $0.1) }
        print(([summary] + others).joined(separator: ", "))
        for property in deleted.remainingProperties {
            complain("warning: \(property) still names \(name); remove it there, and restart the nodes")
        }
        return true
    }
}

struct ScramMechanismArgument: ExpressibleByArgument {
    let mechanism: ScramMechanism

    static var allValueStrings: [String] { ScramMechanism.allCases.map(\.name) }

    init?(argument: String) {
        guard let mechanism = ScramMechanism(name: argument.uppercased()) else { return nil }
        self.mechanism = mechanism
    }
}
