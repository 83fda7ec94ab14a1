import Authentication
import Cryptography
import Messages
import Metadata
import Principals
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import Requests

extension ListenerSecurity {
    /// Every user's password is its name in capitals.
    static func plain(sessionMs: Int64? = nil, allowsPlaintext: Bool = false) -> ListenerSecurity {
        var security = ListenerSecurity()
        security.securityProtocol = .saslPlaintext
        security.allowsPlaintext = allowsPlaintext
        security.sasl = SASLServerSettings(
            mechanisms: [.plain, .scramSHA256],
            plainUsers: ["alice": "ALICE", "bob": "BOB", "broker": "BROKER"])
        security.sessionMaxMs[.plain] = sessionMs
        security.login = SASLLogin(.plain, user: "broker", password: "BROKER")
        return security
    }
}

extension LoopHarness {
    func handshake(_ mechanism: String = "PLAIN", version: Int16 = 1, from peer: Peer) throws
        -> SaslHandshakeResponse?
    {
        var request = SaslHandshakeRequest()
        request.mechanism = mechanism
        send(request, version: version, from: peer)
        return try answer(to: SaslHandshakeRequest.self, version: version, from: peer)
    }

    /// - Returns: nil while a failure is delayed.
    @discardableResult
    func logIn(_ user: String, password: String? = nil, from peer: Peer) throws -> SaslAuthenticateResponse? {
        #expect(try handshake(from: peer)?.errorCode == 0)
        var request = SaslAuthenticateRequest()
        request.authBytes = Array("\0\(user)\0\(password ?? user.uppercased())".utf8)
        send(request, from: peer)
        return try answer(to: SaslAuthenticateRequest.self, from: peer)
    }

    func auditFields(_ key: String) -> [String] {
        lines.filter { $0.fields.contains { $0.key == AuditEvent.field } }
            .compactMap { $0.fields.first { $0.key == key }?.value }
    }
}

struct SASLListenerTests {
    private func harness(_ security: ListenerSecurity = .plain(), loops: Int = 1) -> LoopHarness {
        LoopHarness(loops: loops) { $0.security.listeners["PLAINTEXT"] = security }
    }

    private func isServed(_ peer: LoopHarness.Peer, by harness: LoopHarness) throws -> Bool {
        harness.send(MetadataRequest(), from: peer)
        return try harness.answer(to: MetadataRequest.self, from: peer) != nil
    }

    private func frame(_ bytes: [UInt8]) -> [UInt8] {
        withUnsafeBytes(of: Int32(bytes.count).bigEndian, Array.init) + bytes
    }

    @Test func `a login gives the connection its principal and ends its deadline`() throws {
        let harness = harness()
        let peer = harness.connect()
        #expect(try harness.ask(ApiVersionsRequest(), version: 0, from: peer).errorCode == 0)
        #expect(peer.connection.awaitsAuthentication)
        #expect(try harness.logIn("alice", from: peer)?.sessionLifetimeMs == 0)
        #expect(peer.connection.client.origin.principal == Principal("User:alice"))
        #expect(!peer.connection.awaitsAuthentication)
        #expect(try isServed(peer, by: harness))
    }

    @Test(
        arguments: Features.types.flatMap { $0.apis }.map(\.served).map(\.key).filter {
            ![17, 18].contains($0)
        })
    func `no other API is accepted before authentication`(apiKey: Int16) throws {
        let harness = harness()
        let peer = harness.connect()
        harness.send(frame([UInt8(apiKey >> 8), UInt8(apiKey & 255), 0, 1, 0, 0, 0, 1, 0, 0]), from: peer)
        #expect(peer.connection.isClosing && peer.connection.output.isEmpty)
        #expect(harness.auditFields("reason").first?.hasSuffix("this listener requires SASL") == true)
    }

    @Test func `a request in the middle of the exchange is refused`() throws {
        let harness = harness()
        let peer = harness.connect()
        _ = try harness.handshake(from: peer)
        #expect(try !isServed(peer, by: harness))
        #expect(harness.auditFields("reason") == ["metadata request during the SASL exchange"])
    }

