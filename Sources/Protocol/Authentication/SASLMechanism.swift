/// The SASL mechanisms of Kafka's protocol, by their registered names.
package enum SASLMechanism: String, CaseIterable, Sendable {
    case plain = "PLAIN"
    case scramSHA256 = "SCRAM-SHA-256"
    case scramSHA512 = "SCRAM-SHA-512"
    case oauthBearer = "OAUTHBEARER"

    package var scram: ScramMechanism? {
        switch self {
        case .scramSHA256: .sha256
        case .scramSHA512: .sha512
        case .plain, .oauthBearer: nil
        }
    }
}

/// The result of a successful exchange.
package struct AuthenticatedUser: Equatable, Sendable {
    /// With its type, such as `User:alice`.
    package let principal: String
    package let mechanism: SASLMechanism
    /// When the bearer or delegation token expires, in milliseconds since 1970. Nil for a password.
    package let expiresAtMs: Int64?
    /// The id of the delegation token that was used, if any.
    package let tokenID: String?

    package init(
        principal: String, mechanism: SASLMechanism, expiresAtMs: Int64? = nil,
        tokenID: String? = nil
    ) {
        self.principal = principal
        self.mechanism = mechanism
        self.expiresAtMs = expiresAtMs
        self.tokenID = tokenID
    }
}

/// Why an exchange failed. No field contains a secret.
package struct SASLFailure: Error, Equatable, Sendable, CustomStringConvertible {
    /// For the log.
    package let reason: String
    /// For the peer. It does not reveal whether a user exists.
    package let clientMessage: String
    /// The name that the peer claimed, if the exchange got that far.
    package let user: String?

    package init(reason: String, clientMessage: String = "Authentication failed.", user: String? = nil) {
        self.reason = reason
        self.clientMessage = clientMessage
        self.user = user
    }

    package var description: String { reason }

    /// A protocol violation. The peer may see the reason, since it depends only on what the peer sent.
    static func malformed(_ reason: String, user: String? = nil) -> SASLFailure {
        SASLFailure(reason: reason, clientMessage: "Authentication failed: \(reason)", user: user)
    }

    static func foreignAuthorizationID(user: String) -> SASLFailure {
        .malformed("The authorization id differs from the user name.", user: user)
    }
}
