import Admin
import ArgumentParser
import Authentication
import Client
import CommandSupport
import Cryptography
import Messages
import Vocabulary

struct ScramMechanismArgument: ExpressibleByArgument {
    let mechanism: ScramMechanism

    static var allValueStrings: [String] { ScramMechanism.allCases.map(\.name) }

    init?(argument: String) {
        guard let mechanism = ScramMechanism(name: argument.uppercased()) else { return nil }
        self.mechanism = mechanism
    }
}

/// The SCRAM credential requests (KIP-554). A request may change a user only once, so each mechanism needs its own.
struct UserSession {
    typealias Iterations = [ScramMechanism: Int32]

    private let session: AdminSession

    init(_ connection: ConnectionOptions) throws { session = try AdminSession(connection) }

    /// Sorted by name.
    func list() throws -> [(name: String, credentials: Iterations)] { try describe(users: nil) }

    /// Empty if the user does not exist.
    func describe(_ name: String) throws -> Iterations {
        var user = DescribeUserScramCredentialsRequest.UserName()
        user.name = name
        return try describe(users: [user]).first?.credentials ?? [:]
    }

    func upsert(_ name: String, _ mechanism: ScramMechanism, _ password: String, iterations: Int32) throws {
        var upsertion = AlterUserScramCredentialsRequest.ScramCredentialUpsertion()
        upsertion.name = name
        upsertion.mechanism = mechanism.rawValue
        upsertion.iterations = iterations
        upsertion.salt = Entropy.system.bytes(ScramMechanism.saltLength)
        upsertion.saltedPassword = mechanism.saltedPassword(
            password, salt: upsertion.salt, iterations: iterations)
        var request = AlterUserScramCredentialsRequest()
        request.upsertions = [upsertion]
        try send(request)
    }

    func delete(_ name: String, _ mechanism: ScramMechanism) throws {
        var deletion = AlterUserScramCredentialsRequest.ScramCredentialDeletion()
        (deletion.name, deletion.mechanism) = (name, mechanism.rawValue)
        var request = AlterUserScramCredentialsRequest()
        request.deletions = [deletion]
        try send(request)
    }

    private func send(_ request: AlterUserScramCredentialsRequest) throws {
        for result in try session.call(request).results {
            try requireSuccess(result.errorCode, result.errorMessage, needs: "alter on the cluster")
        }
    }

    private func describe(users: [DescribeUserScramCredentialsRequest.UserName]?) throws
        -> [(name: String, credentials: Iterations)]
    {
        var request = DescribeUserScramCredentialsRequest()
        request.users = users
        let response = try session.call(request)
        try requireSuccess(response.errorCode, response.errorMessage, needs: "describe on the cluster")
        var found: [(name: String, credentials: Iterations)] = []
        for result in response.results where ErrorCode.of(result.errorCode) != .resourceNotFound {
            try requireSuccess(result.errorCode, result.errorMessage, needs: "describe on the cluster")
            var credentials: Iterations = [:]
            for info in result.credentialInfos {
                if let mechanism = ScramMechanism(rawValue: info.mechanism) {
                    credentials[mechanism] = info.iterations
                }
            }
            found.append((result.user, credentials))
        }
        return found.sorted { $0.name.exact < $1.name.exact }
    }
}
