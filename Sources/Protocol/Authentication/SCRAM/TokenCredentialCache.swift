import Cryptography
import Synchronization
import Vocabulary

/// SCRAM credentials derived from delegation tokens. Token ids are not secret, so without this cache anybody
/// who knows one could make an event loop run PBKDF2 for every attempt.
final class TokenCredentialCache: Sendable {
    private struct Key: Hashable {
        let mechanism: ScramMechanism
        let hmac: [UInt8]
    }

    private static let capacity: Int = 16_384
    private let credentials: Mutex<[Key: ScramCredential]> = Mutex([:])

    /// The same on every broker, so that a client can reuse its salted password.
    static func salt(of token: TokenCredential, _ mechanism: ScramMechanism) -> [UInt8] {
        HashFunction.sha256.hmac(Array(mechanism.name.utf8), key: token.hmac)
    }

    func credential(for token: TokenCredential, _ mechanism: ScramMechanism) -> ScramCredential {
        let key = Key(mechanism: mechanism, hmac: token.hmac)
        if let cached = credentials.withLock({ $0[key] }) { return cached }
        let credential = ScramCredential(
            mechanism, password: Base64.encode(token.hmac), salt: Self.salt(of: token, mechanism),
            iterations: ScramMechanism.defaultIterations)
        credentials.withLock { credentials in
            // Which entry is evicted affects only the cost of a later exchange, never its result.
            if credentials.count >= Self.capacity, let evicted = credentials.keys.randomElement() {
                credentials[evicted] = nil
            }
            credentials[key] = credential
        }
        return credential
    }
}
