package import Cryptography
package import Vocabulary

/// What a listener accepts. Copies share the key set and the cache of token credentials.
package struct SASLServerSettings: Sendable {
    package var mechanisms: [SASLMechanism]
    /// Passwords for PLAIN, by user name.
    package var plainUsers: [ExactText: String]
    /// Nil: every bearer token is refused.
    package var jwtValidator: (any BearerTokenValidator)?
    let tokenCredentials: TokenCredentialCache = TokenCredentialCache()

    package init(
        mechanisms: [SASLMechanism] = [], plainUsers: [ExactText: String] = [:],
        jwtValidator: (any BearerTokenValidator)? = nil
    ) {
        self.mechanisms = mechanisms
        self.plainUsers = plainUsers
        self.jwtValidator = jwtValidator
    }

    /// Compares digests, so that the time reveals neither the password's length nor whether the user exists.
    package func isPlainPassword(_ password: String, of user: String) -> Bool {
        let expected = plainUsers[user]
        let matches = constantTimeEqual(
            HashFunction.sha256.hash(Array(password.utf8)),
            HashFunction.sha256.hash(Array((expected ?? "").utf8)))
        return matches && expected != nil && !password.isEmpty
    }
}

package enum SASLStep: Equatable, Sendable {
    /// Send these bytes and wait for the next message.
    case challenge([UInt8])
    /// Send these bytes; the exchange is complete.
    case authenticated(AuthenticatedUser, [UInt8])
    case failed(SASLFailure)
}

/// The server's side of one SASL exchange. After it has succeeded or failed, every further message fails.
package struct SASLServer: Sendable {
    private enum State {
        case started
        case scram(ScramServer)
        /// RFC 7628 reports a bad token in a challenge, which the client acknowledges.
        case awaitingAcknowledgement(SASLFailure)
        case finished
    }

    package let mechanism: SASLMechanism
    private let settings: SASLServerSettings
    private var state: State = .started

    package init(_ mechanism: SASLMechanism, settings: SASLServerSettings, entropy: Entropy) {
        self.init(mechanism, settings: settings, nonce: mechanism.scram == nil ? "" : entropy.nonce())
    }

    /// With a given nonce, for test vectors.
    package init(_ mechanism: SASLMechanism, settings: SASLServerSettings, nonce: String) {
        self.mechanism = mechanism
        self.settings = settings
        if let scram = mechanism.scram {
            state = .scram(
                ScramServer(scram, serverNonce: nonce, tokenCredentials: settings.tokenCredentials))
        }
    }

    /// Set while the last challenge was OAUTHBEARER's error report. Some clients disconnect instead of
    /// acknowledging it, so that the exchange never reaches `failed`.
    package var pendingFailure: SASLFailure? {
        if case .awaitingAcknowledgement(let failure) = state { failure } else { nil }
    }

    package mutating func step(_ message: [UInt8], credentials: some CredentialStore, nowMs: Int64)
        -> SASLStep
    {
        let current = state
        state = .finished
        guard settings.mechanisms.contains(mechanism) else {
            return .failed(.malformed("The mechanism \(mechanism.rawValue) is not enabled on this listener."))
        }
        guard message.count <= messageBytesMax else {
            return .failed(
                .malformed("A \(mechanism.rawValue) message may have at most \(messageBytesMax) bytes."))
        }
        do throws(SASLFailure) {
            switch current {
            case .started:
                if mechanism == .plain { return try checkPassword(message) }
                return try checkBearerToken(message, nowMs: nowMs)
            case .scram(var server):
                let step = try server.step(message, credentials: credentials, nowMs: nowMs)
                if case .challenge = step { state = .scram(server) }
                return step
            case .awaitingAcknowledgement(let failure): return .failed(failure)
            case .finished: return .failed(.malformed("The SASL exchange has already ended."))
            }
        } catch {
            return .failed(error)
        }
    }

    /// Parsing runs on an event loop for anybody, so its cost must be small. Tokens with many claims are large.
    private var messageBytesMax: Int { mechanism == .oauthBearer ? 64 << 10 : 8 << 10 }

    /// RFC 4616.
    private func checkPassword(_ message: [UInt8]) throws(SASLFailure) -> SASLStep {
        let fields = String(validating: message, as: UTF8.self)?.fields(separatedBy: "\0", maxSplits: 3) ?? []
        guard fields.count == 3 else {
            throw .malformed(
                "A PLAIN message must be an authorization id, a user name and a password in UTF-8.")
        }
        let (authorizationID, user, password) = (fields[0], fields[1], fields[2])
        guard !user.isEmpty else { throw .malformed("The user name is empty.") }
        guard settings.isPlainPassword(password, of: user) else {
            throw SASLFailure(
                reason: settings.plainUsers[user] == nil ? "Unknown user." : "Wrong password.",
                clientMessage: "Authentication failed: Invalid username or password", user: user)
        }
        guard authorizationID.isEmpty || authorizationID.exact == user.exact else {
            throw .foreignAuthorizationID(user: user)
        }
        return .authenticated(AuthenticatedUser(principal: "User:" + user, mechanism: .plain), [])
    }

    /// RFC 7628. Extensions are checked for syntax and have no effect, as with Kafka's own validators.
    private mutating func checkBearerToken(_ message: [UInt8], nowMs: Int64) throws(SASLFailure) -> SASLStep {
        let request = try BearerMessage(parsing: message)
        guard let validator = settings.jwtValidator else {
            throw SASLFailure(reason: "The listener has no validator for bearer tokens.")
        }
        let token: ValidatedToken
        do {
            token = try validator.validate(request.token, nowMs: nowMs)
        } catch {
            state = .awaitingAcknowledgement(error)
            return .challenge(Array(error.clientMessage.utf8))
        }
        if let id = request.authorizationID, id.exact != token.subject.exact {
            throw .foreignAuthorizationID(user: token.subject)
        }
        let user = AuthenticatedUser(
            principal: "User:" + token.subject, mechanism: .oauthBearer, expiresAtMs: token.expiresAtMs)
        return .authenticated(user, [])
    }
}
