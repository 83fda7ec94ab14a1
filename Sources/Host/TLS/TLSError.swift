import CSSL

/// Why TLS settings or key material cannot be used. Never contains a secret.
package struct TLSError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The Kafka property at fault, such as `ssl.keystore.location`, if there is one.
    package let property: String?
    package let message: String

    package init(_ message: String, property: String? = nil) {
        self.property = property
        self.message = message
    }

    package var description: String { property.map { "\($0): \(message)" } ?? message }

    /// Appends OpenSSL's reason for the call that just failed.
    static func openSSL(_ message: String, property: String? = nil) -> TLSError {
        TLSError("\(message) (\(takeOpenSSLReason()))", property: property)
    }

    /// The first error in this thread's queue, which is left empty.
    static func takeOpenSSLReason() -> String {
        defer { ERR_clear_error() }
        return ERR_reason_error_string(ERR_peek_error()).map { String(cString: $0) } ?? "unknown error"
    }
}
