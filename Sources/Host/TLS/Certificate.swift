import CSSL

/// Owns a reference to an `X509`, which is not modified once it is shared.
final class Certificate: @unchecked Sendable {
    let pointer: OpaquePointer

    init(owning pointer: OpaquePointer) { self.pointer = pointer }

    deinit { X509_free(pointer) }

    var pem: String { String(decoding: MemoryBIO.output { PEM_write_bio_X509($0, pointer) }, as: UTF8.self) }

    func isIssued(by issuer: Certificate) -> Bool {
        defer { ERR_clear_error() }
        return X509_check_issued(issuer.pointer, pointer) == X509_V_OK
            && X509_verify(pointer, X509_get0_pubkey(issuer.pointer)) == 1
    }

    func matches(_ key: PrivateKey) -> Bool {
        defer { ERR_clear_error() }
        return X509_check_private_key(pointer, key.pointer) == 1
    }
}

/// Owns a reference to an `EVP_PKEY`, which is never modified.
final class PrivateKey: @unchecked Sendable {
    let pointer: OpaquePointer

    init(owning pointer: OpaquePointer) { self.pointer = pointer }

    deinit { EVP_PKEY_free(pointer) }

    /// ECDSA on P-256: every client supports it, and it signs some twenty times faster than RSA-2048.
    static func generate() throws(TLSError) -> PrivateKey {
        guard let pointer = nt_generate_p256_key() else { throw .openSSL("cannot generate a key") }
        return PrivateKey(owning: pointer)
    }

    /// PKCS#8, the only PEM form that Kafka's Java client reads.
    func pem(password: String? = nil) -> String {
        let bytes = MemoryBIO.output { output in
            guard let password else {
                return PEM_write_bio_PKCS8PrivateKey(output, pointer, nil, nil, 0, nil, nil)
            }
            return PEM_write_bio_PKCS8PrivateKey(
                output, pointer, EVP_aes_256_cbc(), password, Int32(password.utf8.count), nil, nil)
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}

/// Passes bytes to and from the OpenSSL functions that take a `BIO`.
enum MemoryBIO {
    static func input<Result>(_ bytes: [UInt8], _ read: (OpaquePointer?) -> Result) -> Result {
        bytes.withUnsafeBytes { bytes in
            let input = BIO_new_mem_buf(bytes.baseAddress, Int32(bytes.count))
            defer { BIO_free(input) }
            return read(input)
        }
    }

    /// - Returns: no bytes if `write` fails.
    static func output(_ write: (OpaquePointer?) -> Int32) -> [UInt8] {
        let output = BIO_new(BIO_s_mem())
        defer { BIO_free(output) }
        guard write(output) > 0 else { return [] }
        let count = Int(BIO_ctrl_pending(output))
        var bytes = [UInt8](repeating: 0, count: count)
        BIO_read(output, &bytes, Int32(count))
        return bytes
    }
}
