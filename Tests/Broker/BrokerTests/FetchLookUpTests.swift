import CommitLog
import Messages
import Metadata
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

/// Look-ups in files that are not in memory, while the session that wants them changes.
struct FetchLookUpTests {
    @Test func `what was looked up for one partition is never given for another`() throws {
        let harness = LoopHarness()
        let topic = try harness.addTopic("t", partitions: 3, config: LoopHarness.config(writeCaching: true))
        let producer = harness.connect()
        for partition in 0..<2 {
            // More than are remembered, so that the first ones have to be looked up.
            for _ in 0..<300 {
                var request = makeProduce(topic, makeBatch(["of-\(partition)"]))
                request.topicData[0].partitionData[0].index = Int32(partition)
                _ = try harness.ask(request, from: producer)
            }
        }
        func fetch(_ partition: Int32, epoch: Int32, session: Int32 = 0) -> FetchRequest {
            // Not where the log begins: everyone knows that place.
            var request = makeFetch(topic, from: epoch == 0 ? 0 : partition == 2 ? 0 : 45)
            request.topics[0].partitions[0].partition = partition
            (request.sessionId, request.sessionEpoch) = (session, epoch)
            return request
        }
        let clients = (0..<3).map { _ in harness.connect() }
        let session = try harness.ask(fetch(0, epoch: 0), from: clients[0]).sessionId
        #expect(session != 0)

        harness.disk.setColdReads(percent: 100)
        harness.holdsWork = true
        harness.send(fetch(0, epoch: 1, session: session), from: clients[0])
        // Others who know the session take the partition out of it, and put another in its place.
        var forget = FetchRequest.ForgottenTopic()
        (forget.topicId, forget.partitions) = (topic.id, [0])
        var second = fetch(2, epoch: 2, session: session)
        second.forgottenTopicsData = [forget]
        harness.send(second, from: clients[1])
        harness.send(fetch(1, epoch: 3, session: session), from: clients[2])
        #expect(harness.heldWork.count == 2)
        harness.releaseWork()

        for client in clients {
            while let answer = try harness.answer(to: FetchRequest.self, from: client) {
                for part in answer.responses.flatMap(\.partitions) {
                    for value in try values(part.records) { #expect(value.hasSuffix("of-\(part.partitionIndex)")) }
                }
            }
        }
    }

    /// Each partition begins with 600 KB, followed by more batches than its log remembers.
    private func backlog(_ harness: LoopHarness, partitions: Int32) throws -> FetchRequest {
        var config = LoopHarness.config(writeCaching: true)
        config.log.segmentBytes = 16 << 20
        config.throttledLeaders = .all
        let topic = try harness.addTopic("t", partitions: Int(partitions), config: config)
        let (producer, large) = (harness.connect(), makeBatch([String(repeating: "x", count: 600_000)]))
        for partition in 0..<partitions {
            for batch in [large] + Array(repeating: makeBatch(["small"]), count: 260) {
                var request = makeProduce(topic, batch)
                request.topicData[0].partitionData[0].index = partition
                _ = try harness.ask(request, from: producer)
            }
        }
        var request = makeFetch(topic, from: 0)
        request.topics[0].partitions = (0..<partitions).map { makeFetch(topic, $0, from: 0).topics[0].partitions[0] }
        return request
    }

    private func served(_ response: FetchResponse?) -> [Int32] {
        response?.responses.flatMap(\.partitions).filter { $0.records?.count ?? 0 > 600_000 }.map(\.partitionIndex) ?? []
    }

    @Test func `a cached backlog is verified over several turns, without the pool`() throws {
        let harness = LoopHarness()
        let (request, client) = (try backlog(harness, partitions: 3), harness.connect())
        harness.holdsWork = true
        let before = harness.dataLoopMailCount
        #expect(served(try harness.ask(request, from: client)) == [0, 1, 2])
        #expect(harness.dataLoopMailCount - before == 2)
    }

    @Test func `the loop stops at its first cache miss, and does not repeat the pool's reads`() throws {
        let harness = LoopHarness()
        let (request, client) = (try backlog(harness, partitions: 3), harness.connect())
        harness.disk.setColdReads(percent: 100)
        harness.holdsWork = true
        harness.disk.resetCounts()
        harness.send(request, from: client)
        #expect(harness.disk.count(.read) == 1)

        harness.disk.setColdReads(percent: 0)
        harness.disk.resetCounts()
        harness.releaseWork()
        // For each partition, the pool reads a header and three chunks. The loop reads that header again.
        #expect(harness.disk.count(.read) == 3 * 5)
        #expect(served(try harness.answer(to: FetchRequest.self, from: client)) == [0, 1, 2])
    }

    @Test(arguments: [false, true])
    func `a follower's throttle is charged only for what it is sent after a look-up`(isBalancerMove: Bool) throws {
        let harness = LoopHarness()
        let (leader, follower, throttles) = (harness.broker.config.nodeID, BrokerID(7), harness.broker.throttles)
        var request = try backlog(harness, partitions: 2)
        (request.replicaState.replicaId, request.maxWaitMs) = (follower.value, 0)
        // The log remembers the position of the second offset, but not of the first.
        request.topics[0].partitions[0].fetchOffset = 2
        request.topics[0].partitions[1].fetchOffset = 255
        let topic = try #require(harness.broker.topology.current().topic(id: request.topics[0].topicId))
        let partitions = topic.partitions.compactMap { $0 }
        var state = PartitionState(replicas: [leader, follower], directories: [.zero, .zero], isr: [leader], leader: leader)
        (state.leaderEpoch, state.partitionEpoch) = (0, 5)
        for partition in partitions { _ = partition.become(state, on: leader) }
        let rate = isBalancerMove ? ByteRate() : throttles.leader
        rate.limit(to: 10_000)
        if isBalancerMove { throttles.moves.replace(with: [follower: [partitions[0].id: rate, partitions[1].id: rate]]) }

        harness.disk.setColdReads(percent: 100)
        harness.holdsWork = true
        let client = harness.connect()
        harness.send(request, from: client)
        #expect(harness.heldWork.count == 1)
        #expect(rate.nextFree(after: harness.now.instant) == nil)
        harness.releaseWork()
        let response = try #require(try harness.answer(to: FetchRequest.self, from: client))
        let sizes = response.responses.flatMap(\.partitions).compactMap(\.records?.count).filter { $0 > 0 }
        #expect(sizes.count == (isBalancerMove ? 1 : 2))
        let delayMs = Int64(sizes.reduce(0, +) / 10)
        #expect(rate.nextFree(after: harness.now.instant) == harness.now.instant.adding(milliseconds: delayMs))
    }

    @Test func `a look-up does not take the turn of an earlier partition`() throws {
        let harness = LoopHarness()
        var request = try backlog(harness, partitions: 2)
        request.maxBytes = 1 << 20
        #expect(served(try harness.ask(request, from: harness.connect())) == [0])
    }
}
