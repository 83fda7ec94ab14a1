import Messages
import Testing
import Vocabulary
import Wire

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import Requests

/// However much a connection asks, others have their turn.
struct TurnSharesTests {
    let harness = LoopHarness()

    private func burst<Request: RequestMessage>(_ count: Int, _ request: Request) -> [UInt8] {
        (1...count).flatMap {
            LoopHarness.frame(request, version: Request.validVersions.upperBound, correlationID: Int32($0))
        }
    }

    /// Bytes arrive, and the loop takes what it wants of them; what follows later does not happen yet.
    private func receive(_ bytes: [UInt8], from peer: LoopHarness.Peer) {
        peer.unread += bytes
        var rest = peer.unread
        let consumed = rest.withUnsafeMutableBytes { peer.loop.received(peer.connection, $0, now: harness.now) }
        peer.unread.removeFirst(consumed)
    }

    private func answers<Request: RequestMessage>(to: Request.Type, from peer: LoopHarness.Peer) throws -> Int {
        var count = 0
        while try harness.answer(to: Request.self, from: peer) != nil { count += 1 }
        return count
    }

    @Test func `many dear requests of one connection leave room for another's in the same turn`() throws {
        let (greedy, modest) = (harness.connect(), harness.connect())
        receive(burst(500, DescribeClusterRequest()), from: greedy)
        let first = try answers(to: DescribeClusterRequest.self, from: greedy)
        #expect((1...100).contains(first), "its answers were sent, and still it is not served on")
        #expect(!greedy.connection.wantsRead)
        receive(burst(1, ApiVersionsRequest()), from: modest)
        #expect(try answers(to: ApiVersionsRequest.self, from: modest) == 1)
        harness.settle()
        #expect(try answers(to: DescribeClusterRequest.self, from: greedy) == 500 - first)
        #expect(greedy.unread.isEmpty)
    }

    @Test func `however many flood the loop, a few go on in a turn, and all in their order`() throws {
        let greedy = (0..<20).map { _ in harness.connect() }
        for peer in greedy { receive(burst(200, DescribeClusterRequest()), from: peer) }
        #expect(greedy.count { !$0.connection.output.isEmpty } <= TurnShares.resumedMax, "the turn is full")
        let modest = harness.connect()
        receive(burst(1, ApiVersionsRequest()), from: modest)
        #expect(try answers(to: ApiVersionsRequest.self, from: modest) == 1)
        let loop = harness.loops[0]
        var resumed: [Int] = []
        while resumed.count < greedy.count {
            _ = loop.takeDirty()  // Those with answers to send.
            let posted = loop.takeOutbound()
            guard case .post(let mail)? = posted.first, mail.message is ResumeReading, mail.loop == loop.loop.id, posted.count == 1 else {
                Issue.record("nothing reminds the loop of those that wait: \(posted)")
                return
            }
            loop.deliver(ResumeReading(), now: harness.now)
            let goOn = loop.takeDirty().compactMap { connection in greedy.firstIndex { $0.connection === connection } }
            #expect(!goOn.isEmpty && goOn.count <= TurnShares.resumedMax)
            #expect(greedy.count { $0.connection.wantsRead } == goOn.count)
            resumed += goOn
            for index in goOn { receive([], from: greedy[index]) }
        }
        #expect(Array(resumed.prefix(greedy.count)) == Array(greedy.indices))
        harness.settle()
        for peer in greedy { #expect(try answers(to: DescribeClusterRequest.self, from: peer) == 200) }
    }

    @Test func `a burst of Produce requests is written at once, however long it is`() throws {
        let topic = try harness.addTopic("t")
        let peer = harness.connect()
        harness.holdsSyncs = true
        receive(burst(400, makeProduce(topic, makeBatch([String(repeating: "x", count: 500)]))), from: peer)
        #expect(peer.unread.isEmpty)
        harness.settle()
        #expect(topic.partitions[0]!.logEnd == 400)
    }

    @Test func `a share is had anew each turn`() throws {
        let peer = harness.connect()
        for _ in 0..<50 {
            receive(burst(20, DescribeClusterRequest()), from: peer)
            #expect(peer.connection.wantsRead)
            _ = peer.loop.advance(to: harness.now)
        }
        #expect(try answers(to: DescribeClusterRequest.self, from: peer) == 1000)
    }
}
