package import Vocabulary

/// Gives work that no commit waits for, such as a replica's backlog, the bandwidth that the device has left.
///
/// The page cache would accept such writes at any rate, and every fsync would then queue behind them.
package struct BackgroundPace: Sendable {
    package struct Pause: Equatable, Sendable {
        package let until: Instant
        /// The next step should be no larger.
        package let stepBytes: Int
    }

    /// Of the bandwidth, for all traffic. The rest absorbs bursts.
    private static let targetShare: Double = 0.88
    /// Below this share, the work grows until writes queue, which makes partitions leave the journal.
    private static let fairShare: Double = 0.38
    /// The work gets this much however busy the device is.
    private static let shareMin: Double = 0.125
    /// A stalled device completes nothing, which looks like spare bandwidth in every period.
    private static let shareMax: Double = 1.25
    /// Work that does not end may not be gaining on the producers. Within `riseMs`, its fair share rises to
    /// `targetShare`, and a replica's minimum to this.
    private static let replicaShare: Double = 0.5
    private static let riseMs: Double = 120_000
    /// Until a slow device has shown its limit, the rate grows from this.
    private static let startBytesPerSecond: Double = 16e6
    /// A long queue is drained within this time.
    private static let drainMs: Double = 300
    private static let stepMs: Double = 20
    private static let pauseMaxMs: Int64 = 250
    /// Far below the request timeouts of clients.
    private static let turnWaitMaxMs: Int64 = 3000
    private static let confirmedMs: Int64 = 60_000

    /// Nil while a fast device has shown no limit.
    private(set) var bytesPerSecond: Double?
    /// The work would take more.
    private(set) var isHeldBack: Bool = false
    private var period: (start: Instant, bytes: Int)?
    private var lastRate: Double = 0
    /// From 0 to 1. It rises while the pace holds the work back, and otherwise falls as slowly.
    private var rise: Double = 0
    private var copiesUntil: Instant = Instant(nanoseconds: .min)
    /// Writes have queued during this work, so the estimated bandwidth is not just the highest demand so far.
    private var confirmedUntil: Instant = Instant(nanoseconds: .min)
    private var freeAt: Instant = Instant(nanoseconds: .min)

    var isRunning: Bool { lastRate > 0 }

    mutating func update(_ device: DeviceEstimate, isProbing: Bool, at now: Instant) {
        let elapsedMs: Double = period.map { Double(max(1, now - $0.start)) / 1e6 } ?? 1
        let rate: Double = Double(period?.bytes ?? 0) * 1000 / elapsedMs
        // Over the same two periods as the device's rates.
        let taken: Double = (exchange(&lastRate, with: rate) + rate) / 2
        period = (now, 0)
        isHeldBack = now < freeAt || 2 * taken > bytesPerSecond ?? .infinity
        rise = min(max(0, rise + (isHeldBack ? elapsedMs : -elapsedMs) / Self.riseMs), 1)
        let limit: Double = device.limits.bytes
        guard device.knowsLimits else {
            // The device sees nothing of small writes to many files until their writeback.
            return bytesPerSecond =
                device.isSlow ? max(Self.startBytesPerSecond, 1.5 * limit, 1.1 * taken) : nil
        }
        let share: Double = isProbing ? BandwidthProbe.gain : Self.targetShare
        var spare: Double = (share - device.excessMs / Self.drainMs) * limit - device.rates.bytes
        if device.isQueueing, taken > device.rates.bytes / 10 {
            confirmedUntil = now.adding(milliseconds: Self.confirmedMs)
        } else if !device.isQueueing, now >= confirmedUntil {
            spare = max(spare, limit / 4)
        } else if !device.isQueueing, taken < risen(from: Self.fairShare, to: Self.targetShare) * limit {
            spare = max(spare, limit / 40)
        }
        let least: Double = risen(
            from: Self.shareMin, to: now < copiesUntil ? Self.replicaShare : Self.shareMin)
        bytesPerSecond = max(1e6, least * limit, min(taken + spare, Self.shareMax * limit))
    }

    private func risen(from low: Double, to high: Double) -> Double { low + rise * (high - low) }

    /// A replica has copied these bytes.
    /// - Returns: nil if it need not wait.
    mutating func take(_ byteCount: Int, at now: Instant) -> Pause? {
        period?.bytes += byteCount
        if byteCount > 0 { copiesUntil = now.adding(milliseconds: 1000) }
        guard let bytesPerSecond else { return nil }
        charge(byteCount, at: now)
        return Pause(
            until: min(freeAt, now.adding(milliseconds: Self.pauseMaxMs)),
            stepBytes: Int(bytesPerSecond * Self.stepMs / 1000))
    }

    /// Gives a read its turn after those that are waiting.
    /// - Returns: when it may begin.
    mutating func reserve(_ byteCount: Int, at now: Instant) -> Instant {
        defer { charge(byteCount, at: now) }
        return max(now, freeAt)
    }

    mutating func didRead(_ byteCount: Int, reserved: Int, at now: Instant) {
        period?.bytes += byteCount
        charge(byteCount - reserved, at: now)
    }

    private mutating func charge(_ byteCount: Int, at now: Instant) {
        guard let bytesPerSecond else { return }
        // The time of the last step counts towards its pause.
        let start: Instant = max(freeAt, now.adding(milliseconds: -Int64(Self.stepMs)))
        freeAt = min(
            Instant(nanoseconds: start.nanoseconds + Int64(Double(byteCount) * 1e9 / bytesPerSecond)),
            now.adding(milliseconds: Self.turnWaitMaxMs))
    }
}
