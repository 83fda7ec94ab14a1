import Messages
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import Requests

/// A fetch costs what moved, not what its session holds.
struct FetchCostTests {
    let harness = LoopHarness()

    @Test func `a session of ten thousand idle partitions and a busy one costs what the busy one costs`() throws {
        let count = 10_000
        let idle = try harness.addTopic("idle", partitions: count)
        let busy = try harness.addTopic("busy")
        let consumer = harness.connect()
        let producer = harness.connect()
        var request = makeFetch(idle, from: 0, maxWaitMs: 0)
        request.topics[0].partitions = (0..<count).map { index in
            var partition = request.topics[0].partitions[0]
            partition.partition = Int32(index)
            return partition
        }
        request.topics += makeFetch(busy, from: 0).topics
        request.sessionEpoch = 0
        var next = FetchRequest()
        next.sessionId = try harness.ask(request, from: consumer).sessionId
        #expect(next.sessionId != 0)
        let before = harness.loops[0].loop.counters.fetchLooks
        let rounds = 50
        for round in 0..<rounds {
            next.sessionEpoch = Int32(round + 1)
            next.maxWaitMs = 500
            next.minBytes = 1
            next.topics = makeFetch(busy, from: Int64(round)).topics
            harness.send(next, from: consumer)
            #expect(try harness.answer(to: FetchRequest.self, from: consumer) == nil)
            _ = try harness.ask(makeProduce(busy, makeBatch(["x"])), from: producer)
            let answer = try #require(try harness.answer(to: FetchRequest.self, from: consumer))
            #expect(answer.responses.map(\.topicId) == [busy.id])
        }
        #expect(harness.loops[0].loop.counters.fetchLooks - before <= UInt64(3 * rounds))
    }

    @Test func `a partition that nobody knows does not end the long poll of the others`() throws {
        let topic = try harness.addTopic("t")
        let consumer = harness.connect()
        var request = makeFetch(topic, from: 0, maxWaitMs: 500, minBytes: 1)
        request.topics[0].partitions.append(request.topics[0].partitions[0])
        request.topics[0].partitions[1].partition = 7
        harness.send(request, from: consumer)
        #expect(try harness.answer(to: FetchRequest.self, from: consumer) == nil)
        harness.advance(milliseconds: 600)
        let answer = try #require(try harness.answer(to: FetchRequest.self, from: consumer))
        #expect(answer.responses[0].partitions.map(\.errorCode) == [0, ErrorCode.unknownTopicOrPartition.rawValue])
        // With nothing else to wait for, it is told at once.
        request.topics[0].partitions.removeFirst()
        harness.send(request, from: consumer)
        #expect(try harness.answer(to: FetchRequest.self, from: consumer) != nil)
    }
}
