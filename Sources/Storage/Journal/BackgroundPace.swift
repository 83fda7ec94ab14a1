package import Vocabulary

/// The token bucket of the work that no commit waits for: replicas that catch up, and consumers' reads from the disk.
///
/// Invariant: the rate is never zero, and rises in every period in which the work uses it and commits are not delayed.
/// The estimated bandwidth only decides how fast, so no earlier slowness of the device can hold it down.
package struct BackgroundPace: Sendable {
    package struct Pause: Equatable, Sendable {
        package let until: Instant
        /// The next step should be no larger.
        package let stepBytes: Int
    }

    /// The work starts with so much for each write latency, and never gets less than an eighth of that.
    private static let startBytes: Double = 32_768
    /// Commits count as delayed beyond 1.5 times their usual time, plus so many write latencies.
    private static let toleratedLatencies: Double = 3
    /// A replica that is held back may not be gaining. The tolerance grows by itself in each such time, up to eight times.
    private static let urgencyMs: Double = 15_000
    /// Above this share of a bandwidth that has delayed commits, the rate only creeps. A volume allows short bursts, so
    /// it shows an excess late.
    private static let safeShare: Double = 0.88
    private static let stepMs: Double = 20
    private static let pauseMaxMs: Int64 = 250
    /// Far below the request timeouts of clients.
    private static let turnWaitMaxMs: Int64 = 3000

    private(set) var bytesPerSecond: Double = 32e6
    /// The work would take more.
    private(set) var isHeldBack: Bool = false
    private(set) var delaysCommits: Bool = false
    /// The commit time without the work.
    private var usualMs: Double?
    private var lastMs: Double = 0
    private var period: (start: Instant?, bytes: Int, isCopying: Bool) = (nil, 0, false)
    private var copyingMs: Double = 0
    private var sinceCutMs: Double = .infinity
    /// The estimated bandwidth when commits were last delayed.
    private var delayingBytes: Double = 0
    private var freeAt: Instant = Instant(nanoseconds: .min)

    mutating func update(_ device: DeviceEstimate, at now: Instant) {
        let elapsedMs: Double = Double(max(1, now - (period.start ?? now))) / 1e6
        let taken: Double = Double(period.bytes) * 1000 / elapsedMs
        let latencyMs: Double = max(0.05, device.latencyMs ?? 1)
        let start: Double = Self.startBytes * 1000 / latencyMs
        let least: Double = max(1e6, start / 8)
        isHeldBack = now < freeAt || 2 * taken > bytesPerSecond
        copyingMs = min(
            max(0, copyingMs + (isHeldBack && period.isCopying ? elapsedMs : -elapsedMs)), 7 * Self.urgencyMs)
        period = (now, 0, false)
        sinceCutMs += elapsedMs

        let marginMs: Double = Self.toleratedLatencies * latencyMs * (1 + copyingMs / Self.urgencyMs)
        // Without commits, the work's own writes show a queue.
        delaysCommits =
            device.commitMs.map { $0 > 1.5 * (usualMs ?? latencyMs) + marginMs } ?? (device.excessMs > 0)
        let queueMs: Double = device.commitMs ?? device.writeMs
        let isDraining: Bool = queueMs < 0.9 * exchange(&lastMs, with: queueMs)
        if let time = device.commitMs, time.isFinite {
            let usual: Double = usualMs ?? latencyMs
            let isAlone: Bool = taken == 0 && !isHeldBack
            // A delay that lasts at the lowest rate has another cause. At any other rate, a high figure may be outdated.
            let goal: Double = isAlone || bytesPerSecond <= least ? time : min(time, latencyMs)
            usualMs = usual + (goal - usual) / (goal == time || time < usual ? 8 : 256)
        }
        let limit: Double = device.limits.bytes
        if delaysCommits {
            delayingBytes = limit
            // The last cut takes a period to show.
            if sinceCutMs >= 150, !isDraining {
                bytesPerSecond = 0.8 * min(bytesPerSecond, max(min(taken, limit), 0.75 * bytesPerSecond))
                sinceCutMs = 0
            }
        } else {
            let spare: Double =
                limit > 1.15 * delayingBytes ? .infinity : Self.safeShare * limit - device.rates.bytes
            let raised: Double = bytesPerSecond + min(bytesPerSecond / 5, max(start / 100, spare / 3))
            bytesPerSecond = max(
                sinceCutMs.isFinite ? 0 : start, min(raised, max(start, 2 * taken, 0.9 * bytesPerSecond)))
        }
        bytesPerSecond = max(least, bytesPerSecond)
        invariant(bytesPerSecond.isFinite, "the background rate is \(bytesPerSecond)")
    }

    /// A replica has copied these bytes.
    mutating func take(_ byteCount: Int, at now: Instant) -> Pause {
        didRead(byteCount, reserved: 0, at: now)
        if byteCount > 0 { period.isCopying = true }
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
        period.bytes += byteCount
        charge(byteCount - reserved, at: now)
    }

    private mutating func charge(_ byteCount: Int, at now: Instant) {
        // The time of the last step counts towards its pause.
        let start: Instant = max(freeAt, now.adding(milliseconds: -Int64(Self.stepMs)))
        freeAt = min(
            Instant(nanoseconds: start.nanoseconds + Int64(Double(byteCount) * 1e9 / bytesPerSecond)),
            now.adding(milliseconds: Self.turnWaitMaxMs))
    }
}
