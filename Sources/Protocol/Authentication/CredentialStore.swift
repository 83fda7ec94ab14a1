import Cryptography

/// The SCRAM users and delegation tokens of the cluster.
package protocol CredentialStore {
    func scram(user: String, _ mechanism: ScramMechanism) -> ScramCredential?
    func token(id: String) -> TokenCredential?
    /// The key from which the salts of unknown users are derived. It should be the same on every broker and
    /// unknown to strangers; otherwise comparing salts reveals which users exist.
    var decoyKey: [UInt8] { get }
}

private let processDecoyKey: [UInt8] = Entropy.system.bytes(32)

extension CredentialStore {
    package var decoyKey: [UInt8] { processDecoyKey }
}

/// A delegation token (KIP-48). Its id is the SCRAM user name, and the Base64 of its HMAC is the password.
package struct TokenCredential: Equatable, Sendable {
    /// With its type, such as `User:alice`.
    package let owner: String
    package let hmac: [UInt8]
    package let expiresAtMs: Int64

    package init(owner: String, hmac: [UInt8], expiresAtMs: Int64) {
        self.owner = owner
        self.hmac = hmac
        self.expiresAtMs = expiresAtMs
    }
}

package enum DelegationTokenSecret {
    /// - Parameter secret: the UTF-8 of `delegation.token.secret.key`.
    package static func hmac(tokenID: String, secret: [UInt8]) -> [UInt8] {
        HashFunction.sha512.hmac(Array(tokenID.utf8), key: secret)
    }
}
