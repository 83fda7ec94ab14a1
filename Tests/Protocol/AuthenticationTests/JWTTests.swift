import Authentication
import Cryptography
import JSONValues
import Principals
import Synchronization
import Testing
import Vocabulary

struct JWTTests {
    static let nowMs: Int64 = 1_200_000
    static let claims: String = #"{"sub":"alice","iss":"idp","aud":"kafka","iat":1000,"exp":2000}"#
    /// RFC 7515, appendix A.1; also the example of RFC 7519.
    static let examplePayload: String =
        "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cnVlfQ"

    private var validator: JWTValidator

    init() throws { validator = try Self.makeValidator() }

    static func makeValidator(keySet: String = SignedTokens.keySet) throws -> JWTValidator {
        var validator = JWTValidator(trust: .keys(SharedKeySet(try JSONWebKeySet(parsing: bytes(keySet)))))
        validator.issuer = "idp"
        validator.audiences = ["kafka", "other"]
        return validator
    }

    /// The reason for which the token is refused, or "accepted".
    private func verdict(_ token: String?, nowMs: Int64 = nowMs) -> String {
        do {
            _ = try validator.validate(token ?? "", nowMs: nowMs)
            return "accepted"
        } catch {
            return error.reason
        }
    }

    private func verify(_ token: String, key: String) throws {
        let keys = try JSONWebKeySet(parsing: bytes(#"{"keys":[\#(key)]}"#))
        try JSONWebSignature(parsing: token).verify(with: SharedKeySet(keys))
    }

    @Test func `the ES256 example of RFC 7515 verifies`() throws {
        let key =
            #"{"kty":"EC","crv":"P-256","x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU","#
            + #""y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"}"#
        let signature =
            "DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q"
        try verify("eyJhbGciOiJFUzI1NiJ9.\(Self.examplePayload).\(signature)", key: key)
        #expect(throws: SASLFailure.self) { try verify("eyJhbGciOiJFUzI1NiJ9.e30.\(signature)", key: key) }
    }

    @Test func `the Ed25519 example of RFC 8037 verifies`() throws {
        try verify(
            "eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc."
                + "hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg",
            key: #"{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}"#)
    }

    @Test mutating func `the unsecured example of RFC 7519 passes only the unsecured validator`() throws {
        let token = "eyJhbGciOiJub25lIn0.\(Self.examplePayload)."
        #expect(verdict(token).contains("'none' is not accepted"))
        validator = JWTValidator(trust: .unsecured)
        validator.subjectClaim = "iss"
        let validated = try validator.validate(token, nowMs: Self.nowMs)
        #expect(validated.subject == "joe")
        #expect(validated.expiresAtMs == 1_300_819_380_000)
        #expect(verdict(SignedTokens.byAlgorithm["RS256"]).contains("is signed"))
    }

    @Test(arguments: SignedTokens.byAlgorithm.keys.sorted())
    func `every algorithm verifies its token, and no other claims`(algorithm: String) throws {
        let token = try #require(SignedTokens.byAlgorithm[algorithm])
        #expect(try validator.validate(token, nowMs: Self.nowMs).subject == "alice")
        let parts = token.split(separator: ".")
        let forged = Base64.encode(bytes(Self.claims.replacing("alice", with: "admin")), alphabet: .url)
        #expect(verdict("\(parts[0]).\(forged).\(parts[2])").contains("signature is wrong"))
        #expect(verdict("\(parts[0]).\(parts[1]).").contains("signature is wrong"))
    }

    @Test(arguments: [
        (#"{"alg":"HS256","kid":"rsa"}"#, "not accepted"), (#"{"alg":"None","kid":"rsa"}"#, "not accepted"),
        (#"{"alg":"ES256","kid":"rsa"}"#, "does not fit"), (#"{"alg":"ES384","kid":"p256"}"#, "does not fit"),
        (#"{"alg":"RS256","kid":"ed"}"#, "does not fit"),
        (#"{"alg":"ES256","kid":"p256"}"#, "signature is wrong"),
        (#"{"alg":"ES256","kid":"x"}"#, "no key"), (#"{"alg":"ES256","crit":["x"]}"#, "crit"),
        (#"{"alg":"ES256","alg":"none"}"#, "not a JSON Web Token"), ("{}", "not a JSON Web Token"),
    ])
    func `a header cannot weaken the check`(header: String, reason: String) {
        let token = makeToken(
            header: header, claims: Self.claims, signature: [UInt8](repeating: 0, count: 64))
        #expect(verdict(token).contains(reason))
    }

    @Test mutating func `a key is used only for its algorithm and purpose`() throws {
        func restricted(_ member: String) throws -> JWTValidator {
            try Self.makeValidator(
                keySet: SignedTokens.keySet.replacing(#""kid":"rsa""#, with: #""kid":"rsa",\#(member)"#))
        }
        validator = try restricted(#""alg":"PS256""#)
        #expect(verdict(SignedTokens.byAlgorithm["PS256"]) == "accepted")
        #expect(verdict(SignedTokens.byAlgorithm["RS256"]).contains("does not fit"))
        validator = try restricted(#""use":"enc""#)
        #expect(verdict(SignedTokens.byAlgorithm["RS256"]).contains("no key"))
    }

    @Test(arguments: [
        "", "[]", #"{"keys":[]}"#,
        #"{"keys":[{"kty":"oct","k":"AAAA"},{"kty":"RSA","n":"____","e":"AQAB"}]}"#,
    ])
    func `a key set without a usable key is refused`(keySet: String) {
        #expect(throws: SecurityConfigurationError.self) { try JSONWebKeySet(parsing: bytes(keySet)) }
    }

    @Test(arguments: [
        ("no sub", "no sub"), ("numeric sub", "no sub"), ("no iss", "issuer"), ("no aud", "audience"),
        ("no exp", "exp"),
        ("exp as text", "exp"), ("huge exp", "exp"), ("no iat", "iat"), ("two audiences", "accepted"),
    ])
    func `claims are checked`(token: String, reason: String) {
        #expect(verdict(SignedTokens.byClaims[token]).contains(reason))
    }

    @Test mutating func `issuer, audience and subject follow the settings`() throws {
        let token = try #require(SignedTokens.byClaims["email"])
        validator.subjectClaim = "email"
        #expect(try validator.validate(token, nowMs: Self.nowMs).subject == "a@example.org")
        validator.subjectClaim = "sub"
        validator.audiences = []
        #expect(verdict(token).contains("audience"))
        #expect(verdict(SignedTokens.byClaims["no aud"]) == "accepted")
        validator.issuer = "IDP"
        #expect(verdict(SignedTokens.byClaims["no aud"]).contains("issuer"))
    }

    @Test func `validity extends by the clock skew at both ends`() throws {
        let token = try #require(SignedTokens.byClaims["nbf 1500"])
        #expect(verdict(token, nowMs: 1_469_999).contains("not valid yet"))
        #expect(try validator.validate(token, nowMs: 1_470_000).expiresAtMs == 2_000_000)
        #expect(try validator.validate(token, nowMs: 2_029_999).expiresAtMs == 2_030_000)
        #expect(verdict(token, nowMs: 2_030_000).contains("expired"))
    }

    @Test mutating func `an unknown key asks for a refresh, and passes once the set is replaced`() throws {
        let requests = Atomic(0)
        let keys = SharedKeySet { requests.add(1, ordering: .relaxed) }
        validator = JWTValidator(trust: .keys(keys))
        #expect(verdict(SignedTokens.byClaims["no aud"]).contains("no key"))
        keys.replace(with: try JSONWebKeySet(parsing: bytes(SignedTokens.keySet)))
        #expect(verdict(SignedTokens.byClaims["no aud"]) == "accepted")
        let count = requests.load(ordering: .relaxed)
        #expect(count == 1)
    }

    @Test mutating func `required scopes must all be granted`() {
        validator = JWTValidator(trust: .unsecured)
        validator.requiredScopes = ["a", "b"]
        #expect(verdict(makeToken(claims: #"{"sub":"x","exp":2000,"scope":"b c a"}"#)) == "accepted")
        #expect(verdict(makeToken(claims: #"{"sub":"x","exp":2000,"scope":["a"]}"#)).contains("scope b"))
    }

    @Test func `deeply nested JSON is refused`() {
        #expect(JSON(parsing: bytes(String(repeating: "[", count: 100_000))) == nil)
        #expect(
            JSON(parsing: bytes(String(repeating: "[", count: 99) + String(repeating: "]", count: 99)))
                == nil)
    }
}

struct OAuthBearerTests {
    private let token: String = SignedTokens.byAlgorithm["ES256"]!
    private let settings: SASLServerSettings

    init() throws {
        settings = SASLServerSettings(mechanisms: [.oauthBearer], jwtValidator: try JWTTests.makeValidator())
    }

    /// `|` stands for the separator, and `T` for the token.
    private func step(_ pattern: String) -> SASLStep {
        var server = SASLServer(.oauthBearer, settings: settings, entropy: .system)
        let message = pattern.replacing("|", with: "\u{1}").replacing("T", with: token)
        return server.step(bytes(message), credentials: TestCredentials(), nowMs: JWTTests.nowMs)
    }

    @Test func `the session expires with the token`() throws {
        let login = SASLLogin(extensions: ["traceId": "1"]) { [token] in token }
        let user = AuthenticatedUser(principal: "User:alice", mechanism: .oauthBearer, expiresAtMs: 2_000_000)
        #expect(try exchange(login, settings, nowMs: JWTTests.nowMs).user == user)
        #expect(try exchange(login, settings, nowMs: 3_000_000).failure?.reason == "The token has expired.")
    }

    @Test(arguments: ["n,,|auth=Bearer T||", "n,a=alice,|host=server.example.com|port=143|auth=bearer  T||"])
    func `the forms of RFC 7628 are accepted`(pattern: String) { #expect(step(pattern).user != nil) }

    @Test(arguments: [
        "|", "n,,||", "n,,|auth=Bearer T|", "n,,auth=Bearer T||", "n,,|auth=Basic T||",
        "n,a=admin,|auth=Bearer T||",
        "n,,|auth=Bearer T|auth=Bearer T||", "n,,|auth=Bearer T|a1=x||", "p=x,,|auth=Bearer T||",
    ])
    func `other forms fail without repeating the token`(pattern: String) throws {
        #expect(try !#require(step(pattern).failure).reason.contains(token))
    }

    @Test func `a bad token gets an error report and no second attempt`() {
        var server = SASLServer(.oauthBearer, settings: settings, entropy: .system)
        let steps = ["x.y.z", token].map {
            server.step(
                bytes("n,,\u{1}auth=Bearer \($0)\u{1}\u{1}"), credentials: TestCredentials(),
                nowMs: JWTTests.nowMs)
        }
        #expect(steps[0].challenge == #"{"status":"invalid_token"}"#)
        #expect(steps[1].failure != nil)
    }
}
