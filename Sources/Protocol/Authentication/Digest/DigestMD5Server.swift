package import Cryptography
package import Vocabulary

/// The server's side of one DIGEST-MD5 exchange. After it has ended, every further message fails.
package struct DigestMD5Server: Sendable {
    package enum Step: Equatable, Sendable {
        case challenge([UInt8])
        case authenticated(user: String, [UInt8])
        case failed(SASLFailure)
    }

    private enum State { case started, challenged, finished }

    private let service: DigestMD5
    private let passwords: [ExactText: String]
    private let nonce: String
    private var state: State = .started

    package init(_ service: DigestMD5, passwords: [ExactText: String], entropy: Entropy) {
        self.init(service, passwords: passwords, nonce: entropy.nonce())
    }

    /// With a given nonce, for test vectors.
    package init(_ service: DigestMD5, passwords: [ExactText: String], nonce: String) {
        self.service = service
        self.passwords = passwords
        self.nonce = nonce
    }

    package mutating func step(_ message: [UInt8]) -> Step {
        switch state {
        case .started:
            // A first message that is not empty tries to resume an earlier exchange, which a server may decline.
            state = .challenged
            let challenge =
                "realm=\(DigestMD5.quoted(service.realm)),nonce=\(DigestMD5.quoted(nonce)),qop=\"auth\","
                + "algorithm=md5-sess,charset=utf-8"
            return .challenge(Array(challenge.utf8))
        case .challenged:
            state = .finished
            do {
                return try verify(message)
            } catch {
                return .failed(error)
            }
        case .finished: return .failed(.malformed("The SASL exchange has already ended."))
        }
    }

    private func verify(_ message: [UInt8]) throws(SASLFailure) -> Step {
        guard let fields = DigestMD5.directives(message), let user = fields["username"], !user.isEmpty,
            let clientNonce = fields["cnonce"], let response = fields["response"]
        else { throw .malformed("The DIGEST-MD5 response is malformed.") }
        guard fields["nonce"]?.exact == nonce.exact, fields["nc"] == DigestMD5.nonceCount else {
            throw SASLFailure(
                reason: "The nonce is not the one of this exchange; the message may be a replay.", user: user)
        }
        guard fields["realm"] == service.realm, fields["digest-uri"] == service.uri,
            (fields["qop"] ?? "auth") == "auth"
        else {
            throw .malformed(
                "Expected realm \(service.realm), digest-uri \(service.uri) and qop auth.", user: user)
        }
        if let id = fields["authzid"], id.exact != user.exact { throw .foreignAuthorizationID(user: user) }

        let password = passwords[user]
        let candidates = [true, false].map {
            service.proofs(
                user: user, password: password ?? "", nonce: nonce, clientNonce: clientNonce,
                authorizationID: fields["authzid"], usesLatin1: $0)
        }
        let proven = candidates.first { constantTimeEqual(Array($0.client.utf8), Array(response.utf8)) }
        guard password != nil else { throw SASLFailure(reason: "Unknown user.", user: user) }
        guard let proven else { throw SASLFailure(reason: "Wrong password.", user: user) }
        return .authenticated(user: user, Array("rspauth=\(proven.server)".utf8))
    }
}
