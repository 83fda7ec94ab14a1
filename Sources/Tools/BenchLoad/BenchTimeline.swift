package import Vocabulary

/// The throughput and latency of a run, by interval.
///
/// An interval lasts 100 ms, or 1/300 of the run if that is longer. Where the length of the run is not known in
/// advance, the time so far stands in for it, so the number of samples grows only logarithmically.
package final class BenchTimeline {
    /// Totals since the measurement began.
    package struct Counts {
        package var records = 0
        package var bytes = 0
        package var failed = 0
    }

    package struct Sample {
        /// The end of the interval, from the start of the measurement.
        package let seconds: Double
        package let counts: Counts
        /// In the order of `latencies`.
        package let latencies: [IntervalLatency.Summary?]
    }

    private static let shortestInterval: Int64 = 100_000_000
    private static let intervalsPerRun: Int64 = 300

    package let latencies: [IntervalLatency]
    package private(set) var samples: [Sample] = []
    /// When the current interval ends.
    private(set) var due = Instant.distantFuture
    private var start = Instant(nanoseconds: 0)
    private var interval = BenchTimeline.shortestInterval

    init(latencyKinds: Int) { latencies = (0..<latencyKinds).map { _ in IntervalLatency() } }

    /// - Parameter end: the planned end, or `distantFuture`.
    package func begin(at start: Instant, until end: Instant) {
        self.start = start
        if end != .distantFuture { interval = max(interval, (end - start) / Self.intervalsPerRun) }
        due = Instant(nanoseconds: start.nanoseconds + interval)
    }

    func endInterval(at time: Instant, counts: Counts) {
        let elapsed = time - start
        append(seconds: Double(elapsed) / 1e9, counts)
        interval = max(interval, elapsed / Self.intervalsPerRun)
        // Keeps to the schedule, unless this process was stalled.
        let from = time - due < interval / 2 ? due : time
        due = Instant(nanoseconds: from.nanoseconds + interval)
    }

    /// Adds the last interval, which includes the latencies and failures of the requests that ended after it.
    package func finish(seconds: Double, records: Int, bytes: Int, failed: Int) {
        due = .distantFuture
        // The rate of a very short interval is noise.
        if let last = samples.last, seconds - last.seconds < Double(interval) / 2e9 {
            samples.removeLast()
            for latency in latencies { latency.reopenPrevious() }
        }
        append(seconds: seconds, Counts(records: records, bytes: bytes, failed: failed))
    }

    private func append(seconds: Double, _ counts: Counts) {
        samples.append(
            Sample(seconds: seconds, counts: counts, latencies: latencies.map { $0.endInterval() }))
    }
}
