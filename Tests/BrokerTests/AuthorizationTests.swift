import Messages
import Metadata
import Synchronization
import Testing
import Vocabulary

@testable import Broker
@testable import Loops
@testable import Partitions
@testable import Requests

/// Records what it is asked, and allows what `rule` does.
final class RecordingAuthorizer: Authorizer {
    let denials = DenialLog()
    let checks = Mutex<[(access: Access, origin: RequestOrigin)]>([])
    private let rule: @Sendable (Access) -> Bool

    init(_ rule: @escaping @Sendable (Access) -> Bool = { _ in true }) { self.rule = rule }

    func isSuperUser(_ principal: Principal) -> Bool { false }

    func allows(_ access: Access, for origin: RequestOrigin, acls: ACLIndex) -> Bool {
        checks.withLock { $0.append((access, origin)) }
        return rule(access)
    }
}

struct AuthorizationTests {
    private func harness(denying denied: Access) throws -> BrokerHarness {
        let harness = try BrokerHarness { $0.authorizer = RecordingAuthorizer { $0 != denied } }
        try harness.createTopic("t")
        return harness
    }

    private func topic(of harness: BrokerHarness) throws -> Topic {
        try #require(harness.broker.topology.current().topic(named: "t"))
    }

    @Test(arguments: [3, 12, 13] as [Int16])
    func `a denied produce appends nothing, by topic name or id`(version: Int16) throws {
        let harness = try harness(denying: Access(.write, topic: "t"))
        let response = try harness.ask(makeProduce(topic(of: harness), makeBatch(["a"])), version: version)
        let code = response.responses[0].partitionResponses[0].errorCode
        #expect(code == ErrorCode.topicAuthorizationFailed.rawValue)
        #expect(try harness.endOffset("t") == 0)
    }

    @Test(arguments: [4, 12, 13] as [Int16])
    func `a denied fetch returns no records`(version: Int16) throws {
        let harness = try harness(denying: Access(.read, topic: "t"))
        _ = try harness.produce(1, to: "t")
        let response = try harness.ask(makeFetch(topic(of: harness), from: 0), version: version)
        let partition = try #require(response.responses.first?.partitions.first)
        #expect(partition.errorCode == ErrorCode.topicAuthorizationFailed.rawValue)
        #expect(try values(partition.records).isEmpty)
    }

    @Test func `a denied request does not reach its coordinator`() throws {
        let harness = try harness(denying: Access(.read, group: "denied"))
        var request = HeartbeatRequest()
        request.groupId = "denied"
        #expect(try harness.ask(request).errorCode == ErrorCode.groupAuthorizationFailed.rawValue)
        request.groupId = "allowed"
        #expect(try harness.ask(request).errorCode == ErrorCode.notCoordinator.rawValue)
    }

    @Test func `a denied request does not reach the control loop`() throws {
        let harness = try harness(denying: Access(.delete, topic: "t"))
        #expect(try harness.deleteTopic("t").errorCode == ErrorCode.topicAuthorizationFailed.rawValue)
        #expect(harness.broker.topology.current().topic(named: "t") != nil)
    }

    @Test func `a denied request does not reach the quorum loop`() throws {
        let harness = try harness(denying: Access(.alter, .cluster))
        let response = try harness.ask(RemoveRaftVoterRequest())
        #expect(response.errorCode == ErrorCode.clusterAuthorizationFailed.rawValue)
    }

    @Test func `only a broker may claim to forward for a client`() throws {
        let harness = LoopHarness {
            $0.authorizer = RecordingAuthorizer { $0 != Access(.clusterAction, .cluster) }
        }
        var request = ApiVersionsRequest()
        (request.clientSoftwareName, request.clientSoftwareVersion) = (PeerConnections.softwareName, "1")
        request.forwardedPrincipal = "User:admin"
        let client = harness.connect()
        let response = try harness.ask(request, version: 4, from: client)
        #expect(response.errorCode == ErrorCode.clusterAuthorizationFailed.rawValue)
        #expect(client.connection.client.origin.principal == .anonymous)
    }
}
