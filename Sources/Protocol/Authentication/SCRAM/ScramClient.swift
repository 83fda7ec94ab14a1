import Cryptography
import Vocabulary

/// The client's side of SCRAM (RFC 5802, RFC 7677).
struct ScramClient: Sendable {
    /// A low count would make the proof cheap to crack, and a high one would stall this thread.
    private static let acceptedIterations: ClosedRange<Int32> = 4096...262_144
    private static let header: String = "n,,"

    private let mechanism: ScramMechanism
    private let login: SASLLogin
    private let nonce: String
    private let bare: String
    private var expectedSignature: [UInt8]?

    init(_ mechanism: ScramMechanism, login: SASLLogin, nonce: String) {
        self.mechanism = mechanism
        self.login = login
        self.nonce = nonce
        bare =
            "n=\(SASLName.encode(login.user)),r=\(nonce)" + (login.isDelegationToken ? ",tokenauth=true" : "")
    }

    var firstMessage: [UInt8] { Array((Self.header + bare).utf8) }

    mutating func step(_ response: [UInt8]) throws(SASLFailure) -> [UInt8]? {
        let text = String(validating: response, as: UTF8.self) ?? ""
        if let error = text.removing(prefix: "e=") {
            throw SASLFailure(reason: "The server refused the credentials: \(error.prefix(200))")
        }
        guard let expectedSignature else { return try answer(challenge: text) }
        let signature = text.fields(separatedBy: ",")[0].removing(prefix: "v=").flatMap { Base64.decode($0) }
        guard let signature, constantTimeEqual(signature, expectedSignature) else {
            throw SASLFailure(
                reason: "The server's signature is wrong, so it does not know this user's credential.")
        }
        return nil
    }

    private mutating func answer(challenge: String) throws(SASLFailure) -> [UInt8] {
        let fields = challenge.fields(separatedBy: ",")
        guard fields.count >= 3, let combinedNonce = fields[0].removing(prefix: "r="),
            let salt = fields[1].removing(prefix: "s=").flatMap({ Base64.decode($0) }),
            let iterations = fields[2].removing(prefix: "i=").flatMap({ Int32($0) })
        else { throw SASLFailure(reason: "The server's SCRAM challenge is malformed.") }
        guard combinedNonce.removing(prefix: nonce)?.isEmpty == false else {
            throw SASLFailure(reason: "The server's nonce does not extend the client's.")
        }
        guard Self.acceptedIterations.contains(iterations) else {
            throw SASLFailure(
                reason: "The server asks for \(iterations) iterations, outside \(Self.acceptedIterations).")
        }
        let salted = login.saltedPassword(mechanism, salt: salt, iterations: iterations)
        let credential = ScramCredential(
            mechanism, salt: salt, saltedPassword: salted, iterations: iterations)
        let withoutProof = "c=\(Base64.encode(Array(Self.header.utf8))),r=\(combinedNonce)"
        let transcript = Array("\(bare),\(challenge),\(withoutProof)".utf8)
        let proof = mechanism.masking(
            mechanism.clientKey(saltedPassword: salted), storedKey: credential.storedKey,
            transcript: transcript)
        expectedSignature = mechanism.hashFunction.hmac(transcript, key: credential.serverKey)
        return Array("\(withoutProof),p=\(Base64.encode(proof))".utf8)
    }
}
