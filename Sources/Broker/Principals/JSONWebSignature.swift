package import Authentication
import Cryptography
import JSONValues
import Vocabulary

/// A JSON Web Signature in compact form (RFC 7515).
///
/// Keys come only from the configured set. Header parameters that carry or point to a key are ignored.
package struct JSONWebSignature {
    /// `none` and the HMAC algorithms are absent on purpose: with them, anybody who knows a public key could sign.
    private static let schemes: [ExactText: PublicKey.Scheme] = [
        "RS256": .rsaPKCS1(.sha256), "RS384": .rsaPKCS1(.sha384), "RS512": .rsaPKCS1(.sha512),
        "PS256": .rsaPSS(.sha256), "PS384": .rsaPSS(.sha384), "PS512": .rsaPSS(.sha512),
        "ES256": .ecdsa(.sha256, curve: .p256), "ES384": .ecdsa(.sha384, curve: .p384),
        "ES512": .ecdsa(.sha512, curve: .p521), "EdDSA": .edDSA,
    ]
    /// Limits the work for a token that names no key.
    private static let maximumCandidates: Int = 8
    /// The header is parsed before the signature is checked. This has room for a certificate chain.
    private static let headerBytesMax: Int = 8 << 10

    /// Not to be trusted before `verify` has succeeded.
    package let payload: [UInt8]
    private let algorithm: String
    private let keyID: String?
    private let signedBytes: [UInt8]
    private let signature: [UInt8]

    package init(parsing token: String) throws(SASLFailure) {
        let parts = token.fields(separatedBy: ".", maxSplits: 3)
        let decoded = parts.compactMap { Base64.decode($0, alphabet: .url) }
        guard parts.count == 3, decoded.count == 3, decoded[0].count <= Self.headerBytesMax,
            let header = JSON(parsing: decoded[0]),
            let algorithm = header["alg"]?.string
        else { throw .invalidToken("The token is not a JSON Web Token.") }
        guard header["crit"] == nil else {
            throw .invalidToken("The token requires header extensions (crit).")
        }
        self.algorithm = algorithm
        keyID = header["kid"]?.string
        payload = decoded[1]
        signature = decoded[2]
        signedBytes = Array("\(parts[0]).\(parts[1])".utf8)
    }

    var isUnsecured: Bool { algorithm == "none" && signature.isEmpty }

    package func verify(with keySet: SharedKeySet) throws(SASLFailure) {
        guard let scheme = Self.schemes[algorithm] else {
            throw .invalidToken("The token's algorithm \(algorithm.excerpt) is not accepted.")
        }
        let named = keySet.current.keys.filter { keyID == nil || $0.id?.exact == keyID?.exact }
        guard !named.isEmpty else {
            keySet.onUnknownKey()
            throw .invalidToken("The key set has no key with the token's id \((keyID ?? "").excerpt).")
        }
        let candidates = named.filter {
            $0.publicKey.supports(scheme) && ($0.algorithm ?? algorithm) == algorithm
        }
        let isVerified = candidates.prefix(Self.maximumCandidates).contains {
            $0.publicKey.verifies(signature, of: signedBytes, scheme: scheme)
        }
        if isVerified { return }
        if keyID == nil { keySet.onUnknownKey() }
        throw .invalidToken(
            candidates.isEmpty
                ? "The key does not fit the token's algorithm \(algorithm)."
                : "The token's signature is wrong.")
    }
}

extension SASLFailure {
    /// The client's message is the error report of RFC 7628, section 3.2.2.
    static func invalidToken(_ reason: String, user: String? = nil) -> SASLFailure {
        SASLFailure(reason: reason, clientMessage: #"{"status":"invalid_token"}"#, user: user)
    }
}

extension String {
    /// The start of a value that a peer chose, quoted for the log.
    var excerpt: String { "'\(String(decoding: utf8.prefix(100), as: UTF8.self))'" }
}
