import Authentication
import Cryptography
import Testing
import Vocabulary

/// The messages are those of RFC 7677, section 3.
struct ScramTests {
    static let clientNonce: String = "rOprNGfwEbeRWgbNEkqO"
    static let serverNonce: String = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
    static let first: String = "n,,n=user,r=\(clientNonce)"
    static let challenge: String = "r=\(clientNonce)\(serverNonce),s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
    static let final: String =
        "c=biws,r=\(clientNonce)\(serverNonce),p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
    static let signature: String = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
    static let salt: [UInt8] = Base64.decode("W22ZaJ0SNY7soEsUEjb6gQ==")!

    private var credentials: TestCredentials = TestCredentials()

    init() { credentials.set("user", password: "pencil", salt: Self.salt) }

    private func run(_ messages: String..., nonce: String = serverNonce) -> [SASLStep] {
        var server = SASLServer(
            .scramSHA256, settings: SASLServerSettings(mechanisms: [.scramSHA256]), nonce: nonce)
        return messages.map { server.step(bytes($0), credentials: credentials, nowMs: 0) }
    }

    /// Adds a correct proof, so that only the rest of the message can be at fault.
    private func proven(_ withoutProof: String) -> String {
        let salted = ScramMechanism.sha256.saltedPassword("pencil", salt: Self.salt, iterations: 4096)
        let key = HashFunction.sha256.hmac(bytes("Client Key"), key: salted)
        let transcript = "\(Self.first.dropFirst(3)),\(Self.challenge),\(withoutProof)"
        let signature = HashFunction.sha256.hmac(bytes(transcript), key: HashFunction.sha256.hash(key))
        return withoutProof + ",p=" + Base64.encode(zip(key, signature).map { $0 ^ $1 })
    }

    private func startedClient() throws -> SASLClient {
        var client = SASLClient(
            SASLLogin(.scramSHA256, user: "user", password: "pencil"), nonce: Self.clientNonce)
        #expect(try client.start() == bytes(Self.first))
        return client
    }

