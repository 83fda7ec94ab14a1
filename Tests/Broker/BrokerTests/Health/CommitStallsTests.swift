import Metadata
import Testing
import Vocabulary

@testable import Partitions
@testable import Replicas

struct CommitStallsTests {
    /// Samples every 100 ms while each log grows by one record per millisecond.
    /// - Parameter positions: for each partition, those of the leader and of brokers 2 and 3 at a time.
    /// - Returns: the first stalled member and the time.
    private func firstStall(floor: Int = 2, _ positions: (Int64) -> [[Int64]]) -> [Int64]? {
        var stalls = CommitStalls()
        for time in stride(from: Int64(0), to: 20_000, by: 100) {
            let samples = positions(time)
            let keys = samples.indices.map { TopicIDPartition(topic: .zero, partition: Int32($0)) }
            for (key, sample) in zip(keys, samples) {
                let members = zip([BrokerID.none, 2, 3], sample).map {
                    ISRPositions.Member(id: $0, position: Offset($1))
                }
                stalls.observe(
                    ISRPositions(epoch: 0, logEnd: Offset(time), floor: floor, members: members), of: key,
                    at: .ms(time))
            }
            let found = keys.flatMap { stalls.stalls(of: $0, at: .ms(time), limitMs: 1000) { _ in false } }
            if let stall = found.first { return [Int64(stall.id.value), time] }
        }
        return nil
    }

    @Test func `a follower that alone stops is found after the limit`() {
        #expect(firstStall { [[$0, $0, min($0, 2000)]] } == [3, 3100])
    }

    @Test func `a follower that lags by seconds but moves is not stalled`() {
        #expect(firstStall { [[$0, $0, $0 / 2]] } == nil)
    }

    @Test func `a follower that serves its partitions in turns is not stalled, unless it skips one`() {
        #expect(firstStall { [[$0, $0, $0 / 3000], [$0, $0, $0 / 2]] } == nil)
        #expect(firstStall { [[$0, $0, 0], [$0, $0, $0 / 2]] } == [3, 5100])
    }

    @Test func `no member is stalled while all are slow`() {
        func step(_ time: Int64) -> Int64 { max(0, time) / 3000 }
        #expect(firstStall { [[step($0), step($0), step($0 - 1500)]] } == nil)
    }

    @Test func `no follower is stalled if too few members would remain`() {
        #expect(firstStall { [[$0, 0, 0]] } == nil)
        #expect(firstStall(floor: 3) { [[$0, $0, 0]] } == nil)
    }

    @Test func `a leader that its followers have overtaken is stalled`() {
        #expect(firstStall { [[0, $0, $0]] } == [-1, 5100])
    }
}
