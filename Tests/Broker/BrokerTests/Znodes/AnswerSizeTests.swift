import Testing
import Vocabulary
import ZooKeeper

@testable import Assembly
@testable import BrokerRuntime
@testable import MetadataLog
@testable import Znodes

/// Small requests can ask for much, and who asks need not read what comes.
struct AnswerSizeTests {
    private let harness: BrokerHarness
    private let client: ZnodeClient
    private let limit = CoordinationSettings().answerBytesMax

    init() throws {
        harness = try BrokerHarness()
        client = try ZnodeClient(harness)
    }

    private func create(_ path: String, bytes: Int = 0) throws {
        var request = CreateRequest(path: path)
        request.data = [UInt8](repeating: 7, count: bytes)
        client.send([.create(request)])
        #expect(try client.replies().map(\.code) == [.ok])
    }

    private func results() throws -> [MultiResult] {
        let answer = try #require(try client.answers().last)
        return if case .results(let results) = answer { results } else { [] }
    }

    @Test func `a multiRead of the same large node thousands of times gets as much as an answer may hold`() throws {
        try create("/large", bytes: 1_000_000)
        client.send([.multiRead(Array(repeating: .getData(ReadRequest(path: "/large")), count: 2200))])
        #expect(client.connection.output.byteCount <= limit)
        let results = try results()
        #expect(results.count == 2200)
        #expect(results.prefix(10).allSatisfy { if case .data(let data?, _) = $0 { data.count == 1_000_000 } else { false } })
        #expect(results.last == .error(.marshallingError))
        client.send([.exists(ReadRequest(path: "/large"))])
        #expect(try client.replies().map(\.code) == [.ok])
    }

    @Test func `children whose names no answer can hold are refused`() throws {
        try create("/many")
        for number in 0..<17 { try create("/many/\(number)" + String(repeating: "n", count: 1_000_000)) }
        client.send([.getChildren(ReadRequest(path: "/many")), .getChildren2(ReadRequest(path: "/many"))])
        #expect(try client.replies().map(\.code) == [.marshallingError, .marshallingError])
        client.send([.multiRead([.getChildren(ReadRequest(path: "/many")), .getChildren(ReadRequest(path: "/"))])])
        let results = try results()
        #expect(results.first == .error(.marshallingError))
        #expect(results.last != .error(.marshallingError))
    }

    @Test func `answers that were ready together are made as they are read`() throws {
        try create("/large", bytes: 1_000_000)
        harness.holdsSyncs = true
        client.send([.create(CreateRequest(path: "/before"))] + Array(repeating: .getData(ReadRequest(path: "/large")), count: 50))
        harness.releaseSyncs()
        var count = 0
        while client.connection.output.byteCount > 0 {
            #expect(client.connection.output.byteCount < 3_000_000)
            count += try client.replies().count
            harness.settle()
        }
        #expect(count == 51)
    }

    @Test func `who does not read keeps nobody else waiting`() throws {
        try create("/large", bytes: 1_000_000)
        let reader = try ZnodeClient(harness)
        harness.holdsSyncs = true
        client.send([.create(CreateRequest(path: "/before"))] + Array(repeating: .getData(ReadRequest(path: "/large")), count: 998))
        harness.releaseSyncs()
        #expect(harness.quorum.znodes.clients.outstanding == 0)
        reader.send([.create(CreateRequest(path: "/other")), .exists(ReadRequest(path: "/other"))])
        #expect(try reader.replies().map(\.code) == [.ok, .ok])
    }

    @Test func `who watches and does not read is let go, and what waited for him with him`() throws {
        let name = "/" + String(repeating: "n", count: 900_000)
        try create(name)
        let watcher = try ZnodeClient(harness)
        watcher.send([.addWatch(WatchRequest(path: "/", mode: .persistentRecursive))])
        for _ in 0..<60 where !watcher.connection.isClosing {
            client.send([.setData(SetDataRequest(path: name, data: []))])
            #expect(watcher.connection.output.byteCount <= 2 * limit + 1_000_000)
        }
        #expect(watcher.connection.isClosing)
        #expect(watcher.connection.output.isEmpty)
        #expect(try client.replies().last?.code == .ok)
    }

    @Test func `a client's identities have their bounds`() throws {
        let auth = AuthRequest(scheme: "digest", auth: Array((String(repeating: "u", count: 9000) + ":p").utf8))
        client.send([.auth(auth)])
        #expect(client.connection.isClosing)
    }
}
