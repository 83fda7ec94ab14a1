import Ports
import Vocabulary

/// Learns a device's latency, bandwidth and rate of operations from what it completes.
///
/// A volume shows its limits only when it reaches one of them, and its writes then queue. So each limit is the highest
/// rate seen, and falls when writes queue at lower rates, as after a volume has used up its burst credits.
package struct DeviceEstimate: Sendable {
    package struct Rates: Equatable, Sendable {
        package var bytes: Double = 0
        package var operations: Double = 0
    }

    /// A device with a higher latency is treated as a network volume.
    static let slowMs: Double = 0.5
    /// Faster writes are not worth a change, whatever the device could do.
    private static let toleratedMs: Double = 2
    /// Beyond twice the latency. A shorter delay can have other causes than a limit.
    private static let shortDelayMs: Double = 10
    /// Such rounds hide a queue for operations.
    private static let longRoundMs: Double = 50
    private static let safeShare: Double = 0.85
    private static let limitLifeMs: Int64 = 30_000
    private static let proofLifeMs: Int64 = 60_000
    /// The time over which `saturation` is averaged.
    private static let saturationMs: Double = 30_000
    /// A limit rises only to a rate that has lasted so long, since a volume allows short bursts above it.
    private static let sustainedSamples: Int = 3
    private static let peakSamples: Int = 10

    /// Per second, over the last two samples.
    package private(set) var rates: Rates = Rates()
    private(set) var lastRates: Rates = Rates()
    /// The highest `rates.bytes` of the last second.
    private(set) var peakBytes: Double = 0
    package private(set) var limits: Rates = Rates()
    /// Of a write that does not queue. The kernel's figure serves only until the broker has timed one.
    package var latencyMs: Double? { timedLatencyMs ?? countedLatencyMs }
    private var timedLatencyMs: Double?
    private var countedLatencyMs: Double?
    /// The mean of the last sample's commits. See `CommitTimes.meanMs`.
    private(set) var commitMs: Double?
    /// The mean latency of the last sample's writes.
    package private(set) var writeMs: Double = 0
    /// The recent share of time in which writes queued at one of the limits.
    package private(set) var saturation: Double = 0
    /// Writes have queued recently, so that `limits` are more than the highest demand so far.
    package private(set) var knowsLimits: Bool = false
    /// How much of `limits.bytes` to use. The rest absorbs bursts. Writes also queue for operations, and the estimate may
    /// then be far too low, so without a proof this keeps rising until writes take longer than they did.
    private(set) var usableShare: Double = DeviceEstimate.safeShare
    private var safeWriteMs: Double = 0
    /// Until then, a queue while operations were spare leaves no doubt about the bandwidth.
    private var proofExpiry: Instant = Instant(nanoseconds: .min)
    private var last: (counters: DeviceCounters, commits: CommitTimes, time: Instant)?
    private var recent: [Rates] = [Rates()]
    private var queuedSamples: Int = 0
    private var limitExpiry: Instant = Instant(nanoseconds: .min)
    private var operationsExpiry: Instant = Instant(nanoseconds: .min)

    package init() {}

    /// One sample is not enough, because writeback comes in bursts.
    package var isQueueing: Bool { queuedSamples >= 2 }

    package var isShortOfBandwidth: Bool { isQueueing && rates.bytes >= 0.9 * limits.bytes }

    var isShortOfOperations: Bool { isQueueing && rates.operations >= 0.8 * limits.operations }

    /// The length of the queue, beyond a short one.
    var excessMs: Double { max(0, writeMs - 2 * (latencyMs ?? 0) - Self.shortDelayMs) }

    /// True after about 20 s at the limit, and until up to 20 s later.
    package var isSaturated: Bool { saturation >= 0.5 }

    /// Its queue must be kept short.
    package var isSlow: Bool { latencyMs ?? 0 > Self.slowMs }

    /// The bytes that the device could transfer in place of one operation. Large writes leave the limit on operations
    /// unknown, so it is taken to serve at least two at a time.
    package var operationBytes: Double {
        limits.bytes / max(limits.operations, 2000 / (latencyMs ?? 1))
    }

    /// - Parameter roundMs: fsyncs are paced, and come in bursts at this interval. A shorter queue is then no sign of a limit.
    mutating func add(
        _ counters: DeviceCounters, _ commits: CommitTimes = CommitTimes(), at now: Instant,
        roundMs: Double = 0
    ) {
        defer { last = (counters, commits, now) }
        commitMs = commits.meanMs(since: last?.commits ?? CommitTimes())
        if let shortest = commits.shortestMs {
            let isPartlyIdle: Bool =
                last.map { 2 * (commits.totalMs - $0.commits.totalMs) < Double(now - $0.time) / 1e6 } == true
            timedLatencyMs = Self.following(timedLatencyMs, shortest, mayRise: isPartlyIdle)
        }
        let before: DeviceCounters = last?.counters ?? DeviceCounters()
        let (writes, totalMs) = (counters.writes - before.writes, counters.writeMs - before.writeMs)
        // The kernel's times wrap at 32 bits.
        guard writes >= 0, totalMs >= 0, counters.bytes >= before.bytes else { return }
        // They are also rounded down.
        if writes > 0 {
            countedLatencyMs = Self.following(
                countedLatencyMs, Double(totalMs + 1) / Double(writes), mayRise: false)
        }
        guard let elapsedMs = last.map({ Double(now - $0.time) / 1e6 }), elapsedMs > 0 else { return }
        writeMs = Double(totalMs) / Double(max(1, writes))
        let new = Rates(
            bytes: Double(counters.bytes - before.bytes) * 1000 / elapsedMs,
            operations: Double(counters.operations - before.operations) * 1000 / elapsedMs)
        // A large write takes longer even alone.
        let transferMs: Double = 1000 * new.bytes / max(1, new.operations) / max(1, new.bytes, limits.bytes)
        // The queue stays short, because producers limit their requests in flight.
        let isPrompt: Bool = writeMs <= max(1.5 * (latencyMs ?? 0) + transferMs, Self.toleratedMs)
        let isQueued: Bool = !isPrompt && writeMs > roundMs * 0.5
        queuedSamples = isQueued ? queuedSamples + 1 : 0
        if writes > 0, writeMs > countedLatencyMs ?? 0 {
            countedLatencyMs = Self.following(
                countedLatencyMs, writeMs, mayRise: !isQueued && Double(totalMs) < elapsedMs)
        }
        add(new, isProven: now < proofExpiry)
        if isQueueing { lowerLimits(at: now) }
        // Rounds keep the operations below the estimate, so nothing else would correct one that is too low.
        if isQueueing, roundMs > 0, !isShortOfBandwidth {
            operationsExpiry = now.adding(milliseconds: Self.proofLifeMs)
        }
        if now >= operationsExpiry, isPrompt, roundMs > 0, rates.operations > 0.7 * limits.operations {
            limits.operations *= 1.01
        }
        if isQueueing || roundMs > 0 { limitExpiry = now.adding(milliseconds: Self.limitLifeMs) }
        knowsLimits = now < limitExpiry
        usableShare += 0.003
        if !knowsLimits || now < proofExpiry || writeMs > safeWriteMs + 2 * (latencyMs ?? 0) {
            (usableShare, safeWriteMs) = (Self.safeShare, writeMs)
        }
        safeWriteMs = min(safeWriteMs, writeMs)
        let isAtLimit: Bool =
            isShortOfBandwidth || isShortOfOperations && excessMs > 0 || roundMs >= Self.longRoundMs
        saturation += ((isAtLimit ? 1 : 0) - saturation) * min(1, elapsedMs / Self.saturationMs)
    }

    /// The lowest time, except that a volume can become permanently slower. That shows while it is partly idle.
    private static func following(_ old: Double?, _ new: Double, mayRise: Bool) -> Double {
        guard let old, new > old else { return new }
        return mayRise ? old + (min(new, 2 * old) - old) / 32 : old
    }

    private mutating func add(_ new: Rates, isProven: Bool) {
        let old: Rates = exchange(&lastRates, with: new)
        rates = Rates(bytes: (old.bytes + new.bytes) / 2, operations: (old.operations + new.operations) / 2)
        recent = recent.suffix(Self.peakSamples) + [new]
        peakBytes = zip(recent, recent.dropFirst()).map { ($0.bytes + $1.bytes) / 2 }.max() ?? 0
        let sustained: ArraySlice<Rates> = recent.suffix(Self.sustainedSamples)
        limits.bytes = max(limits.bytes, sustained.map(\.bytes).min() ?? 0)
        // Rounds begin after two queued samples, and the limit would then stay hidden.
        let operations: Double? = sustained.suffix(isProven ? Self.sustainedSamples : 2).map(\.operations)
            .min()
        limits.operations = max(limits.operations, operations ?? 0)
    }

    private mutating func lowerLimits(at now: Instant) {
        let (bytes, operations) = (
            rates.bytes / max(1, limits.bytes), rates.operations / max(1, limits.operations)
        )
        if bytes >= 0.8, operations < 0.8 {
            limits.bytes += (rates.bytes - limits.bytes) / 2
            return proofExpiry = now.adding(milliseconds: Self.proofLifeMs)
        }
        // Otherwise a limit is spared only if it is far, and the other one explains the queue.
        let use: Double = max(bytes, operations)
        let factor: Double = 1 - (1 - min(1, use)) / 8
        if bytes >= 0.8 || use < 0.8 { limits.bytes *= factor }
        limits.operations *= factor
    }
}
