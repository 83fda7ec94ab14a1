import BrokerRuntime
import Vocabulary

/// Reports one data loop's traffic to the broker's history.
struct TrafficRecorder {
    /// A loop that is busy reports four times a second. After a longer pause, the traffic is recent.
    private static let durationMaxMs: Int64 = 400

    private var latency: LatencyHistogram = LatencyHistogram()
    private var reported: (producedBytes: UInt64, producedRecords: UInt64) = (0, 0)
    private var phases: ProducePhases = ProducePhases()
    /// Of the requests whose duration is not known yet.
    private var pendingPhases: ProducePhases = ProducePhases()
    private var fetchedBytes: Int64 = 0
    private var reportedAt: Instant

    init(now: Instant) { reportedAt = now }

    mutating func recordWaits(_ waits: ProducePhases) { pendingPhases.add(waits) }

    mutating func recordProduce(nanoseconds: Int64) {
        latency.record(nanoseconds: nanoseconds)
        pendingPhases.queue = nanoseconds &- pendingPhases.fsync &- pendingPhases.replication
        phases.add(exchange(&pendingPhases, with: ProducePhases()))
    }

    mutating func recordFetch(bytes: Int) { fetchedBytes += Int64(bytes) }

    mutating func report(_ counters: LoopCounters, to history: TrafficHistory, now: Moment) {
        var sample = TrafficHistory.Sample()
        sample.producedBytes = Int64(clamping: counters.produceBytes - reported.producedBytes)
        sample.producedRecords = Int64(clamping: counters.produceRecords - reported.producedRecords)
        swap(&sample.fetchedBytes, &fetchedBytes)
        swap(&sample.latency, &latency)
        swap(&sample.phases, &phases)
        let durationMs = min(Self.durationMaxMs, (now.instant - reportedAt) / 1_000_000)
        history.add(sample, endingAt: now.timestamp, durationMs: durationMs)
        reported = (counters.produceBytes, counters.produceRecords)
        reportedAt = now.instant
    }
}
