package import Vocabulary

/// How a connection's principal was established.
package enum IdentityProof: Sendable {
    case none
    case certificate
    case sasl(SASLSession)
    /// Another broker forwards the requests, and has authenticated the client if its listener requires that.
    case forwarded

    package var isAuthenticated: Bool {
        switch self {
        case .certificate, .sasl: true
        case .none, .forwarded: false
        }
    }

    package var session: SASLSession? {
        if case .sasl(let session) = self { session } else { nil }
    }
}

package struct SASLSession: Sendable {
    package let mechanism: String
    package let isDelegationToken: Bool
    /// From then on the client must re-authenticate before its next request (KIP-368).
    package let expiresAt: Instant?

    package init(mechanism: String, isDelegationToken: Bool, expiresAt: Instant?) {
        self.mechanism = mechanism
        self.isDelegationToken = isDelegationToken
        self.expiresAt = expiresAt
    }
}
