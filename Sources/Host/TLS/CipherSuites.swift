import CSSL

/// Cipher suites by OpenSSL's names, split by protocol version as OpenSSL wants them.
struct CipherSuites {
    private(set) var tls12: [String] = []
    private(set) var tls13: [String] = []
    private(set) var unavailable: [String] = []

    /// AES-128-GCM comes first because it is the fastest on processors with AES instructions.
    private static let defaults: [String] = [
        "TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256",
        "ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-RSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384",
        "ECDHE-RSA-AES256-GCM-SHA384", "ECDHE-ECDSA-CHACHA20-POLY1305", "ECDHE-RSA-CHACHA20-POLY1305",
    ]

    /// - Parameter names: IANA names, as Java uses them, or OpenSSL's. Empty selects the defaults.
    init(_ names: [String]) throws(TLSError) {
        // Java lists the renegotiation signal among its suites; OpenSSL sends it by itself.
        for name in names.isEmpty ? Self.defaults : names where name != "TLS_EMPTY_RENEGOTIATION_INFO_SCSV" {
            let isIANA = name.hasPrefix("TLS_") || name.hasPrefix("SSL_")
            let translated = isIANA ? String(cString: OPENSSL_cipher_name(name)) : name
            if translated.hasPrefix("TLS_") {
                tls13.append(translated)
            } else if translated != "(NONE)", Self.isKnown(translated) {
                tls12.append(translated)
            } else {
                unavailable.append(name)
            }
        }
        // Lists written for older Java releases name suites that OpenSSL has dropped. Skipping them weakens nothing.
        if tls12.isEmpty, tls13.isEmpty {
            throw TLSError(
                "OpenSSL has none of these cipher suites; 'openssl ciphers -stdname' lists the names",
                property: "ssl.cipher.suites")
        }
    }

    private static func isKnown(_ name: String) -> Bool {
        guard let context = SSL_CTX_new(TLS_method()) else { return false }
        defer {
            SSL_CTX_free(context)
            ERR_clear_error()
        }
        return SSL_CTX_set_cipher_list(context, name) == 1
    }
}
