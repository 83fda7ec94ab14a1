import Coordination
import MetadataLog
import Testing
import Vocabulary
import ZooKeeper

@testable import Assembly
@testable import Quorum

/// What one client may ask for at once has a bound: the whole quorum waits for it.
struct CostlyZnodeTests {
    private let harness: BrokerHarness
    private let client: ZnodeClient

    init() throws {
        harness = try BrokerHarness()
        client = try ZnodeClient(harness)
    }

    @Test func `a session with thousands of ephemerals ends in pieces, and is answered when all are gone`() throws {
        let count = 5000
        for start in stride(from: 0, to: count, by: 1000) {
            client.send([.multi((start..<start + 1000).map { .create(CreateRequest(path: "/e\($0)", mode: .ephemeral)) })])
        }
        #expect(try client.replies().count == 5)
        #expect(harness.quorum.member.state.coordination.tree.ephemeralCount == count + 2)
        let end = harness.quorum.member.logEndOffset
        client.send([.closeSession])
        #expect(try client.replies().map(\.code) == [.ok])
        #expect(harness.quorum.member.logEndOffset > end + 1)
        #expect(harness.quorum.member.state.coordination.tree.ephemeralCount == 2)  // The broker's own.
    }

    @Test func `an access list has no more entries than anybody needs`() throws {
        for (count, code) in [(100, ResultCode.ok), (101, .invalidACL)] {
            var request = CreateRequest(path: "/\(count)")
            request.acl = (0..<count).map { ZnodeACL(permissions: 31, scheme: "ip", id: "10.0.0.\($0)") }
            client.send([.create(request)])
            #expect(try client.replies().map(\.code) == [code])
        }
    }

    @Test func `a multi has no more operations than a turn can bear`() throws {
        let checks = Array(repeating: MultiOperation.check(VersionedPath(path: "/", version: -1)), count: 10_001)
        let reads = Array(repeating: MultiReadOperation.getChildren(ReadRequest(path: "/")), count: 10_001)
        client.send([.multi(checks), .multiRead(reads), .exists(ReadRequest(path: "/"))])
        #expect(try client.replies().map(\.code) == [.badArguments, .badArguments, .ok])
    }
}
