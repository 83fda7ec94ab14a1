package import Authentication
package import Configuration
import CoreProperties
package import Cryptography
package import Principals

/// How this broker authenticates its peers, and itself to other brokers.
package struct SecuritySettings: Sendable {
    /// By listener name. A listener without an entry is plaintext.
    package var listeners: [String: ListenerSecurity] = [:]
    /// The first of `controller.listener.names`, whose settings apply when this broker dials a voter.
    package var controllerListener: String = ""
    /// `delegation.token.secret.key`. Nil: delegation tokens are disabled.
    package var tokenSecret: [UInt8]?
    package var failureDelayMs: Int64
    package var entropy: Entropy = .system

    package init(_ values: some SettingSource = DefaultSettings()) {
        failureDelayMs = values[NetworkProperties.connectionFailedAuthenticationDelayMs]
    }

    package subscript(listener: String) -> ListenerSecurity { listeners[listener] ?? ListenerSecurity() }
}

package struct ListenerSecurity: Sendable {
    package var securityProtocol: SecurityProtocol = .plaintext
    /// Also accepts peers that use neither TLS nor SASL, while a cluster is secured by rolling restarts.
    package var allowsPlaintext: Bool = false
    /// Its peers must be in the cluster's `Enrollment`. See `NodeAdmission`.
    package var admitsOnlyNodes: Bool = false
    /// Set if the protocol uses SASL.
    package var sasl: SASLServerSettings?
    /// This broker's credentials, if it connects to the listener of that name on other brokers.
    package var login: SASLLogin?
    package var principalMapping: PrincipalMapping = .default
    /// `connections.max.reauth.ms`, for the mechanisms that have a limit.
    package var sessionMaxMs: [SASLMechanism: Int64] = [:]
    package var saslBytesMax: Int = NetworkProperties.saslServerMaxReceiveSize.defaultValue

    package init() {}

    /// Kafka's number for the protocol in the broker's registration. Plaintext as long as that is accepted.
    package var registeredProtocol: Int16 {
        allowsPlaintext ? 0 : (securityProtocol.usesTLS ? 1 : 0) + (securityProtocol.usesSASL ? 2 : 0)
    }

    /// The principal of a TLS peer that does not use SASL.
    /// - Returns: nil if no mapping rule matches the subject.
    package func principal(ofSubject subject: String) -> Principal? {
        principalMapping.name(forSubject: subject).map { Principal("User:\($0)") }
    }
}
