import Messages
import Metadata
import Records
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

struct DelayedDeleteRecordsTests {
    private let harness: BrokerHarness
    private let partition: Partition

    /// Offset 0 is committed; offset 1 is acknowledged and waits for its fsync.
    init() throws {
        harness = try BrokerHarness()
        try harness.createTopic("t")
        let topic = try #require(harness.broker.topology.current().topic(named: "t"))
        partition = try #require(topic.partition(0))
        _ = try harness.produce(1, to: "t")
        harness.holdsPartitionSyncs = true
        _ = try harness.ask(makeProduce(topic, makeBatch(["a"]), acks: 1))
    }

    private func result() throws -> DeleteRecordsResponse.DeleteRecordsPartitionResult? {
        try harness.answer(to: DeleteRecordsRequest.self)?.topics[0].partitions[0]
    }

    @Test(arguments: [2, -1] as [Int64])
    func `an acknowledged record is deleted`(offset: Int64) throws {
        harness.send(makeDeleteRecords("t", before: offset))
        #expect(try result() == nil)
        harness.releaseSyncs()
        let deleted = try #require(try result())
        #expect(deleted.errorCode == 0 && deleted.lowWatermark == 2)
    }

    @Test func `committed and out-of-range offsets do not wait`() throws {
        for offset in [3, -2] as [Int64] {
            harness.send(makeDeleteRecords("t", before: offset))
            #expect(try result()?.errorCode == ErrorCode.offsetOutOfRange.rawValue)
        }
        harness.send(makeDeleteRecords("t", before: 1))
        #expect(try result()?.lowWatermark == 1)
    }

    @Test func `a stalled disk times out and nothing is deleted`() throws {
        harness.send(makeDeleteRecords("t", before: -1))
        for _ in 0..<3 { harness.advance(milliseconds: 1000) }
        #expect(try result()?.errorCode == ErrorCode.requestTimedOut.rawValue)
        #expect(try partition.bounds(currentEpoch: .unknown).startOffset == 0)
    }

    @Test(arguments: [ErrorCode.notLeaderOrFollower, .kafkaStorageError])
    func `a partition that moves away or fails ends the wait`(code: ErrorCode) throws {
        harness.send(makeDeleteRecords("t", before: 2))
        _ = partition.takeOffline("gone", code)
        harness.settle()
        #expect(try result()?.errorCode == code.rawValue)
    }
}
