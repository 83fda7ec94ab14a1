package import Cryptography
import Vocabulary

/// Checks passwords that arrive in the clear, as in HTTP Basic, against PLAIN users and SCRAM credentials.
///
/// A check against a SCRAM credential runs PBKDF2. Passwords that have passed are remembered, and the rate of
/// other checks is limited, so that guesses cannot occupy the calling thread.
package struct PasswordVerifier: Sendable {
    package enum Outcome: Equatable, Sendable {
        case accepted(SASLMechanism)
        case refused
        /// Too many checks in this second. The password was not examined.
        case throttled
    }

    package static let checksPerSecond: Int = 10
    package static let checksPerSecondAndAddress: Int = 4
    private static let rememberedMax: Int = 1024

    private let listeners: [SASLServerSettings]
    private let fingerprintKey: [UInt8]
    /// By keyed hash of user and password. An entry counts only while its credential is the current one.
    private var remembered: [[UInt8]: (mechanism: ScramMechanism, credential: ScramCredential)] = [:]
    private var second: Int64 = 0
    private var checkedAddresses: [String] = []

    package init(listeners: [SASLServerSettings], entropy: Entropy) {
        self.listeners = listeners
        fingerprintKey = entropy.bytes(32)
    }

    /// - Parameter nowMs: of a monotonic clock.
    package mutating func verify(
        user: String, password: String, from address: String, credentials: some CredentialStore, nowMs: Int64
    ) -> Outcome {
        if listeners.contains(where: {
            $0.mechanisms.contains(.plain) && $0.isPlainPassword(password, of: user)
        }) {
            return .accepted(.plain)
        }
        let mechanisms = ScramMechanism.allCases.filter { scram in
            listeners.contains { $0.mechanisms.contains(scram.sasl) }
        }
        if mechanisms.isEmpty { return .refused }
        let fingerprint = HashFunction.sha256.hmac(
            Array("\(user.utf8.count):\(user)\(password)".utf8), key: fingerprintKey)
        if let known = remembered[fingerprint],
            credentials.scram(user: user, known.mechanism) == known.credential
        {
            return .accepted(known.mechanism.sasl)
        }
        guard admit(address, nowMs: nowMs) else { return .throttled }
        for mechanism in mechanisms {
            // An unknown user costs as much as a known one, so that the time does not tell them apart.
            let stored =
                credentials.scram(user: user, mechanism)
                ?? .decoy(mechanism, name: user, isToken: false, key: fingerprintKey)
            let derived = ScramCredential(
                mechanism, password: password, salt: stored.salt, iterations: stored.iterations)
            guard constantTimeEqual(derived.storedKey, stored.storedKey) else { continue }
            if remembered.count >= Self.rememberedMax { remembered = [:] }
            remembered[fingerprint] = (mechanism, stored)
            return .accepted(mechanism.sasl)
        }
        return .refused
    }

    private mutating func admit(_ address: String, nowMs: Int64) -> Bool {
        if nowMs / 1000 != second { (second, checkedAddresses) = (nowMs / 1000, []) }
        guard checkedAddresses.count < Self.checksPerSecond,
            checkedAddresses.count(where: { $0 == address }) < Self.checksPerSecondAndAddress
        else { return false }
        checkedAddresses.append(address)
        return true
    }
}
