import Messages
import Records
import Testing
import Vocabulary

@testable import Client

struct ShareOutcomeTests {
    private func batch(of count: Int) -> [UInt8] {
        var builder = BatchBuilder()
        for _ in 0..<count { builder.append(timestamp: 0, key: nil, value: [1, 2, 3]) }
        return builder.finish()
    }

    private func deliveredOffsets(_ records: [UInt8], acquired: [(first: Int64, last: Int64)]) throws
        -> [Int64]
    {
        var (response, topic) = (ShareFetchResponse(), ShareFetchResponse.ShareFetchableTopicResponse())
        var part = ShareFetchResponse.PartitionData()
        part.records = records
        part.acquiredRecords = acquired.map {
            var range = ShareFetchResponse.AcquiredRecords()
            (range.firstOffset, range.lastOffset) = $0
            return range
        }
        topic.partitions = [part]
        response.responses = [topic]
        var offsets: [Int64] = []
        for delivery in ShareOutcome(response, view: ClusterView()).deliveries {
            try delivery.forEachRecord { record, _, _ in offsets.append(record.offset.value) }
        }
        return offsets
    }

    /// Kafka ends a response at its size limit.
    @Test func aPartialBatchAfterTheAcquiredOnesIsIgnored() throws {
        let records = batch(of: 3) + batch(of: 3).dropLast(5)
        #expect(try deliveredOffsets(records, acquired: [(0, 0), (2, 2)]) == [0, 2])
    }

    @Test func impossibleRangesAreIgnored() throws {
        let ranges: [(Int64, Int64)] = [(0, -1), (-1, 0), (0, .max), (1, 1)]
        #expect(try deliveredOffsets(batch(of: 3), acquired: ranges) == [1])
    }
}
