import HashTreeCollections
import Vocabulary

/// What a server keeps of a SCRAM password (RFC 5802, section 3).
///
/// These keys allow offline guessing of the password, so printing and reflection show only the iteration count.
package struct StoredScramCredential: Hashable, Sendable, CustomStringConvertible, CustomReflectable {
    package let salt: [UInt8]
    package let storedKey: [UInt8]
    package let serverKey: [UInt8]
    package let iterations: Int32

    package init(salt: [UInt8], storedKey: [UInt8], serverKey: [UInt8], iterations: Int32) {
        self.salt = salt
        self.storedKey = storedKey
        self.serverKey = serverKey
        self.iterations = iterations
    }

    package var description: String { "iterations=\(iterations) keys=[hidden]" }
    package var customMirror: Mirror { Mirror(self, children: ["iterations": iterations]) }
}

/// A user's credential for one mechanism.
package struct ScramUserCredential: Hashable, Sendable {
    package let user: String
    /// Kafka's code: 1 for SCRAM-SHA-256, 2 for SCRAM-SHA-512.
    package let mechanism: Int8
    package let credential: StoredScramCredential

    package init(user: String, mechanism: Int8, credential: StoredScramCredential) {
        self.user = user
        self.mechanism = mechanism
        self.credential = credential
    }
}

/// A delegation token (KIP-48). Its HMAC is derived from the id and `delegation.token.secret.key`, and never stored.
package struct DelegationToken: Hashable, Sendable {
    package var id: String
    /// The principals have the form `User:alice`.
    package var owner: String
    package var requester: String
    package var renewers: [String]
    package var issuedAtMs: Int64
    package var expiresAtMs: Int64
    /// No renewal extends the token beyond this time.
    package var maxAtMs: Int64

    package init(
        id: String, owner: String, requester: String, renewers: [String], issuedAtMs: Int64,
        expiresAtMs: Int64,
        maxAtMs: Int64
    ) {
        self.id = id
        self.owner = owner
        self.requester = requester
        self.renewers = renewers
        self.issuedAtMs = issuedAtMs
        self.expiresAtMs = expiresAtMs
        self.maxAtMs = maxAtMs
    }

    /// Whether the principal is the owner, the requester or a renewer.
    package func isManaged(by principal: String) -> Bool {
        ([owner, requester] + renewers).contains { $0.exact == principal.exact }
    }
}

/// The SCRAM credentials and delegation tokens of the cluster. A persistent value.
package struct Credentials: Hashable, Sendable {
    /// Each list is sorted by mechanism.
    private var users: TreeDictionary<ExactText, [ScramUserCredential]> = [:]
    private var tokens: TreeDictionary<ExactText, DelegationToken> = [:]

    package var userCount: Int { users.count }
    package var tokenCount: Int { tokens.count }

    /// Sorted by user, then by mechanism.
    package var allScram: [ScramUserCredential] { users.sorted { $0.key < $1.key }.flatMap(\.value) }

    /// Sorted by id.
    package var allTokens: [DelegationToken] { tokens.sorted { $0.key < $1.key }.map(\.value) }

    package func scram(user: String) -> [ScramUserCredential] { users[user.exact] ?? [] }
    package func token(id: String) -> DelegationToken? { tokens[id.exact] }

    mutating func setScram(user: String, mechanism: Int8, to credential: StoredScramCredential?) {
        var list = scram(user: user).filter { $0.mechanism != mechanism }
        if let credential {
            list.append(ScramUserCredential(user: user, mechanism: mechanism, credential: credential))
        }
        users[user.exact] = list.isEmpty ? nil : list.sorted { $0.mechanism < $1.mechanism }
    }

    mutating func setToken(id: String, to token: DelegationToken?) { tokens[id.exact] = token }
}

extension ClusterImage {
    /// - Parameter mechanism: Kafka's code, 1 for SCRAM-SHA-256 or 2 for SCRAM-SHA-512.
    package func scramCredential(user: String, mechanism: Int8) -> StoredScramCredential? {
        credentials.scram(user: user).first { $0.mechanism == mechanism }?.credential
    }

    /// An expired token stays until the controller removes it, so check `expiresAtMs`.
    package func delegationToken(id: String) -> DelegationToken? { credentials.token(id: id) }
}
