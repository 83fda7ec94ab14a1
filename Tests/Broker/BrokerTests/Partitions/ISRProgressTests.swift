import Testing
import Vocabulary

@testable import Partitions

struct ISRProgressTests {
    private var leader = LeaderReplica(endOffset: 0, durableOffset: 0, highWatermark: 0, writeCaching: true)
    private var end: Offset = 0
    private var now = Instant(nanoseconds: 0)

    init() { _ = leader.step(.committed(followers: [2, 3], isr: [])) }

    private mutating func proposal(after event: LeaderReplica.Event) -> [BrokerID]? {
        if let members = leader.step(event).proposal { return members.map(\.broker) }
        return nil
    }

    /// A record arrives during each round trip of follower 2, so every report is one record behind.
    private mutating func roundTrip(ms: Int64 = 100, isActive: Bool = true) -> [BrokerID]? {
        let report = FollowerReport(end: end, durable: end, isBrokerActive: isActive)
        (end, now) = (end + 1, now.adding(milliseconds: ms))
        _ = leader.step(.appended(endOffset: end))
        return proposal(after: .reported(by: 2, report, at: now))
    }

    @Test mutating func `a follower that keeps pace joins the ISR under continuous load`() {
        for _ in 0..<20 {
            guard let members = roundTrip() else { continue }
            #expect(members == [2])
            #expect(leader.highWatermark == end + -1, "it has every committed record")
            return
        }
        Issue.record("The follower was never proposed.")
    }

    @Test(arguments: [(100, false), (2000, true)])
    mutating func `a slow or stopping follower does not delay commits`(ms: Int64, isActive: Bool) {
        for _ in 0..<20 {
            let members = roundTrip(ms: ms, isActive: isActive)
            #expect(members == nil && leader.highWatermark == end)
        }
    }

    @Test mutating func `commits resume if the awaited follower disappears`() {
        for _ in 0..<11 { _ = roundTrip() }
        _ = leader.step(.appended(endOffset: end + 1))
        #expect(leader.highWatermark == end && leader.isUnsettled)
        #expect(leader.waits(for: 2) && !leader.waits(for: 3))
        let effects = leader.step(.looked(at: now.adding(milliseconds: 1000), lagMaxMs: 30_000))
        #expect(effects == [.advanceHighWatermark(to: end + 1)])
    }

    @Test(arguments: [false, true])
    mutating func `an ineligible follower does not keep a stalled one in the ISR`(isFetching: Bool) {
        _ = leader.step(.committed(followers: [2, 3], isr: [3]))
        _ = leader.step(.appended(endOffset: 1))
        for _ in 0..<20 {
            now = now.adding(milliseconds: 1000)
            let fetch = LeaderReplica.Event.reported(by: 2, FollowerReport(end: 1, durable: 1), at: now)
            for event in (isFetching ? [fetch] : []) + [.looked(at: now, lagMaxMs: 3000)] {
                guard let members = proposal(after: event) else { continue }
                if members.isEmpty { return }
                #expect(members.contains(2))
                _ = leader.step(.refused(at: now))
            }
        }
        Issue.record("Every proposal included the ineligible follower.")
    }
}
