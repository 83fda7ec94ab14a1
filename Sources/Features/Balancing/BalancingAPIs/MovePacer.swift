import Balancing
import BrokerRuntime
import Configuration
import Metadata
import Replicas
import Vocabulary

/// Feeds this broker's produce latency to its `MovePace`.
struct MovePacer {
    /// The usual latency is that of so many seconds without moves.
    private static let usualSeconds: Int = 30
    /// A second's 99th percentile is too noisy to steer by.
    private static let quantile: Double = 0.9

    private let loop: ControlEnvironment
    private var pace: MovePace = MovePace(usualMs: nil, floor: 0)
    private var adaptedAt: Instant?

    init(loop: ControlEnvironment) { self.loop = loop }

    var bytesPerSecond: Int64? { pace.bytesPerSecond }
    private var floor: Int64 { loop.configs[BalancerProperties.minBytesPerSecond] }

    /// Call when moves begin. After a short pause, the recent latency is not the usual one, and the old pace holds.
    mutating func begin() {
        if let adaptedAt, loop.now.milliseconds(since: adaptedAt) < Int64(Self.usualSeconds) * 1000 { return }
        (pace, adaptedAt) = (MovePace(usualMs: latencyMs(ofLast: Self.usualSeconds), floor: floor), loop.now)
    }

    /// - Parameter sent: the bytes copied since the previous call, about a second ago.
    mutating func adapt(sent: Int64) {
        pace.adapt(latencyMs: latencyMs(ofLast: 1), sent: sent, floor: floor)
        adaptedAt = loop.now
    }

    private func latencyMs(ofLast seconds: Int) -> Double? {
        var histogram = LatencyHistogram()
        for (_, sample) in loop.broker.metrics.history.samples(ofLast: seconds, now: loop.turn.now.timestamp)
        {
            histogram.merge(sample.latency)
        }
        return histogram.nanoseconds(atQuantile: Self.quantile).map { $0 / 1e6 }
    }
}
