/// What the transport has established about a connection.
package enum TransportSecurity: Equatable, Sendable {
    case plaintext
    /// - Parameter subject: of the peer's verified certificate, in the form of RFC 2253. Nil if it sent none.
    case tls(subject: String?)
}
