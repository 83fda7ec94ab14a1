import Messages
import Records
import Testing
import Vocabulary
import Wire

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions

/// Kafka finishes a connection's request before it begins the next.
struct RequestOrderTests {
    let harness = LoopHarness()

    private func listLatest(_ topic: Topic) -> ListOffsetsRequest {
        var partition = ListOffsetsRequest.ListOffsetsPartition()
        partition.timestamp = -1
        var wanted = ListOffsetsRequest.ListOffsetsTopic()
        (wanted.name, wanted.partitions) = (topic.name, [partition])
        var request = ListOffsetsRequest()
        request.topics = [wanted]
        return request
    }

    private func frame<Request: RequestMessage>(_ request: Request, _ id: Int32) -> [UInt8] {
        LoopHarness.frame(request, version: Request.validVersions.upperBound, correlationID: id)
    }

    @Test func `a look-up behind a write sees what was written`() throws {
        let topic = try harness.addTopic("t")
        let peer = harness.connect()
        harness.holdsSyncs = true
        harness.send(frame(makeProduce(topic, makeBatch(["a"])), 1) + frame(listLatest(topic), 2), from: peer)
        #expect(try harness.answer(to: ProduceRequest.self, from: peer) == nil)
        harness.releaseSyncs()
        #expect(try harness.answer(to: ProduceRequest.self, from: peer)?.responses.count == 1)
        let found = try #require(try harness.answer(to: ListOffsetsRequest.self, from: peer))
        #expect(found.topics[0].partitions[0].offset == 1)
    }

    @Test func `what waits behind a long poll is not taken up, nor read on`() throws {
        let topic = try harness.addTopic("t")
        let peer = harness.connect()
        let fetch = frame(makeFetch(topic, from: 0, maxWaitMs: 500), 1)
        harness.send(fetch, from: peer)
        #expect(peer.connection.wantsRead, "so that its end is noticed")
        // Anything else would end its wait.
        harness.send(fetch, from: peer)
        let metadata = frame(MetadataRequest(), 2)
        for _ in 0..<100 { harness.send(metadata, from: peer) }
        #expect(!peer.connection.wantsRead)
        #expect(peer.unread.count == fetch.count + 100 * metadata.count)
        #expect(peer.connection.output.byteCount == 0)
        harness.advance(milliseconds: 600)
        #expect(peer.unread.isEmpty)
        for _ in 0..<2 { #expect(try harness.answer(to: FetchRequest.self, from: peer) != nil) }
        for _ in 0..<100 { #expect(try harness.answer(to: MetadataRequest.self, from: peer) != nil) }
    }

    @Test func `Produce requests in a row overlap`() throws {
        let topic = try harness.addTopic("t")
        let peer = harness.connect()
        harness.holdsSyncs = true
        for id in 1...3 { harness.send(frame(makeProduce(topic, makeBatch(["x"])), Int32(id)), from: peer) }
        #expect(topic.partitions[0]!.logEnd == 3)
        harness.releaseSyncs()
        for offset in 0..<3 {
            let answer = try #require(try harness.answer(to: ProduceRequest.self, from: peer))
            #expect(answer.responses[0].partitionResponses[0].baseOffset == offset)
        }
    }

    @Test func `behind a refused write without an answer nothing takes effect`() throws {
        let topic = try harness.addTopic("t")
        let peer = harness.connect()
        let bad = frame(makeProduce(topic, Array(makeBatch(["x"]).dropLast()), acks: 0), 1)
        let good = frame(makeProduce(topic, makeBatch(["y"]), acks: 0), 2)
        harness.send(good + bad + good + frame(makeProduce(topic, makeBatch(["z"])), 3), from: peer)
        #expect(peer.connection.isClosing)
        #expect(topic.partitions[0]!.logEnd == 1, "what came before it")
        #expect(peer.connection.output.isEmpty)
    }

    @Test func `a batch that is long to look at keeps its place among the others`() throws {
        var config = LoopHarness.config()
        config.produce.compression = .codec(.lz4, level: Codec.lz4.defaultLevel)
        let topic = try harness.addTopic("packed", config: config)
        let plain = try harness.addTopic("plain")
        let peer = harness.connect()
        harness.holdsWork = true
        harness.send(frame(makeProduce(plain, makeBatch(["a"])), 1), from: peer)
        harness.send(frame(makeProduce(topic, makeBatch(["b"])), 2), from: peer)
        harness.send(frame(makeProduce(plain, makeBatch(["c"])), 3), from: peer)
        #expect(plain.partitions[0]!.logEnd == 1 && topic.partitions[0]!.logEnd == 0)
        harness.releaseWork()
        #expect(plain.partitions[0]!.logEnd == 2 && topic.partitions[0]!.logEnd == 1)
        for _ in 0..<3 {
            let answer = try #require(try harness.answer(to: ProduceRequest.self, from: peer))
            #expect(answer.responses[0].partitionResponses[0].errorCode == 0)
        }
    }

    @Test func `the work of a client that has left is dropped`() throws {
        var config = LoopHarness.config()
        config.produce.compression = .codec(.lz4, level: Codec.lz4.defaultLevel)
        let topic = try harness.addTopic("packed", config: config)
        let peer = harness.connect()
        harness.holdsWork = true
        harness.send(frame(makeProduce(topic, makeBatch(["b"])), 1), from: peer)
        peer.loop.closed(peer.connection)
        #expect(harness.heldWork.allSatisfy { !$0.isWanted })
        harness.releaseWork()
        #expect(topic.partitions[0]!.logEnd == 0)
    }
}
