package import Cryptography
import Vocabulary

/// Checks passwords that arrive in the clear, as in HTTP Basic, against PLAIN users and SCRAM credentials.
///
/// An address that has failed too often is refused before any comparison, which limits guessing. A check against
/// a SCRAM credential runs PBKDF2, so passwords that have passed are remembered, and other checks share a budget.
package struct PasswordVerifier: Sendable {
    package enum Outcome: Equatable, Sendable {
        case accepted(SASLMechanism)
        case refused
        /// Too many checks in this second.
        case throttled
    }

    package static let derivationsPerSecond: Int = 10
    package static let failuresPerSecondAndAddress: Int = 4
    private static let rememberedMax: Int = 1024

    private let listeners: [SASLServerSettings]
    private let fingerprintKey: [UInt8]
    /// By keyed hash of user and password. An entry counts only while its credential is the current one.
    private var remembered: [[UInt8]: (mechanism: ScramMechanism, credential: ScramCredential)] = [:]
    private var second: Int64 = 0
    /// Both count the current second, so they cannot grow beyond what one thread handles in that time.
    private var derivations: Int = 0
    private var failures: [String: Int] = [:]

    package init(listeners: [SASLServerSettings], entropy: Entropy) {
        self.listeners = listeners
        fingerprintKey = entropy.bytes(32)
    }

    /// - Parameter nowMs: of a monotonic clock.
    package mutating func verify(
        user: String, password: String, from address: String, credentials: some CredentialStore, nowMs: Int64
    ) -> Outcome {
        if nowMs / 1000 != second { (second, derivations, failures) = (nowMs / 1000, 0, [:]) }
        guard failures[address, default: 0] < Self.failuresPerSecondAndAddress else { return .throttled }
        let outcome = check(user: user, password: password, credentials: credentials)
        if outcome == .refused || outcome == .throttled { failures[address, default: 0] += 1 }
        return outcome
    }

    private mutating func check(user: String, password: String, credentials: some CredentialStore) -> Outcome
    {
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
        guard derivations < Self.derivationsPerSecond else { return .throttled }
        derivations += 1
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
}
