package import Vocabulary

/// The throughput and latency of a run, by interval.
///
/// An interval lasts 100 ms, or 1/300 of the run if that is longer. Where the length of the run is not known in
/// advance, the time so far stands in for it, so the number of samples grows only logarithmically.
package final class BenchTimeline {
    package struct Counts {
        package var records = 0
        package var bytes = 0
        package var failed = 0
        package var acknowledged = 0
        package var consumed = 0
        /// Acknowledged records that are still to be read, summed over the subscriptions.
        package var backlog = 0

        package static var zero: Counts { Counts() }

        package mutating func add(_ other: Counts, times factor: Int = 1) {
            records += factor * other.records
            bytes += factor * other.bytes
            failed += factor * other.failed
            acknowledged += factor * other.acknowledged
            consumed += factor * other.consumed
            backlog += factor * other.backlog
        }
    }

    package struct Sample {
        /// The end of the interval, from the start of the measurement.
        package let seconds: Double
        /// The changes during the interval.
        package private(set) var counts: Counts
        /// In the order of `latencies`.
        package private(set) var latencies: [LatencyHistogram]

        package init(seconds: Double, counts: Counts, latencies: [LatencyHistogram]) {
            (self.seconds, self.counts, self.latencies) = (seconds, counts, latencies)
        }

        package mutating func add(_ other: Sample) {
            counts.add(other.counts)
            for kind in latencies.indices { latencies[kind].add(other.latencies[kind]) }
        }
    }

    private static let shortestInterval: Int64 = 100_000_000
    private static let intervalsPerRun: Int64 = 300

    package let latencies: [IntervalLatency]
    package private(set) var samples: [Sample] = []
    /// When the current interval ends.
    private(set) var due = Instant.distantFuture
    private var start = Instant(nanoseconds: 0)
    private var interval = BenchTimeline.shortestInterval
    private var isIntervalFixed = false
    private var totals = Counts()

    init(latencyKinds: Int) { latencies = (0..<latencyKinds).map { _ in IntervalLatency() } }

    /// - Parameter end: the planned end, or `distantFuture`.
    package func begin(at start: Instant, until end: Instant, fixedIntervalMs: Int64? = nil) {
        self.start = start
        if end != .distantFuture { interval = max(interval, (end - start) / Self.intervalsPerRun) }
        if let fixedIntervalMs { (interval, isIntervalFixed) = (fixedIntervalMs * 1_000_000, true) }
        due = Instant(nanoseconds: start.nanoseconds + interval)
    }

    func endInterval(at time: Instant, counts: Counts) {
        let elapsed = time - start
        append(seconds: Double(elapsed) / 1e9, counts)
        if !isIntervalFixed { interval = max(interval, elapsed / Self.intervalsPerRun) }
        // Keeps to the schedule, and skips the intervals in which this process was stalled.
        due = Instant(nanoseconds: due.nanoseconds + ((time - due + interval / 2) / interval + 1) * interval)
    }

    /// Everything from now on belongs to the last interval.
    package func stop() { due = .distantFuture }

    /// Adds the last interval, which includes the latencies and failures of the requests that ended after it.
    package func finish(seconds: Double, counts: Counts) {
        stop()
        // The rate of a very short interval is noise.
        let joined = seconds - (samples.last?.seconds ?? 0) < Double(interval) / 2e9 ? samples.popLast() : nil
        append(seconds: seconds, counts)
        if let joined { samples[samples.count - 1].add(joined) }
    }

    private func append(seconds: Double, _ counts: Counts) {
        var change = counts
        change.add(exchange(&totals, with: counts), times: -1)
        samples.append(
            Sample(seconds: seconds, counts: change, latencies: latencies.map { $0.endInterval() }))
    }
}
