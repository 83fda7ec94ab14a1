import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

struct LeaderReplicaTests {
    private let now = Instant(nanoseconds: 1_000_000_000)

    /// A leader and brokers 2 and 3, with all of the log's ten records committed.
    private func leader(isr: [BrokerID], writeCaching: Bool = false, inSyncMin: Int = 1) -> LeaderReplica {
        var leader = LeaderReplica(
            endOffset: 10, durableOffset: 10, highWatermark: 10, writeCaching: writeCaching, inSyncMin: inSyncMin)
        #expect(leader.step(.committed(followers: [3, 2], isr: isr)) == [])
        return leader
    }

    private func report(_ end: Offset, durable: Offset? = nil, by id: BrokerID, at time: Int64 = 0) -> LeaderReplica.Event {
        .reported(by: id, FollowerReport(end: end, durable: durable ?? end, brokerEpoch: 7), at: now.adding(milliseconds: time))
    }

    private func proposal(_ ids: BrokerID...) -> LeaderReplica.Effect {
        .proposeISR(ids.map { InSyncReplica(broker: $0, epoch: 7) })
    }

    @Test func `a record is committed when the leader's disk holds it, not when it is appended`() {
        var leader = LeaderReplica(endOffset: 10, durableOffset: 10, highWatermark: 10, writeCaching: false)
        #expect(leader.step(.appended(endOffset: 15)) == [])
        #expect(leader.step(.synced(upTo: 12)) == [.advanceHighWatermark(to: 12)])
        #expect(leader.step(.synced(upTo: 15)) == [.advanceHighWatermark(to: 15)])
    }

    @Test func `records that no producer was told of hold back no replica`() {
        var leader = leader(isr: [], inSyncMin: 2)
        #expect(leader.step(.appended(endOffset: 500)) == [])
        #expect(leader.step(report(10, by: 3)) == [proposal(3)])
    }

    @Test func `below the minimum ISR, a replica joins only with the uncommitted records`() {
        var leader = leader(isr: [], inSyncMin: 2)
        leader.acknowledgedEnd = 500
        #expect(leader.step(.appended(endOffset: 500)) == [])
        #expect(leader.step(report(10, by: 3)) == [])
        #expect(leader.step(report(500, by: 3)) == [proposal(3)])
    }

