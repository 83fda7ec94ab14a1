import Testing
import Vocabulary

@testable import Partitions
@testable import Replication

struct FollowerProgressTests {
    private func time(_ milliseconds: Int64) -> Instant { Instant(nanoseconds: milliseconds * 1_000_000) }

    private func leader() -> LeaderReplica {
        var leader = LeaderReplica(
            endOffset: 10, durableOffset: 10, highWatermark: 10, writeCaching: false, startOffset: 2)
        _ = leader.step(.committed(followers: [2, 3], isr: [2]))
        return leader
    }

    @Test func `removals wait for every assigned replica`() {
        var leader = leader()
        #expect(leader.replicatedOffset(removed: 0) == 0)
        #expect(leader.replicatedOffset(removed: 0) { $1 != nil } == 10)
        _ = leader.step(.reported(by: 3, FollowerReport(end: 7, durable: 6), at: time(0)))
        #expect(leader.replicatedOffset(removed: 6) == 6)
        #expect(leader.replicatedOffset(removed: 8) == 0, "a removal would restart its copy")
        _ = leader.step(.committed(followers: [2], isr: [2]))
        #expect(leader.replicatedOffset(removed: 8) == 10)
    }

    @Test func `a follower that still has deleted records stays out of the ISR`() {
        var leader = leader()
        #expect(
            leader.step(.reported(by: 3, FollowerReport(end: 10, durable: 10, start: 0), at: time(0))) == []
        )
        #expect(
            leader.step(.reported(by: 3, FollowerReport(end: 10, durable: 10, start: 2), at: time(0)))
                .proposal != nil)
    }

    @Test func `below the minimum ISR a deletion waits for the eligible leaders`() {
        var leader = leader()
        _ = leader.step(.reported(by: 2, FollowerReport(end: 10, durable: 10, start: 2), at: time(0)))
        #expect(leader.haveAllDeleted(below: 2))
        _ = leader.step(.configured(writeCaching: false, inSyncMin: 3))
        #expect(!leader.haveAllDeleted(below: 2))
    }

    @Test func `a stall is logged after five seconds and then once a minute`() {
        var stalls = ReplicationStalls()
        #expect((0...70).compactMap { stalls.failed(.leader(1), at: time($0 * 1000)) } == [5000, 65_000])
        stalls.clear(.leader(1))
        #expect((71...80).compactMap { stalls.failed(.leader(1), at: time($0 * 1000)) } == [5000])
    }

    @Test func `many stalls do not flood the log`() {
        var stalls = ReplicationStalls()
        let counts = [0, 5000].map { now in
            (0..<100).count { stalls.failed(.leader(BrokerID($0)), at: time(now)) != nil }
        }
        #expect(counts == [0, 20])
    }
}
