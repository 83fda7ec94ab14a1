import BrokerRuntime
package import Logging
import Platform
import Synchronization
package import TLS

/// Logs why the transport closed connections. Each cause on each listener appears at most once a minute, so a
/// flood of one kind neither fills the log nor hides another.
package final class RefusalLog: Sendable {
    private let logger: Logger
    private let lines: Mutex<[String: RepeatedLine]> = Mutex([:])

    package init(_ logger: Logger) { self.logger = logger }

    /// A client was refused before it was authenticated.
    package func refused(_ failure: HandshakeFailure, peer: String, listener: String) {
        guard let fields = fields(for: failure, key: listener) else { return }
        logger.log(
            AuditEvent.authenticationFailure.line(
                "Refused a connection.", principal: nil, address: peer, listener: listener, fields))
    }

    /// The handshake with a dialed broker failed, or an established session did.
    func failed(_ failure: HandshakeFailure, peer: String) {
        guard let fields = fields(for: failure, key: "") else { return }
        logger.log(LogLine(.warning, "A TLS connection failed.", [("peer", peer)] + fields))
    }

    private func fields(for failure: HandshakeFailure, key: String) -> [(key: String, value: String)]? {
        let now = SystemClock.instant()
        let count = lines.withLock {
            $0["\(key) \(failure.cause)", default: RepeatedLine()].occurred(at: now)
        }
        return count.map { [("reason", failure.reason), ("connections", "\($0)")] }
    }
}

extension HandshakeFailure {
    static let plaintextOnTLSPort: HandshakeFailure = HandshakeFailure(
        cause: "the peer sent plaintext to a TLS listener; set its security.protocol to SSL or SASL_SSL")
    static let tlsOnPlaintextPort: HandshakeFailure = HandshakeFailure(
        cause:
            "the peer started a TLS handshake on a listener without TLS; check its security.protocol and port"
    )
    static let peerClosed: HandshakeFailure = HandshakeFailure(
        cause: "the peer closed the connection during the TLS handshake")
    static let overloaded: HandshakeFailure = HandshakeFailure(
        cause: "too many TLS handshakes are waiting; limit them with max.connection.creation.rate")
    static let memoryExceeded: HandshakeFailure = HandshakeFailure(
        cause:
            "unauthenticated connections exceed their memory budget; limit them with max.connections.per.ip")
    static let handshakeTimeout: HandshakeFailure = HandshakeFailure(
        cause: "the TLS handshake did not finish within connection.authentication.timeout.ms")
    static let authenticationTimeout: HandshakeFailure = HandshakeFailure(
        cause: "the peer did not authenticate within connection.authentication.timeout.ms")
}
