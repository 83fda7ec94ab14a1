package import Authentication
package import Metadata
import Vocabulary

/// The SCRAM credentials and delegation tokens in a cluster image.
package struct ImageCredentials: CredentialStore {
    private let image: ClusterImage
    private let tokenSecret: [UInt8]?

    package init(_ image: ClusterImage, _ security: SecuritySettings) {
        self.image = image
        tokenSecret = security.tokenSecret
    }

    /// The history is random, the same on every broker, and not told to clients.
    package var decoyKey: [UInt8] {
        var out = FieldWriter(capacity: 64)
        image.history?.encode(to: &out)
        return out.bytes + (tokenSecret ?? [])
    }

    package func scram(user: String, _ mechanism: ScramMechanism) -> ScramCredential? {
        image.scramCredential(user: user, mechanism: mechanism.rawValue).map {
            ScramCredential(
                salt: $0.salt, storedKey: $0.storedKey, serverKey: $0.serverKey, iterations: $0.iterations)
        }
    }

    package func token(id: String) -> TokenCredential? {
        guard let tokenSecret, let token = image.delegationToken(id: id) else { return nil }
        return TokenCredential(
            owner: token.owner, hmac: DelegationTokenSecret.hmac(tokenID: id, secret: tokenSecret),
            expiresAtMs: token.expiresAtMs)
    }
}
