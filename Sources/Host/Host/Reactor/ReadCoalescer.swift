import Vocabulary

/// Decides whether to read one connection's pipelined requests together, instead of each as it arrives.
///
/// A producer at its in-flight limit answers each group of acknowledgements with as many new requests, a few
/// microseconds apart. Read one by one, each costs its own disk flush and replication round. Waiting for the whole
/// window saves those, but leaves the disk idle meanwhile. Which is faster depends on the disk, the network and the
/// client, so both are measured, in alternating periods. A client that sends at its own pace gains nothing, and
/// keeps its latency.
struct ReadCoalescer {
    /// What has been read since `start`.
    private struct Period {
        let start: Instant
        var bytes: Int = 0
        var requests: Int = 0
        var reads: Int = 0
        /// The most requests without a response, and the reads that came within one of that.
        var depth: Int = 0
        var fullReads: Int = 0
        var smallestRequest: Int = .max
        var timeouts: Int = 0

        var isSaturated: Bool { depth >= 4 && 2 * fullReads >= reads }
        /// An idempotent producer may have five requests in flight. This one's records queue in the client anyway.
        var isAtClientLimit: Bool { depth == 5 && 4 * fullReads >= 3 * reads }
    }

    static let requestBytesMin: Int = 4 << 10
    /// Beyond this, a disk write's time goes to its bytes rather than its flush.
    static let targetBytesMax: Int = 96 << 10
    private static let periodNanoseconds: Int64 = 20_000_000
    private static let periodRequests: Int = 40
    private static let timeoutsMax: Int = 3
    /// One period in so many measures the slower way again.
    private static let probeInterval: Int = 12

    /// The bytes to wait for. 0 reads whatever has arrived.
    private(set) var targetBytes: Int = 0
    /// How long to wait for them: three times what they took to arrive while each request was read at once.
    private(set) var timeoutMs: Int64 = 0
    private var period: Period?
    private var lastRead: Instant = Instant(nanoseconds: 0)
    /// Moving averages, in bytes per nanosecond.
    private var plainRate: Double?
    private var coalescedRate: Double?
    private var periodCount: Int = 0
    /// The gain that justifies waiting. Below 1 if latency does not suffer, because waiting saves CPU time.
    private var requiredGain: Double = 1

    /// - Parameter outstanding: the requests without a response, including these.
    mutating func didRead(bytes: Int, requests: Int, outstanding: Int, now: Instant) {
        defer { lastRead = now }
        guard var current = period, now - lastRead < 5 * Self.periodNanoseconds else {
            (period, targetBytes) = (Period(start: now), 0)
            return
        }
        if requests == 0 { return }
        current.bytes += bytes
        current.requests += requests
        current.reads += 1
        current.depth = max(current.depth, outstanding)
        if outstanding >= current.depth - 1 { current.fullReads += 1 }
        if bytes / requests >= Self.requestBytesMin {
            current.smallestRequest = min(current.smallestRequest, bytes / requests)
        }
        let isLong = now - current.start >= Self.periodNanoseconds && current.requests >= Self.periodRequests
        guard isLong || current.timeouts >= Self.timeoutsMax else { return period = current }
        period = Period(start: now)
        end(current, rate: Double(current.bytes) / Double(max(1, now - current.start)))
    }

    /// The target has not arrived in time.
    mutating func timedOut() { period?.timeouts += 1 }

    private mutating func end(_ ended: Period, rate: Double) {
        if targetBytes > 0 {
            coalescedRate = Self.average(coalescedRate, rate)
            if ended.timeouts >= Self.timeoutsMax || !coalescesNext() { targetBytes = 0 }
            return
        }
        let count = min(ended.depth, Self.targetBytesMax / ended.smallestRequest)
        guard ended.isSaturated, count >= 2 else { return }
        plainRate = Self.average(plainRate, rate)
        requiredGain = ended.isAtClientLimit ? 0.9 : 1.03
        guard coalescesNext() else { return }
        // Slightly less, because requests differ by a few bytes.
        targetBytes = count * ended.smallestRequest - ended.smallestRequest / 16
        timeoutMs = min(20, max(2, Int64(3 * Double(targetBytes) / rate / 1e6)))
    }

    private mutating func coalescesNext() -> Bool {
        periodCount += 1
        guard let plainRate, let coalescedRate else { return true }
        return (coalescedRate > requiredGain * plainRate) != periodCount.isMultiple(of: Self.probeInterval)
    }

    private static func average(_ old: Double?, _ sample: Double) -> Double {
        // A stall of the disk or the client says nothing about either way.
        old.map { $0 + (max(sample, 0.8 * $0) - $0) / 3 } ?? sample
    }
}
