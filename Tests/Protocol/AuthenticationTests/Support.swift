import Authentication
import Cryptography
import Vocabulary

func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }
func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
func hexadecimal(_ bytes: [UInt8]) -> String {
    bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
}

/// A token with these parts. By default it has no signature.
func makeToken(header: String = #"{"alg":"none"}"#, claims: String, signature: [UInt8] = []) -> String {
    [bytes(header), bytes(claims), signature].map { Base64.encode($0, alphabet: .url) }.joined(separator: ".")
}

struct TestCredentials: CredentialStore {
    var users: [ScramMechanism: [ExactText: ScramCredential]] = [:]
    var tokens: [String: TokenCredential] = [:]
    var decoyKey: [UInt8] = [1, 2, 3]

    mutating func set(_ user: String, password: String, salt: [UInt8] = bytes("salt")) {
        for mechanism in ScramMechanism.allCases {
            users[mechanism, default: [:]][user] = ScramCredential(
                mechanism, password: password, salt: salt, iterations: 4096)
        }
    }

    func scram(user: String, _ mechanism: ScramMechanism) -> ScramCredential? { users[mechanism]?[user] }
    func token(id: String) -> TokenCredential? { tokens[id] }
}

extension SASLStep {
    var failure: SASLFailure? { if case .failed(let failure) = self { failure } else { nil } }
    var user: AuthenticatedUser? { if case .authenticated(let user, _) = self { user } else { nil } }
    var challenge: String? { if case .challenge(let message) = self { text(message) } else { nil } }
}

/// Runs a whole exchange, and returns the server's last step.
func exchange(
    _ login: SASLLogin,
    _ settings: SASLServerSettings = SASLServerSettings(mechanisms: SASLMechanism.allCases),
    credentials: TestCredentials = TestCredentials(), nowMs: Int64 = 0
) throws -> SASLStep {
    var client = SASLClient(login, entropy: .system)
    var server = SASLServer(login.mechanism, settings: settings, entropy: .system)
    var message = try client.start()
    while true {
        let step = server.step(message, credentials: credentials, nowMs: nowMs)
        switch step {
        case .challenge(let challenge): message = try client.step(challenge) ?? []
        case .authenticated(_, let last):
            guard try client.step(last) == nil else {
                throw SASLFailure(reason: "The client has not finished.")
            }
            return step
        case .failed: return step
        }
    }
}
