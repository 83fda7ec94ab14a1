import Glibc
import TLS
import Testing
import Vocabulary

struct SessionTests {
    private let ca: TestAuthority
    private let broker: TLSSettings

    init() throws {
        ca = try TestAuthority()
        broker = try ca.settings(.server, "broker")
    }

    private func connected() throws -> SessionPair {
        let pair = try SessionPair(client: ca.anonymous, server: broker)
        try #require(pair.handshake())
        return pair
    }

    @Test(arguments: TLSSettings.Version.allCases)
    func `both sides learn the other's subject`(version: TLSSettings.Version) throws {
        var server = broker
        server.clientAuthentication = .required
        var client = try ca.settings(.client, "CN=alice,O=Example")
        client.highestClientVersion = version
        let pair = try SessionPair(client: client, server: server)
        #expect(pair.handshake())
        #expect(pair.server.peerSubject == "CN=alice,O=Example" && pair.client.peerSubject == "CN=broker")
        #expect(pair.server.version == version.rawValue)
        #expect(pair.server.cipherSuite?.contains("AES_128_GCM") == true)
    }

    @Test(arguments: [TLSSettings.ClientAuthentication.none, .requested, .required])
    func `a client certificate counts as ssl client auth says`(mode: TLSSettings.ClientAuthentication) throws
    {
        var server = broker
        server.clientAuthentication = mode
        let anonymous = try SessionPair(client: ca.anonymous, server: server)
        #expect(anonymous.handshake() == (mode != .required))
        #expect(anonymous.server.peerSubject == nil)

        var mallory = try TestAuthority("Other CA").settings(.client, "mallory")
        mallory.trustStore = ca.anonymous.trustStore
        let foreign = try SessionPair(client: mallory, server: server)
        #expect(foreign.handshake() == (mode == .none))
        #expect(foreign.server.peerSubject == nil)
    }

    @Test(arguments: [
        ("broker.example", true), ("BROKER.example.", true), ("a.wild.example", true), ("127.0.0.1", true),
        ("::1", true), ("a.b.wild.example", false), ("other.example", false), ("127.0.0.2", false),
        ("broker", false), ("", false), (".example", false),
    ])
    func `the server's certificate must name the host`(host: String, matches: Bool) throws {
        let pair = try SessionPair(client: ca.anonymous, server: broker, host: host)
        #expect(pair.handshake() == matches)
        #expect(matches || pair.client.failure?.reason.contains("found [broker.example") == true)
    }

    @Test func `without host name verification the issuer is still checked`() throws {
        var client = ca.anonymous
        client.verifiesHostName = false
        #expect(try SessionPair(client: client, server: broker, host: "other.example").handshake())
        client.trustStore = nil
        let pair = try SessionPair(client: client, server: broker)
        #expect(!pair.handshake())
        #expect(pair.client.failure?.reason.contains("issuer 'CN=Test CA'") == true)
        client.verifiesServer = false
        let unverified = try SessionPair(client: client, server: broker)
        #expect(unverified.handshake() && unverified.client.peerSubject == nil)
    }

    @Test func `an expired certificate is reported with its date`() throws {
        let pair = try SessionPair(client: ca.anonymous, server: ca.settings(.server, "old", notBeforeMs: 0))
        #expect(!pair.handshake())
        #expect(pair.client.failure?.cause == "the peer's certificate has expired")
        #expect(pair.client.failure?.detail?.hasSuffix("valid until 1970-01-02T00:00:00Z") == true)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `bytes arrive in order whatever the sizes of reads and writes`(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let pair = try connected()
        var size: Int32 = seed % 2 == 0 ? 4096 : 1 << 20
        setsockopt(pair.descriptors[0], SOL_SOCKET, SO_SNDBUF, &size, 4)
        let block = (0..<65_537).map { _ in UInt8.random(in: 0...255, using: &random) }
        let sent = Array([[UInt8]](repeating: block, count: 30).joined())
        let sizes = [1, 5, 100, 16_384, 16_385, 70_000, 400_000]
        var (written, received) = (0, [UInt8]())
        while received.count < sent.count {
            if written < sent.count, Bool.random(using: &random) {
                let outcome = pair.client.write(sent[written...].prefix(sizes.randomElement(using: &random)!))
                if case .done(let count) = outcome {
                    written += count
                } else {
                    try #require(outcome == .wantsWrite)
                }
                continue
            }
            var socket = pollfd(fd: pair.descriptors[1], events: Int16(POLLIN), revents: 0)
            let isAnnounced = poll(&socket, 1, 0) == 1 || pair.server.hasBufferedInput
            let (outcome, bytes) = pair.server.read(atMost: sizes.randomElement(using: &random)!)
            try #require(outcome == .wantsRead || (isAnnounced && !bytes.isEmpty))
            received += bytes
        }
        #expect(received == sent && !pair.server.hasBufferedInput)
    }

    @Test(arguments: [true, false])
    func `the last bytes are read before the end, with or without the closing alert`(sendsAlert: Bool) throws
    {
        let pair = try connected()
        #expect(pair.client.write([1, 2, 3]) == .done(3))
        if sendsAlert { pair.client.shutdown() } else { shutdown(pair.descriptors[0], Int32(SHUT_RDWR)) }
        #expect(pair.server.read(atMost: 10).bytes == [1, 2, 3])
        #expect(pair.server.read(atMost: 10).outcome == .closed)
    }

    @Test(arguments: TLSSettings.Version.allCases)
    func `a request that arrives with the closing alert can be answered`(version: TLSSettings.Version) throws
    {
        var client = ca.anonymous
        client.versions = [version]
        let pair = try SessionPair(client: client, server: broker)
        try #require(pair.handshake())
        #expect(pair.client.write([1, 2, 3]) == .done(3))
        pair.client.shutdown()
        #expect(pair.server.read(atMost: 10).bytes == [1, 2, 3])
        #expect(pair.server.write([4]) == .done(1))
        #expect(pair.server.hasBufferedInput && pair.server.read(atMost: 10).outcome == .closed)
    }

    @Test func `a write to a closed socket raises no signal`() throws {
        let pair = try connected()
        shutdown(pair.descriptors[1], Int32(SHUT_RDWR))
        #expect(pair.client.write([1]) == .closed)
    }

    @Test func `a forged record ends the session`() throws {
        let pair = try connected()
        let record: [UInt8] = [23, 3, 3, 0, 32] + [UInt8](repeating: 0, count: 32)
        #expect(send(pair.descriptors[0], record, record.count, 0) == record.count)
        #expect(pair.server.read(atMost: 10).bytes.isEmpty && pair.server.failure != nil)
    }
}
