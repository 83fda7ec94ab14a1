import CommitLog
import Messages
import Metadata
import Records
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions
@testable import ProduceFetch

/// Idempotent producers have several batches under way. When one is refused for now, and what it was refused for ends before the next one
/// comes, that one must not get ahead: librdkafka would take the first for written, or send it anew under another epoch.
struct RefusedBatchesTests {
    let harness = LoopHarness()

    private func code(_ topic: Topic, _ sequence: Int32, epoch: Int16 = 0, version: Int16? = nil, from peer: LoopHarness.Peer) throws -> ErrorCode? {
        let request = makeProduce(topic, makeBatch(["\(sequence)"], producerID: 5, epoch: epoch, sequence: sequence))
        let answer = try harness.ask(request, version: version, from: peer)
        return ErrorCode(rawValue: try #require(answer.responses.first?.partitionResponses.first).errorCode)
    }

    private func lead(_ topic: Topic, _ leader: BrokerID, epoch: Int32) {
        let own = harness.broker.config.nodeID
        var state = PartitionState(replicas: [own], directories: [.zero], isr: [own], leader: leader)
        (state.leaderEpoch, state.partitionEpoch) = (LeaderEpoch(epoch), epoch)
        _ = topic.partitions[0]!.become(state, on: own)
    }

    @Test func `a broker that learns late that it leads takes a producer's batches in their order`() throws {
        let topic = try harness.addTopic("orders")
        let peer = harness.connect()
        #expect(try code(topic, 0, from: peer) == ErrorCode.none)
        lead(topic, 9, epoch: 1)
        // It was written, but its answer was lost: so it comes again, with others behind it.
        #expect(try code(topic, 0, from: peer) == .notLeaderOrFollower)
        lead(topic, harness.broker.config.nodeID, epoch: 2)
        #expect(try code(topic, 2, from: peer) == .notEnoughReplicas)
        for sequence: Int32 in 0...2 { #expect(try code(topic, sequence, from: peer) == ErrorCode.none) }
        #expect(topic.partitions[0]!.logEnd == 3)
    }

    @Test func `a batch that is held behind a slow commit does not overtake a rejected one`() throws {
        let (topic, slow) = (try harness.addTopic("orders"), try harness.addTopic("slow"))
        let peer = harness.connect()
        harness.holdsSyncs = true
        harness.send(makeProduce(slow, makeBatch(["a"])), from: peer)
        lead(topic, 9, epoch: 1)
        harness.send(makeProduce(topic, makeBatch(["0"], producerID: 5, epoch: 0, sequence: 0)), from: peer)
        lead(topic, harness.broker.config.nodeID, epoch: 2)
        harness.send(MetadataRequest(), from: peer)
        harness.send(makeProduce(topic, makeBatch(["1"], producerID: 5, epoch: 0, sequence: 1)), from: peer)
        harness.advance(milliseconds: 29_000)
        harness.releaseSyncs()
        #expect(peer.unread.isEmpty)
        #expect(topic.partitions[0]!.logEnd == 0)
    }

    @Test func `a batch between two rejected ones of the same read does not overtake the first`() throws {
        var config = LoopHarness.config()
        config.produce.maxMessageBytes = 200
        let topic = try harness.addTopic("orders", config: config)
        let frames = [300, 1, 300, 1, 300].enumerated().flatMap { index, size in
            let batch = makeBatch([String(repeating: "x", count: size)], producerID: 5, epoch: 0, sequence: Int32(index))
            return LoopHarness.frame(makeProduce(topic, batch), version: 13, correlationID: Int32(index))
        }
        harness.send(frames, from: harness.connect())
        #expect(topic.partitions[0]!.logEnd == 0)
    }

    @Test func `what is next is taken, whatever was refused before`() throws {
        let topic = try harness.addTopic("orders")
        let peer = harness.connect()
        #expect(try code(topic, 0, from: peer) == ErrorCode.none)
        lead(topic, 9, epoch: 1)
        #expect(try code(topic, 0, from: peer) == .notLeaderOrFollower)
        lead(topic, harness.broker.config.nodeID, epoch: 2)
        for sequence: Int32 in [1, 2, 0] { #expect(try code(topic, sequence, from: peer) == ErrorCode.none) }
        #expect(topic.partitions[0]!.logEnd == 3)
    }

    @Test func `each time that it learns late`() throws {
        let topic = try harness.addTopic("orders")
        let peer = harness.connect()
        #expect(try code(topic, 0, from: peer) == ErrorCode.none)
        for round: Int32 in 0..<3 {
            lead(topic, 9, epoch: 2 * round + 1)
            for sequence in 1...5 { #expect(try code(topic, 10 * round + Int32(sequence), from: peer) == .notLeaderOrFollower) }
            lead(topic, harness.broker.config.nodeID, epoch: 2 * round + 2)
            #expect(try code(topic, 10 * round + 6, from: peer) == .notEnoughReplicas)
            for sequence in 1...10 { #expect(try code(topic, 10 * round + Int32(sequence), from: peer) == ErrorCode.none) }
        }
    }

    @Test func `in one burst only what was sent later is behind`() throws {
        let topic = try harness.addTopic("orders")
        let peer = harness.connect()
        #expect(try code(topic, 0, from: peer) == ErrorCode.none)
        var damaged = makeBatch(["2"], producerID: 5, epoch: 0, sequence: 2)
        damaged[damaged.count - 1] ^= 1
        let batches = [makeBatch(["1"], producerID: 5, epoch: 0, sequence: 1), damaged, makeBatch(["3"], producerID: 5, epoch: 0, sequence: 3)]
        let version = ProduceRequest.validVersions.upperBound
        harness.send(
            batches.enumerated().flatMap { LoopHarness.frame(makeProduce(topic, $1), version: version, correlationID: Int32($0)) }, from: peer)
        let codes = try batches.map { _ in try #require(try harness.answer(to: ProduceRequest.self, from: peer)).responses[0].partitionResponses[0].errorCode }
        #expect(codes.map { ErrorCode(rawValue: $0) } == [ErrorCode.none, .corruptMessage, .notEnoughReplicas])
    }

    @Test func `an old answer does not hide what was sent again`() {
        var refused = RefusedBatches()
        let now = harness.now.instant
        func sent(_ sequence: Int32, request: UInt64) -> RefusedBatches.SentBatch {
            let place = RefusedBatches.Place(topic: .name("orders"), partition: 0, producerID: 5, epoch: 0)
            return .init(place: place, sequence: sequence, request: .init(connection: 1, number: request), timeoutMs: 0)
        }
        for (sequence, request) in [(0, 1), (1, 2)] as [(Int32, UInt64)] { refused.sent(sent(sequence, request: request), to: 2, now: now) }
        refused.refused(.requestTimedOut, sent(0, request: 1), now: now)
        let isFirstBehind = refused.isBehind(sent(0, request: 3), goingTo: 2, now: now)
        refused.sent(sent(0, request: 3), to: 2, now: now)
        refused.refused(.requestTimedOut, sent(1, request: 2), now: now)
        // The first one is at broker 2 still, and that does not lead any more.
        let isSecondBehind = refused.isBehind(sent(1, request: 4), goingTo: 3, now: now)
        // If it leads again, those behind lack the second one.
        let isThirdBehind = refused.isBehind(sent(2, request: 5), goingTo: 2, now: now)
        let isBehindOnceMore = refused.isBehind(sent(0, request: 6), goingTo: 2, now: now)
        #expect([isFirstBehind, isSecondBehind, isThirdBehind, isBehindOnceMore] == [false, true, true, false])
    }

    @Test(arguments: [9, 13] as [Int16]) func `the second batch of a new topic does not begin it`(version: Int16) throws {
        let peer = harness.connect()
        let elsewhere = LoopHarness()
        let topic = try elsewhere.addTopic("orders")
        #expect(try code(topic, 0, version: version, from: peer) == (version < 13 ? .unknownTopicOrPartition : .unknownTopicId))
        #expect(try harness.addTopic("orders").id == topic.id)
        #expect(try code(topic, 1, version: version, from: peer) == .notEnoughReplicas)
        #expect(try code(topic, 0, version: version, from: peer) == ErrorCode.none)
        #expect(try code(topic, 1, version: version, from: peer) == ErrorCode.none)
    }

    @Test func `who does not send it again is refused once`() throws {
        let topic = try harness.addTopic("orders")
        let peer = harness.connect()
        lead(topic, 9, epoch: 1)
        #expect(try code(topic, 0, from: peer) == .notLeaderOrFollower)
        #expect(try code(topic, 0, epoch: 1, from: peer) == .notLeaderOrFollower)
        lead(topic, harness.broker.config.nodeID, epoch: 2)
        #expect(try code(topic, 7, from: peer) == .notEnoughReplicas)
        #expect(try code(topic, 7, from: peer) == ErrorCode.none)
        #expect(try code(topic, 0, epoch: 2, from: peer) == ErrorCode.none)
    }
}
