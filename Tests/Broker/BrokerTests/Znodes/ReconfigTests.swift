import Configuration
import Coordination
import Testing
import Vocabulary
import ZooKeeper

@testable import BrokerRuntime
@testable import Znodes

/// ZooKeeper's `reconfig`, case by case as ZooKeeper 3.8 answers it.
struct ReconfigTests {
    private static let cases: [(request: ReconfigRequest, stranger: ResultCode, superuser: ResultCode)] = [
        (ReconfigRequest(), .noAuth, .ok),
        (ReconfigRequest(leaving: "9"), .noAuth, .ok),
        (ReconfigRequest(joining: "nonsense"), .badArguments, .badArguments),
        (ReconfigRequest(joining: "server.4=h:1:2"), .badArguments, .badArguments),
        (ReconfigRequest(joining: "server.4=h:1:2:observer;3"), .noAuth, .ok),
        (ReconfigRequest(leaving: "x"), .marshallingError, .marshallingError),
        (ReconfigRequest(members: "nonsense"), .badArguments, .badArguments),
        (ReconfigRequest(leaving: "9", configID: 5), .badVersion, .badVersion),
    ]

    private func harness() throws -> BrokerHarness {
        try BrokerHarness {
            $0.properties["zookeeper.reconfigEnabled"] = "true"
            $0.properties[ZnodeProperties.superDigest.name] = "super:lK75jTNcA+U9vtVEw5vB51mj/w4="
        }
    }

    private func superuser(_ harness: BrokerHarness) throws -> ZnodeClient {
        let client = try ZnodeClient(harness)
        client.send([.auth(AuthRequest(scheme: "digest", auth: Array("super:secret".utf8)))])
        _ = try client.replies()
        return client
    }

    private func config(_ client: ZnodeClient, _ request: ReconfigRequest) throws -> [Substring] {
        client.send([.reconfig(request)])
        guard case .data(let data?, _)? = try client.answers().last else { return [] }
        return String(decoding: data, as: UTF8.self).split(separator: "\n").dropLast()
    }

    @Test func `what is asked is judged first, then who asks`() throws {
        let harness = try harness()
        let (stranger, superuser) = (try ZnodeClient(harness), try superuser(harness))
        for (request, forStranger, forSuperuser) in Self.cases {
            stranger.send([.reconfig(request)])
            #expect(try stranger.replies().map(\.code) == [forStranger], "\(request)")
            superuser.send([.reconfig(request)])
            #expect(try superuser.replies().map(\.code) == [forSuperuser], "\(request)")
        }
    }

    @Test func `who may write the configuration's znode may change it`() throws {
        let harness = try harness()
        let client = try ZnodeClient(harness)
        client.send([.auth(AuthRequest(scheme: "digest", auth: Array("u:p".utf8)))])
        let mine = ZnodeACL(permissions: 3, scheme: "digest", id: ZnodeServer.digest(Array("u:p".utf8)))
        let list = SetACLRequest(path: "/zookeeper/config", acl: [mine])
        try superuser(harness).send([.setACL(list)])
        client.send([.reconfig(ReconfigRequest())])
        #expect(try client.replies().last?.code == .ok)
    }

    @Test func `observers join and leave, and their client addresses are only in comments`() throws {
        let client = try superuser(try harness())
        let four: [Substring] = ["server.4=[::1]:1:2:observer", "#server.4=[::1]:1:2:observer;k:3"]
        let joining = ReconfigRequest(joining: "server.5=h:1:2:observer;3,server.4=[::1]:1:2:observer;k:3")
        #expect(
            try config(client, joining) == four + ["server.5=h:1:2:observer", "#server.5=h:1:2:observer;0.0.0.0:3"])
        #expect(try config(client, ReconfigRequest(leaving: "5")) == four)
        #expect(try config(client, ReconfigRequest()).count == 2)
    }

    @Test func `a voter that no broker has registered for cannot join`() throws {
        let client = try superuser(try harness())
        client.send([.reconfig(ReconfigRequest(joining: "server.4=h:1:2:participant;3"))])
        #expect(try client.replies().map(\.code) == [.newConfigNoQuorum])
    }
}
