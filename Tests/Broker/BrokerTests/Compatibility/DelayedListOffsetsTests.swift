import Messages
import Metadata
import Records
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import ProduceFetch
@testable import Requests

/// The producer and the reader are on different loops.
struct DelayedListOffsetsTests {
    private let harness = LoopHarness(loops: 2)
    private let topic: Topic
    private let reader: LoopHarness.Peer

    init() throws {
        topic = try harness.addTopic("t", partitions: 2)
        reader = harness.connect(loop: 1)
        harness.holdsSyncs = true
        try produce()
    }

    private func produce(to index: Int32 = 0) throws {
        let request = makeProduce(topic, makeBatch(["a"]), partition: index, acks: 1)
        let response = try harness.ask(request, from: harness.connect())
        #expect(response.responses[0].partitionResponses[0].errorCode == 0)
    }

    private func completeOneSync() {
        let outcome = SyncOutcome(owner: harness.heldSyncs.removeFirst().owner, error: nil)
        harness.loops[0].deliver(SyncsDone([outcome]), now: harness.now)
        harness.settle()
    }

    private func offsets(_ peer: LoopHarness.Peer? = nil) throws -> [Int64]? {
        try harness.answer(to: ListOffsetsRequest.self, from: peer ?? reader)?.topics.flatMap(\.partitions)
            .map(\.offset)
    }

    private func assign(leader: BrokerID, isr: [BrokerID]) throws -> UInt64 {
        var state = PartitionState(replicas: [1, 2], directories: [.zero, .zero], isr: isr, leader: leader)
        (state.leaderEpoch, state.partitionEpoch) = (leader == 1 ? 0 : 1, 1)
        return try #require(topic.partitions[0]?.become(state, on: 1))
    }

    @Test(arguments: [-1, -3, 0] as [Int64], [0, 1] as [Int8])
    func `an acknowledged record is found`(timestamp: Int64, isolation: Int8) throws {
        var request = makeListOffsets("t", at: timestamp)
        request.isolationLevel = isolation
        harness.send(request, from: reader)
        #expect(try offsets() == nil)
        harness.releaseSyncs()
        #expect(try offsets() == [timestamp == -1 ? 1 : 0])
        harness.advance(milliseconds: 10_000)
        #expect(try offsets() == nil)
    }

    @Test func `the earliest offset and other partitions do not wait`() throws {
        for request in [makeListOffsets("t", at: -2), makeListOffsets("t", [1])] {
            harness.send(request, from: reader)
            #expect(try offsets() == [0])
        }
    }

    @Test func `later appends delay only later requests`() throws {
        let later = harness.connect(loop: 1)
        harness.send(makeListOffsets("t"), from: reader)
        try produce()
        harness.send(makeListOffsets("t"), from: later)
        completeOneSync()
        #expect(try offsets() == [1])
        #expect(try offsets(later) == nil)
        try produce()
        completeOneSync()
        #expect(try offsets(later) == [2])
    }

    @Test func `a request waits for all its partitions, repeated ones included`() throws {
        try produce(to: 1)
        var request = makeListOffsets("t", [0, 1])
        request.topics += request.topics
        harness.send(request, from: reader)
        completeOneSync()
        #expect(try offsets() == nil)
        completeOneSync()
        #expect(try offsets() == [1, 1, 1, 1])
    }

    @Test(arguments: [(0, 3000), (100, 100), (60_000, 3000)] as [(Int32, Int64)])
    func `a stalled disk yields the old high watermark`(timeoutMs: Int32, waitMs: Int64) throws {
        var request = makeListOffsets("t")
        request.timeoutMs = timeoutMs
        harness.send(request, from: reader)
        harness.advance(milliseconds: waitMs - 10)
        #expect(try offsets() == nil)
        harness.advance(milliseconds: 20)
        #expect(try offsets() == [0])
        harness.releaseSyncs()
        #expect(try offsets() == nil)
    }

    @Test(arguments: [ErrorCode.notLeaderOrFollower, .kafkaStorageError])
    func `a leader change or a disk failure ends the wait`(code: ErrorCode) throws {
        let partition = try #require(topic.partition(0))
        harness.send(makeListOffsets("t"), from: reader)
        let loops =
            code == .kafkaStorageError
            ? partition.takeOffline("failed").wake : try assign(leader: 2, isr: [2])
        #expect(loops == LoopID(1).bit)
        harness.loops[1].deliver(LogProgress.advanced([partition]), now: harness.now)
        let response = try harness.answer(to: ListOffsetsRequest.self, from: reader)
        #expect(response?.topics[0].partitions[0].errorCode == code.rawValue)
    }

    @Test(arguments: [true, false])
    func `only a leader that is alone in the ISR waits`(isAlone: Bool) throws {
        _ = try assign(leader: 1, isr: isAlone ? [1] : [1, 2])
        harness.send(makeListOffsets("t"), from: reader)
        #expect(try offsets() == (isAlone ? nil : [0]))
        #expect(PendingFsync(of: topic.partitions[0]!, inSyncMin: 2) == nil)
    }

    @Test func `closing the connection drops the wait and its timer`() {
        harness.send(makeListOffsets("t"), from: reader)
        #expect(!reader.loop.observer(FsyncWaits.self).isEmpty)
        reader.loop.closed(reader.connection)
        #expect(reader.loop.observer(FsyncWaits.self).isEmpty)
        #expect(reader.loop.loop.timers.nextWake == nil)
    }

    @Test func `a forwarded request waits at the leader`() throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        let client = cluster.connect(to: 1)
        cluster.harnesses[0].holdsSyncs = true
        _ = try cluster.ask(makeProduce(topic, makeBatch(["a"]), acks: 1), to: 1, from: client)
        cluster.send(makeListOffsets("t"), to: 1, from: client)
        cluster.advance(milliseconds: 2900)
        cluster.harnesses[0].releaseSyncs()
        cluster.settle()
        let response = try cluster.answer(to: ListOffsetsRequest.self, by: 1, from: client)
        #expect(response?.topics[0].partitions[0].offset == 1)
    }
}
