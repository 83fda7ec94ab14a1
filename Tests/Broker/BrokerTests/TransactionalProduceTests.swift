import BrokerCore
import Messages
import Metadata
import Records
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerRuntime
@testable import Partitions
@testable import TransactionAPIs

/// Batches that wait for their transaction's coordinator, which is on the same broker here.
struct TransactionalProduceTests {
    private let harness = LoopHarness()
    private let orders: Topic
    private let peer: LoopHarness.Peer

    init() throws {
        orders = try harness.addTopic("orders", partitions: 3)
        harness.makeKnown([try harness.addTopic(TopicName.transactionState), orders])
        peer = harness.connect()
        loadCoordinator()
    }

    /// With producer ids.
    private func loadCoordinator() {
        harness.broker.topology.update { _ in }
        harness.loops[0].deliver(ProducerIDBlock(ids: 5000..<6000), now: harness.now)
        harness.advance(milliseconds: 1)
    }

    private func begin() throws -> InitProducerIdResponse {
        var request = InitProducerIdRequest()
        (request.transactionalId, request.transactionTimeoutMs) = ("payments", 60_000)
        let answer = try harness.ask(request, version: 5, from: peer)
        #expect(answer.errorCode == 0)
        return answer
    }

    private func request(_ producer: InitProducerIdResponse, _ partitions: [(index: Int32, sequence: Int32)]) -> ProduceRequest {
        var request = ProduceRequest()
        (request.acks, request.timeoutMs, request.transactionalId) = (-1, 30_000, "payments")
        var topic = ProduceRequest.TopicProduceData()
        topic.topicId = orders.id
        topic.partitionData = partitions.map { index, sequence in
            var builder = BatchBuilder()
            (builder.producerID, builder.producerEpoch, builder.baseSequence) = (producer.producerId, producer.producerEpoch, sequence)
            builder.isTransactional = true
            builder.append(timestamp: 0, key: nil, value: [1])
            var data = ProduceRequest.PartitionProduceData()
            (data.index, data.records) = (index, builder.finish())
            return data
        }
        request.topicData = [topic]
        return request
    }

    private func codes(_ answer: ProduceResponse?) throws -> [Int16] { try #require(answer).responses[0].partitionResponses.map(\.errorCode) }

    @Test func `a request waits for a partition that has the transaction, then for one that gets it`() throws {
        let producer = try begin()
        #expect(try codes(harness.ask(request(producer, [(0, 0)]), from: peer)) == [0])
        harness.holdsSyncs = true
        harness.send(request(producer, [(0, 1), (1, 0)]), from: peer)
        #expect(try harness.answer(to: ProduceRequest.self, from: peer) == nil)
        harness.releaseSyncs()
        #expect(try codes(harness.answer(to: ProduceRequest.self, from: peer)) == [0, 0])
        harness.advance(milliseconds: 40_000)
        #expect(try codes(harness.ask(request(producer, [(2, 0), (1, 1)]), from: peer)) == [0, 0])
    }

    @Test func `a request that names a partition twice is answered once`() throws {
        var stranger = InitProducerIdResponse()
        (stranger.producerId, stranger.producerEpoch) = (77, 0)
        #expect(try codes(harness.ask(request(stranger, [(0, 0), (0, 1)]), from: peer)) == [ErrorCode.invalidProducerIdMapping.rawValue, ErrorCode.invalidProducerIdMapping.rawValue])
        let producer = try begin()
        #expect(try codes(harness.ask(request(producer, [(0, 0), (0, 1)]), from: peer)) == [0, 0])
    }

    @Test func `what was sent behind a batch that is refused for now does not come before it`() throws {
        let producer = try begin()
        // The coordinator's partition is led elsewhere for a moment.
        let topic = try #require(harness.broker.topology.current().topic(named: TopicName.transactionState))
        var away = PartitionState(replicas: [9], directories: [.zero], isr: [9], leader: .none)
        (away.leaderEpoch, away.partitionEpoch) = (1, 1)
        _ = topic.partitions[0]!.become(away, on: harness.broker.config.nodeID)
        harness.send(request(producer, [(0, 0)]), from: peer)
        // It may be back in a moment: so long the batch waits.
        harness.advance(milliseconds: 900)
        #expect(try harness.answer(to: ProduceRequest.self, from: peer) == nil)
        for _ in 0..<4 { harness.advance(milliseconds: 40) }
        #expect(try codes(harness.answer(to: ProduceRequest.self, from: peer)) == [ErrorCode.notEnoughReplicas.rawValue])
        let own = harness.broker.config.nodeID
        var back = PartitionState(replicas: [own], directories: [.zero], isr: [own], leader: own)
        (back.leaderEpoch, back.partitionEpoch) = (2, 2)
        _ = topic.partitions[0]!.become(back, on: own)
        loadCoordinator()
        #expect(try codes(harness.ask(request(producer, [(0, 1)]), from: peer)) == [ErrorCode.notEnoughReplicas.rawValue])
        #expect(try codes(harness.ask(request(producer, [(0, 0)]), from: peer)) == [0])
        #expect(try codes(harness.ask(request(producer, [(0, 1)]), from: peer)) == [0])
    }

    @Test func `a marker of an epoch that nobody coordinates in fences nobody`() throws {
        let producer = try begin()
        #expect(try codes(harness.ask(request(producer, [(0, 0)]), from: peer)) == [0])
        func mark(epoch: Int32) throws -> Int16 {
            var topic = WriteTxnMarkersRequest.WritableTxnMarkerTopic()
            (topic.name, topic.partitionIndexes) = (orders.name, [0])
            var marker = WriteTxnMarkersRequest.WritableTxnMarker()
            (marker.producerId, marker.producerEpoch, marker.coordinatorEpoch, marker.topics) = (producer.producerId, producer.producerEpoch, epoch, [topic])
            var request = WriteTxnMarkersRequest()
            request.markers = [marker]
            return try harness.ask(request, from: peer).markers[0].topics[0].partitions[0].errorCode
        }
        #expect(try mark(epoch: .max) == ErrorCode.notCoordinator.rawValue)
        #expect(try mark(epoch: 0) == 0)
    }
}
