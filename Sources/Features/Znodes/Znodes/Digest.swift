import CCrypto

/// SHA-1, by OpenSSL. ZooKeeper's digest scheme rests on it; not for anything new.
func sha1(_ bytes: [UInt8]) -> [UInt8] {
    [UInt8](unsafeUninitializedCapacity: Int(SHA_DIGEST_LENGTH)) { digest, count in
        _ = SHA1(bytes, bytes.count, digest.baseAddress)
        count = Int(SHA_DIGEST_LENGTH)
    }
}
