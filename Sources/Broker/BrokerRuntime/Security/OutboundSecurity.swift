package import Authentication

/// How one connection to another broker is secured.
package struct OutboundSecurity: Sendable {
    package let tlsListener: String?
    package let login: SASLLogin?
    /// The other way may be tried if this one fails: brokers are being switched from plaintext one by one.
    package let hasAlternative: Bool
    package let isFallback: Bool

    /// - Parameter prefersPlaintext: applies only if the listener allows plaintext.
    package init(_ settings: SecuritySettings, listener: String, prefersPlaintext: Bool) {
        let security = settings[listener]
        hasAlternative = security.allowsPlaintext && security.securityProtocol != .plaintext
        isFallback = hasAlternative && prefersPlaintext
        tlsListener = security.securityProtocol.usesTLS && !isFallback ? listener : nil
        login = security.securityProtocol.usesSASL && !isFallback ? security.login : nil
    }

    package static let plaintext: OutboundSecurity = OutboundSecurity(
        SecuritySettings(), listener: "", prefersPlaintext: false)
}
