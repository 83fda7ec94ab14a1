package import Authentication
package import Cryptography

/// How this broker authenticates its peers, and itself to other brokers.
package struct SecuritySettings: Sendable {
    /// By listener name. A listener without an entry is plaintext.
    package var listeners: [String: ListenerSecurity] = [:]
    /// `delegation.token.secret.key`. Nil: delegation tokens are disabled.
    package var tokenSecret: [UInt8]?
    package var entropy: Entropy = .system

    package init() {}

    package subscript(listener: String) -> ListenerSecurity { listeners[listener] ?? ListenerSecurity() }
}

package struct ListenerSecurity: Sendable {
    package var securityProtocol: SecurityProtocol = .plaintext
    /// Also accepts peers that use neither TLS nor SASL, while a cluster is secured by rolling restarts.
    package var allowsPlaintext: Bool = false

    package init() {}
}
