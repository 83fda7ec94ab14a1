import BenchLoad
import CommandSupport
import JSONValues

/// The columns of `series` in a JSON result. Each has one element per interval.
extension BenchTimeline {
    var secondsJSON: JSON { .array(samples.map { .number($0.seconds) }) }

    func countsJSON(_ count: (Counts) -> Int) -> JSON {
        let totals = samples.map { count($0.counts) }
        return .array(zip(totals, [0] + totals).map { .int(Int64($0 - $1)) })
    }

    /// - Parameter kind: an index into `latencies`.
    func latencyJSON(kind: Int) -> JSON {
        func column(_ value: (IntervalLatency.Summary) -> Double) -> JSON {
            .array(samples.map { sample in sample.latencies[kind].map { JSON.number(value($0)) } ?? .null })
        }
        return .object([("p50", column(\.p50Ms)), ("p99", column(\.p99Ms)), ("max", column(\.maxMs))])
    }
}
