import Cryptography
import Vocabulary

/// The server's side of SCRAM (RFC 5802, RFC 7677), with Kafka's `tokenauth` extension (KIP-48).
///
/// An unknown user gets a challenge like any other and fails at the proof, so the exchange does not reveal
/// which users exist.
struct ScramServer: Sendable {
    private let mechanism: ScramMechanism
    private let serverNonce: String
    private let tokenCredentials: TokenCredentialCache
    private var sent: (request: ClientFirst, challenge: String)?

    init(_ mechanism: ScramMechanism, serverNonce: String, tokenCredentials: TokenCredentialCache) {
        self.mechanism = mechanism
        self.serverNonce = serverNonce
        self.tokenCredentials = tokenCredentials
    }

    mutating func step(
        _ message: [UInt8], credentials: some CredentialStore, nowMs: Int64
    ) throws(SASLFailure) -> SASLStep {
        if let sent {
            let final = try ClientFinal(parsing: message, user: sent.request.user)
            return try verify(
                final, after: sent.request, challenge: sent.challenge, credentials, nowMs: nowMs)
        }
        let request = try ClientFirst(parsing: message)
        let (salt, iterations) = parameters(for: request, credentials)
        let challenge = "r=\(request.nonce)\(serverNonce),s=\(Base64.encode(salt)),i=\(iterations)"
        sent = (request, challenge)
        return .challenge(Array(challenge.utf8))
    }

    private func parameters(
        for request: ClientFirst, _ credentials: some CredentialStore
    ) -> (salt: [UInt8], iterations: Int32) {
        let decoy = ScramCredential.decoy(
            mechanism, name: request.user, isToken: request.isToken, key: credentials.decoyKey)
        if request.isToken {
            let salt = credentials.token(id: request.user).map {
                TokenCredentialCache.salt(of: $0, mechanism)
            }
            return (salt ?? decoy.salt, ScramMechanism.defaultIterations)
        }
        let credential = credentials.scram(user: request.user, mechanism) ?? decoy
        return (credential.salt, credential.iterations)
    }

    private func verify(
        _ final: ClientFinal, after request: ClientFirst, challenge: String,
        _ credentials: some CredentialStore,
        nowMs: Int64
    ) throws(SASLFailure) -> SASLStep {
        func failure(_ reason: String) -> SASLFailure {
            SASLFailure(
                reason: reason,
                clientMessage: "Authentication failed during authentication due to invalid credentials "
                    + "with SASL mechanism \(mechanism.name)", user: request.user)
        }
        guard final.channelBinding == Array(request.header.text.utf8) else {
            throw failure("The channel binding differs from the header of the first message.")
        }
        // librdkafka before 2.6.1 repeats its own nonce in front of the combined one.
        let nonce = request.nonce + serverNonce
        guard final.nonce.exact == nonce.exact || final.nonce.exact == (request.nonce + nonce).exact else {
            throw failure("The nonce is not the one of this exchange; the message may be a replay.")
        }

        // Looked up again, so that a credential that was revoked during the exchange fails.
        let token = request.isToken ? credentials.token(id: request.user) : nil
        if let token, token.expiresAtMs <= nowMs { throw failure("The delegation token has expired.") }
        let credential =
            request.isToken
            ? token.map { tokenCredentials.credential(for: $0, mechanism) }
            : credentials.scram(user: request.user, mechanism)

        let transcript = Array("\(request.bare),\(challenge),\(final.withoutProof)".utf8)
        let storedKey = credential?.storedKey ?? []
        let clientKey = mechanism.masking(final.proof, storedKey: storedKey, transcript: transcript)
        let isProven = constantTimeEqual(mechanism.hashFunction.hash(clientKey), storedKey)
        guard let credential else {
            throw failure(
                request.isToken ? "Unknown delegation token." : "Unknown user for \(mechanism.name).")
        }
        guard isProven, final.proof.count == mechanism.keyLength else { throw failure("Wrong password.") }

        let user = AuthenticatedUser(
            principal: token?.owner ?? "User:" + request.user, mechanism: mechanism.sasl,
            expiresAtMs: token?.expiresAtMs, tokenID: request.isToken ? request.user : nil)
        let signature = mechanism.hashFunction.hmac(transcript, key: credential.serverKey)
        return .authenticated(user, Array("v=\(Base64.encode(signature))".utf8))
    }
}

private struct ClientFirst: Sendable {
    let header: GS2Header
    /// The message without its header.
    let bare: String
    let user: String
    let nonce: String
    let isToken: Bool

    init(parsing message: [UInt8]) throws(SASLFailure) {
        let (header, bare) = try GS2Header.split(message)
        let fields = bare.limitedFields(separatedBy: ",")
        guard !bare.exact.hasPrefix("m=") else {
            throw .malformed("Mandatory SCRAM extensions are not supported.")
        }
        guard fields.count >= 2, let user = fields[0].removing(prefix: "n=").flatMap(SASLName.decode),
            let nonce = fields[1].removing(prefix: "r="), !nonce.isEmpty,
            nonce.utf8.allSatisfy(\.isVisibleASCII),
            fields.dropFirst(2).allSatisfy(isExtension)
        else { throw .malformed("The first SCRAM message is malformed.") }
        if let id = header.authorizationID, id.exact != user.exact {
            throw .foreignAuthorizationID(user: user)
        }
        self.header = header
        self.bare = bare
        self.user = user
        self.nonce = nonce
        isToken = fields.dropFirst(2).contains { $0.removing(prefix: "tokenauth=")?.lowercased() == "true" }
    }
}

private struct ClientFinal {
    let channelBinding: [UInt8]
    let nonce: String
    let proof: [UInt8]
    let withoutProof: String

    init(parsing message: [UInt8], user: String) throws(SASLFailure) {
        let fields = String(validating: message, as: UTF8.self)?.limitedFields(separatedBy: ",") ?? []
        guard fields.count >= 3,
            let binding = fields[0].removing(prefix: "c=").flatMap({ Base64.decode($0) }),
            let nonce = fields[1].removing(prefix: "r="), fields.dropFirst(2).allSatisfy(isExtension),
            let proof = fields[fields.count - 1].removing(prefix: "p=").flatMap({ Base64.decode($0) })
        else { throw .malformed("The final SCRAM message is malformed.", user: user) }
        channelBinding = binding
        self.nonce = nonce
        self.proof = proof
        withoutProof = fields.dropLast().joined(separator: ",")
    }
}

/// Kafka allows names of several letters, where the RFC allows one.
private func isExtension(_ field: String) -> Bool {
    let parts = field.fields(separatedBy: "=", maxSplits: 1)
    return parts.count == 2 && !parts[0].isEmpty && parts[0].utf8.allSatisfy(\.isASCIILetter)
        && !parts[1].isEmpty
}
