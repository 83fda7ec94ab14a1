import Synchronization
package import TLS

/// A listener's current TLS contexts, and its counters. A reload replaces the contexts; established connections
/// keep the ones they started with.
package final class ListenerTLS: Sendable {
    package struct Contexts: Sendable {
        package var server: TLSContext
        /// For connections to the same listener of other brokers. Nil if there are none.
        package var client: TLSContext?

        package init(server: TLSContext, client: TLSContext?) {
            self.server = server
            self.client = client
        }

        /// This node's certificate, followed by its issuers.
        package var chain: [CertificateInfo] { server.chain }
    }

    package struct Numbers: Sendable {
        package internal(set) var handshakes: UInt64 = 0
        package internal(set) var handshakeFailures: UInt64 = 0
        package internal(set) var reloadFailures: UInt64 = 0
        /// When the first certificate of the chain expires.
        package internal(set) var expiresAtMs: Int64?
    }

    package let name: String
    /// Connections that do not start with a TLS handshake are served without TLS.
    package let allowsPlaintext: Bool
    private let state: Mutex<(contexts: Contexts, numbers: Numbers)>

    package init(name: String, contexts: Contexts, allowsPlaintext: Bool = false) {
        self.name = name
        self.allowsPlaintext = allowsPlaintext
        state = Mutex((contexts, Numbers()))
    }

    package var contexts: Contexts { state.withLock { $0.contexts } }

    package var numbers: Numbers {
        var numbers = state.withLock { $0.numbers }
        numbers.expiresAtMs = contexts.chain.map(\.notAfterMs).min()
        return numbers
    }

    package func replace(_ contexts: Contexts) { state.withLock { $0.contexts = contexts } }
    package func countHandshake() { state.withLock { $0.numbers.handshakes += 1 } }
    package func countHandshakeFailure() { state.withLock { $0.numbers.handshakeFailures += 1 } }
    package func countReloadFailure() { state.withLock { $0.numbers.reloadFailures += 1 } }
}
