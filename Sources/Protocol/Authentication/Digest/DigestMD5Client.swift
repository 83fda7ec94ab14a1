package import Cryptography

/// The client's side of one DIGEST-MD5 exchange. It opens with an empty message.
package struct DigestMD5Client: Sendable {
    private let service: DigestMD5
    private let user: String
    private let password: String
    private let nonce: String
    private var expectedProof: String?

    package init(_ service: DigestMD5, user: String, password: String, entropy: Entropy) {
        self.init(service, user: user, password: password, nonce: entropy.nonce())
    }

    /// With a given nonce, for test vectors.
    package init(_ service: DigestMD5, user: String, password: String, nonce: String) {
        self.service = service
        self.user = user
        self.password = password
        self.nonce = nonce
    }

    /// The next message to send, or nil if the exchange has succeeded.
    package mutating func step(_ challenge: [UInt8]) throws(SASLFailure) -> [UInt8]? {
        guard DigestMD5.isAvailable else {
            throw SASLFailure(reason: "OpenSSL's configuration disables MD5.")
        }
        let fields = DigestMD5.directives(challenge) ?? [:]
        if let expectedProof {
            guard constantTimeEqual(Array((fields["rspauth"] ?? "").utf8), Array(expectedProof.utf8)) else {
                throw SASLFailure(reason: "The server did not prove that it knows the password.")
            }
            return nil
        }
        guard let serverNonce = fields["nonce"], fields["algorithm"] == "md5-sess" else {
            throw SASLFailure(reason: "The server's DIGEST-MD5 challenge is malformed.")
        }
        let proofs = service.proofs(user: user, password: password, nonce: serverNonce, clientNonce: nonce)
        expectedProof = proofs.server
        let directives = [
            "charset=utf-8", "username=" + DigestMD5.quoted(user), "realm=" + DigestMD5.quoted(service.realm),
            "nonce=" + DigestMD5.quoted(serverNonce), "nc=" + DigestMD5.nonceCount,
            "cnonce=" + DigestMD5.quoted(nonce),
            "digest-uri=" + DigestMD5.quoted(service.uri), "response=" + proofs.client, "qop=auth",
        ]
        return Array(directives.joined(separator: ",").utf8)
    }
}
