import Testing
import Vocabulary

@testable import Partitions

struct StoppingLeaderTests {
    /// Ten records are committed, and five more are acknowledged with acks=1.
    private func leader(isr: [BrokerID]) -> LeaderReplica {
        var leader = LeaderReplica(endOffset: 10, durableOffset: 10, highWatermark: 10, writeCaching: false)
        _ = leader.step(.committed(followers: [2, 3], isr: isr))
        _ = leader.step(.appended(endOffset: 15))
        leader.acknowledgedEnd = 15
        return leader
    }

    private func proposal(of leader: inout LeaderReplica, afterFollowerReaches end: Offset) -> [BrokerID]? {
        let report = FollowerReport(end: end, durable: end, brokerEpoch: 7)
        return leader.step(.reported(by: 2, report, at: Instant(nanoseconds: 1))).proposal?.map(\.broker)
    }

    @Test func `it waits for a follower whose ISR change is pending`() {
        var leader = leader(isr: [])
        #expect(proposal(of: &leader, afterFollowerReaches: 10) == [2])
        #expect(leader.hasSuccessors(running: []) && leader.uncopiedRecords == 5)
        _ = proposal(of: &leader, afterFollowerReaches: 15)
        #expect(leader.uncopiedRecords == 0)
    }

    @Test func `it admits no follower`() {
        var leader = leader(isr: [])
        leader.isStopping = true
        #expect(!leader.hasSuccessors(running: [2]))
        #expect(proposal(of: &leader, afterFollowerReaches: 15) == nil)
        #expect(leader.step(.looked(at: Instant(nanoseconds: 2), lagMaxMs: 30_000)).proposal == nil)
    }
}
