import Messages
import Metadata
import Synchronization
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions
@testable import Requests

/// Revocation, sessions and the cost of authorizing Produce and Fetch.
struct FetchAccessTests {
    private func next(_ session: Int32, epoch: Int32) -> FetchRequest {
        filled(FetchRequest()) { ($0.sessionId, $0.sessionEpoch, $0.maxBytes) = (session, epoch, 1 << 20) }
    }

    private func openSession(on broker: SecuredBroker, as user: String) throws -> Int32 {
        var request = makeFetch(broker.topic("a"), from: 0)
        request.topics += makeFetch(broker.topic("b"), from: 0).topics
        request.sessionEpoch = 0
        let response = try broker.ask(request, as: user)
        try #require(response.sessionId != 0 && response.errors(version: 13).isEmpty)
        return response.sessionId
    }

    private func produce(to name: String, on broker: SecuredBroker) throws {
        try #require(try broker.errors(makeProduce(broker.topic(name), makeBatch([name]))).isEmpty)
    }

    @Test func `an open session loses a revoked topic, keeps the others, and regains it`() throws {
        let broker = try SecuredBroker()
        try broker.allow("u", .topic(.read, "a"), .topic(.read, "b"))
        let session = try openSession(on: broker, as: "u")
        try broker.revoke("u", .topic(.read, "a"))
        #expect(try broker.errors(next(session, epoch: 1), as: "u") == [.topicAuthorizationFailed])
        for name in ["a", "b"] { try produce(to: name, on: broker) }
        func received(epoch: Int32) throws -> [String] {
            let response = try broker.ask(next(session, epoch: epoch), as: "u")
            return try response.responses.flatMap(\.partitions).flatMap { try values($0.records) }.sorted()
        }
        #expect(try received(epoch: 2) == ["0:b"])
        try broker.allow("u", .topic(.read, "a"))
        #expect(try received(epoch: 3) == ["0:a", "0:b"])
    }

    @Test func `a waiting fetch gets no records after a revocation`() throws {
        let broker = try SecuredBroker()
        try broker.allow("u", .topic(.read))
        broker.speak(as: "u")
        broker.harness.send(makeFetch(broker.topic("a"), from: 0, maxWaitMs: 60_000))
        #expect(try broker.harness.answer(to: FetchRequest.self) == nil)
        try broker.revoke("u", .topic(.read))
        try produce(to: "a", on: broker)
        broker.speak(as: "u")
        let partition = try #require(try broker.harness.answer(to: FetchRequest.self)).responses[0]
            .partitions[0]
        #expect(partition.errorCode == ErrorCode.topicAuthorizationFailed.rawValue)
        #expect(partition.highWatermark == -1 && (partition.records ?? []).isEmpty)
    }

    @Test func `another principal can neither use nor close a session`() throws {
        let broker = try SecuredBroker()
        try broker.allow("u", .topic(.read, "*"))
        let session = try openSession(on: broker, as: "u")
        #expect(try broker.errors(next(session, epoch: 1), as: "admin") == [.fetchSessionIdNotFound])
        _ = try broker.ask(next(session, epoch: -1), as: "admin")
        #expect(try broker.errors(next(session, epoch: 1), as: "u").isEmpty)
    }

    @Test func `a connection with a new identity keeps no earlier permission`() throws {
        let broker = try SecuredBroker()
        try broker.create([
            ACLBinding("u", .topic(.read, "*"), host: "10.0.0.1"),
            ACLBinding("u", .topic(.write), host: "10.0.0.1"),
        ])
        let session = try openSession(on: broker, as: "u")
        let request = makeProduce(broker.topic("a"), makeBatch(["x"]))
        #expect(try broker.errors(request, as: "u").isEmpty)
        broker.harness.peer.identified(as: "u", address: "10.0.0.2")
        #expect(try broker.errors(request, as: "u") == [.topicAuthorizationFailed])
        #expect(
            try broker.errors(next(session, epoch: 1), as: "u") == [
                .topicAuthorizationFailed, .topicAuthorizationFailed,
            ])
    }

    @Test func `a revoked producer is stopped at its next request`() throws {
        let broker = try SecuredBroker()
        try broker.allow("u", .topic(.write))
        let request = makeProduce(broker.topic("a"), makeBatch(["x"]))
        #expect(try broker.errors(request, as: "u").isEmpty)
        try broker.revoke("u", .topic(.write))
        #expect(try broker.errors(request, as: "u") == [.topicAuthorizationFailed])
        #expect(try broker.harness.endOffset("a") == 1)
    }

    @Test func `a broker's own fetch needs only CLUSTER_ACTION, and a client's does not profit from it`()
        throws
    {
        let broker = try SecuredBroker()
        try broker.allow("broker", .clusterAction)
        let request = makeFetch(broker.topic("a"), from: 0)
        #expect(try broker.errors(request, as: "broker") == [.topicAuthorizationFailed])
        broker.harness.peer.identified(as: "broker", kind: .peer)
        #expect(try broker.errors(request, as: "broker").isEmpty)
        try broker.revoke("broker", .clusterAction)
        #expect(try broker.errors(request, as: "broker") == [.topicAuthorizationFailed])
    }

    @Test(arguments: [12, 13] as [Int16])
    func `repeated requests ask the authorizer once`(version: Int16) throws {
        let authorizer = RecordingAuthorizer()
        let harness = LoopHarness { $0.authorizer = authorizer }
        let (topic, client) = (try harness.addTopic("t"), harness.connect())
        for _ in 0..<5 {
            let produced = try harness.ask(
                makeProduce(topic, makeBatch(["x"])), version: version, from: client)
            let fetched = try harness.ask(makeFetch(topic, from: 0), version: version, from: client)
            #expect((produced.errors(version: version) + fetched.errors(version: version)).isEmpty)
        }
        #expect(authorizer.checks.withLock { $0.map(\.access) } == [.topic(.write, "t"), .topic(.read, "t")])
    }

    @Test func `only a broker may claim to forward for a client`() throws {
        let harness = LoopHarness { $0.authorizer = RecordingAuthorizer { $0 != .clusterAction } }
        var request = ApiVersionsRequest()
        (request.clientSoftwareName, request.clientSoftwareVersion) = (PeerConnections.softwareName, "1")
        request.forwardedPrincipal = "User:admin"
        let client = harness.connect()
        let response = try harness.ask(request, version: 4, from: client)
        #expect(response.errorCode == ErrorCode.clusterAuthorizationFailed.rawValue)
        #expect(client.connection.client.origin.principal == .anonymous)
    }
}