    @Test func `below the minimum ISR, a slow replica joins after fifteen seconds`() {
        var leader = leader(isr: [], inSyncMin: 2)
        leader.acknowledgedEnd = 500
        #expect(leader.step(.appended(endOffset: 500)) == [])
        #expect(leader.step(report(10, by: 3)) == [])
        for time: Int64 in [5000, 10_000] { #expect(leader.step(report(11, by: 3, at: time)) == []) }
        #expect(leader.step(report(12, by: 3, at: 15_000)) == [proposal(3)])
    }

    @Test func `below the minimum ISR, a replica stays out while it gains, even with pauses`() {
        var leader = leader(isr: [], inSyncMin: 2)
        leader.acknowledgedEnd = 500
        #expect(leader.step(.appended(endOffset: 500)) == [])
        for step: Int64 in 0..<12 { #expect(leader.step(report(Offset(10 + step / 3 * 100), by: 3, at: 5000 * step)) == []) }
        #expect(leader.step(report(311, by: 3, at: 60_000)) == [proposal(3)])
    }

    @Test func `with write caching a record is committed when it is appended`() {
        var leader = LeaderReplica(endOffset: 10, durableOffset: 0, highWatermark: 0, writeCaching: true)
        #expect(leader.step(.appended(endOffset: 15)) == [.advanceHighWatermark(to: 15)])
        #expect(leader.step(.synced(upTo: 12)) == [])
    }

    @Test func `a caching leader waits for the fsync of a follower that does not cache`() {
        var leader = leader(isr: [2], writeCaching: true)
        #expect(leader.step(.appended(endOffset: 20)) == [])
        let flagged = FollowerReport.encode(durable: 15, awaitsFsync: true)
        #expect(leader.step(report(20, durable: flagged, by: 2)) == [.advanceHighWatermark(to: 15)])
        #expect(leader.step(report(20, durable: 15, by: 2)) == [.advanceHighWatermark(to: 20)])
    }

    @Test func `switching write caching on commits what waited for the disk`() {
        var leader = LeaderReplica(endOffset: 10, durableOffset: 4, highWatermark: 4, writeCaching: false)
        #expect(leader.step(.configured(writeCaching: true, inSyncMin: 1)) == [.advanceHighWatermark(to: 10)])
        #expect(leader.step(.configured(writeCaching: false, inSyncMin: 1)) == [])
        #expect(leader.highWatermark == 10)
    }

    @Test func `a record is committed when the disks of all that are in sync hold it`() {
        var leader = leader(isr: [2, 3])
        #expect(leader.step(.appended(endOffset: 20)) == [])
        #expect(leader.step(report(20, durable: 10, by: 2)) == [])
        #expect(leader.step(report(20, by: 3)) == [])
        #expect(leader.step(report(20, durable: 15, by: 2)) == [])
        #expect(leader.step(.synced(upTo: 20)) == [.advanceHighWatermark(to: 15)])
        #expect(leader.step(report(20, by: 2)) == [.advanceHighWatermark(to: 20)])
    }

    @Test func `one that has everything and nothing to report comes back by a look`() {
        var leader = leader(isr: [2, 3])
        #expect(leader.step(report(10, by: 2)) == [])
        #expect(leader.step(report(10, by: 3)) == [])
        // Its disk was full for a while.
        #expect(leader.step(.committed(followers: [2, 3], isr: [2])) == [])
        #expect(leader.isUnsettled)
        #expect(leader.step(.looked(at: now, lagMaxMs: 1000)) == [proposal(2, 3)])
        #expect(leader.step(.refused(at: now)) == [])
        #expect(leader.step(.looked(at: now.adding(milliseconds: 100), lagMaxMs: 1000)) == [])
        #expect(leader.step(.looked(at: now.adding(milliseconds: 300), lagMaxMs: 1000)) == [proposal(2, 3)])
        #expect(leader.step(.committed(followers: [2, 3], isr: [2, 3])) == [])
        #expect(!leader.isUnsettled)
    }

    @Test func `a joining follower already holds the high watermark back`() {
        var leader = leader(isr: [2], writeCaching: true)
        #expect(leader.step(report(10, by: 2)) == [])
        #expect(leader.step(report(9, by: 3)) == [])
        #expect(leader.step(report(10, by: 3)) == [proposal(2, 3)])
        #expect(leader.step(.appended(endOffset: 20)) == [])
        #expect(leader.step(report(20, by: 2)) == [])
        #expect(leader.step(report(15, by: 3)) == [.advanceHighWatermark(to: 15)])
    }

    @Test func `who may have been granted holds it back until it is refused`() {
        var leader = leader(isr: [2])
        #expect(leader.step(report(10, by: 2)) == [])
        #expect(leader.step(report(10, by: 3)) == [proposal(2, 3)])
        _ = leader.step(.appended(endOffset: 20))
        _ = leader.step(.synced(upTo: 20))
        _ = leader.step(report(20, by: 2))
        #expect(leader.highWatermark == 10)
        #expect(leader.step(.refused(at: now)) == [.advanceHighWatermark(to: 20)])
    }

    @Test func `after a refusal the controller is asked again, and not at once`() {
        var leader = leader(isr: [2])
        #expect(leader.step(report(10, by: 3)) == [proposal(2, 3)] || leader.isJoining(3))
        _ = leader.step(.refused(at: now))
        #expect(leader.step(report(10, by: 3, at: 100)) == [])
        #expect(leader.isJoining(3))
        #expect(leader.step(report(10, by: 3, at: 300)) != [])
    }

    @Test func `a follower that stays behind leaves, one that keeps up under load does not`() {
        var leader = leader(isr: [2, 3])
        _ = leader.step(report(10, by: 2))
        _ = leader.step(report(10, by: 3))
        var end: Offset = 10
        for second in 0..<40 as Range<Int64> {
            end = end + 10
            _ = leader.step(.appended(endOffset: end))
            // It is never at the log's end, and never far from it.
            _ = leader.step(report(Offset(end.value - 5), by: 2, at: second * 1000))
            let effects = leader.step(.looked(at: now.adding(milliseconds: second * 1000 + 500), lagMaxMs: 30_000))
            #expect(effects == (second == 30 ? [proposal(2)] : []), "second \(second)")
        }
    }

    @Test func `an idle partition's followers do not lag, whatever the time`() {
        var leader = leader(isr: [2])
        _ = leader.step(report(10, by: 2))
        #expect(leader.step(.looked(at: now.adding(milliseconds: 100_000), lagMaxMs: 30_000)) == [])
        _ = leader.step(.appended(endOffset: 11))
        #expect(leader.step(.looked(at: now.adding(milliseconds: 100_001), lagMaxMs: 30_000)) == [])
    }

    @Test func `with too few in sync nothing is committed`() {
        var leader = leader(isr: [], inSyncMin: 2)
        _ = leader.step(.appended(endOffset: 11))
        #expect(leader.step(.synced(upTo: 11)) == [])
        _ = leader.step(report(11, by: 2))
        #expect(leader.step(.committed(followers: [2, 3], isr: [2])) == [.advanceHighWatermark(to: 11)])
    }

    @Test func `a log that begins later takes the high watermark along`() {
        var leader = LeaderReplica(endOffset: 10, durableOffset: 3, highWatermark: 3, writeCaching: false)
        #expect(leader.step(.startMoved(to: 5)) == [.advanceHighWatermark(to: 5)])
        #expect(leader.step(.startMoved(to: 4)) == [])
    }

    @Test func `a log end that goes back stops the broker`() async {
        await #expect(processExitsWith: .failure) {
            var leader = LeaderReplica(endOffset: 10, durableOffset: 10, highWatermark: 10, writeCaching: false)
            _ = leader.step(.appended(endOffset: 9))
        }
    }
}
