import CCrypto

/// A public key that verifies signatures. OpenSSL allows threads to share a key that none of them modifies.
package final class PublicKey: @unchecked Sendable {
    package enum Kind: Equatable, Sendable {
        case rsa, p256, p384, p521, ed25519, ed448

        /// The size in bytes of a coordinate on a NIST curve.
        fileprivate var coordinateLength: Int? {
            switch self {
            case .p256: 32
            case .p384: 48
            case .p521: 66
            case .rsa, .ed25519, .ed448: nil
            }
        }
    }

    package enum Scheme: Sendable {
        case rsaPKCS1(HashFunction)
        /// With MGF1 and a salt as long as the digest.
        case rsaPSS(HashFunction)
        /// The signature is the concatenation of R and S (RFC 7518, section 3.4).
        case ecdsa(HashFunction, curve: Kind)
        case edDSA
    }

    package let kind: Kind
    private let key: OpaquePointer

    private init?(_ kind: Kind, owning key: OpaquePointer?) {
        // Errors that stay in the thread's queue would be blamed on its next TLS call.
        ERR_clear_error()
        guard let key else { return nil }
        self.kind = kind
        self.key = key
    }

    deinit { EVP_PKEY_free(key) }

    /// Both numbers are big-endian.
    package static func rsa(modulus: [UInt8], exponent: [UInt8]) -> PublicKey? {
        let n = BN_bin2bn(modulus, Int32(modulus.count), nil)
        let e = BN_bin2bn(exponent, Int32(exponent.count), nil)
        let builder = OSSL_PARAM_BLD_new()
        defer {
            OSSL_PARAM_BLD_free(builder)
            BN_free(n)
            BN_free(e)
        }
        // With an exponent of 1, anybody could sign.
        guard n != nil, e != nil, BN_is_odd(e) == 1, BN_is_one(e) == 0 else { return nil }
        OSSL_PARAM_BLD_push_BN(builder, permanent("n"), n)
        OSSL_PARAM_BLD_push_BN(builder, permanent("e"), e)
        return PublicKey(.rsa, owning: makeKey(type: "RSA", from: builder))
    }

    /// Nil unless the point is on the curve.
    package static func ellipticCurve(_ curve: Kind, x: [UInt8], y: [UInt8]) -> PublicKey? {
        guard let length = curve.coordinateLength, x.count <= length, y.count <= length else { return nil }
        // Some identity providers drop leading zeros.
        func padded(_ number: [UInt8]) -> [UInt8] {
            [UInt8](repeating: 0, count: length - number.count) + number
        }
        let uncompressedPoint: [UInt8] = [4] + padded(x) + padded(y)
        let group: StaticString = curve == .p256 ? "P-256" : curve == .p384 ? "P-384" : "P-521"
        let builder = OSSL_PARAM_BLD_new()
        defer { OSSL_PARAM_BLD_free(builder) }
        let key: OpaquePointer? = uncompressedPoint.withUnsafeBytes { point in
            OSSL_PARAM_BLD_push_utf8_string(builder, permanent("group"), permanent(group), 0)
            OSSL_PARAM_BLD_push_octet_string(builder, permanent("pub"), point.baseAddress, point.count)
            return makeKey(type: "EC", from: builder)
        }
        return PublicKey(curve, owning: key)
    }

    package static func edwardsCurve(_ curve: Kind, point: [UInt8]) -> PublicKey? {
        guard curve == .ed25519 || curve == .ed448 else { return nil }
        let type = curve == .ed25519 ? NID_ED25519 : NID_ED448
        return PublicKey(curve, owning: EVP_PKEY_new_raw_public_key(type, nil, point, point.count))
    }

    package var bits: Int { Int(EVP_PKEY_get_bits(key)) }

    package func supports(_ scheme: Scheme) -> Bool {
        switch scheme {
        case .rsaPKCS1, .rsaPSS: kind == .rsa
        case .ecdsa(_, let curve): kind == curve
        case .edDSA: kind == .ed25519 || kind == .ed448
        }
    }

    package func verifies(_ signature: [UInt8], of message: [UInt8], scheme: Scheme) -> Bool {
        guard supports(scheme), let context = EVP_MD_CTX_new() else { return false }
        defer {
            EVP_MD_CTX_free(context)
            ERR_clear_error()
        }
        var encoded: [UInt8]? = signature
        var algorithm: OpaquePointer?
        switch scheme {
        case .rsaPKCS1(let hash), .rsaPSS(let hash): algorithm = hash.algorithm
        case .ecdsa(let hash, _): (algorithm, encoded) = (hash.algorithm, derEncoded(signature))
        case .edDSA: break
        }
        var parameters: OpaquePointer?
        guard let encoded, EVP_DigestVerifyInit(context, &parameters, algorithm, nil, key) == 1 else {
            return false
        }
        if case .rsaPSS = scheme {
            guard EVP_PKEY_CTX_set_rsa_padding(parameters, RSA_PKCS1_PSS_PADDING) > 0,
                EVP_PKEY_CTX_set_rsa_pss_saltlen(parameters, RSA_PSS_SALTLEN_DIGEST) > 0
            else { return false }
        }
        return EVP_DigestVerify(context, encoded, encoded.count, message, message.count) == 1
    }

    private func derEncoded(_ signature: [UInt8]) -> [UInt8]? {
        guard let length = kind.coordinateLength, signature.count == 2 * length, let pair = ECDSA_SIG_new()
        else { return nil }
        defer { ECDSA_SIG_free(pair) }
        let r = BN_bin2bn(Array(signature[..<length]), Int32(length), nil)
        let s = BN_bin2bn(Array(signature[length...]), Int32(length), nil)
        guard ECDSA_SIG_set0(pair, r, s) == 1 else {
            BN_free(r)
            BN_free(s)
            return nil
        }
        var encoded = [UInt8](repeating: 0, count: max(Int(i2d_ECDSA_SIG(pair, nil)), 1))
        let count = encoded.withUnsafeMutableBufferPointer { buffer in
            var cursor = buffer.baseAddress
            return i2d_ECDSA_SIG(pair, &cursor)
        }
        return Int(count) == encoded.count ? encoded : nil
    }

    private static func makeKey(type: String, from builder: OpaquePointer?) -> OpaquePointer? {
        let parameters = OSSL_PARAM_BLD_to_param(builder)
        let context = EVP_PKEY_CTX_new_from_name(nil, type, nil)
        defer {
            OSSL_PARAM_free(parameters)
            EVP_PKEY_CTX_free(context)
        }
        var key: OpaquePointer?
        let selection = OSSL_KEYMGMT_SELECT_PUBLIC_KEY | OSSL_KEYMGMT_SELECT_DOMAIN_PARAMETERS
        guard parameters != nil, EVP_PKEY_fromdata_init(context) == 1,
            EVP_PKEY_fromdata(context, &key, selection, parameters) == 1
        else { return nil }
        return key
    }

    /// The parameter builder keeps the pointers that it is given, so a bridged `String` would dangle.
    private static func permanent(_ text: StaticString) -> UnsafePointer<CChar> {
        UnsafeRawPointer(text.utf8Start).assumingMemoryBound(to: CChar.self)
    }
}
