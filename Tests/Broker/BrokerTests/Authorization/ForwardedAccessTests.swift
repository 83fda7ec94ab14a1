import Messages
import Metadata
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions
@testable import Requests

/// Three brokers behind one address. They connect to each other as the super user ANONYMOUS.
struct ForwardedAccessTests {
    private let cluster: PeeredBrokers
    private let orders: Topic
    private let client: LoopHarness.Peer
    private let groups: [String] = (0..<3).map { groupID(inPartition: $0, of: 3) }

    init() throws {
        cluster = PeeredBrokers {
            $0.authorizer = StandardAuthorizer(superUsers: [.anonymous], allowsIfNoACL: false)
        }
        _ = try cluster.addTopic(TopicName.consumerOffsets)
        orders = try cluster.addTopic("orders")
        cluster.advance(milliseconds: 1)
        client = cluster.connect(to: 0).identified(as: "u", address: "192.0.2.7")
    }

    private func acl(_ access: Access) -> ACLBinding { ACLBinding("u", access, host: "192.0.2.7") }

    /// Only this broker applies the record.
    private func replay(_ record: MetadataRecord, on index: Int) {
        cluster.harnesses[index].broker.topology.update {
            $0.image.replay(record, at: $0.image.lastOffset + 1)
        }
    }

    @Test func `listings and split requests are filtered by the client's principal and address`() throws {
        let admin = cluster.connect(to: 0)
        for group in groups {
            _ = try cluster.ask(makeCommit(group, offset: 5), version: 9, to: 0, from: admin)
        }
        cluster.replay(.aclCreated(acl(.group(.describe, groups[1]))))
        #expect(
            try cluster.ask(ListGroupsRequest(), to: 0, from: client).groups.map(\.groupId) == [groups[1]])
        var fetched = try cluster.ask(makeOffsetFetch(groups), version: 9, to: 0, from: client)
        let denied = ErrorCode.groupAuthorizationFailed.rawValue
        #expect(
            fetched.groups.map(\.errorCode) == [denied, 0, denied] && fetched.offsets == [nil, nil, nil])
        cluster.replay(.aclCreated(acl(.topic(.describe, "orders"))))
        fetched = try cluster.ask(makeOffsetFetch(groups), version: 9, to: 0, from: client)
        #expect(fetched.offsets == [nil, 5, nil])
    }

    @Test(arguments: [0, 1])
    func `a forwarded write needs the permission on both brokers`(revoking: Int) throws {
        cluster.replay(.aclCreated(acl(.topic(.write, "orders"))))
        var request = makeProduce(orders, makeBatch(["x"]))
        request.topicData[0].partitionData[0].index = 1
        #expect(try cluster.ask(request, version: 12, to: 0, from: client).errors(version: 12).isEmpty)
        replay(.aclDeleted(acl(.topic(.write, "orders"))), on: revoking)
        let errors = try cluster.ask(request, version: 12, to: 0, from: client).errors(version: 12)
        #expect(errors == [.topicAuthorizationFailed] && cluster.logEnd(orders, 1) == 1)
        let line = try #require(cluster.harnesses[revoking].lines.last)
        #expect([line["principal"], line["peer"]] == ["User:u", "192.0.2.7"])
        let forwarder: String? = revoking == 0 ? nil : "User:ANONYMOUS"
        #expect(line["forwarded.by"] == forwarder)
    }

    @Test func `the records of a forwarded fetch are dropped after a revocation`() throws {
        cluster.replay(.aclCreated(acl(.topic(.read, "orders"))))
        cluster.send(makeFetch(orders, 1, from: 0, maxWaitMs: 60_000), version: 12, to: 0, from: client)
        replay(.aclDeleted(acl(.topic(.read, "orders"))), on: 0)
        var request = makeProduce(orders, makeBatch(["x"]))
        request.topicData[0].partitionData[0].index = 1
        _ = try cluster.ask(request, version: 12, to: 1, from: cluster.connect(to: 1))
        let response = try #require(
            try cluster.answer(to: FetchRequest.self, version: 12, by: 0, from: client))
        #expect(response.errors(version: 12) == [.topicAuthorizationFailed])
        #expect(response.responses.flatMap(\.partitions).allSatisfy { ($0.records ?? []).isEmpty })
    }

    @Test func `a forwarded client gets none of the forwarding broker's permissions`() throws {
        cluster.replay(.aclCreated(acl(.topic(.describe, "orders"))))
        var hello = ApiVersionsRequest()
        (hello.clientSoftwareName, hello.clientSoftwareVersion) = (PeerConnections.softwareName, "1")
        (hello.forwardedPrincipal, hello.forwardedAddress) = ("User:u", "192.0.2.7")
        let lane = cluster.connect(to: 0)
        try #require(try cluster.ask(hello, version: 4, to: 0, from: lane).errorCode == 0)
        for replica in [-1, -2, 2] as [Int32] {
            let fetch = filled(makeFetch(orders, from: 0)) { $0.replicaId = replica }
            #expect(
                try cluster.ask(fetch, version: 12, to: 0, from: lane).errors(version: 12) == [
                    .topicAuthorizationFailed
                ])
        }
        let markers = try cluster.ask(AccessRule.abortion, version: 1, to: 0, from: lane)
        #expect(markers.errors(version: 1) == [.clusterAuthorizationFailed])
    }
}