    @Test func `a wrong password is reported after the delay, and nothing behind it runs`() throws {
        let harness = harness()
        let peer = harness.connect()
        #expect(try harness.logIn("alice", password: "guess", from: peer) == nil)
        #expect(try !isServed(peer, by: harness))
        harness.advance(milliseconds: 110)
        let response = try harness.answer(to: SaslAuthenticateRequest.self, from: peer)
        #expect(response?.errorCode == ErrorCode.saslAuthenticationFailed.rawValue)
        #expect(peer.connection.isClosing && peer.received.isEmpty)
        #expect(harness.auditFields("user") == ["alice"])
        #expect(!"\(harness.lines)".contains("guess"))
    }

    @Test func `an unknown mechanism gets the list of mechanisms`() throws {
        let harness = harness()
        let peer = harness.connect()
        #expect(try harness.handshake("GSSAPI", from: peer) == nil)
        harness.advance(milliseconds: 110)
        let response = try harness.answer(to: SaslHandshakeRequest.self, from: peer)
        #expect(response?.errorCode == ErrorCode.unsupportedSaslMechanism.rawValue)
        #expect(response?.mechanisms == ["PLAIN", "SCRAM-SHA-256"])
    }

    @Test func `after handshake version 0 the messages have no header`() throws {
        let harness = harness()
        let peer = harness.connect()
        _ = try harness.handshake(version: 0, from: peer)
        harness.send(frame(Array("\0bob\0BOB".utf8)), from: peer)
        harness.collect(peer)
        #expect(peer.received == [0, 0, 0, 0])
        peer.received = []
        #expect(try isServed(peer, by: harness))
    }

    @Test func `a large frame is refused from its length alone`() throws {
        let harness = harness()
        let peer = harness.connect()
        #expect(!harness.loops[0].isAcceptable(frameLength: 9000, on: peer.connection))
        try harness.logIn("alice", from: peer)
        #expect(harness.loops[0].isAcceptable(frameLength: 1 << 20, on: peer.connection))
        let stranger = harness.connect()
        harness.send([0, 0x10, 0, 0], from: stranger)
        #expect(stranger.connection.isClosing)
    }

