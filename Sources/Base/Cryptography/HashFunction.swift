import CCrypto
import Vocabulary

/// A hash function of OpenSSL, and the constructions that are built on it.
package enum HashFunction: Sendable {
    /// Only where a protocol requires it: DIGEST-MD5 and schema GUIDs.
    case md5
    case sha256, sha384, sha512

    /// The size of a digest in bytes.
    package var length: Int {
        switch self {
        case .md5: 16
        case .sha256: 32
        case .sha384: 48
        case .sha512: 64
        }
    }

    var algorithm: OpaquePointer? {
        switch self {
        case .md5: EVP_md5()
        case .sha256: EVP_sha256()
        case .sha384: EVP_sha384()
        case .sha512: EVP_sha512()
        }
    }

    /// False if OpenSSL's configuration disables the function, as FIPS mode does with MD5.
    package var isAvailable: Bool {
        defer { ERR_clear_error() }
        var digest = [UInt8](repeating: 0, count: length)
        return EVP_Digest("", 0, &digest, nil, algorithm, nil) == 1
    }

    package func hash(_ message: [UInt8]) -> [UInt8] {
        var digest = [UInt8](repeating: 0, count: length)
        let status = EVP_Digest(message, message.count, &digest, nil, algorithm, nil)
        invariant(status == 1, "OpenSSL could not compute a digest")
        return digest
    }

    /// RFC 2104.
    package func hmac(_ message: [UInt8], key: [UInt8]) -> [UInt8] {
        var code = [UInt8](repeating: 0, count: length)
        let succeeded = HMAC(algorithm, key, Int32(key.count), message, message.count, &code, nil) != nil
        invariant(succeeded, "OpenSSL could not compute an HMAC")
        return code
    }

    /// PBKDF2 (RFC 8018) with one block of output. It takes milliseconds, so callers limit how often it runs.
    package func pbkdf2(password: [UInt8], salt: [UInt8], iterations: Int32) -> [UInt8] {
        var key = [UInt8](repeating: 0, count: length)
        let status = PKCS5_PBKDF2_HMAC(
            password.map { CChar(truncatingIfNeeded: $0) }, Int32(password.count), salt, Int32(salt.count),
            max(iterations, 1), algorithm, Int32(length), &key)
        invariant(status == 1, "OpenSSL could not derive a key")
        return key
    }
}

/// Compares two secrets in a time that depends only on their lengths.
package func constantTimeEqual(_ left: [UInt8], _ right: [UInt8]) -> Bool {
    left.count == right.count && CRYPTO_memcmp(left, right, left.count) == 0
}
