import Authentication
import Messages
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

/// Brokers that forward a client's requests over connections with SASL.
struct PeerAuthenticationTests {
    /// The harness accepts every connection on PLAINTEXT, and dials with the settings of INTERNAL.
    private func cluster(_ security: @escaping (BrokerID) -> ListenerSecurity) -> PeeredBrokers {
        PeeredBrokers {
            $0.interBrokerListener = "INTERNAL"
            $0.security.listeners = ["PLAINTEXT": security($0.nodeID), "INTERNAL": security($0.nodeID)]
        }
    }

    private func produce(to topic: Topic, in cluster: PeeredBrokers, from peer: LoopHarness.Peer) throws
        -> Int16?
    {
        var request = makeProduce(topic, makeBatch(["a"]))
        request.topicData[0].partitionData[0].index = 1
        cluster.send(request, to: 0, from: peer)
        if let response = try cluster.answer(to: ProduceRequest.self, by: 0, from: peer) {
            return response.responses[0].partitionResponses[0].errorCode
        }
        cluster.advance(milliseconds: 1100)
        return try cluster.answer(to: ProduceRequest.self, by: 0, from: peer)?.responses[0]
            .partitionResponses[0].errorCode
    }

    @Test func `a forwarding connection renews its session instead of reconnecting`() throws {
        let cluster = cluster { _ in .plain(sessionMs: 1000) }
        let topic = try cluster.addTopic("t")
        cluster.finishProbes()
        let (peer, probeCount) = (cluster.connect(to: 0), cluster.dialCount)
        for _ in 0..<4 {
            try cluster.harnesses[0].logIn("alice", from: peer)
            #expect(try produce(to: topic, in: cluster, from: peer) == 0)
            cluster.advance(milliseconds: 900)
        }
        #expect(cluster.logEnd(topic, 1) == 4)
        #expect(cluster.dialCount == probeCount + 1)
    }

    @Test func `a broker with a wrong password is refused, and both ends say why`() throws {
        let cluster = cluster { _ in
            var security = ListenerSecurity.plain()
            security.login = SASLLogin(.plain, user: "broker", password: "stale")
            return security
        }
        let topic = try cluster.addTopic("t")
        let peer = cluster.connect(to: 0)
        try cluster.harnesses[0].logIn("alice", from: peer)
        #expect(try produce(to: topic, in: cluster, from: peer) == ErrorCode.notLeaderOrFollower.rawValue)
        #expect(cluster.logEnd(topic, 1) == 0)
        #expect(Set(cluster.harnesses[1].auditFields("user")) == ["broker"])
        #expect("\(cluster.harnesses[0].lines)".contains("PLAIN authentication failed"))
    }

    @Test(arguments: [true, false])
    func `only allow.plaintext lets a broker fall back to a peer without SASL`(isAllowed: Bool) throws {
        let cluster = cluster { $0 == 1 ? .plain(allowsPlaintext: isAllowed) : ListenerSecurity() }
        let topic = try cluster.addTopic("t")
        let peer = cluster.connect(to: 0)
        try cluster.harnesses[0].logIn("alice", from: peer)
        #expect(try produce(to: topic, in: cluster, from: peer) != 0)
        #expect((try produce(to: topic, in: cluster, from: peer) == 0) == isAllowed)
    }
}
