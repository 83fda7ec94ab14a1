import BrokerRuntime
import Vocabulary

/// Estimates the true time from this node's wall clock and its peers'. All values are offsets from the local
/// monotonic clock, in milliseconds.
struct ClockComparison {
    /// The median of these outvotes one response that waited in a busy loop.
    private static let samplesMax: Int = 3
    private static let memoryMs: Int64 = 10_000

    private let toleranceMs: Int64
    private let holdMs: Int64
    private let trustMs: Int64
    private var peers: [BrokerID: (offsets: [Int64], votes: Int, history: ClockHistory?, at: Instant)] = [:]
    /// The last offset that was accepted, and whether another node agreed with it.
    private var accepted: (offset: Int64, isAgreed: Bool)?
    private var jump: (to: Int64, at: Instant)?
    private var dispute: ClosedRange<Int64>?
    private var history: ClockHistory?
    private var isStarting: Bool = true
    private var unreportedJumpMs: Int64?

    /// - Parameter history: as the node's last run has stored it.
    init(toleranceMs: Int64, holdMs: Int64, trustMs: Int64, history: ClockHistory? = nil) {
        self.toleranceMs = toleranceMs
        self.holdMs = holdMs
        self.trustMs = max(trustMs, toleranceMs)
        self.history = history
    }

    /// The size of the last jump that has entered the history since the last call.
    mutating func takeJumpMs() -> Int64? { unreportedJumpMs.take() }

    /// Nil until the first comparison, because the stored history does not know how long the node was down.
    func runningHistory(at now: Instant) -> ClockHistory? { isStarting ? nil : history?.continued(to: now) }

    /// A peer read `time` from its wall clock between `sentAt` and `now`.
    /// - Parameter isAgreed: other nodes agree with the peer, so it outvotes this one.
    /// - Parameter history: the peer's `runningHistory`.
    mutating func add(
        _ time: Timestamp, of peer: BrokerID, isAgreed: Bool = false, history: ClockHistory? = nil,
        sentAt: Instant, at now: Instant
    ) {
        guard (now.adding(milliseconds: -toleranceMs)...now).contains(sentAt),
            time.milliseconds.magnitude < 1 << 55
        else { return }
        let offset = ClusterClock.offset(of: time, at: now) + now.milliseconds(since: sentAt) / 2
        let votes = isAgreed ? 2 : 1
        let earlier =
            peers[peer].flatMap { $0.votes == votes ? $0.offsets.suffix(Self.samplesMax - 1) : nil } ?? []
        peers[peer] = (earlier + [offset], votes, history, now)
    }

    /// - Parameter expectsPeers: there are other voters to compare with, although they may be silent now.
    mutating func estimate(local: Int64, expectsPeers: Bool, at now: Instant) -> ClusterClock.Estimate {
        var estimate: ClusterClock.Estimate = compare(local: local, expectsPeers: expectsPeers, at: now)
        if estimate.basis == .pending { return estimate }
        estimate.history = history
        if isStarting, dispute != nil { return estimate }
        let isAlone: Bool = estimate.basis == .unconfirmed && dispute == nil
        let offset: Int64 = isAlone ? local : estimate.plausible.upperBound
        let time = Timestamp(milliseconds: offset + now.nanoseconds / 1_000_000)
        // Peers confirm how long this node was down. They cannot confirm a later jump, because they then share it.
        let forwardMs: Int64 = exchange(&isStarting, with: false) && !isAlone ? .max : trustMs
        var followed: ClockHistory = history ?? ClockHistory(reading: time, at: now)
        if let jumpMs = followed.follow(time, at: now, trusting: -trustMs...forwardMs) {
            unreportedJumpMs = jumpMs
        }
        history = mostCautious(followed, reading: time, at: now)
        estimate.history = history
        return estimate
    }

    /// Only a node that was running can tell a jump from elapsed time, so a peer's history replaces this node's if
    /// less time has passed by it. The peer need not have seen the jump to `time` yet.
    private mutating func mostCautious(_ own: ClockHistory, reading time: Timestamp, at now: Instant)
        -> ClockHistory
    {
        func slowestTime(_ history: ClockHistory) -> Int64 {
            history.deletionTime(for: .min, at: time).milliseconds
        }
        // Skew and delay between nodes that agree must not add up to jumps as a history is passed around.
        let marginMs: Int64 = max(trustMs, 4 * toleranceMs)
        var chosen: ClockHistory = own
        for peer in peers.keys.sorted() {
            guard var other = peers[peer]?.history else { continue }
            _ = other.follow(time, at: now, trusting: -marginMs...marginMs)
            if slowestTime(chosen) - slowestTime(other) > marginMs { chosen = other }
        }
        if chosen != own { unreportedJumpMs = slowestTime(own) - slowestTime(chosen) }
        return chosen
    }

    private mutating func compare(local: Int64, expectsPeers: Bool, at now: Instant) -> ClusterClock.Estimate
    {
        peers = peers.filter { now.milliseconds(since: $0.value.at) < Self.memoryMs }
        let clocks =
            [local]
            + peers.values.flatMap { repeatElement(Self.median($0.offsets), count: $0.votes) }.sorted()
        if clocks.count > 1 {
            let agreed = agreement(among: clocks)
            if let agreed { accepted = (agreed, true) }
            (jump, dispute) = (nil, agreed == nil ? clocks.min()!...clocks.max()! : nil)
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

    /// A jump may be an error or its correction. Both times stay plausible for as long as the jump is large, up to
    /// `clock.jump.hold.ms`.
    private mutating func estimateAlone(local: Int64, at now: Instant) -> ClusterClock.Estimate {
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
