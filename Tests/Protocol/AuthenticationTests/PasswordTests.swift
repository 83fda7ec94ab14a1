import Authentication
import Cryptography
import Testing
import Vocabulary

struct PlainTests {
    private func step(_ message: String, mechanisms: [SASLMechanism] = [.plain]) -> SASLStep {
        let settings = SASLServerSettings(
            mechanisms: mechanisms, plainUsers: ["tim": "tanstaaftanstaaf", "\u{E9}": "x", "empty": ""])
        var server = SASLServer(.plain, settings: settings, entropy: .system)
        return server.step(bytes(message), credentials: TestCredentials(), nowMs: 0)
    }

    @Test(arguments: ["\0tim\0tanstaaftanstaaf", "tim\0tim\0tanstaaftanstaaf"])
    func `the example of RFC 4616 authenticates`(message: String) {
        #expect(
            step(message) == .authenticated(AuthenticatedUser(principal: "User:tim", mechanism: .plain), []))
    }

    @Test(arguments: [
        "", "tim\0tanstaaftanstaaf", "\0tim\0tanstaaf", "\0tim\0tanstaaftanstaaf\0",
        "admin\0tim\0tanstaaftanstaaf",
        "\0nobody\0", "\0empty\0", "\0\0tanstaaftanstaaf", "\0e\u{301}\0x",
    ])
    func `other messages fail without repeating the password`(message: String) throws {
        let failure = try #require(step(message).failure)
        #expect(!"\(failure.reason) \(failure.clientMessage) \(failure.user ?? "")".contains("tanstaaf"))
    }

    @Test func `a mechanism that is not enabled fails`() {
        #expect(step("\0tim\0tanstaaftanstaaf", mechanisms: [.scramSHA256]).failure != nil)
    }
}

struct PasswordVerifierTests {
    private var credentials: TestCredentials = TestCredentials()
    private var verifier: PasswordVerifier = PasswordVerifier(
        listeners: [SASLServerSettings(mechanisms: [.plain, .scramSHA512], plainUsers: ["tim": "plain"])],
        entropy: .system)

    init() { credentials.set("alice", password: "secret") }

    private mutating func verify(
        _ user: String, _ password: String, from address: String = "a", nowMs: Int64 = 0
    )
        -> PasswordVerifier.Outcome
    {
        verifier.verify(user: user, password: password, from: address, credentials: credentials, nowMs: nowMs)
    }

    @Test mutating func `passwords of enabled mechanisms are accepted`() {
        #expect(verify("tim", "plain") == .accepted(.plain))
        #expect(verify("alice", "secret") == .accepted(.scramSHA512))
        #expect(verify("alice", "plain") == .refused)
        #expect(verify("nobody", "") == .refused)
        verifier = PasswordVerifier(listeners: [SASLServerSettings(mechanisms: [.plain])], entropy: .system)
        #expect(verify("alice", "secret") == .refused)
    }

    @Test mutating func `a remembered password stops working when it changes`() {
        #expect(verify("alice", "secret") == .accepted(.scramSHA512))
        credentials.set("alice", password: "new")
        #expect(verify("alice", "secret") == .refused)
    }

    @Test mutating func `after too many failures an address learns nothing until the next second`() {
        #expect(verify("alice", "secret") == .accepted(.scramSHA512))
        let refusals = (0..<20).map { verify("alice", "\($0)") }.count { $0 == .refused }
        #expect(refusals == PasswordVerifier.failuresPerSecondAndAddress)
        #expect(verify("alice", "secret") == .throttled)
        #expect(verify("tim", "plain") == .throttled)
        #expect(verify("tim", "plain", from: "b") == .accepted(.plain))
        #expect(verify("alice", "secret", nowMs: 1000) == .accepted(.scramSHA512))
    }

    @Test mutating func `guesses from many addresses share a budget that remembered passwords do not need`() {
        #expect(verify("alice", "secret") == .accepted(.scramSHA512))
        let refusals = (0..<20).map { verify("bob", "x", from: "\($0)", nowMs: 1000) }.count {
            $0 == .refused
        }
        #expect(refusals == PasswordVerifier.derivationsPerSecond)
        #expect(verify("alice", "secret", nowMs: 1000) == .accepted(.scramSHA512))
    }
}

/// The messages are those of RFC 2831, section 4.
struct DigestMD5Tests {
    static let service: DigestMD5 = DigestMD5(realm: "elwood.innosoft.com", uri: "imap/elwood.innosoft.com")
    static let challenge: String =
        #"realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",qop="auth",algorithm=md5-sess,charset=utf-8"#
    static let response: String =
        #"charset=utf-8,username="chris",realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",nc=00000001,"#
        + #"cnonce="OA6MHXh6VqTrRk",digest-uri="imap/elwood.innosoft.com",response=d388dad90d4bbd760a152321f2143af7,qop=auth"#
    static let proof: String = "rspauth=ea40f60335c427b5527b84dbabcdfffd"

    static func run(_ messages: [[UInt8]], nonce: String = "OA6MG9tEQGm2hh") -> [DigestMD5Server.Step] {
        var server = DigestMD5Server(service, passwords: ["chris": "secret"], nonce: nonce)
        return ([[]] + messages).map { server.step($0) }
    }

    private func isFailure(_ step: DigestMD5Server.Step?) -> Bool {
        if case .failed = step { true } else { false }
    }

    @Test func `the server matches RFC 2831`() {
        #expect(
            Self.run([bytes(Self.response)]) == [
                .challenge(bytes(Self.challenge)), .authenticated(user: "chris", bytes(Self.proof)),
            ])
    }

    @Test func `the client matches RFC 2831, and checks the server's proof`() throws {
        var client = DigestMD5Client(Self.service, user: "chris", password: "secret", nonce: "OA6MHXh6VqTrRk")
        #expect(try client.step(bytes(Self.challenge)) == bytes(Self.response))
        var deceived = client
        #expect(throws: SASLFailure.self) { try deceived.step(bytes("rspauth=00")) }
        #expect(try client.step(bytes(Self.proof)) == nil)
    }

    @Test func `a recorded response fails, on a new connection and on its own`() {
        #expect(isFailure(Self.run([bytes(Self.response)], nonce: "other").last))
        #expect(isFailure(Self.run([bytes(Self.response), bytes(Self.response)]).last))
    }

    @Test(arguments: [
        ("chris", "other"), ("d388", "d389"), ("00000001", "00000002"), ("qop=auth", "qop=auth-conf"),
        ("imap/", "smtp/"),
        ("qop=auth", #"qop=auth,authzid="admin""#), ("qop=auth", #"qop=auth,username="admin""#),
        ("Rk\"", "Rk"),
    ])
    func `a changed response fails`(old: String, new: String) {
        #expect(isFailure(Self.run([bytes(Self.response.replacing(old, with: new))]).last))
    }

    @Test(arguments: [#"a"b\c,d"#, "jürgen", "名前"])
    func `any user name survives the exchange`(user: String) throws {
        var server = DigestMD5Server(.zooKeeper, passwords: [user.exact: "pä"], entropy: .system)
        var client = DigestMD5Client(.zooKeeper, user: user, password: "pä", entropy: .system)
        guard case .challenge(let challenge) = server.step([]),
            case .authenticated(let name, let proof) = server.step(try client.step(challenge) ?? [])
        else { throw SASLFailure(reason: "The exchange failed.") }
        #expect(name == user)
        #expect(try client.step(proof) == nil)
    }
}
