import BrokerRuntime
import Vocabulary

/// Estimates the true time from this node's wall clock and its peers'. All values are offsets from the local
/// monotonic clock, in milliseconds.
struct ClockComparison {
    /// The median of these outvotes one response that waited in a busy loop.
    private static let samplesMax: Int = 3
    private static let memoryMs: Int64 = 10_000
    /// A running broker's stored time can be one interval old, so only a longer gap is an outage.
    private static let outageMinMs: Int64 = 2 * LastRunTime.intervalMs

    private let toleranceMs: Int64
    private let holdMs: Int64
    private var peers: [BrokerID: (offsets: [Int64], votes: Int, at: Instant)] = [:]
    /// The last offset that was accepted, and whether another node agreed with it.
    private var accepted: (offset: Int64, isAgreed: Bool)?
    private var jump: (to: Int64, at: Instant)?
    private var dispute: ClosedRange<Int64>?
    /// Until the first estimate that no peer confirms.
    private var lastRun: Int64?
    private var outage: (offset: Int64, until: Instant)?

    /// - Parameter lastRun: the time at which this node last ran alone, as if that were now.
    init(toleranceMs: Int64, holdMs: Int64, lastRun: Int64? = nil) {
        (self.toleranceMs, self.holdMs, self.lastRun) = (toleranceMs, holdMs, lastRun)
    }

    static func startHoldMs(of jumpHoldMs: Int64) -> Int64 { jumpHoldMs / 4 }

    /// A peer read `time` from its wall clock between `sentAt` and `now`.
    /// - Parameter isAgreed: other nodes agree with the peer, so it outvotes this one.
    mutating func add(
        _ time: Timestamp, of peer: BrokerID, isAgreed: Bool = false, sentAt: Instant, at now: Instant
    ) {
        guard (now.adding(milliseconds: -toleranceMs)...now).contains(sentAt),
            time.milliseconds.magnitude < 1 << 55
        else { return }
        let offset = ClusterClock.offset(of: time, at: now) + now.milliseconds(since: sentAt) / 2
        let votes = isAgreed ? 2 : 1
        let earlier =
            peers[peer].flatMap { $0.votes == votes ? $0.offsets.suffix(Self.samplesMax - 1) : nil } ?? []
        peers[peer] = (earlier + [offset], votes, now)
    }

    /// - Parameter expectsPeers: there are other voters to compare with, although they may be silent now.
    mutating func estimate(local: Int64, expectsPeers: Bool, at now: Instant) -> ClusterClock.Estimate {
        peers = peers.filter { now.milliseconds(since: $0.value.at) < Self.memoryMs }
        let clocks =
            [local]
            + peers.values.flatMap { repeatElement(Self.median($0.offsets), count: $0.votes) }.sorted()
        if clocks.count > 1 {
            let agreed = agreement(among: clocks)
            if let agreed { accepted = (agreed, true) }
            (jump, dispute) = (nil, agreed == nil ? clocks.min()!...clocks.max()! : nil)
            (lastRun, outage) = (nil, nil)
        } else if !expectsPeers {
            return estimateAlone(local: local, at: now)
        }
        if let dispute { return .init(local: local, plausible: dispute, basis: .unconfirmed) }
        guard let accepted else { return .init(local: local, plausible: local...local, basis: .pending) }
        guard accepted.isAgreed else { return estimateAlone(local: local, at: now) }
        let offset = isNear(local, accepted.offset) ? local : accepted.offset
        return .init(local: local, plausible: offset...offset, basis: .agreed)
    }

    /// The majority's time. Without a majority, that of a clock that has not jumped since there was one.
    /// - Parameter clocks: the local one first.
    private func agreement(among clocks: [Int64]) -> Int64? {
        if let found = clocks.first(where: { clock in 2 * clocks.count { isNear($0, clock) } > clocks.count })
        {
            return found
        }
        guard let accepted, accepted.isAgreed else { return nil }
        return clocks.first { isNear($0, accepted.offset) }
    }

    /// A start long after the last run is far more likely an outage than a wrong clock. So it holds back only deletions,
    /// and only for as long as a time service may need after a boot.
    private mutating func estimateAlone(local: Int64, at now: Instant) -> ClusterClock.Estimate {
        if let before = lastRun.take(), local - before > Self.outageMinMs {
            outage = (before, now.adding(milliseconds: Self.startHoldMs(of: holdMs)))
        }
        var estimate: ClusterClock.Estimate = followJumps(local: local, at: now)
        if let outage, now < outage.until { estimate.withoutOutage = outage.offset }
        return estimate
    }

    /// A jump may be an error or its correction. Both times stay plausible for as long as the jump is large, up to
    /// `clock.jump.hold.ms`.
    private mutating func followJumps(local: Int64, at now: Instant) -> ClusterClock.Estimate {
        if let before = accepted?.offset, !isNear(local, before) {
            let since = jump.flatMap { isNear($0.to, local) ? $0.at : nil } ?? now
            jump = (local, since)
            if now.milliseconds(since: since) < min(holdMs, abs(local - before)) {
                return .init(
                    local: local, plausible: min(local, before)...max(local, before), basis: .unconfirmed)
            }
        }
        (accepted, jump, dispute) = ((local, false), nil, nil)
        return .init(local: local, plausible: local...local, basis: .unconfirmed)
    }

    private func isNear(_ a: Int64, _ b: Int64) -> Bool { abs(a - b) <= toleranceMs }

    private static func median(_ values: [Int64]) -> Int64 { values.sorted()[values.count / 2] }
}