    @Test func `SASL requests on a plaintext listener get ILLEGAL_SASL_STATE`() throws {
        let harness = LoopHarness()
        let peer = harness.connect()
        #expect(try harness.handshake(from: peer)?.errorCode == ErrorCode.illegalSaslState.rawValue)
        #expect(
            try harness.ask(SaslAuthenticateRequest(), from: peer).errorCode
                == ErrorCode.illegalSaslState.rawValue)
    }

    @Test func `a session ends unless it is renewed`() throws {
        let harness = harness(.plain(sessionMs: 1000))
        let (renewing, idle) = (harness.connect(), harness.connect())
        for peer in [renewing, idle] {
            #expect(try harness.logIn("alice", from: peer)?.sessionLifetimeMs == 1000)
        }
        harness.advance(milliseconds: 1000)
        #expect(try harness.logIn("alice", from: renewing)?.errorCode == 0)
        #expect(try isServed(renewing, by: harness))
        #expect(try !isServed(idle, by: harness))
        #expect(idle.connection.isClosing)
    }

    @Test func `re-authentication cannot change the principal`() throws {
        let harness = harness(.plain(sessionMs: 1000))
        let peer = harness.connect()
        try harness.logIn("alice", from: peer)
        #expect(try harness.logIn("broker", from: peer) == nil)
        harness.advance(milliseconds: 110)
        #expect(peer.connection.isClosing)
        #expect(harness.auditFields("principal") == ["User:alice"])
    }

    @Test func `a session moves to another loop with its connection`() throws {
        let harness = harness(.plain(sessionMs: 1000), loops: 2)
        let first = harness.connect()
        try harness.logIn("alice", from: first)
        let origin = harness.loops[0].release(first.connection)
        let moved = harness.adopt(
            harness.loops[1].adopt(origin, peer: "127.0.0.1", now: harness.now), loop: 1)
        #expect(try isServed(moved, by: harness))
        #expect(moved.connection.client.origin.principal == Principal("User:alice"))
        harness.advance(milliseconds: 1000)
        #expect(try !isServed(moved, by: harness))
    }

    @Test func `allow.plaintext admits a client without SASL, but not over TLS`() throws {
        let harness = harness(.plain(allowsPlaintext: true))
        let (plain, encrypted) = (harness.connect(), harness.connect())
        encrypted.connection.transport = .tls(subject: nil)
        #expect(!plain.connection.awaitsAuthentication)
        #expect(try isServed(plain, by: harness))
        #expect(plain.connection.client.origin.principal == .anonymous)
        #expect(harness.auditFields(AuditEvent.field) == ["plaintext"])
        #expect(try !isServed(encrypted, by: harness))
    }

    @Test func `a certificate's subject is mapped, or the connection is refused`() throws {
        var security = ListenerSecurity()
        security.securityProtocol = .ssl
        security.principalMapping = try PrincipalMapping(rules: "RULE:^CN=(.*),O=Shop$/$1/L")
        let harness = harness(security)
        let (known, foreign) = (harness.connect(), harness.connect())
        known.connection.transport = .tls(subject: "CN=Alice,O=Shop")
        foreign.connection.transport = .tls(subject: "CN=Alice,O=Other")
        #expect(try isServed(known, by: harness))
        #expect(known.connection.client.origin.principal == Principal("User:alice"))
        #expect(try !isServed(foreign, by: harness))
    }

    @Test(arguments: [nil, "alice", "broker"])
    func `only a broker's principal makes a connection a broker's`(user: String?) throws {
        let harness = LoopHarness {
            $0.security.listeners["PLAINTEXT"] = .plain()
            $0.authorizer = StandardAuthorizer(superUsers: [Principal("User:broker")], allowsIfNoACL: false)
        }
        let peer = harness.connect()
        if let user { try harness.logIn(user, from: peer) }
        var request = ApiVersionsRequest()
        (request.clientSoftwareName, request.clientSoftwareVersion) = (PeerConnections.softwareName, "1")
        request.forwardedPrincipal = "User:admin"
        let isAccepted = try harness.ask(request, version: 3, from: peer).errorCode == 0
        let origin = peer.connection.client.origin
        #expect(isAccepted == (user == "broker"))
        #expect(
            (origin.kind == .peer) == isAccepted
                && (origin.principal == Principal("User:admin")) == isAccepted)
    }

    @Test func `CLUSTER_ACTION alone does not let a peer act as another principal`() throws {
        let harness = LoopHarness {
            $0.security.listeners["PLAINTEXT"] = .plain()
            $0.authorizer = StandardAuthorizer(superUsers: [Principal("User:admin")], allowsIfNoACL: true)
        }
        let registration = BrokerRegistration(
            id: 1, epoch: 1, incarnation: .zero, endpoints: [], isFenced: false)
        harness.broker.topology.update { $0.image.replay(.brokerRegistered(registration), at: 0) }
        let peer = harness.connect()
        try harness.logIn("alice", from: peer)
        var request = ApiVersionsRequest()
        (request.clientSoftwareName, request.clientSoftwareVersion) = (PeerConnections.softwareName, "1")
        #expect(try harness.ask(request, version: 3, from: peer).errorCode == 0)
        request.forwardedPrincipal = "User:admin"
        #expect(try harness.ask(request, version: 3, from: peer).errorCode != 0)
        #expect(peer.connection.client.origin.principal == Principal("User:alice"))
    }

    @Test func `a flood of failures is summarized`() throws {
        let harness = harness()
        for _ in 0..<200 { _ = try isServed(harness.connect(), by: harness) }
        harness.advance(milliseconds: 1000)
        _ = try isServed(harness.connect(), by: harness)
        #expect(harness.auditFields("reason").count == 51)
        #expect(harness.auditFields("suppressed") == ["150"])
    }

    @Test(arguments: 0..<20 as Range<UInt64>)
    func `random bytes never authenticate`(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let harness = harness()
        for _ in 0..<50 {
            let peer = harness.connect()
            let mechanism = Bool.random(using: &random) ? "PLAIN" : "SCRAM-SHA-256"
            if Bool.random(using: &random) {
                _ = try harness.handshake(mechanism, version: .random(in: 0...1, using: &random), from: peer)
            }
            for _ in 0..<3 {
                let start: [UInt8] = [[0, 36, 0, 1], [0, 17, 0, 1], Array("n,,n=".utf8), []].randomElement(
                    using: &random)!
                let rest = (0..<Int.random(in: 0..<40, using: &random)).map { _ in
                    UInt8.random(in: 0...3, using: &random)
                }
                harness.send(frame(start + rest), from: peer)
            }
            #expect(!peer.connection.client.isAuthenticationComplete)
        }
    }
}
