import Testing
import Vocabulary

@testable import Partitions

/// A leader with followers 2 and 3, whose proposals are granted at once.
private final class Leader {
    private(set) var replica: LeaderReplica
    private(set) var isr: [BrokerID] = [2, 3]
    private(set) var now: Int64 = 0
    private var end: Offset = 0

    init(inSyncMin: Int = 1) {
        replica = LeaderReplica(
            endOffset: 0, durableOffset: 0, highWatermark: 0, writeCaching: true, inSyncMin: inSyncMin)
        commit(isr)
        write(fetchedBy: [2, 3])
    }

    func commit(_ members: [BrokerID]) {
        isr = members
        step(.committed(followers: [2, 3], isr: members))
    }

    func step(_ event: LeaderReplica.Event) {
        if let members = replica.step(event).proposal { commit(members.map(\.broker)) }
    }

    /// One record in 100 ms.
    func write(fetchedBy ids: [BrokerID], stalled: [BrokerID] = []) {
        (end, now) = (end + 1, now + 100)
        step(.appended(endOffset: end))
        for id in ids { step(.reported(by: id, FollowerReport(end: end, durable: end), at: .ms(now))) }
        step(.checked(at: .ms(now), stalled: stalled))
    }

    /// How long broker 3 keeps up before it rejoins, up to a minute.
    func rejoinMs() -> Int64 {
        let start = now
        while !isr.contains(3), now < start + 60_000 { write(fetchedBy: [2, 3]) }
        return now - start
    }
}

struct EarlyRemovalTests {
    @Test func `a stalled follower leaves, and each relapse doubles its probation`() {
        let leader = Leader()
        for expected: Int64 in [2100, 4100, 8100] {
            leader.write(fetchedBy: [2], stalled: [3])
            #expect(leader.isr == [2])
            #expect(leader.rejoinMs() == expected)
        }
    }

    @Test func `a probation keeps an idle partition under watch, and ends by time alone`() {
        let leader = Leader()
        leader.write(fetchedBy: [2], stalled: [3])
        #expect(leader.replica.isUnsettled)
        leader.step(.reported(by: 3, FollowerReport(end: 2, durable: 2), at: .ms(12_000)))
        leader.step(.looked(at: .ms(15_000), lagMaxMs: 30_000))
        #expect(leader.isr == [2, 3])
    }

    @Test func `a recovering follower replaces one that stalls`() {
        let leader = Leader()
        leader.step(.excluded([3]))
        leader.commit([2])
        for _ in 0..<12 { leader.write(fetchedBy: [3], stalled: [2]) }
        #expect(leader.isr == [3])
    }

    @Test func `early removal keeps a majority and min.insync.replicas`() {
        let (majority, strict) = (Leader(), Leader(inSyncMin: 3))
        majority.write(fetchedBy: [], stalled: [2, 3])
        strict.write(fetchedBy: [2], stalled: [3])
        #expect(majority.isr == [2, 3] && strict.isr == [2, 3])
        #expect(majority.replica.highWatermark == 1 && strict.replica.highWatermark == 1)
    }

    @Test func `an old report does not readmit a follower while the high watermark stands still`() {
        let leader = Leader(inSyncMin: 2)
        leader.write(fetchedBy: [])
        for time: Int64 in [1000, 31_000, 36_000] { leader.step(.looked(at: .ms(time), lagMaxMs: 30_000)) }
        #expect(leader.isr == [])
        leader.write(fetchedBy: [3])
        #expect(leader.isr == [3])
    }

    @Test func `a demoted follower rejoins only an ISR that is too small`() {
        let leader = Leader()
        leader.step(.excluded([3]))
        leader.commit([2])
        #expect(leader.rejoinMs() == 60_000)
        leader.commit([])
        leader.write(fetchedBy: [3])
        #expect(leader.isr.contains(3))
    }
}
