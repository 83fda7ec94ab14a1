import Vocabulary

/// Decides how many Fetch requests a follower has in flight to one leader.
///
/// On a short link two are enough: one waits for records, and one reports progress. On a longer link, requests are
/// spread over the round trip while records flow, so that the leader always has one to respond to. Their number grows
/// until responses begin to queue, which happens at the link's bandwidth.
struct FetchPipeline {
    static let depthRange: ClosedRange<Int> = 2...20
    private static let distantFromMs: Int64 = 4
    private static let requestsPerRoundTrip: Int64 = 16
    private static let intervalMaxMs: Int64 = 16
    private static let reportIntervalMs: Int64 = 25
    private static let latencyMaxMs: Int64 = 500
    private static let periodMs: Int64 = 2000
    /// The latency of a smaller response is not due to its transfer.
    private static let largeBytes: Int = 64 << 10

    private(set) var depth: Int = FetchPipeline.depthRange.lowerBound
    /// An upper bound, because a request may have waited for records. Paced requests wait little, and correct it.
    private var roundTripMs: Int64?
    private var period: (end: Instant, latencyMinMs: Int64, hasLarge: Bool)?
    private var sentAt: Instant = Instant(nanoseconds: 0)
    private var reducedAt: Instant = Instant(nanoseconds: .min)
    private var activeUntil: Instant = Instant(nanoseconds: 0)

    func isPacing(at now: Instant) -> Bool { roundTripMs ?? 0 >= Self.distantFromMs && now < activeUntil }

    /// - Returns: when to send the next request even if there is nothing to report, or nil.
    func nextRequestAt(inFlight: Int, now: Instant) -> Instant? {
        guard let roundTripMs, isPacing(at: now), inFlight < depth else { return nil }
        return sentAt.adding(
            milliseconds: min(Self.intervalMaxMs, roundTripMs / Self.requestsPerRoundTrip + 1))
    }

    /// While a burst drains from a slow link, the leader must still hear of the follower's progress.
    func isReportDue(inFlight: Int, now: Instant) -> Bool {
        inFlight >= Self.depthRange.lowerBound && roundTripMs ?? 0 >= Self.distantFromMs
            && now >= sentAt.adding(milliseconds: Self.reportIntervalMs)
    }

    mutating func sent(at now: Instant) { sentAt = now }

    mutating func received(recordBytes: Int, requestedAt: Instant, now: Instant) {
        let (latencyMs, isLarge) = (now.milliseconds(since: requestedAt), recordBytes >= Self.largeBytes)
        let roundTripMs = estimateRoundTrip(latencyMs, isLarge: isLarge, now: now)
        let targetMs = min(2 * roundTripMs + 10, Self.latencyMaxMs)
        // Requests from before a reduction say nothing about the new depth.
        if requestedAt > reducedAt, latencyMs <= targetMs, isPacing(at: now) {
            depth = min(depth + 1, Self.depthRange.upperBound)
        } else if requestedAt > reducedAt, latencyMs > targetMs, isLarge {
            depth = max(
                min(depth * 3 / 4, depth * Int(targetMs) / Int(latencyMs)), Self.depthRange.lowerBound)
            reducedAt = now
        }
        if recordBytes > 0 {
            activeUntil = now.adding(milliseconds: 100 + min(2 * roundTripMs, Self.latencyMaxMs))
        }
    }

    /// The estimate rises only after a period without queueing, or a full pipeline would raise its own target.
    private mutating func estimateRoundTrip(_ latencyMs: Int64, isLarge: Bool, now: Instant) -> Int64 {
        if let ended = period, ended.end <= now {
            if !ended.hasLarge { roundTripMs = ended.latencyMinMs }
            period = nil
        }
        let current = period ?? (now.adding(milliseconds: Self.periodMs), latencyMs, false)
        period = (current.end, min(current.latencyMinMs, latencyMs), current.hasLarge || isLarge)
        let estimate = min(roundTripMs ?? .max, latencyMs)
        roundTripMs = estimate
        return estimate
    }
}
