import Testing
import Vocabulary
import ZooKeeper

@testable import Assembly
@testable import Quorum

/// The znodes by which the cluster knows its brokers are no client's to change: whose node is gone is never fenced.
struct ClusterZnodeTests {
    @Test(arguments: ["/brokers/ids/1", "/brokers/ids", "/cluster/id"])
    func `a client cannot remove what the cluster rests on`(path: String) throws {
        let client = try ZnodeClient(try BrokerHarness())
        client.send([.delete(VersionedPath(path: path, version: -1)), .exists(ReadRequest(path: path))])
        let codes = try client.replies().map(\.code)
        #expect(codes.first != .ok)
        #expect(codes.last == .ok)
    }

    @Test func `a controller's znode that a client removed is there again`() throws {
        let harness = try BrokerHarness()
        let client = try ZnodeClient(harness)
        client.send([.delete(VersionedPath(path: BrokerZnodes.controller, version: -1))])
        harness.settle()
        client.send([.exists(ReadRequest(path: BrokerZnodes.controller))])
        #expect(try client.replies().last?.code == .ok)
    }
}
