package import Cryptography
import Synchronization

/// The credentials with which a client authenticates. Its connections share it.
package final class SASLLogin: Sendable {
    private struct SaltedPassword {
        let salt: [UInt8]
        let iterations: Int32
        let key: [UInt8]
    }

    package let mechanism: SASLMechanism
    /// Empty for OAUTHBEARER.
    package let user: String
    package let isDelegationToken: Bool
    fileprivate let password: String
    fileprivate let extensions: [String: String]
    fileprivate let bearerToken: @Sendable () -> String?
    private let lastSaltedPassword: Mutex<SaltedPassword?> = Mutex(nil)

    /// For PLAIN and SCRAM. With a delegation token, `user` is its id and `password` the Base64 of its HMAC.
    package init(_ mechanism: SASLMechanism, user: String, password: String, isDelegationToken: Bool = false)
    {
        self.mechanism = mechanism
        self.user = user
        self.password = password
        self.isDelegationToken = isDelegationToken
        extensions = [:]
        bearerToken = { nil }
    }

    /// For OAUTHBEARER. `bearerToken` runs on event loops and must not block.
    package init(extensions: [String: String] = [:], bearerToken: @escaping @Sendable () -> String?) {
        mechanism = .oauthBearer
        user = ""
        password = ""
        isDelegationToken = false
        self.extensions = extensions
        self.bearerToken = bearerToken
    }

    /// Runs PBKDF2 only when the server's salt or iteration count has changed.
    func saltedPassword(_ scram: ScramMechanism, salt: [UInt8], iterations: Int32) -> [UInt8] {
        if let last = lastSaltedPassword.withLock({ $0 }), last.salt == salt, last.iterations == iterations {
            return last.key
        }
        let key = scram.saltedPassword(password, salt: salt, iterations: iterations)
        lastSaltedPassword.withLock { $0 = SaltedPassword(salt: salt, iterations: iterations, key: key) }
        return key
    }
}

/// The client's side of one SASL exchange.
package struct SASLClient: Sendable {
    private let login: SASLLogin
    private var scram: ScramClient?

    package init(_ login: SASLLogin, entropy: Entropy) {
        self.init(login, nonce: login.mechanism.scram == nil ? "" : entropy.nonce())
    }

    /// With a given nonce, for test vectors.
    package init(_ login: SASLLogin, nonce: String) {
        self.login = login
        scram = login.mechanism.scram.map { ScramClient($0, login: login, nonce: nonce) }
    }

    package var mechanism: SASLMechanism { login.mechanism }

    /// The first message to send.
    package mutating func start() throws(SASLFailure) -> [UInt8] {
        if let scram { return scram.firstMessage }
        if login.mechanism == .plain { return Array("\0\(login.user)\0\(login.password)".utf8) }
        guard let token = login.bearerToken() else {
            throw SASLFailure(reason: "No OAuth token is available.")
        }
        return BearerMessage(token: token, extensions: login.extensions).bytes
    }

    /// The next message to send, or nil if the exchange has succeeded.
    package mutating func step(_ response: [UInt8]) throws(SASLFailure) -> [UInt8]? {
        if scram != nil { return try scram?.step(response) }
        if response.isEmpty { return nil }
        guard login.mechanism == .oauthBearer else {
            throw SASLFailure(reason: "The server sent a challenge, which PLAIN does not have.")
        }
        // The server has reported an error. It fails the exchange when it receives this acknowledgement.
        return [BearerMessage.separator]
    }
}