    @Test func `the server matches RFC 7677`() {
        let user = AuthenticatedUser(principal: "User:user", mechanism: .scramSHA256)
        #expect(
            run(Self.first, Self.final) == [
                .challenge(bytes(Self.challenge)), .authenticated(user, bytes(Self.signature)),
            ])
    }

    @Test func `the client matches RFC 7677`() throws {
        var client = try startedClient()
        #expect(try client.step(bytes(Self.challenge)) == bytes(Self.final))
        #expect(try client.step(bytes(Self.signature)) == nil)
    }

    @Test(arguments: ScramMechanism.allCases, ["a,b=c", "=2C", "\u{301}é"])
    mutating func `any user name survives the exchange`(mechanism: ScramMechanism, user: String) throws {
        credentials.set(user, password: "pässword")
        let step = try exchange(
            SASLLogin(mechanism.sasl, user: user, password: "pässword"), credentials: credentials)
        #expect(step.user?.principal == "User:" + user)
    }

    @Test func `a recorded exchange fails, on a new connection and on its own`() {
        #expect(run(Self.first, Self.final, nonce: "other")[1].failure?.reason.contains("replay") == true)
        #expect(run(Self.first, Self.final, Self.final)[2].failure != nil)
    }

    @Test func `a wrong proof ends the exchange`() {
        let steps = run(Self.first, Self.final.replacing("dHzb", with: "dHzc"), Self.final)
        #expect(steps[1].failure?.reason == "Wrong password.")
        #expect(steps[2].failure != nil)
    }

    @Test func `the doubled nonce of librdkafka is accepted, and no other prefix`() {
        let nonce = Self.clientNonce + Self.serverNonce
        #expect(run(Self.first, proven("c=biws,r=\(Self.clientNonce)\(nonce)"))[1].user != nil)
        #expect(run(Self.first, proven("c=biws,r=x\(nonce)"))[1].failure != nil)
        #expect(run(Self.first, proven("c=biws,r=\(Self.serverNonce)"))[1].failure != nil)
    }

    @Test func `the channel binding must repeat the header`() {
        let final = proven("c=eSws,r=\(Self.clientNonce)\(Self.serverNonce)")
        #expect(run(Self.first, final)[1].failure?.reason.contains("channel binding") == true)
        #expect(run("y" + Self.first.dropFirst(), final)[1].user != nil)
    }

    @Test(arguments: [
        "", "n,,", "p=tls-unique,,n=user,r=a", "n,,m=x,n=user,r=a", "n,,n=,r=a", "n,,n=user,r=",
        "n,,n=us=er,r=a",
        "n,a=other,n=user,r=a", "n,x,n=user,r=a", "n,,r=a,n=user", "n,,n=user,r=a,", "n,,n=us\0er,r=a",
    ])
    func `a bad first message fails`(message: String) { #expect(run(message)[0].failure != nil) }

    @Test func `an unknown user cannot be told from a wrong password`() throws {
        let challenge = try #require(run("n,,n=nobody,r=a")[0].challenge)
        #expect(run("n,,n=nobody,r=a")[0].challenge == challenge)
        #expect(run("n,,n=somebody,r=a")[0].challenge != challenge)
        let unknown = try exchange(
            SASLLogin(.scramSHA256, user: "nobody", password: ""), credentials: credentials)
        let wrong = try exchange(
            SASLLogin(.scramSHA256, user: "user", password: "pen"), credentials: credentials)
        #expect(try #require(unknown.failure).clientMessage == wrong.failure?.clientMessage)
        #expect(unknown.failure?.reason != wrong.failure?.reason)
    }

    @Test func `a user who is deleted during the exchange fails`() {
        var server = SASLServer(
            .scramSHA256, settings: SASLServerSettings(mechanisms: [.scramSHA256]), nonce: Self.serverNonce)
        _ = server.step(bytes(Self.first), credentials: credentials, nowMs: 0)
        #expect(server.step(bytes(Self.final), credentials: TestCredentials(), nowMs: 0).failure != nil)
    }

    @Test(arguments: ScramMechanism.allCases)
    mutating func `a delegation token acts as its owner until it expires or is removed`(
        mechanism: ScramMechanism
    ) throws {
        let hmac = DelegationTokenSecret.hmac(tokenID: "id", secret: bytes("secret"))
        credentials.tokens["id"] = TokenCredential(owner: "User:alice", hmac: hmac, expiresAtMs: 1000)
        let settings = SASLServerSettings(mechanisms: [mechanism.sasl])
        let login = SASLLogin(
            mechanism.sasl, user: "id", password: Base64.encode(hmac), isDelegationToken: true)
        let owner = AuthenticatedUser(
            principal: "User:alice", mechanism: mechanism.sasl, expiresAtMs: 1000, tokenID: "id")
        #expect(try exchange(login, settings, credentials: credentials, nowMs: 999).user == owner)
        #expect(try exchange(login, settings, credentials: credentials, nowMs: 1000).failure != nil)
        #expect(try exchange(login, settings, credentials: TestCredentials()).failure != nil)

        let asUser = SASLLogin(mechanism.sasl, user: "id", password: Base64.encode(hmac))
        let asToken = SASLLogin(mechanism.sasl, user: "user", password: "pencil", isDelegationToken: true)
        #expect(try exchange(asUser, settings, credentials: credentials).failure != nil)
        #expect(try exchange(asToken, settings, credentials: credentials).failure != nil)
    }

    @Test(arguments: [
        "r=other,s=c2FsdA==,i=4096", "r=\(clientNonce),s=c2FsdA==,i=4096", "r=\(clientNonce)x,s=c2FsdA==,i=1",
        "r=\(clientNonce)x,s=c2FsdA==,i=2000000000", "e=unknown-user", signature, "",
    ])
    func `the client refuses a bad challenge`(challenge: String) throws {
        var client = try startedClient()
        #expect(throws: SASLFailure.self) { try client.step(bytes(challenge)) }
    }

    @Test(arguments: ["", "v=", "v=AAAA"])
    func `the client refuses a server that does not know the credential`(signature: String) throws {
        var client = try startedClient()
        _ = try client.step(bytes(Self.challenge))
        #expect(throws: SASLFailure.self) { try client.step(bytes(signature)) }
    }

    @Test mutating func `a login follows a change of salt`() throws {
        let login = SASLLogin(.scramSHA512, user: "user", password: "pencil")
        #expect(try exchange(login, credentials: credentials).user != nil)
        credentials.set("user", password: "pencil", salt: [9])
        #expect(try exchange(login, credentials: credentials).user != nil)
    }
}
