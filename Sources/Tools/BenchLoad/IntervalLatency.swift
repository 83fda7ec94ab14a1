/// The latencies of the current interval of a `BenchTimeline`.
///
/// All clients share one, so the cost of ending an interval does not grow with their number.
package final class IntervalLatency {
    private var histogram: LatencyHistogram = LatencyHistogram(.percent)

    func record(microseconds: Int, count: Int) { histogram.record(microseconds, count: count) }

    func endInterval() -> LatencyHistogram { exchange(&histogram, with: LatencyHistogram(.percent)) }
}
