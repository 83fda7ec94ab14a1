import CSSL

/// Why a TLS connection failed, in an operator's terms.
package struct HandshakeFailure: Equatable, Sendable {
    /// One of a fixed set of phrases, so that logs can be rate-limited by cause.
    package let cause: String
    /// Names the certificate at fault, if there is one.
    package let detail: String?

    package init(cause: String, detail: String? = nil) {
        self.cause = cause
        self.detail = detail
    }

    package var reason: String { detail.map { "\(cause) (\($0))" } ?? cause }

    /// Reads and clears this thread's OpenSSL error.
    init(openSSLError code: UInt) {
        let text = ERR_reason_error_string(code).map { String(cString: $0) } ?? "unknown error"
        ERR_clear_error()
        let alert = ERR_GET_REASON(code) - SSL_AD_REASON_OFFSET
        switch ERR_GET_LIB(code) == ERR_LIB_SSL ? ERR_GET_REASON(code) : 0 {
        case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
            self.init(cause: "the peer sent no certificate, and ssl.client.auth is required")
        case SSL_R_WRONG_VERSION_NUMBER, SSL_R_HTTP_REQUEST, SSL_R_PACKET_LENGTH_TOO_LONG:
            self.init(cause: "the peer does not use TLS; check its security protocol")
        case SSL_R_UNSUPPORTED_PROTOCOL, SSL_R_VERSION_TOO_LOW, SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
            self.init(cause: "there is no common TLS version; check ssl.enabled.protocols")
        case SSL_R_NO_SHARED_CIPHER:
            self.init(cause: "there is no common cipher suite; check ssl.cipher.suites")
        case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
            self.init(cause: "the peer requires a client certificate; set a key store")
        case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
            self.init(cause: "the peer does not trust the issuer of our certificate; check its trust store")
        case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
            self.init(cause: "the peer reports that our certificate has expired")
        case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE, SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN,
            SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
            self.init(
                cause: "the peer rejected our certificate; check its host names, usage and issuer",
                detail: text)
        default:
            self.init(cause: (0..<256).contains(alert) ? "the peer sent \(text)" : "TLS error: \(text)")
        }
    }

    private init(rejected certificate: CertificateInfo?, error: Int32, host: String?) {
        var detail = certificate.map { "subject '\($0.subject)', issuer '\($0.issuer)'" } ?? "no certificate"
        switch error {
        case X509_V_ERR_CERT_HAS_EXPIRED:
            cause = "the peer's certificate has expired"
            detail += ", valid until \(certificate?.notAfter ?? "")"
        case X509_V_ERR_CERT_NOT_YET_VALID:
            cause = "the peer's certificate is not valid yet"
            detail += ", valid from \(certificate?.notBefore ?? "")"
        case X509_V_ERR_HOSTNAME_MISMATCH, X509_V_ERR_IP_ADDRESS_MISMATCH:
            cause = "the peer's certificate does not match the host name"
            detail =
                "expected \(host ?? ""), found [\(certificate?.hosts.joined(separator: ", ") ?? "")], \(detail)"
        case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT, X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY,
            X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN, X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT,
            X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
            cause = "the peer's certificate is not issued by a CA in the trust store"
        case X509_V_ERR_INVALID_PURPOSE:
            cause = "the key usage of the peer's certificate does not allow this role"
        default:
            cause =
                "the peer's certificate is invalid: \(String(cString: X509_verify_cert_error_string(Int(error))))"
        }
        // The peer chose this text.
        self.detail = String(
            String.UnicodeScalarView(detail.unicodeScalars.prefix(512).filter { $0.value >= 32 }))
    }

    /// Called during verification, because OpenSSL discards a rejected certificate.
    static func noteRejection(in store: OpaquePointer?) {
        let ssl = OpaquePointer(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()))
        guard let owner = SSL_get_ex_data(ssl, 0), SSL_get_verify_mode(ssl) != SSL_VERIFY_NONE else { return }
        let notes = Unmanaged<VerificationNotes>.fromOpaque(owner).takeUnretainedValue()
        let error = X509_STORE_CTX_get_error(store)
        let isOfDates = error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID
        let certificate = isOfDates ? X509_STORE_CTX_get_current_cert(store) : X509_STORE_CTX_get0_cert(store)
        notes.rejection = HandshakeFailure(
            rejected: certificate.map(CertificateInfo.init), error: error, host: notes.expectedHost)
    }
}

/// What the verification callback of one connection reads and reports.
final class VerificationNotes {
    var expectedHost: String?
    var rejection: HandshakeFailure?
}
