import Authentication
import BrokerRuntime
import Cryptography
import Synchronization
import Vocabulary

/// The bearer tokens that users have received for their passwords, so that a browser need not keep a password.
final class HTTPSessions: Sendable {
    private struct Session {
        let user: String
        /// At the time of the login. The session ends when they change.
        let credentials: [ScramCredential?]
        let expiresAt: Instant
    }

    static let tokenPrefix: String = "nts_"
    static let lifetimeMs: Int64 = 12 * 3_600_000
    private static let sessionsMax: Int = 10_000
    private static let sessionsPerUserMax: Int = 100

    private let entropy: Entropy
    /// By a keyed hash of the token, so that the time of a lookup reveals nothing.
    private let sessions: Mutex<[[UInt8]: Session]> = Mutex([:])
    private let key: [UInt8]

    init(entropy: Entropy) { (self.entropy, key) = (entropy, entropy.bytes(32)) }

    /// At a limit, the oldest session ends.
    func begin(user: String, _ store: ImageCredentials, now: Instant) -> String {
        let token = Self.tokenPrefix + Base64.encode(entropy.bytes(32), alphabet: .url)
        let session = Session(
            user: user, credentials: Self.credentials(of: user, store),
            expiresAt: now.adding(milliseconds: Self.lifetimeMs))
        sessions.withLock { sessions in
            let own = sessions.filter { $0.value.user.exact == user.exact }
            let crowded =
                own.count >= Self.sessionsPerUserMax
                ? own : sessions.count >= Self.sessionsMax ? sessions : [:]
            if let oldest = crowded.min(by: { $0.value.expiresAt < $1.value.expiresAt }) {
                sessions[oldest.key] = nil
            }
            sessions[hash(token)] = session
        }
        return token
    }

    func user(of token: String, _ store: ImageCredentials, now: Instant) -> String? {
        guard let session = sessions.withLock({ $0[hash(token)] }), now < session.expiresAt,
            session.credentials == Self.credentials(of: session.user, store)
        else { return nil }
        return session.user
    }

    func end(_ token: String) { sessions.withLock { $0[hash(token)] = nil } }

    private func hash(_ token: String) -> [UInt8] { HashFunction.sha256.hmac(Array(token.utf8), key: key) }

    private static func credentials(of user: String, _ store: ImageCredentials) -> [ScramCredential?] {
        ScramMechanism.allCases.map { store.scram(user: user, $0) }
    }
}
