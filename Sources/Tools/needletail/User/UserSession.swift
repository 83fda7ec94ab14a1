import ArgumentParser
import Authentication
import CommandSupport
import Metadata
import SecurityAdmin

struct ScramMechanismArgument: ExpressibleByArgument {
    let mechanism: ScramMechanism

    static var allValueStrings: [String] { ScramMechanism.allCases.map(\.name) }

    init?(argument: String) {
        guard let mechanism = ScramMechanism(name: argument.uppercased()) else { return nil }
        self.mechanism = mechanism
    }
}

/// `UserOperations` with the CLI's error messages.
struct UserSession {
    typealias Iterations = [ScramMechanism: Int32]

    private let users: UserOperations

    init(_ connection: ConnectionOptions) throws { users = UserOperations(try AdminSession(connection)) }

    func list() throws -> [(name: String, credentials: Iterations)] { try needing(.describe, users.list) }

    func describe(_ name: String) throws -> Iterations { try needing(.describe) { try users.describe(name) } }

    func upsert(_ name: String, _ mechanism: ScramMechanism, _ password: String, iterations: Int32) throws {
        try needing(.alter) { try users.upsert(name, mechanism, password, iterations: iterations) }
    }

    func delete(_ name: String, _ mechanism: ScramMechanism) throws {
        try needing(.alter) { try users.delete(name, mechanism) }
    }
}
