import Host
import Ports
import Synchronization
import TLS
import Testing

@Suite(.serialized) struct ReactorTLSTests {
    private static func content(_ count: Int) -> [UInt8] {
        let block = (0..<65_537).map { UInt8(truncatingIfNeeded: $0 &* 2_654_435_761 >> 13) }
        var bytes: [UInt8] = []
        while bytes.count < count { bytes += block }
        return Array(bytes[..<count])
    }

    @Test func `frames of every size come back`() throws {
        let server = try TestServer(tls: TLSTestClient.listener())
        let client = try TLSTestClient(port: server.port)
        let sizes = [12, 16_379, 16_380, 65_531, 65_532, 100, 300_000, 12, 3_000_000]
        let frames = sizes.map { TestClient.frame("e", Self.content($0)) }
        for frame in frames {
            try client.send(frame)
            #expect(try client.receive(frame.count) == frame)
        }
        // Frames that share records: only the last is answered, so that the client never has to read while it writes.
        try client.send(sizes.flatMap { TestClient.frame("d", Self.content($0)) } + frames[0])
        #expect(try client.receive(frames[0].count) == frames[0])
        #expect(server.seen.frames.load(ordering: .relaxed) == 2 * sizes.count + 1)
    }

    @Test func `requests that wait inside the session are read when the output has drained`() throws {
        let server = try TestServer(sendBuffer: 65_536, tls: TLSTestClient.listener())
        let client = try TLSTestClient(port: server.port)
        // A large frame is read exactly, so the frames after it in its last record stay in the session.
        let large = TestClient.frame("e", Self.content(2_000_000))
        let small = TestClient.frame("e", Self.content(12))
        try client.send(large + small + small + small)
        #expect(try client.receive(large.count + 3 * small.count) == large + small + small + small)
    }

    @Test(arguments: [false, true])
    func `regions of files arrive as they are on disk`(isCold: Bool) throws {
        let directory = TemporaryDirectory()
        let disk = try PosixDisk(directory.path)
        let file = try disk.open("data", .create)
        let content = Self.content(3_000_000)
        try content.withUnsafeBytes { try disk.write([$0], to: file, at: 0) }
        if isCold {
            try disk.syncAll()
            disk.dropCache(file)
        }
        let server = try TestServer(sendBuffer: 65_536, disk: disk, file: file, tls: TLSTestClient.listener())
        let client = try TLSTestClient(port: server.port)
        let places = [
            (0, 100), (5000, 16_383), (2_000_000, 131_068), (77, 1_000_000), (3, 2_999_997), (2_999_999, 1),
        ]
        try client.send(places.flatMap { TestClient.frame("f", $0.0, $0.1) })
        for (position, count) in places {
            #expect(try client.receive(4).reduce(0) { $0 << 8 | Int($1) } == count)
            #expect(try client.receive(count) == Array(content[position..<position + count]))
        }
        try client.send(TestClient.frame("f", 2_999_000, 5000))
        _ = try? client.receive(4)
        #expect(client.isClosedByPeer())
        withExtendedLifetime(directory) {}
    }

    @Test func `a connection moves between loops with its session and its subject`() throws {
        let server = try TestServer(loops: 3, tls: TLSTestClient.listener())
        let client = try TLSTestClient(port: server.port)
        for round in 1...12 {
            let move = TestClient.frame("m", round % 3)
            try client.send(move + TestClient.frame("n", 300_000))
            #expect(try client.receive(move.count + 300_000).starts(with: move))
            eventually { server.seen.moved.load(ordering: .relaxed) == round ? () : nil }
            try client.send(TestClient.frame("s", 0))
            #expect(try client.receive(8) == Array("CN=alice".utf8))
        }
    }

    @Test(arguments: [false, true])
    func `encrypted output is sent before the connection closes`(isShutdown: Bool) throws {
        let server = try TestServer(sendBuffer: 4096, tls: TLSTestClient.listener())
        let client = try TLSTestClient(port: server.port, receiveBuffer: 32_768)
        try client.send(TestClient.frame("n", 130_000) + TestClient.frame(isShutdown ? "d" : "q", 0))
        eventually { server.seen.frames.load(ordering: .relaxed) == 2 ? () : nil }
        if isShutdown { server.beginToFinish() }
        #expect(try client.receive(130_000).count == 130_000)
        #expect(client.isClosedByPeer())
    }

    @Test func `connections that end during their handshake are released`() throws {
        let listener = TLSTestClient.listener()
        let server = try TestServer(tls: listener)
        for _ in 0..<40 {
            let client = try TLSTestClient(port: server.port, completesHandshake: false)
            _ = client.session.handshake()
        }
        eventually {
            server.seen.closed.load(ordering: .relaxed) == 40 && server.limits.count == 0 ? () : nil
        }
        #expect(listener.numbers.handshakes + listener.numbers.handshakeFailures == 40)
        let pending = try (0..<20).map { _ in try TLSTestClient(port: server.port, completesHandshake: false)
        }
        eventually { server.seen.opened.load(ordering: .relaxed) == 60 ? () : nil }
        for client in pending { _ = client.session.handshake() }
        #expect(server.finish())
        #expect(pending.allSatisfy { $0.isClosedByPeer() })
    }

    @Test func `peers that have spoken but not authenticated do not keep others out`() throws {
        let server = try TestServer(
            loops: 1, limits: ConnectionLimits(totalMax: 2), authenticationTimeoutMs: 60_000,
            greetingMs: 60_000)
        let echo = TestClient.frame("e", 0)
        func connect(authenticates: Bool) throws -> TestClient {
            let client = try TestClient(port: server.port)
            try client.send((authenticates ? TestClient.frame("a", 0) : []) + echo)
            #expect(try client.receive(echo.count) == echo)
            return client
        }
        let known = try connect(authenticates: true)
        let stranger = try connect(authenticates: false)
        let next = try connect(authenticates: true)
        #expect(stranger.isClosedByPeer())
        #expect(try TestClient(port: server.port).isClosedByPeer())
        for client in [known, next] {
            try client.send(echo)
            #expect(try client.receive(echo.count) == echo)
        }
    }

    @Test func `only a connection that has not authenticated is closed at the deadline`() throws {
        let server = try TestServer(loops: 1, authenticationTimeoutMs: 1500)
        let authenticated = try TestClient(port: server.port)
        let echo = TestClient.frame("e", 0)
        try authenticated.send(TestClient.frame("a", 0))
        let stranger = try TestClient(port: server.port)
        try stranger.send(echo)
        #expect(try stranger.receive(echo.count) == echo)
        #expect(stranger.isClosedByPeer())
        try authenticated.send(echo)
        #expect(try authenticated.receive(echo.count) == echo)
    }
}
